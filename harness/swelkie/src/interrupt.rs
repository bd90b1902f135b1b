//! Abandons or postpones slow work once a signal has asked the process to end.
//!
//! Checkers and renderers are pure functions that never check for a signal, and the engine calls
//! checkers in the middle of a run. Runs and renderers therefore get a thread of their own, for
//! which the caller can stop waiting. That thread ends when the process exits, and the supervisor,
//! a child process that cleans up after Swelkie, then stops the run's nodes.

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use std::{fmt, io};

use swelkie_engine::Progress;
use swelkie_protocol::Time;
use swelkie_store::Watcher;

use crate::suite::lock;

/// The time that an interrupted run gets to stop its nodes and to check its partial history.
const GRACE: Duration = Duration::from_secs(2);

/// The longest time between two checks for a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The number of updates that a run may queue for its watcher, which shows the run's progress and
/// log lines.
const MAX_QUEUED_UPDATES: usize = 256;

/// The usual stack size of a main thread, in bytes. The thread of a run gets this much, because it
/// runs the user's nodes if they are simulated in this process.
const STACK_SIZE: usize = 8 << 20;

/// A function that renders reports, and returns a warning for each that has failed.
type Rendering = Box<dyn FnOnce() -> Vec<String> + Send>;

/// Records whether a signal has asked this process to end. It also holds the reports whose
/// rendering is postponed until the process has printed its results.
#[derive(Default)]
pub struct Interrupt {
    /// The number of the first signal, or 0.
    signal: AtomicI32,
    postponed: Mutex<Vec<Rendering>>,
}

/// The result of [`Interrupt::run`].
pub(crate) enum Completion<T> {
    Finished(T),
    Abandoned { signal: i32 },
}

impl Interrupt {
    /// Creates the state of a process that has received no signal.
    #[must_use]
    pub const fn new() -> Interrupt {
        Interrupt {
            signal: AtomicI32::new(0),
            postponed: Mutex::new(Vec::new()),
        }
    }

    /// Records `signal`, unless there was an earlier one. This is async-signal-safe.
    pub fn raise(&self, signal: i32) {
        let _ = self
            .signal
            .compare_exchange(0, signal, Ordering::SeqCst, Ordering::SeqCst);
    }

    /// Returns the number of the first signal, if any.
    pub fn signal(&self) -> Option<i32> {
        let signal = self.signal.load(Ordering::SeqCst);
        (signal != 0).then_some(signal)
    }

    /// Renders the reports that have been postponed. Returns a warning for each that has failed.
    pub fn render_postponed(&self) -> Vec<String> {
        let mut postponed = lock(&self.postponed);
        postponed.drain(..).flat_map(|render| render()).collect()
    }

    /// Calls `render`, and returns its warnings. If a signal has arrived or arrives meanwhile,
    /// returns at once without warnings, and leaves the rest of the work to
    /// [`Interrupt::render_postponed`].
    pub(crate) fn render(&self, mut render: Rendering) -> io::Result<Vec<String>> {
        if self.signal().is_none() {
            let task = Task::spawn(|_| render())?;
            if self.wait(&task, &mut (), Duration::ZERO).is_none() {
                return Ok(task.join());
            }
            render = Box::new(|| task.join());
        }
        self.postpone(render);
        Ok(Vec::new())
    }

    /// Leaves `render` to [`Interrupt::render_postponed`].
    pub(crate) fn postpone(&self, render: Rendering) {
        lock(&self.postponed).push(render);
    }

    /// Calls `work` on another thread, and forwards its updates to `watcher`. Abandons the work if
    /// it is still running [`GRACE`] after a signal.
    pub(crate) fn run<T: Send + 'static>(
        &self,
        watcher: &mut dyn Watcher,
        work: impl FnOnce(&mut dyn Watcher) -> T + Send + 'static,
    ) -> io::Result<Completion<T>> {
        let task = Task::spawn(work)?;
        Ok(match self.wait(&task, watcher, GRACE) {
            None => Completion::Finished(task.join()),
            Some(signal) => Completion::Abandoned { signal },
        })
    }

    /// Forwards the updates of `task` to `watcher` until the task ends, and then returns `None`. If
    /// the task is still running `grace` after a signal, stops waiting and returns that signal.
    #[expect(clippy::disallowed_methods, reason = "signals arrive in real time")]
    fn wait<T>(&self, task: &Task<T>, watcher: &mut dyn Watcher, grace: Duration) -> Option<i32> {
        let mut noticed = None;
        loop {
            match task.updates.recv_timeout(POLL_INTERVAL) {
                Ok(Update::Progress(progress)) => watcher.progress(&progress),
                Ok(Update::Line(now, line)) => watcher.line(now, &line),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return None,
            }
            if let Some(signal) = watcher.stop() {
                task.stop.get_or_init(|| signal);
            }

            if let Some(signal) = self.signal()
                && noticed.get_or_insert_with(Instant::now).elapsed() >= grace
                && !task.thread.is_finished()
            {
                return Some(signal);
            }
        }
    }
}

impl fmt::Debug for Interrupt {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.debug_tuple("Interrupt").field(&self.signal()).finish()
    }
}

/// A thread that does slow work, and the means to communicate with its [`RemoteWatcher`].
struct Task<T> {
    thread: JoinHandle<T>,
    /// Disconnects when the thread ends.
    updates: Receiver<Update>,
    stop: Arc<OnceLock<i32>>,
}

impl<T: Send + 'static> Task<T> {
    fn spawn(work: impl FnOnce(&mut dyn Watcher) -> T + Send + 'static) -> io::Result<Task<T>> {
        let (sender, updates) = mpsc::sync_channel(MAX_QUEUED_UPDATES);
        let stop = Arc::default();
        let mut watcher = RemoteWatcher {
            updates: sender,
            stop: Arc::clone(&stop),
        };

        let span = tracing::Span::current();
        let thread = thread::Builder::new()
            .stack_size(STACK_SIZE)
            .spawn(move || span.in_scope(|| work(&mut watcher)))?;
        Ok(Task {
            thread,
            updates,
            stop,
        })
    }

    fn join(self) -> T {
        self.thread
            .join()
            .unwrap_or_else(|panic| resume_unwind(panic))
    }
}

enum Update {
    Progress(Box<Progress>),
    Line(Time, String),
}

/// A watcher that forwards its calls to the real watcher on another thread. It does not wait for
/// answers, because waiting would delay a live run.
struct RemoteWatcher {
    /// Sending fails only once the run has been abandoned.
    updates: SyncSender<Update>,
    stop: Arc<OnceLock<i32>>,
}

impl Watcher for RemoteWatcher {
    fn progress(&mut self, progress: &Progress) {
        let _ = self
            .updates
            .send(Update::Progress(Box::new(progress.clone())));
    }

    fn line(&mut self, now: Time, line: &str) {
        let _ = self.updates.send(Update::Line(now, line.to_owned()));
    }

    fn stop(&mut self) -> Option<i32> {
        self.stop.get().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signal_postpones_running_and_later_renderings() {
        static INTERRUPT: Interrupt = Interrupt::new();

        let (resume, paused) = mpsc::channel();
        let running = Box::new(move || {
            INTERRUPT.raise(2);
            Vec::from_iter(paused.recv_timeout(Duration::from_secs(60)))
        });
        let later = Box::new(|| vec!["later".to_owned()]);
        assert!(INTERRUPT.render(running).unwrap().is_empty());
        assert!(INTERRUPT.render(later).unwrap().is_empty());

        resume.send("running".to_owned()).unwrap();
        assert_eq!(INTERRUPT.render_postponed(), ["running", "later"]);
    }
}
