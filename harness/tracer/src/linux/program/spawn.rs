//! Starts a program that waits for the tracer.
//!
//! The child has work to do before `execve`, for which [`Command`] would use `fork`. Copying the
//! parent's address space and discarding it again takes longer than loading a small program. As in
//! `posix_spawn`, the child therefore shares the memory of its suspended parent.

use std::convert::Infallible;
use std::ffi::{CString, OsStr, OsString};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt as _;
use std::process::Command;

use nix::sched::{self, CloneFlags};
use nix::sys::personality::{self, Persona};
use rustix::fs::Mode;
use rustix::io::retry_on_intr;
use rustix::thread::CapabilitySet;

use crate::system::calls::filter;
use crate::system::kernel::sys;
use crate::system::machine::limits;

/// The size of the child's stack in bytes, not counting the arguments, which `execvpe` may copy.
const STACK_SIZE: usize = 256 << 10;

/// The umask of every program.
const UMASK: Mode = Mode::WGRP.union(Mode::WOTH);

/// The capabilities that a program keeps if root starts it. They concern files and the program's
/// own processes, and are roughly those that a container has. Without the others, the kernel itself
/// refuses to set the clock or the host name, configure the network, mount, reboot or load a
/// module.
const CAPABILITIES: CapabilitySet = CapabilitySet::CHOWN
    .union(CapabilitySet::DAC_OVERRIDE)
    .union(CapabilitySet::DAC_READ_SEARCH)
    .union(CapabilitySet::FOWNER)
    .union(CapabilitySet::FSETID)
    .union(CapabilitySet::IPC_LOCK)
    .union(CapabilitySet::IPC_OWNER)
    .union(CapabilitySet::KILL)
    .union(CapabilitySet::LEASE)
    .union(CapabilitySet::MKNOD)
    .union(CapabilitySet::NET_BIND_SERVICE)
    .union(CapabilitySet::NET_RAW)
    .union(CapabilitySet::SETFCAP)
    .union(CapabilitySet::SETGID)
    .union(CapabilitySet::SETPCAP)
    .union(CapabilitySet::SETUID)
    .union(CapabilitySet::SYS_CHROOT);

/// Starts the program of `command` in its own process group, and returns its PID. Only the
/// arguments, the working directory and the variables that `command` sets apply. The program gets
/// `arg0` as its `argv[0]`. `stdio` holds the child's stdin, stdout and stderr, whose numbers must be
/// greater than 2.
///
/// The program inherits neither the caller's environment nor its umask, resource limits, signal
/// state or privileges over the host.
///
/// `send_pidfd` is called in the child with a pidfd for the child, which must reach the tracer in a
/// [`Tracee`](crate::Tracee). The child then blocks until
/// [`Tracer::attach`](crate::Tracer::attach) has attached to it, disables ASLR and installs the
/// seccomp filter. This function returns once the child has loaded its program.
///
/// The child shares the caller's memory, but has its own copies of the file descriptors.
/// `send_pidfd` must therefore neither keep a descriptor nor drop one of the caller's.
///
/// # Errors
/// Returns the error of `send_pidfd`, or of the system call that failed.
pub fn spawn(
    command: &Command,
    arg0: &OsStr,
    stdio: &[OwnedFd; 3],
    send_pidfd: &mut dyn FnMut(OwnedFd) -> io::Result<()>,
) -> io::Result<i32> {
    let mut child = Child {
        command,
        program: CString::new(command.get_program().as_bytes())?,
        arguments: StringArray::new(std::iter::once(arg0).chain(command.get_args()))?,
        environment: StringArray::new(environment(command))?,
        filter: filter::program(),
        stdio,
        send_pidfd,
    };
    let mut stack = vec![0; STACK_SIZE + size_of_val(&child.arguments.pointers[..])];

    let mut failure = None;
    let run_child = Box::new(|| {
        let Err(error) = child.exec();
        failure = Some(error);
        libc::EXIT_FAILURE as isize
    });
    let flags = CloneFlags::CLONE_VM | CloneFlags::CLONE_VFORK;
    // SAFETY: the child has a sufficient stack of its own. This thread is suspended until the child
    // has called `execve` or exited, so the two never use its variables at the same time.
    let pid = unsafe { sched::clone(run_child, &mut stack, flags, Some(libc::SIGCHLD)) }?.as_raw();

    match failure {
        None => Ok(pid),
        Some(error) => {
            sys::wait_for_thread(pid);
            Err(error)
        }
    }
}

/// The state of the child, which the parent prepares and frees.
struct Child<'a> {
    command: &'a Command,
    program: CString,
    arguments: StringArray,
    environment: StringArray,
    filter: &'a [libc::sock_filter],
    stdio: &'a [OwnedFd; 3],
    send_pidfd: &'a mut dyn FnMut(OwnedFd) -> io::Result<()>,
}

impl Child<'_> {
    /// Sets up the calling process, waits for the tracer, and loads the program.
    fn exec(&mut self) -> io::Result<Infallible> {
        let [stdin, stdout, stderr] = self.stdio;
        rustix::stdio::dup2_stdin(stdin)?;
        rustix::stdio::dup2_stdout(stdout)?;
        rustix::stdio::dup2_stderr(stderr)?;
        if let Some(directory) = self.command.get_current_dir() {
            rustix::process::chdir(directory)?;
        }
        rustix::process::setpgid(None, None)?;
        rustix::process::umask(UMASK);
        sys::reset_signals()?;

        (self.send_pidfd)(sys::pidfd(std::process::id().cast_signed())?)?;
        if retry_on_intr(|| rustix::io::read(stdin, &mut [0_u8]))? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }

        // A container may deny this. The tracer detects random addresses and reports them.
        _ = personality::set(Persona::ADDR_NO_RANDOMIZE);
        limits::enforce_initial()?;
        drop_capabilities()?;
        sys::install_filter(self.filter)?;

        // SAFETY: both arrays end with a null pointer, and their other elements are C strings.
        unsafe {
            libc::execvpe(
                self.program.as_ptr(),
                self.arguments.pointers.as_ptr(),
                self.environment.pointers.as_ptr(),
            );
        }
        Err(io::Error::last_os_error())
    }
}

/// Limits the calling process to [`CAPABILITIES`]. `execve` cannot restore the others, because the
/// seccomp filter comes with `no_new_privs`.
fn drop_capabilities() -> io::Result<()> {
    let mut sets = rustix::thread::capabilities(None)?;
    if CAPABILITIES.contains(sets.permitted) {
        return Ok(());
    }

    // Shrink the bounding set too. Otherwise `execve` would try to give root all of those
    // capabilities again, and that attempt turns ASLR back on. Shrinking the set needs
    // `CAP_SETPCAP`. If it fails, the tracer reports the random addresses.
    if rustix::process::geteuid().is_root() {
        for capability in CapabilitySet::all().difference(CAPABILITIES).iter() {
            _ = rustix::thread::remove_capability_from_bounding_set(capability);
        }
    }

    sets.effective &= CAPABILITIES;
    sets.permitted &= CAPABILITIES;
    sets.inheritable &= CAPABILITIES;
    Ok(rustix::thread::set_capabilities(None, sets)?)
}

/// Returns the variables that `command` sets, as sorted `NAME=value`.
fn environment(command: &Command) -> impl Iterator<Item = OsString> {
    command
        .get_envs()
        .filter_map(|(name, value)| Some([name, value?].join(OsStr::new("="))))
}

/// A null-terminated array of C strings.
struct StringArray {
    /// The strings to which `pointers` refers.
    _strings: Vec<CString>,
    pointers: Vec<*const libc::c_char>,
}

impl StringArray {
    /// Returns `InvalidInput` if an item contains a NUL byte.
    fn new(items: impl Iterator<Item = impl AsRef<OsStr>>) -> io::Result<StringArray> {
        let strings: Vec<CString> = items
            .map(|item| CString::new(item.as_ref().as_bytes()))
            .collect::<Result<_, _>>()?;

        let mut pointers: Vec<_> = strings.iter().map(|string| string.as_ptr()).collect();
        pointers.push(std::ptr::null());
        Ok(StringArray {
            _strings: strings,
            pointers,
        })
    }
}
