//! The processes of a run's nodes: what is started, what is known of them, how they end.

mod affinity;
mod calls;
mod circles;
mod clock;
mod disk;
mod events;
mod explore;
mod filter;
mod futexes;
mod job_control;
mod machine;
mod node;
mod output;
mod proc;
mod processor;
mod schedule;
mod space;
mod sys;
mod thread;
mod timers;
mod vdso;
mod waits;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::rc::Rc;

use affinity::Core;
use disk::Disk;
use futexes::Futexes;
use node::VirtualHost;
use rustc_hash::{FxHashMap, FxHashSet};
use schedule::Stagnation;
use sys::{SharedPage, StopReason, Tid, Until, Watchdog};
use thread::{Resume, Thread, ThreadId, ThreadState, Wait};

pub use filter::gate;

use crate::{Exit, MACHINES_NUMBERS, RANDOM_ADDRESSES, Start};

/// A process of a node.
struct Process {
    handle: OwnedFd,
    /// What `timer_create` was told: which thread gets which signal, by which clock.
    timers: FxHashMap<i32, (Option<Tid>, i32, i32)>,
    /// What `sigaction` was told of SIGSEGV, if that names a handler.
    fault_handler: Option<[u8; 32]>,
}

/// The processes of a run's nodes.
pub struct Tracer {
    nodes: Vec<VirtualHost>,
    threads: BTreeMap<ThreadId, Thread>,
    processes: BTreeMap<Tid, Process>,
    spaces: FxHashMap<u64, Rc<SharedPage>>,
    futexes: Futexes<ThreadId>,
    /// By their directories, over all lives of a node.
    disks: FxHashMap<PathBuf, Disk>,
    /// Threads that were seen before whoever made them told of it.
    born: FxHashSet<Tid>,
    next_id: u64,
    disturbances: BTreeMap<String, u64>,
    /// How often a thread that may have been busy-waiting was preempted.
    busy_waits: u32,
    /// How often the running thread was found asleep in the kernel.
    native_waits: u32,
    stagnation: Stagnation,
    /// The system does not let it look at the descriptors of others.
    blind: bool,
    hides_processor: bool,
    core: Core,
    _watchdog: Watchdog,
}

impl Tracer {
    /// A tracer without nodes. While it exists this thread stays on one core, as the nodes will.
    ///
    /// # Errors
    /// If the system refuses a timer.
    pub fn new() -> io::Result<Tracer> {
        Ok(Tracer {
            nodes: Vec::new(),
            threads: BTreeMap::new(),
            processes: BTreeMap::new(),
            spaces: FxHashMap::default(),
            futexes: Futexes::new(),
            disks: FxHashMap::default(),
            born: FxHashSet::default(),
            next_id: 0,
            disturbances: BTreeMap::new(),
            busy_waits: 0,
            native_waits: 0,
            stagnation: Stagnation::default(),
            blind: false,
            hides_processor: processor::can_be_shown(),
            core: Core::take(),
            _watchdog: Watchdog::new()?,
        })
    }

    /// Takes a node. Its number follows: 0, 1, …
    ///
    /// # Errors
    /// `PermissionDenied` if the system does not let it be traced; others if it ends before its program
    /// begins.
    pub fn attach(&mut self, start: Start) -> io::Result<usize> {
        let process = proc::number(&start.process)?;
        sys::seize(process)?;
        self.core.share(process);
        if let Some(directory) = &start.disk
            && directory.read_dir()?.next().is_none()
        {
            self.disks
                .insert(directory.clone(), Disk::new(directory.clone()));
        }
        let begins = start.begins;
        let mut node = VirtualHost::new(process, start);
        node.open_gate()?;
        loop {
            match sys::wait_only(process) {
                StopReason::Exec => break,
                StopReason::Ended(exit) => {
                    node.drain();
                    let words = String::from_utf8_lossy(&node.errors).trim().to_owned();
                    return Err(io::Error::other(format!(
                        "it ended before it began ({exit:?}) {words}"
                    )));
                }
                StopReason::Signal(signal) => sys::go_on(process, Until::Event, signal),
                _ => sys::go_on(process, Until::Event, 0),
            };
        }
        let index = self.nodes.len();
        self.nodes.push(node);
        self.begin(process)?;
        self.blind = sys::duplicate(&self.processes[&process].handle, 0).is_none();
        if proc::own_number(process) == process {
            self.disturb(MACHINES_NUMBERS);
        }
        if proc::has_random_addresses(process) {
            self.disturb(RANDOM_ADDRESSES);
        }
        let space = self.new_id();
        let thread = self.add_thread(process, process, index, space);
        let begins = self.nodes[index].clock.moment(begins);
        let thread = self.threads.get_mut(&thread).expect("just added");
        thread.state = ThreadState::Waiting(Wait::Retry(Resume::Event(StopReason::Exec)), begins);
        Ok(index)
    }

    /// Gives a node something to read.
    pub fn write(&mut self, node: usize, bytes: &[u8]) {
        self.nodes[node].input.extend(bytes);
    }

    /// A client asked some node for something, in so many bytes, which may give all of them work.
    pub fn request(&mut self, bytes: usize) {
        for node in &mut self.nodes {
            node.clock.request(bytes);
        }
    }

    /// Nothing more will come for a node to read.
    pub fn close_stdin(&mut self, node: usize) {
        self.nodes[node].close_stdin();
    }

    /// What a node has written to stdout since the last time.
    pub fn take_output(&mut self, node: usize) -> Vec<u8> {
        std::mem::take(&mut self.nodes[node].output)
    }

    /// What a node has written to stderr since the last time.
    pub fn take_errors(&mut self, node: usize) -> Vec<u8> {
        std::mem::take(&mut self.nodes[node].errors)
    }

    /// The system calls that were looked at since the last time, in words.
    pub fn take_calls(&mut self, node: usize) -> Vec<String> {
        self.nodes[node]
            .calls
            .as_mut()
            .map_or_else(Vec::new, std::mem::take)
    }

    /// Whether all of a node's processes have closed stdin, and whether they have closed stdout.
    #[must_use]
    pub fn closed(&self, node: usize) -> (bool, bool) {
        (self.nodes[node].deaf, self.nodes[node].mute)
    }

    /// Whether a node had to be slowed down, for it did ever more without coming to rest.
    #[must_use]
    pub fn is_endless(&self, node: usize) -> bool {
        self.nodes[node].clock.is_endless
    }

    /// How a node ended, if it has.
    #[must_use]
    pub fn exit(&self, node: usize) -> Option<Exit> {
        self.nodes[node].exit
    }

    /// Asks a node to end, as `kill` does.
    pub fn terminate(&mut self, node: usize) {
        self.nodes[node].signalled = true;
        sys::signal(self.nodes[node].main, None, libc::SIGTERM);
    }

    /// Kills a node and whatever it started.
    pub fn kill(&mut self, node: usize) {
        let threads = self.threads.values().filter(|thread| thread.node == node);
        let processes: BTreeSet<Tid> = threads.map(|thread| thread.process).collect();
        for process in processes {
            sys::signal(process, None, libc::SIGKILL);
            self.doom(process);
        }
        self.settle(node);
        self.nodes[node].drain();
    }

    /// When a node goes on by itself, in nanoseconds of the run.
    #[must_use]
    pub fn next(&self, node: usize) -> Option<u64> {
        let VirtualHost {
            clock,
            timers,
            ready,
            ..
        } = &self.nodes[node];
        if !ready.is_empty() {
            return Some(clock.run_time(clock.after(0)));
        }
        let waits = self
            .threads
            .values()
            .filter_map(|thread| match thread.state {
                ThreadState::Waiting(_, until) if thread.node == node && until != clock::NEVER => {
                    Some(clock.run_time(until))
                }
                _ => None,
            });
        waits.chain(timers.next(clock)).min()
    }

    /// Sets a node's clocks at this moment of the run: the time of day is `ahead` by so many nanoseconds of
    /// what it would be, and all clocks gain so many per millisecond.
    pub fn set_clock(&mut self, node: usize, now: u64, ahead: u64, gain: i64) {
        self.nodes[node].clock.set(now, ahead, gain);
    }

    /// Completes a power failure: writes what a killed node had synced to its [directory](Start::disk),
    /// which the caller has emptied.
    ///
    /// # Errors
    /// If the directory cannot be rebuilt.
    pub fn restore_synced(&mut self, node: usize) -> io::Result<()> {
        let disk = self.nodes[node]
            .disk
            .as_ref()
            .and_then(|path| self.disks.get_mut(path));
        disk.map_or(Ok(()), Disk::restore)
    }

    /// What happened that may be otherwise next time, and how often. Nothing: the same bytes come.
    #[must_use]
    pub fn disturbances(&self) -> &BTreeMap<String, u64> {
        &self.disturbances
    }

    /// Whether programs see the same processor as they would on another machine.
    #[must_use]
    pub fn hides_processor(&self) -> bool {
        self.hides_processor
    }

    fn new_id(&mut self) -> u64 {
        self.next_id += 1;
        self.next_id
    }

    fn begin(&mut self, process: Tid) -> io::Result<()> {
        let handle = sys::pidfd(process)?;
        self.processes.insert(
            process,
            Process {
                handle,
                timers: FxHashMap::default(),
                fault_handler: None,
            },
        );
        Ok(())
    }

    fn add_thread(&mut self, tid: Tid, process: Tid, node: usize, space: u64) -> ThreadId {
        let id = self.new_id();
        let state = ThreadState::Running;
        let thread = Thread {
            tid,
            process,
            node,
            space,
            state,
            call: None,
            clears: 0,
            written: 0,
            calls: 0,
            spun: 0,
            cpu_time: 0,
            circle: None,
            circled: 0,
            computes: false,
            trap: 0,
        };
        self.threads.insert(id, thread);
        id
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        for node in 0..self.nodes.len() {
            self.kill(node);
        }
    }
}
