//! The reaper process, which spawns nodes, signals their process trees and reaps them. It kills all
//! of its descendants before it exits.
//!
//! ```text
//!   harness ── Spawn, Signal ──►┌──────────┐── posix_spawn ──► n0 ─┬─ helper
//!           ◄── Spawned, Exited─┤  reaper  │◄── SIGCHLD ──── n1    └─ helper
//!           ──┤ (socket closes) └──────────┘── SIGKILL until wait() returns ECHILD, then exit
//! ```
//!
//! A signal for a node is first sent to its process group. On Linux, it is then sent to the
//! descendants that have left the group, which are found in `/proc`. SIGKILL is repeated until no
//! descendant is alive, so that a concurrent `fork` cannot escape it.

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::Command;

use rustc_hash::FxHashMap;
use rustix::event::{PollFd, PollFlags};
use rustix::io::Errno;
use rustix::process::{Pid, WaitOptions, kill_process, kill_process_group, wait};
use swelkie_engine::{Exit, IncarnationId};

use super::channel::{Channel, Received};
use super::message::{ProcessEvent, SandboxLayout, Signal, Spawn, SupervisorRequest};
use super::sandbox::Sandbox;
use super::tree::{Descendant, SWEEP_INTERVAL, become_subreaper, descendants, kill_and_reap_all};
use super::{ENVIRONMENT, INCARNATION, NODE};
use crate::linux::{self, ProcessEntry};
use crate::platform;

/// The maximum number of scans for newly forked processes when a tree is stopped.
const MAX_STOP_SCANS: usize = 5;
/// The maximum number of times that a spawn is repeated while its executable is busy.
const MAX_SPAWN_RETRIES: usize = 20;

/// The state of the reaper process.
pub(super) struct Reaper {
    channel: Channel<ProcessEvent, SupervisorRequest>,
    /// The sandbox of a traced run, in which programs wait for the tracer before `execve`.
    sandbox: Option<Sandbox>,
    sigchld: UnixStream,
    /// The main process of each incarnation by PID. An entry is kept until its whole tree has
    /// exited.
    main_processes: FxHashMap<i32, IncarnationId>,
    /// Main processes that have not been reaped, so their PIDs cannot have been reused.
    running: Vec<i32>,
    /// Process groups that have outlived their main process. They are probed every
    /// `SWEEP_INTERVAL`, and removed once they are empty, because their IDs can then be reused.
    leaderless: Vec<i32>,
    /// The node id of each incarnation, by which its descendants can be recognized.
    names: Vec<(IncarnationId, String)>,
    /// Incarnations whose process trees are being killed.
    being_killed: Vec<IncarnationId>,
    /// Signals that have yet to be sent to the descendants outside the process group, in order.
    pending_signals: Vec<(IncarnationId, Signal)>,
}

impl Reaper {
    pub(super) fn new(
        channel: Channel<ProcessEvent, SupervisorRequest>,
        sandbox: Option<Sandbox>,
    ) -> io::Result<Reaper> {
        become_subreaper()?;
        Ok(Reaper {
            channel,
            sandbox,
            sigchld: platform::signal_stream(signal_hook::consts::SIGCHLD)?,
            main_processes: FxHashMap::default(),
            running: Vec::new(),
            leaderless: Vec::new(),
            names: Vec::new(),
            being_killed: Vec::new(),
            pending_signals: Vec::new(),
        })
    }

    /// Serves requests until the harness closes the socket, then kills all descendants.
    pub(super) fn run(mut self) -> io::Result<()> {
        let result = self.serve();
        self.kill_all()?;
        match result {
            // The harness was killed while an event was being sent to it.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            result => result,
        }
    }

    fn serve(&mut self) -> io::Result<()> {
        loop {
            self.wait_for_events()?;
            platform::drain_signals(&self.sigchld)?;
            self.reap()?;
            self.channel.flush()?;
            loop {
                match self.channel.receive()? {
                    Received::Message(request, fds) => self.handle_request(request, fds)?,
                    Received::Empty => break,
                    Received::Closed => return Ok(()),
                }
            }
            self.signal_descendants()?;
        }
    }

    fn wait_for_events(&self) -> io::Result<()> {
        let mut fds = [
            self.channel.poll_fd(),
            PollFd::new(&self.sigchld, PollFlags::IN),
        ];
        let must_sweep = !self.being_killed.is_empty() || !self.leaderless.is_empty();
        platform::poll(&mut fds, must_sweep.then_some(SWEEP_INTERVAL))
    }

    fn handle_request(
        &mut self,
        request: SupervisorRequest,
        fds: io::Result<Vec<OwnedFd>>,
    ) -> io::Result<()> {
        match request {
            SupervisorRequest::Init(_) => unreachable!("the guard consumes the `Init` request"),
            SupervisorRequest::Spawn(spawn) => self.handle_spawn(spawn, fds),
            SupervisorRequest::Signal(incarnation_id, signal) => {
                self.handle_signal(incarnation_id, signal);
                Ok(())
            }
        }
    }

    /// Starts a process, and reports the result. `fds` are its standard streams, or the error from
    /// receiving them.
    fn handle_spawn(&mut self, spawn: Spawn, fds: io::Result<Vec<OwnedFd>>) -> io::Result<()> {
        // Kill the descendants of the previous incarnation before starting the next one.
        self.signal_descendants()?;

        let incarnation_id = spawn.incarnation_id;
        let event = match fds.and_then(|fds| self.spawn(spawn, fds)) {
            // A traced child sends `Spawned` itself, before `execve`.
            Ok(_) if self.sandbox.is_some() => return Ok(()),
            Ok(pid) => ProcessEvent::Spawned {
                incarnation_id,
                pid,
                layout: SandboxLayout::default(),
            },
            Err(error) => ProcessEvent::SpawnFailed {
                incarnation_id,
                error: error.to_string(),
                is_exhausted: error.kind() == io::ErrorKind::QuotaExceeded
                    || matches!(
                        Errno::from_io_error(&error),
                        Some(Errno::AGAIN | Errno::NOMEM | Errno::MFILE | Errno::NFILE)
                    ),
            },
        };
        self.channel.send(&event, Vec::new())
    }

    /// Signals an incarnation's process group. Unless the signal is SIGTERM, it is also queued for
    /// the descendants that have left the group.
    fn handle_signal(&mut self, incarnation_id: IncarnationId, signal: Signal) {
        self.signal_group(incarnation_id, signal);
        match signal {
            Signal::Kill => {
                if !self.being_killed.contains(&incarnation_id) {
                    self.being_killed.push(incarnation_id);
                }
            }
            Signal::Stop | Signal::Continue => self.pending_signals.push((incarnation_id, signal)),
            Signal::Terminate => {}
        }
    }

    /// Starts a process in its own process group, with `fds` as its standard streams. Returns its
    /// PID, which is also the ID of the group.
    fn spawn(&mut self, mut spawn: Spawn, fds: Vec<OwnedFd>) -> io::Result<i32> {
        if let Some(sandbox) = &mut self.sandbox {
            sandbox.translate_paths(&mut spawn)?;
            // Report a failure here as a lack of resources, because it is not the node's fault.
            sandbox.take_directories().map_err(|error| {
                let message = format!("cannot move the node's directory to /tmp: {error}");
                io::Error::new(io::ErrorKind::QuotaExceeded, message)
            })?;
            sandbox.enter_host(&spawn).map_err(|error| {
                let message = format!("cannot create a mount namespace: {error}");
                io::Error::new(io::ErrorKind::QuotaExceeded, message)
            })?;
        }

        let stdio: [OwnedFd; 3] = fds.try_into().expect("a node has three standard streams");
        let mut command = Command::new(&spawn.program);
        command
            .arg0(&spawn.arg0)
            .args(&spawn.args)
            .env_remove(ENVIRONMENT)
            .env(NODE, &spawn.name)
            .env(INCARNATION, spawn.incarnation_id.incarnation.to_string())
            .envs(spawn.env.iter().map(|(name, value)| (name, value)))
            .current_dir(&spawn.cwd);

        let pid = if let Some(sandbox) = &self.sandbox {
            let socket = self.channel.fd();
            retry_while_busy(|| {
                sandbox.spawn(&command, &spawn.arg0, &stdio, spawn.incarnation_id, socket)
            })?
        } else {
            let [stdin, stdout, stderr] = stdio;
            command.stdin(stdin).stdout(stdout).stderr(stderr);
            command.process_group(0);
            retry_while_busy(|| command.spawn())?.id().cast_signed()
        };

        self.main_processes.insert(pid, spawn.incarnation_id);
        self.running.push(pid);
        self.names.push((spawn.incarnation_id, spawn.name));
        Ok(pid)
    }

    /// Reaps all exited children, both nodes and their orphaned descendants.
    fn reap(&mut self) -> io::Result<()> {
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
            let pid = pid.as_raw_nonzero().get();
            // The exit of an orphaned descendant is not reported.
            let Some(index) = self.running.iter().position(|&main| main == pid) else {
                continue;
            };
            self.running.remove(index);
            self.leaderless.push(pid);

            let exit = match (status.exit_status(), status.terminating_signal()) {
                (Some(code), _) => Exit::Code(code),
                (None, signal) => Exit::Signal(signal.unwrap_or(0)),
            };
            let event = ProcessEvent::Exited {
                incarnation_id: self.main_processes[&pid],
                exit,
            };
            self.channel.send(&event, Vec::new())?;
        }

        self.leaderless
            .retain(|&group| platform::group_exists(group));
        Ok(())
    }

    /// Returns the ID of an incarnation's process group, unless the group is known to be empty.
    fn group(&self, incarnation_id: IncarnationId) -> Option<Pid> {
        let mut groups = self.running.iter().chain(&self.leaderless);
        let group = groups.find(|pid| self.main_processes.get(pid) == Some(&incarnation_id));
        Pid::from_raw(*group?)
    }

    fn signal_group(&self, incarnation_id: IncarnationId, signal: Signal) {
        if let Some(group) = self.group(incarnation_id) {
            // The process may have exited already, in which case its exit will be reported.
            let _ = kill_process_group(group, to_os_signal(signal));
        }
    }

    /// Sends the pending signals to descendants, which may have left their node's process group.
    fn signal_descendants(&mut self) -> io::Result<()> {
        if self.pending_signals.is_empty() && self.being_killed.is_empty() {
            return Ok(());
        }

        let mut tree = self.scan_descendants()?;
        for (incarnation_id, signal) in std::mem::take(&mut self.pending_signals) {
            if signal == Signal::Stop {
                self.stop_tree(&mut tree, incarnation_id)?;
            } else {
                send_signal(&live_members(&tree, incarnation_id), signal);
            }
        }

        // SIGKILL is repeated after every scan until nothing is left, since a process may have
        // forked after the scan.
        for incarnation_id in self.being_killed.clone() {
            let alive = live_members(&tree, incarnation_id);
            if alive.is_empty() && self.group(incarnation_id).is_none() {
                self.forget(incarnation_id);
            } else {
                self.signal_group(incarnation_id, Signal::Kill);
                send_signal(&alive, Signal::Kill);
            }
        }
        Ok(())
    }

    /// Stops the processes of an incarnation, including those that are forked meanwhile. Updates
    /// `tree` to the last scan.
    fn stop_tree(
        &self,
        tree: &mut Vec<Descendant>,
        incarnation_id: IncarnationId,
    ) -> io::Result<()> {
        for _ in 0..MAX_STOP_SCANS {
            let mut running = live_members(tree, incarnation_id);
            running.retain(|process| !process.is_stopped());
            if running.is_empty() {
                break;
            }
            send_signal(&running, Signal::Stop);
            *tree = self.scan_descendants()?;
        }
        Ok(())
    }

    fn forget(&mut self, incarnation_id: IncarnationId) {
        self.being_killed
            .retain(|&owner_id| owner_id != incarnation_id);
        self.names
            .retain(|(owner_id, _)| *owner_id != incarnation_id);
        self.main_processes
            .retain(|_, owner_id| *owner_id != incarnation_id);
    }

    fn scan_descendants(&self) -> io::Result<Vec<Descendant>> {
        let table = linux::processes()?;
        let reaper_pid = std::process::id().cast_signed();
        Ok(descendants(
            &table,
            reaper_pid,
            &self.main_processes,
            |pid| self.owner_from_environment(pid),
        ))
    }

    /// Returns the incarnation whose environment variables process `pid` has inherited.
    fn owner_from_environment(&self, pid: i32) -> Option<IncarnationId> {
        let name = linux::environment_variable(pid, NODE)?;
        let incarnation: u32 = linux::environment_variable(pid, INCARNATION)?
            .parse()
            .ok()?;
        let (owner, _) = self
            .names
            .iter()
            .find(|(id, node_name)| *node_name == name && id.incarnation == incarnation)?;
        Some(*owner)
    }

    /// Kills and reaps all descendants.
    fn kill_all(&mut self) -> io::Result<()> {
        let groups = self.running.iter().chain(&self.leaderless);
        kill_and_reap_all(
            &self.sigchld,
            groups.filter_map(|&pid| Pid::from_raw(pid)).collect(),
        )
    }
}

/// Calls `spawn`, retrying on `ETXTBSY`. That error occurs briefly after an executable is
/// written, if a concurrently forked process has inherited the writable file descriptor.
fn retry_while_busy<T>(mut spawn: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    for _ in 0..MAX_SPAWN_RETRIES {
        match spawn() {
            Err(error) if error.kind() == io::ErrorKind::ExecutableFileBusy => {
                std::thread::sleep(SWEEP_INTERVAL);
            }
            result => return result,
        }
    }
    spawn()
}

/// Returns the processes of an incarnation that are not zombies.
fn live_members(tree: &[Descendant], incarnation_id: IncarnationId) -> Vec<ProcessEntry> {
    tree.iter()
        .filter(|process| process.incarnation_id == Some(incarnation_id))
        .map(|process| process.entry)
        .filter(ProcessEntry::is_alive)
        .collect()
}

fn send_signal(processes: &[ProcessEntry], signal: Signal) {
    for pid in processes
        .iter()
        .filter_map(|process| Pid::from_raw(process.pid))
    {
        // The process may have exited since `/proc` was read.
        let _ = kill_process(pid, to_os_signal(signal));
    }
}

fn to_os_signal(signal: Signal) -> rustix::process::Signal {
    match signal {
        Signal::Kill => rustix::process::Signal::KILL,
        Signal::Terminate => rustix::process::Signal::TERM,
        Signal::Stop => rustix::process::Signal::STOP,
        Signal::Continue => rustix::process::Signal::CONT,
    }
}
