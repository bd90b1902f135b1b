//! The seccomp filter that sends the system calls in [`calls::intercepted`] to the tracer. All
//! other calls run at full speed.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::mem::offset_of;
use std::os::fd::{AsFd, OwnedFd};
use std::process::Command;

use libc::{BPF_ABS, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_LD, BPF_RET, BPF_W, seccomp_data};
use nix::sys::personality::{self, Persona};
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition,
    SeccompFilter, SeccompRule, TargetArch, sock_filter,
};

use crate::system::{calls, sys};

/// Compiles the seccomp filter, which stops a thread at each call that the tracer intercepts.
fn compile() -> Result<BpfProgram, BackendError> {
    // A call matches if any of its rules does, or if it has none.
    let mut rules: BTreeMap<_, _> = calls::intercepted()
        .map(|number| (number, Vec::new()))
        .collect();

    // Of these frequent calls, only some uses are intercepted. The number is the argument's index.
    let is_sigsegv = argument_equals(0, libc::SIGSEGV as u32)?;
    rules.insert(libc::SYS_rt_sigaction, vec![is_sigsegv]);

    let sets_inode_flags = calls::INODE_FLAG_REQUESTS
        .into_iter()
        .map(|request| argument_equals(1, request))
        .collect::<Result<_, _>>()?;
    rules.insert(libc::SYS_ioctl, sets_inode_flags);

    let mask = (libc::MAP_SHARED | libc::MAP_ANONYMOUS) as u64;
    let maps_file = SeccompCondition::new(
        3,
        SeccompCmpArgLen::Dword,
        SeccompCmpOp::MaskedEq(mask),
        libc::MAP_SHARED as u64,
    )?;
    rules.insert(libc::SYS_mmap, vec![SeccompRule::new(vec![maps_file])?]);

    let on_mismatch = SeccompAction::Allow;
    let on_match = SeccompAction::Trace(0);
    let filter = SeccompFilter::new(rules, on_mismatch, on_match, TargetArch::x86_64)?;

    // The compiled filter would kill a process that makes 32-bit calls, so those are caught first.
    let mut program = trace_32_bit_calls();
    program.extend(BpfProgram::try_from(filter)?);
    Ok(program)
}

/// Returns a rule that compares the low 32 bits of an argument.
fn argument_equals(index: u8, value: u32) -> Result<SeccompRule, BackendError> {
    let condition = SeccompCondition::new(
        index,
        SeccompCmpArgLen::Dword,
        SeccompCmpOp::Eq,
        value.into(),
    )?;
    SeccompRule::new(vec![condition])
}

/// Returns a prologue that traces every i386 and x32 call, so that the tracer can report them.
///
/// seccompiler cannot express this: its programs kill on a foreign architecture, and its rules
/// match single call numbers only.
fn trace_32_bit_calls() -> BpfProgram {
    const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
    const X32_SYSCALL_BIT: u32 = 0x4000_0000;

    vec![
        load(offset_of!(seccomp_data, arch)),
        skip_unless(BPF_JEQ, AUDIT_ARCH_X86_64, 2),
        load(offset_of!(seccomp_data, nr)),
        skip_unless(BPF_JGE, X32_SYSCALL_BIT, 1),
        instruction(BPF_RET, libc::SECCOMP_RET_TRACE),
    ]
}

fn instruction(code: u32, operand: u32) -> sock_filter {
    sock_filter {
        code: code as u16,
        jt: 0,
        jf: 0,
        k: operand,
    }
}

/// Loads the word at `offset` in `struct seccomp_data`.
fn load(offset: usize) -> sock_filter {
    instruction(BPF_LD | BPF_W | BPF_ABS, offset as u32)
}

/// Skips `count` instructions unless the comparison of the loaded word with `value` is true.
fn skip_unless(comparison: u32, value: u32, count: u8) -> sock_filter {
    sock_filter {
        jf: count,
        ..instruction(BPF_JMP | comparison, value)
    }
}

/// Disables address randomization and installs the filter. Runs between `fork` and `exec`, so it
/// must not allocate.
fn confine(filter: &BpfProgram) -> io::Result<()> {
    // A container may deny this. The tracer detects random addresses and reports them.
    _ = personality::set(Persona::ADDR_NO_RANDOMIZE);
    seccompiler::apply_filter(filter).map_err(|error| match error {
        seccompiler::Error::Prctl(error) | seccompiler::Error::Seccomp(error) => error,
        _ => io::ErrorKind::InvalidInput.into(),
    })
}

/// Makes the child of `command` block before `execve` until
/// [`Tracer::attach`](crate::Tracer::attach) has attached to it. The child then disables ASLR and
/// installs the seccomp filter.
///
/// `send_pidfd` is called in the child with a pidfd for the child, which the caller must pass to
/// the tracer in a [`Tracee`](crate::Tracee). The process that spawns `command` must be
/// single-threaded.
pub fn wait_for_tracer(
    command: &mut Command,
    mut send_pidfd: impl FnMut(OwnedFd) -> io::Result<()> + Send + Sync + 'static,
) {
    let filter = compile().expect("the filter's rules are valid");
    sys::pre_exec(command, move || {
        send_pidfd(sys::pidfd(std::process::id().cast_signed())?)?;
        let stdin = io::stdin().as_fd().try_clone_to_owned()?;
        File::from(stdin).read_exact(&mut [0])?;
        confine(&filter)
    });
}
