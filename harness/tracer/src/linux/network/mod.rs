//! The simulated network of one node: its sockets, interfaces and host names.
//!
//! ```text
//!   program ─► system call ─► Stack ◄─► commands and events ◄─► the tracer's caller
//!      ▲                        │
//!      └── poll, epoll ◄── Placeholder (one per open socket)
//! ```
//!
//! The [`Stack`] holds all state and data, and the tracer emulates every call on its sockets. The
//! file descriptors that programs hold are [placeholders](placeholder): real Unix sockets that
//! carry none of the program's data, but are ready whenever their simulated sockets are. To signal
//! a hangup, the tracer closes its own end of a placeholder. The placeholder is then *detached*,
//! and the tracer is no longer told when the program closes it.
//!
//! Tests check that these features give the same results and errors as on Linux:
//!
//! - Blocking and nonblocking calls, including `sendmsg`, `recvmsg`, `sendmmsg`, `recvmmsg`,
//!   `sendfile` and `splice`.
//! - `poll`, `select` and `epoll`, including edge-triggered `epoll`.
//! - `shutdown`, resets, `SO_ERROR`, `SIGPIPE`, and calls that are interrupted by a signal.
//! - The options `SO_RCVTIMEO`, `SO_SNDTIMEO`, `SO_REUSEADDR` and `SO_REUSEPORT`, `SO_LINGER` with
//!   a time of zero, and `IP_PKTINFO` on received datagrams.
//! - Sharing a socket through `dup`, `fork`, `exec` or `SCM_RIGHTS`.

mod host;
pub(crate) mod interfaces;
mod names;
mod placeholder;
mod servers;
pub(crate) mod stack;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::Metadata;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};

use rustc_hash::FxHashMap;
use rustix::event::PollFlags;
use rustix::io::Result;
use swelkie_protocol::socket::{Command, Event};

use crate::NetworkSettings;
use crate::system::Tracer;
use crate::system::calls::AbstractNames;
use crate::system::calls::call::Call;
use crate::system::kernel::inject::Injector;
use crate::system::kernel::proc;
use crate::system::kernel::sys::Tid;
use placeholder::{Placeholder, Switchboard};
use servers::ServerWatch;
use stack::{Socket, SocketId, Stack};

/// The number of newly detached placeholders above which the tracer checks whether the program has
/// closed any of them. The threshold is higher for a node with many sockets.
const MAX_NEW_DETACHED: usize = 64;

pub(crate) struct Network {
    pub(crate) stack: Stack,
    pub(crate) abstract_names: AbstractNames,
    /// `None` until the node creates its first socket.
    switchboard: Option<Switchboard>,
    /// The placeholders of the sockets that the program has created or accepted.
    placeholders: BTreeMap<SocketId, Placeholder>,
    /// The same sockets, by the inode of their placeholder.
    inodes: FxHashMap<u64, SocketId>,
    /// The sockets that have no file descriptor anymore, but on which a thread is still blocked.
    closed: BTreeSet<SocketId>,
    /// The number of placeholders that were detached since the last search for closed ones.
    newly_detached: usize,
    /// The sockets whose placeholders are detached, but whose closing would reset the peer. The
    /// tracer must notice promptly when they are closed.
    watched: Vec<SocketId>,
    /// The sockets whose placeholders may be [crowded](Placeholder::is_crowded).
    crowded: BTreeSet<SocketId>,
    servers: ServerWatch,
}

impl Network {
    pub(crate) fn new(settings: NetworkSettings) -> Network {
        Network {
            stack: Stack::new(settings),
            abstract_names: AbstractNames::new(),
            switchboard: None,
            placeholders: BTreeMap::new(),
            inodes: FxHashMap::default(),
            closed: BTreeSet::new(),
            newly_detached: 0,
            watched: Vec::new(),
            crowded: BTreeSet::new(),
            servers: ServerWatch::default(),
        }
    }

    pub(crate) fn hostname(&self) -> &str {
        names::hostname(&self.stack.settings)
    }

    /// Returns the contents of `path` if it describes the network or its names.
    pub(crate) fn emulated_file(&self, path: &str) -> Option<String> {
        let path = without_process(path);
        names::emulated_file(&path, &self.stack.settings)
            .or_else(|| interfaces::emulated_file(&path, self.stack.ip()))
    }

    /// Returns `true` if `path` describes the host's network, and should appear not to exist unless
    /// [`Network::emulated_file`] provides it.
    pub(crate) fn hides(path: &str) -> bool {
        const PREFIXES: [&str; 4] = [
            "/proc/net/",
            "/proc/sys/net/ipv6",
            "/sys/class/net",
            "/sys/devices/virtual/net",
        ];
        let path = without_process(path);
        PREFIXES.iter().any(|prefix| path.starts_with(prefix))
    }

    /// Returns the simulated socket that thread `tid` has open as `fd`, if it is one.
    pub(crate) fn socket_at(&self, tid: Tid, fd: i32) -> Option<SocketId> {
        if !self.has_open_sockets() {
            return None;
        }
        self.identify(&proc::fd_metadata(tid, fd)?)
    }

    pub(crate) fn has_open_sockets(&self) -> bool {
        !self.inodes.is_empty()
    }

    /// Returns the simulated socket whose placeholder is `file`, if there is one.
    pub(crate) fn identify(&self, file: &Metadata) -> Option<SocketId> {
        if !file.file_type().is_socket() {
            return None;
        }
        self.inodes.get(&file.ino()).copied()
    }

    /// Returns a file descriptor through which thread `tid` has socket `id` open.
    pub(crate) fn find_fd(&self, tid: Tid, id: SocketId) -> Option<i32> {
        let mut fds = proc::open_files(tid).map(|(fd, _)| fd);
        fds.find(|&fd| self.socket_at(tid, fd) == Some(id))
    }

    /// Returns `true` if the placeholder of any of the sockets has one of the events given for it.
    pub(crate) fn shows_any(&self, interests: &[(SocketId, PollFlags)]) -> bool {
        interests.iter().any(|(id, events)| {
            let placeholder = self.placeholders.get(id);
            placeholder
                .is_some_and(|placeholder| with_synonyms(placeholder.events).intersects(*events))
        })
    }

    /// Returns `true` if the placeholder of a socket is *detached*: the tracer has closed its own
    /// end to signal a hangup, and can no longer change the placeholder's readiness.
    pub(crate) fn is_detached(&self, id: SocketId) -> bool {
        let placeholder = self.placeholders.get(&id);
        placeholder.is_some_and(Placeholder::is_detached)
    }

    /// Makes the new Unix socket `fd` of the calling thread the placeholder of socket `id`.
    pub(crate) fn attach(
        &mut self,
        call: &Call,
        injector: &mut Injector,
        fd: i32,
        id: SocketId,
    ) -> Result<()> {
        let switchboard = match &self.switchboard {
            Some(switchboard) => switchboard,
            None => self.switchboard.insert(Switchboard::new()?),
        };
        let placeholder = switchboard.connect(call, injector, fd, id)?;
        self.inodes.insert(placeholder.inode, id);
        if let Some(replaced) = self.placeholders.insert(id, placeholder) {
            self.inodes.remove(&replaced.inode);
        }
        Ok(())
    }

    /// Updates the placeholders of the sockets that have become ready, so that `poll` and `epoll`
    /// report them.
    pub(crate) fn raise_events(&mut self) {
        for id in self.stack.take_notified() {
            let Some(placeholder) = self.placeholders.get_mut(&id) else {
                continue;
            };

            let socket = &self.stack[id];
            if !socket.has_hung_up() {
                placeholder.raise(self.stack.poll(id), socket.arrivals);
                if placeholder.is_crowded() {
                    self.crowded.insert(id);
                }
            } else if !placeholder.is_detached() {
                placeholder.hang_up(socket.error.is_some());
                self.newly_detached += 1;
                self.watched.push(id);
            }
        }
    }

    /// Clears the events that socket `id` no longer has from its placeholder. The calling thread
    /// has the placeholder open as `fd`.
    pub(crate) fn lower_events(&mut self, id: SocketId, injector: &mut Injector, fd: i32) {
        if let Some(placeholder) = self.placeholders.get_mut(&id) {
            placeholder.lower(self.stack.poll(id), injector, fd);
        }
    }

    /// Makes room in the placeholders that are filling up, before `call` waits on an epoll
    /// instance. Each time that data or a connection arrives at a socket, its placeholder is sent
    /// one byte, up to a limit. Once that limit is reached, edge-triggered `epoll` would not report
    /// further arrivals to a program that never reads from the socket.
    pub(crate) fn prepare_for_edges(&mut self, call: &Call) {
        let mut injector = Injector::new(call);
        for id in std::mem::take(&mut self.crowded) {
            let Some(fd) = self.placeholders.get(&id).map(|each| each.last_fd) else {
                continue;
            };
            if self.socket_at(call.tid, fd) == Some(id) {
                self.lower_events(id, &mut injector, fd);
            } else {
                self.crowded.insert(id);
            }
        }
        injector.return_to_entry();
    }

    /// Like [`Network::lower_events`], but clears all events. If the socket has just become ready,
    /// the next [`Network::raise_events`] sets them again, which edge-triggered `epoll` reports as
    /// new.
    pub(crate) fn clear_events(&mut self, id: SocketId, injector: &mut Injector, fd: i32) {
        if let Some(placeholder) = self.placeholders.get_mut(&id) {
            placeholder.lower(PollFlags::empty(), injector, fd);
        }
    }

    /// Finds the sockets that the program has closed, and adds them to `closed`. This misses the
    /// sockets whose placeholders are detached.
    fn find_closed(&mut self) {
        if let Some(switchboard) = &self.switchboard
            && !self.placeholders.is_empty()
        {
            for id in switchboard.hung_up(self.placeholders.len()) {
                self.forget_placeholder(id);
            }
        }
    }

    /// Returns `true` if [`Tracer::collect_closed_sockets`] has nothing to do, unless the program
    /// has just closed a placeholder.
    fn is_settled(&self) -> bool {
        self.closed.is_empty() && !self.should_search_detached() && !self.stack.has_notified()
    }

    /// Returns `true` if it is time for [`Network::find_closed_detached`].
    fn should_search_detached(&self) -> bool {
        // A search visits all open files, so search less often if there are many sockets.
        let limit = MAX_NEW_DETACHED.max(self.placeholders.len() / 4);
        self.newly_detached > limit || !self.watched.is_empty()
    }

    /// Adds to `closed` each socket whose placeholder is detached and is not open in any of the
    /// `threads`.
    fn find_closed_detached(&mut self, threads: &[Tid]) {
        self.newly_detached = 0;
        let mut detached: BTreeMap<SocketId, u64> = self
            .placeholders
            .iter()
            .filter(|(_, placeholder)| placeholder.is_detached())
            .map(|(&id, placeholder)| (id, placeholder.inode))
            .collect();
        if detached.is_empty() {
            return;
        }

        let open: BTreeSet<u64> = threads
            .iter()
            .copied()
            .flat_map(proc::socket_inodes)
            .collect();
        detached.retain(|_, inode| !open.contains(inode));

        // Do nothing while descriptors are being passed with `SCM_RIGHTS`. A socket in transit is
        // not open in any process, but has not been closed.
        if detached.is_empty() || threads.iter().copied().any(proc::has_descriptors_in_flight) {
            return;
        }
        for id in detached.into_keys() {
            self.forget_placeholder(id);
        }
    }

    fn forget_placeholder(&mut self, id: SocketId) {
        if let (Some(mut placeholder), Some(switchboard)) =
            (self.placeholders.remove(&id), &self.switchboard)
        {
            switchboard.disconnect(&mut placeholder);
            self.inodes.remove(&placeholder.inode);
            self.closed.insert(id);
        }
    }

    /// Closes all sockets of a node whose processes have exited.
    pub(crate) fn close_all(&mut self) {
        self.closed.extend(self.placeholders.keys());
        self.placeholders.clear();
        self.inodes.clear();
        self.switchboard = None;
        for id in std::mem::take(&mut self.closed) {
            self.stack.close(id);
        }
    }
}

/// Returns the path in `/proc/net` for a path in the `net` directory of a process or a thread, and
/// any other path unchanged.
fn without_process(path: &str) -> Cow<'_, str> {
    let parts = path
        .strip_prefix("/proc/")
        .and_then(|rest| rest.split_once("/net/"));
    match parts {
        Some((owner, name)) if owner.split('/').all(names_process) => {
            format!("/proc/net/{name}").into()
        }
        _ => path.into(),
    }
}

fn names_process(component: &str) -> bool {
    matches!(component, "self" | "thread-self" | "task") || component.parse::<u32>().is_ok()
}

/// Adds the flags that mean the same as `POLLIN` and `POLLOUT` on a socket.
pub(crate) fn with_synonyms(mut events: PollFlags) -> PollFlags {
    events.set(PollFlags::RDNORM, events.contains(PollFlags::IN));
    events.set(PollFlags::WRNORM, events.contains(PollFlags::OUT));
    events
}

impl Tracer {
    /// Applies an event of the network to the sockets of a node, which need not be running.
    pub fn handle_socket_event(&mut self, node: usize, event: Event) {
        if let Some(network) = &mut self.nodes[node].network {
            network.stack.handle(event);
            network.raise_events();
        }
    }

    /// Returns what a node has done with its sockets since the previous call, in order.
    pub fn take_socket_commands(&mut self, node: usize) -> Vec<Command> {
        match &mut self.nodes[node].network {
            Some(network) => network.stack.take_commands(),
            None => Vec::new(),
        }
    }

    /// Returns the number of bytes that wait in a node's sockets until the node reads them.
    #[must_use]
    pub fn unread_socket_bytes(&self, node: usize) -> u64 {
        let network = self.nodes[node].network.as_ref();
        network.map_or(0, |network| network.stack.unread_bytes())
    }

    /// Closes the sockets whose last file descriptor is gone. `close` is not intercepted, so this
    /// must precede everything that can observe its effect.
    pub(crate) fn collect_closed_sockets(&mut self, node: usize) {
        let Some(network) = &mut self.nodes[node].network else {
            return;
        };
        network.find_closed();
        network
            .watched
            .retain(|&id| network.stack.get(id).is_some_and(Socket::would_reset_peer));
        if network.should_search_detached() {
            self.collect_detached_sockets(node);
        } else {
            self.close_unused_sockets(node);
        }
    }

    /// Like [`Tracer::collect_closed_sockets`], but for the sockets whose connection has ended.
    /// Finding these is slow, and closing them rarely does more than free memory and ports.
    pub(crate) fn collect_detached_sockets(&mut self, node: usize) {
        // Pick the newest thread of each process. All threads of a process share their files, but a
        // leader that has exited has none.
        let threads: BTreeMap<Tid, Tid> = self
            .threads
            .of_node(node)
            .map(|thread| (thread.process, thread.tid))
            .collect();
        if let Some(network) = &mut self.nodes[node].network {
            network.find_closed_detached(&Vec::from_iter(threads.into_values()));
        }
        self.close_unused_sockets(node);
    }

    fn close_unused_sockets(&mut self, node: usize) {
        let Some(network) = &mut self.nodes[node].network else {
            return;
        };
        for id in std::mem::take(&mut network.closed) {
            // As in Linux, a blocked call keeps its socket open.
            if self.threads.of_node(node).any(|thread| thread.is_using(id)) {
                network.closed.insert(id);
            } else {
                network.stack.close(id);
            }
        }
        network.raise_events();
    }
}
