//! The socket on which `swelkie replay --gdb` waits for gdb.

use std::io;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use swelkie::replay::{self, DebugFrontend, DebugSettings, Replay};
use swelkie_protocol::Time;
use swelkie_report::shell::quote;
use swelkie_store::archive::Archive;
use swelkie_store::store::Scratch;

use super::simulation::format_differences;
use crate::error::bail_usage;
use crate::signals::Signals;
use crate::{print, terminal};

/// The largest amount by which a displayed time is rounded up. The replay stops this much before
/// `--at`, so that every event that is displayed with that time is still to come.
const ROUNDING: Duration = Duration::from_micros(500);
/// The interval at which the socket is checked for a connection, and the process for signals.
const ACCEPT_INTERVAL: Duration = Duration::from_millis(20);

/// A Unix socket that only the current user can reach.
#[derive(Debug)]
pub(super) struct GdbSocket {
    listener: UnixListener,
    path: PathBuf,
    _directory: Scratch,
    node: String,
    stored: Archive,
    replay_directory: PathBuf,
    signals: Arc<Signals>,
    /// `true` once the user has been asked to connect.
    was_offered: AtomicBool,
    was_killed: AtomicBool,
}

impl GdbSocket {
    /// Creates a socket on which `replay` serves gdb for `node`, from the time `start` on.
    pub(super) fn attach(
        replay: &mut Replay,
        stored: &Archive,
        node: &str,
        start: Duration,
        signals: &Arc<Signals>,
    ) -> Result<Arc<GdbSocket>> {
        check_debuggable(replay, stored, Time::ZERO + start)?;

        let directory = swelkie_drivers::scratch::create_private()?;
        let path = directory.path().join("gdb");
        let listener = UnixListener::bind(&path)
            .with_context(|| format!("cannot listen on {}", path.display()))?;
        listener.set_nonblocking(true)?;

        let socket = Arc::new(GdbSocket {
            listener,
            path,
            _directory: directory,
            node: terminal::display_name(node),
            stored: stored.clone(),
            replay_directory: replay.directory(),
            signals: Arc::clone(signals),
            was_offered: AtomicBool::new(false),
            was_killed: AtomicBool::new(false),
        });

        // The user copies `start` from a displayed time, which may be rounded up. Stop slightly
        // earlier, so that the event in question has not happened yet.
        let settings = DebugSettings {
            start: Time::ZERO + start.saturating_sub(ROUNDING),
            frontend: socket.clone(),
        };
        replay.debug(node, settings);
        Ok(socket)
    }

    /// Returns `true` if the user has given gdb's `kill` command.
    pub(super) fn was_killed(&self) -> bool {
        self.was_killed.load(Ordering::Relaxed)
    }

    /// Returns a usage error if the replay has ended without waiting for gdb.
    pub(super) fn check_was_offered(&self) -> Result<()> {
        if !self.was_offered.load(Ordering::Relaxed) {
            bail_usage!(
                "there was nothing to debug: {} was down from --at until the end of the replay, or \
                 ran only programs without symbols and never wrote to stdout",
                self.node
            );
        }
        Ok(())
    }

    fn print_instructions(&self, program: &Path, now: Time) -> io::Result<()> {
        // Warn if the replay already differs from the stored run, because the user would then be
        // debugging another run. Ignore errors here, since the comparison at the end reports them.
        if !self.stored.report.run.records_discarded
            && let Ok(replayed) = Archive::open(&self.replay_directory)
            && let Ok(comparison) = replay::compare(&self.stored, &replayed)
            && let Some(differences) = format_differences(&comparison)
        {
            print(&format!("{differences}\n"))?;
        }

        // The sysroot lets gdb read the libraries directly, instead of through the socket.
        let target = quote(format!("target remote {}", self.path.display()));
        print(&format!(
            "{} is stopped at {now}, and so is the cluster. To debug it, run this in another \
             terminal:\n\n  gdb -q -ex 'set sysroot /' -ex {target} {}\n",
            self.node,
            quote(program)
        ))
    }

    /// Waits for a connection. Returns `None` if a signal arrives first.
    fn accept(&self) -> io::Result<Option<UnixStream>> {
        while !self.is_canceled() {
            match self.listener.accept() {
                Ok((stream, _)) => return Ok(Some(stream)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    thread::sleep(ACCEPT_INTERVAL);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }
}

impl DebugFrontend for GdbSocket {
    fn connect(&self, program: &Path, now: Time) -> Option<UnixStream> {
        self.was_offered.store(true, Ordering::Relaxed);
        let result = self
            .print_instructions(program, now)
            .and_then(|()| self.accept());
        result.unwrap_or_else(|error| {
            terminal::warn(&format!("continuing without gdb: {error}"));
            None
        })
    }

    fn is_canceled(&self) -> bool {
        self.signals.received().is_some()
    }

    fn kill(&self) {
        self.was_killed.store(true, Ordering::Relaxed);
    }
}

/// Returns a usage error if the replay has no process to debug at the time `start`.
fn check_debuggable(replay: &Replay, stored: &Archive, start: Time) -> Result<()> {
    if !replay.has_processes() {
        bail_usage!(
            "--gdb needs a node program, but built-in nodes are simulated inside Swelkie\n\
             help: omit --gdb, and start the command itself with `gdb --args`"
        );
    }

    let end = stored.report.milestones.end;
    if stored.report.has_known_end() && start > end + ROUNDING {
        bail_usage!("--at {start} is after the end of the run, at {end}");
    }
    Ok(())
}
