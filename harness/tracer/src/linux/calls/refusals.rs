//! Tracks the system calls that the tracer has refused, mostly with `ENOSYS`, and whether the node
//! copes without them.
//!
//! Many runtimes probe for such a call at startup and fall back on another one. A refusal is
//! *unresolved* until the node shows that it has moved on, and only an unresolved refusal can
//! explain why the node exits. Logging an error or running a helper program does not resolve a
//! refusal, because a failing program does those things too. Once a process has moved on without a
//! call, a later refusal of the same call explains no exit.

use std::collections::BTreeSet;

use rustix::io::Errno;
use swelkie_protocol::envelope::Envelope;

use crate::system::calls::CloneArguments;
use crate::system::calls::call::{Call, ThreadId};
use crate::system::calls::row::Syscall;
use crate::system::kernel::sys::Tid;
use crate::system::stdio::pipes::{Pipes, StandardPipe};
use crate::{Exit, Refusals, RefusedCall};

/// The maximum length in bytes of a line that is recognized as a message.
const MAX_LINE_LEN: usize = 1 << 20;

/// The refusals of one incarnation of a node.
#[derive(Default)]
pub(crate) struct RefusalLog {
    count: u64,
    tolerated: u64,
    /// The last refusal of each process that has not moved on, oldest first.
    unresolved: Vec<Refusal>,
    /// The calls without which each process has already moved on.
    survived: BTreeSet<(Tid, &'static str)>,
    /// The incomplete line on stdout, while a refusal is unresolved.
    line: Vec<u8>,
}

struct Refusal {
    call: RefusedCall,
    process: Tid,
    thread: ThreadId,
    /// The processes that have been created, or have called `execve`, since the refusal.
    successors: BTreeSet<Tid>,
    /// `true` if `process` has exited with status 0.
    has_succeeded: bool,
    /// `true` if `thread` has slept since the refusal.
    has_slept: bool,
    /// `true` if `thread` has exited, or if this refusal replaces an earlier one of the same
    /// process whose thread had slept or was stuck.
    is_stuck: bool,
}

impl RefusalLog {
    pub(crate) fn refusals(&self) -> Refusals {
        Refusals {
            count: self.count,
            tolerated: self.tolerated,
            unresolved: self
                .unresolved
                .iter()
                .rfind(|refusal| {
                    !self
                        .survived
                        .contains(&(refusal.process, refusal.call.name))
                })
                .map(|refusal| refusal.call),
            stuck: self
                .unresolved
                .iter()
                .rfind(|refusal| refusal.is_stuck && !refusal.has_succeeded)
                .map(|refusal| refusal.call),
        }
    }

    pub(crate) fn has_unresolved(&self) -> bool {
        !self.unresolved.is_empty()
    }

    pub(crate) fn record(
        &mut self,
        process: Tid,
        thread: ThreadId,
        name: &'static str,
        error: Errno,
    ) {
        self.count += 1;
        let is_retry = self
            .unresolved
            .iter()
            .any(|earlier| earlier.process == process && (earlier.has_slept || earlier.is_stuck));
        self.unresolved.retain(|earlier| earlier.process != process);
        self.unresolved.push(Refusal {
            call: RefusedCall {
                name,
                errno: error.raw_os_error(),
            },
            process,
            thread,
            successors: BTreeSet::new(),
            has_succeeded: false,
            has_slept: false,
            is_stuck: is_retry,
        });
    }

    /// Resolves the refusals from which `call` shows that the node has recovered.
    pub(crate) fn observe_call(&mut self, call: &Call, pipes: &Pipes) {
        if !self.has_unresolved() {
            return;
        }

        // Resuming work resolves only the refusals of the calling thread. Other threads keep
        // working even while the refused thread is failing.
        if resumes_work(call) {
            self.resolve(|refusal| refusal.thread == call.thread);
        }

        for refusal in &mut self.unresolved {
            refusal.has_slept |= refusal.thread == call.thread && may_sleep(call);
        }

        // If a later program reads the node's stdin, it has taken over from the refused one. A
        // helper that reads some other pipe has not.
        if is_stdin_read(call)
            && let Some(file) = call.fd_metadata(libc::STDIN_FILENO)
            && pipes.identify(&file) == Some(StandardPipe::Input)
        {
            self.resolve(|refusal| refusal.successors.contains(&call.process));
        }
    }

    /// Resolves all refusals if `bytes` complete a message other than an error.
    pub(crate) fn observe_stdout(&mut self, bytes: &[u8]) {
        for piece in bytes.split_inclusive(|&byte| byte == b'\n') {
            if self.line.len() < MAX_LINE_LEN {
                self.line.extend_from_slice(piece);
            }
            if piece.ends_with(b"\n") && is_regular_message(&std::mem::take(&mut self.line)) {
                return self.resolve_all();
            }
        }
    }

    pub(crate) fn resolve_all(&mut self) {
        self.resolve(|_| true);
    }

    /// Records that `process` has been created or has called `execve`.
    pub(crate) fn observe_start(&mut self, process: Tid) {
        // Resolve the refusals of a process that has called `execve`, because they do not affect
        // its new program.
        self.resolve(|refusal| refusal.process == process);
        self.survived.retain(|&(other, _)| other != process);
        for refusal in &mut self.unresolved {
            refusal.successors.insert(process);
        }
    }

    pub(crate) fn observe_thread_exit(&mut self, thread: ThreadId) {
        for refusal in &mut self.unresolved {
            refusal.is_stuck |= refusal.thread == thread;
        }
    }

    /// Records the exit of a process.
    pub(crate) fn observe_exit(&mut self, process: Tid, exit: Exit) {
        if exit != Exit::Code(0) {
            // Resolve the refusals of the processes that exited successfully, because they do not
            // explain this failure.
            return self.resolve(|refusal| refusal.has_succeeded);
        }
        for refusal in &mut self.unresolved {
            refusal.has_succeeded |= refusal.process == process;
        }
    }

    fn resolve(&mut self, is_resolved: impl Fn(&Refusal) -> bool) {
        for refusal in self
            .unresolved
            .extract_if(.., |refusal| is_resolved(refusal))
        {
            self.survived.insert((refusal.process, refusal.call.name));
        }
        if self.unresolved.is_empty() {
            self.tolerated = self.count;
            self.line.clear();
        }
    }
}

/// Returns `true` if `call` waits for input, starts a thread, or falls back on IPv4.
fn resumes_work(call: &Call) -> bool {
    match call.number() {
        libc::SYS_clone | libc::SYS_clone3 => {
            CloneArguments::read(call.tid, &call.registers).has_flag(libc::CLONE_THREAD)
        }
        libc::SYS_socket => call.int_argument(0) == libc::AF_INET,
        _ => is_blocking_epoll_wait(call) || is_stdin_read(call),
    }
}

/// Returns `true` if `call` may wait on an epoll instance. A timeout of zero does not count,
/// because Node.js polls its event loop once more while it exits on an uncaught error.
fn is_blocking_epoll_wait(call: &Call) -> bool {
    match call.identify() {
        Some(Syscall::epoll_wait | Syscall::epoll_pwait) => call.int_argument(3) != 0,
        other => other == Some(Syscall::epoll_pwait2),
    }
}

/// Returns `true` for the calls with which runtimes implement a sleep.
fn may_sleep(call: &Call) -> bool {
    use Syscall::{clock_nanosleep, futex, nanosleep, poll, ppoll, pselect6, select};

    match call.identify() {
        Some(futex) => {
            let command = call.int_argument(1) & libc::FUTEX_CMD_MASK;
            matches!(command, libc::FUTEX_WAIT | libc::FUTEX_WAIT_BITSET)
        }
        Some(nanosleep | clock_nanosleep | poll | ppoll | select | pselect6) => true,
        _ => false,
    }
}

fn is_stdin_read(call: &Call) -> bool {
    matches!(call.number(), libc::SYS_read | libc::SYS_readv)
        && call.int_argument(0) == libc::STDIN_FILENO
}

/// Returns `true` if `line` is a message, unless it is an error, which may report the refusal.
fn is_regular_message(line: &[u8]) -> bool {
    let Ok(envelope) = serde_json::from_slice::<Envelope>(line) else {
        return false;
    };
    let body = serde_json::from_str::<serde_json::Value>(envelope.body.get());
    body.is_ok_and(|body| body["type"] != "error")
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRAPPER: Tid = 10;
    const NODE: Tid = 11;
    const HELPER: Tid = 12;
    const IO_SETUP: RefusedCall = RefusedCall {
        name: "io_setup",
        errno: libc::ENOSYS,
    };

    fn refused() -> RefusalLog {
        let mut log = RefusalLog::default();
        log.record(NODE, 1, "io_setup", Errno::NOSYS);
        log
    }

    #[test]
    fn only_a_regular_message_on_stdout_resolves() {
        let mut log = refused();
        for line in [
            "fatal: io_setup failed",
            r#"{"level": "fatal", "msg": "io_setup failed"}"#,
            r#"{"src": "n0", "dest": "c0", "body": {"type": "error", "code": 13}}"#,
        ] {
            log.observe_stdout(format!("{line}\n").as_bytes());
            assert_eq!(log.refusals().unresolved, Some(IO_SETUP), "{line}");
        }

        log.observe_stdout(br#"{"src": "n0", "dest": "c0", "#);
        log.observe_stdout(b"\"body\": {\"type\": \"init_ok\"}}\n");
        assert_eq!(log.refusals().unresolved, None);
        assert_eq!(log.refusals().tolerated, 1);
    }

    #[test]
    fn call_that_the_process_has_survived_explains_no_exit() {
        let mut log = refused();
        log.resolve_all();
        log.record(NODE, 2, "io_setup", Errno::NOSYS);
        assert_eq!(log.refusals().unresolved, None);

        // Its next program may have no fallback.
        log.observe_start(NODE);
        log.record(NODE, 3, "io_setup", Errno::NOSYS);
        assert_eq!(log.refusals().unresolved, Some(IO_SETUP));
    }

    #[test]
    fn other_programs_do_not_resolve() {
        let mut log = refused();
        log.observe_exit(NODE, Exit::Code(1));
        log.observe_start(HELPER);
        log.record(HELPER, 2, "io_uring_setup", Errno::NOSYS);
        log.observe_exit(HELPER, Exit::Code(0));
        log.observe_exit(WRAPPER, Exit::Code(1));

        assert_eq!(log.refusals().unresolved, Some(IO_SETUP));
        assert_eq!(log.refusals().tolerated, 0);
    }

    #[test]
    fn replacing_the_refused_program_resolves() {
        let mut log = refused();
        log.observe_start(NODE);
        assert_eq!(log.refusals().unresolved, None);
    }
}
