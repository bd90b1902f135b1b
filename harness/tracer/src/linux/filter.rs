//! The seccomp filter that sends the system calls in [`calls::TABLE`] to the tracer. All other
//! calls run at full speed.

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

/// Compiles the filter.
fn compile() -> Result<BpfProgram, BackendError> {
    let argument = |index, operator, value: u32| {
        let condition =
            SeccompCondition::new(index, SeccompCmpArgLen::Dword, operator, value.into())?;
        SeccompRule::new(vec![condition])
    };
    // A call matches if any of its rules does, or if it has none.
    let mut rules: BTreeMap<_, _> = calls::TABLE
        .iter()
        .map(|call| (call.number, Vec::new()))
        .collect();
    let is_sigsegv = argument(0, SeccompCmpOp::Eq, libc::SIGSEGV as u32)?;
    rules.insert(libc::SYS_rt_sigaction, vec![is_sigsegv]);
    let sets_inode_flags = calls::INODE_FLAG_REQUESTS
        .into_iter()
        .map(|request| argument(1, SeccompCmpOp::Eq, request))
        .collect::<Result<_, _>>()?;
    rules.insert(libc::SYS_ioctl, sets_inode_flags);

    let filter = SeccompFilter::new(
        rules,
        SeccompAction::Allow,
        SeccompAction::Trace(0),
        TargetArch::x86_64,
    )?;
    let mut program = trace_32_bit_calls();
    program.extend(BpfProgram::try_from(filter)?);
    Ok(program)
}

/// Returns a prologue that traces every i386 and x32 call, so that the tracer can report them.
///
/// seccompiler cannot express this: its programs kill on a foreign architecture, and its rules
/// match single call numbers only.
fn trace_32_bit_calls() -> BpfProgram {
    const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
    const X32_SYSCALL_BIT: u32 = 0x4000_0000;
    // A jump skips `jt` instructions if its comparison with `k` is true, and `jf` otherwise.
    let instruction = |code: u32, k, jt, jf| sock_filter {
        code: code as u16,
        jt,
        jf,
        k,
    };
    let load = |offset: usize| instruction(BPF_LD | BPF_W | BPF_ABS, offset as u32, 0, 0);
    vec![
        load(offset_of!(seccomp_data, arch)),
        instruction(BPF_JMP | BPF_JEQ, AUDIT_ARCH_X86_64, 0, 2),
        load(offset_of!(seccomp_data, nr)),
        instruction(BPF_JMP | BPF_JGE, X32_SYSCALL_BIT, 0, 1),
        instruction(BPF_RET, libc::SECCOMP_RET_TRACE, 0, 0),
    ]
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
