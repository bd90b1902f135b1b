//! Makes `rdtsc` and `cpuid` fault in the tracer's thread, as they do in the tracees.
//!
//! This is an optimization. The kernel reconfigures the CPU whenever it switches between threads
//! with different settings. In a virtual machine, that can cost four times as much as the rest of a
//! ptrace stop. Changing the setting of a thread is just as expensive, so faulting stays enabled
//! even while no node runs.
//!
//! The tracer's thread may still execute these instructions: the vDSO reads the clock with `rdtsc`,
//! and libraries detect CPU features with `cpuid`. A SIGSEGV handler then disables faulting, and
//! the instruction runs again.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

use libc::{c_int, c_void, siginfo_t};
use nix::errno::Errno;

use super::cpuid;

/// The action for SIGSEGV that [`handle_fault`] has replaced, such as Rust's report of a stack
/// overflow.
static PREVIOUS_ACTION: OnceLock<libc::sigaction> = OnceLock::new();

thread_local! {
    /// The argument of this thread's last call of [`set_enabled`], which the handler calls too.
    static LAST_SETTING: AtomicBool = const { AtomicBool::new(false) };
}

/// The faulting setting of the calling thread. Dropping it disables faulting.
pub(crate) struct Faulting(());

impl Faulting {
    /// Installs the signal handler, unless it is installed already. Does not enable faulting.
    pub(crate) fn new() -> Faulting {
        PREVIOUS_ACTION.get_or_init(|| {
            // SAFETY: all-zero bytes are valid for `sigaction`, all pointers refer to live locals,
            // and the handler is async-signal-safe.
            unsafe {
                let [mut action, mut previous]: [libc::sigaction; 2] = std::mem::zeroed();
                action.sa_sigaction = handle_fault as Handler as usize;
                action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
                // Block all signals during the handler. If the handler of another signal
                // interrupted it and read the clock, it would fault while SIGSEGV is blocked, which
                // kills the process.
                libc::sigfillset(&raw mut action.sa_mask);
                libc::sigaction(libc::SIGSEGV, &raw const action, &raw mut previous);
                previous
            }
        });
        Faulting(())
    }

    /// Enables or disables faulting. This is free if the setting does not change.
    pub(crate) fn set(&self, enabled: bool) {
        if LAST_SETTING.with(|last| last.load(Ordering::Relaxed)) != enabled {
            set_enabled(enabled);
        }
    }
}

impl Drop for Faulting {
    fn drop(&mut self) {
        set_enabled(false);
    }
}

fn set_enabled(enabled: bool) {
    LAST_SETTING.with(|last| last.store(enabled, Ordering::Relaxed));

    let setting = if enabled {
        libc::PR_TSC_SIGSEGV
    } else {
        libc::PR_TSC_ENABLE
    };
    // Make `cpuid` fault only if it also faults in the tracees. `is_supported` is safe in the
    // signal handler, because its result has been cached before any fault can occur.
    let emulates_cpuid = cpuid::is_supported();
    // SAFETY: `PR_SET_TSC` takes only an integer argument and does not access memory.
    if unsafe { libc::prctl(libc::PR_SET_TSC, setting) } == 0 && emulates_cpuid {
        cpuid::allow(!enabled);
    }
}

fn is_enabled() -> bool {
    let mut setting: c_int = libc::PR_TSC_ENABLE;
    // SAFETY: `PR_GET_TSC` writes one `c_int`.
    unsafe { libc::prctl(libc::PR_GET_TSC, &raw mut setting) };
    setting == libc::PR_TSC_SIGSEGV
}

type Handler = extern "C" fn(c_int, *mut siginfo_t, *mut c_void);

/// Disables faulting, or passes the signal on if faulting is disabled already. A fault with another
/// cause therefore reaches the previous handler when the instruction runs again.
extern "C" fn handle_fault(signal: c_int, info: *mut siginfo_t, context: *mut c_void) {
    let errno = Errno::last_raw();
    if is_enabled() {
        set_enabled(false);
    } else if let Some(previous) = PREVIOUS_ACTION.get() {
        // SAFETY: `previous` is an action that the kernel has returned, so its flags determine the
        // type of its handler. The arguments are those that the kernel would have passed.
        unsafe {
            match previous.sa_sigaction {
                libc::SIG_DFL | libc::SIG_IGN => {
                    libc::sigaction(signal, previous, std::ptr::null_mut());
                }
                handler if previous.sa_flags & libc::SA_SIGINFO != 0 => {
                    std::mem::transmute::<usize, Handler>(handler)(signal, info, context);
                }
                handler => std::mem::transmute::<usize, extern "C" fn(c_int)>(handler)(signal),
            }
        }
    }
    Errno::set_raw(errno);
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;
    use std::process::Command;

    use super::*;

    #[test]
    fn faulting_instruction_runs_again() {
        let faulting = Faulting::new();
        let vendor = cpuid::execute(0, 0);
        faulting.set(true);
        assert!(is_enabled());
        // SAFETY: every x86-64 CPU supports `rdtsc`.
        assert_ne!(unsafe { std::arch::x86_64::_rdtsc() }, 0);
        assert!(!is_enabled());
        faulting.set(true);
        assert!(is_enabled());
        assert_eq!(cpuid::execute(0, 0), vendor);
    }

    #[test]
    fn handler_cannot_be_interrupted() {
        let _faulting = Faulting::new();
        // SAFETY: all-zero bytes are valid for `sigaction`, and the calls access only that local.
        let blocks_sigint = unsafe {
            let mut action: libc::sigaction = std::mem::zeroed();
            libc::sigaction(libc::SIGSEGV, std::ptr::null(), &raw mut action);
            libc::sigismember(&raw const action.sa_mask, libc::SIGINT) == 1
        };
        assert!(blocks_sigint);
    }

    #[test]
    fn stack_overflow_is_still_reported() {
        const IS_CHILD: &str = "SWELKIE_TEST_OVERFLOW";
        fn recurse(depth: u64) -> u64 {
            let frame = std::hint::black_box([depth; 512]);
            match depth {
                u64::MAX => 0,
                _ => recurse(depth + 1) + std::hint::black_box(&frame)[0],
            }
        }
        if std::env::var_os(IS_CHILD).is_some() {
            // Do not leave a core file.
            let _ = rustix::process::set_dumpable_behavior(
                rustix::process::DumpableBehavior::NotDumpable,
            );
            let faulting = Faulting::new();
            faulting.set(true);
            recurse(0);
        }
        let mut child = Command::new(std::env::current_exe().unwrap());
        let child = child.arg("stack_overflow_is_still_reported");
        let output = child.env(IS_CHILD, "1").output().unwrap();
        assert_eq!(output.status.signal(), Some(libc::SIGABRT));
        assert!(String::from_utf8_lossy(&output.stderr).contains("overflowed its stack"));
    }
}
