//! System calls on sockets. Those on [simulated](crate::system::network) sockets are emulated, and
//! those on [real](host) ones run in the kernel.

mod abstract_names;
pub(super) mod connection;
pub(super) mod control;
pub(super) mod host;
pub(super) mod memory;
pub(super) mod splice;
pub(super) mod transfer;

use rustix::event::PollFlags;
use rustix::io::Errno;
use swelkie_protocol::socket::{Command, Protocol};

use super::Handler;
use crate::Halt;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::kernel::inject::Injector;
use crate::system::network::Network;
use crate::system::network::stack::{OptionName, Socket, SocketId};
use crate::system::scheduler::thread::{CallAction, Interest, Resume, SocketWait, Wait};
use crate::system::time::clock::NEVER;

pub(crate) use abstract_names::{AbstractNames, EncodedNames};
pub(crate) use control::ioctl_requests;

/// The function that emulates a call on a simulated socket, and returns the call's result.
pub(super) type Emulation = fn(&mut SocketCall) -> Result<u64, Failure>;

/// The reason why an emulated call has no result.
pub(crate) enum Failure {
    Error(Errno),
    /// The simulator declines a feature that programs can usually do without, and fails with
    /// `error`.
    Refused {
        call: &'static str,
        error: Errno,
    },
    /// The call, named here, needs a feature that is not modeled.
    Unmodeled(&'static str),
    /// The tracer could not set up a *placeholder*, the real file descriptor that stands for a
    /// simulated socket.
    NoPlaceholder(Errno),
    /// The thread must wait until the socket has one of these events.
    Blocked(PollFlags),
    /// The thread must wait until the pipe `fd` has these events.
    BlockedOnPipe {
        fd: i32,
        events: PollFlags,
    },
}

impl From<Errno> for Failure {
    fn from(error: Errno) -> Failure {
        Failure::Error(error)
    }
}

/// Returns the positions of the arguments that may be a simulated socket, and the function that
/// emulates the call in that case.
fn emulation(call: &Call) -> Option<(&'static [usize], Emulation)> {
    let applies = match call.number() {
        libc::SYS_ioctl => control::is_socket_request(call),
        libc::SYS_fcntl => call.int_argument(1) == libc::F_SETFL,
        libc::SYS_preadv2 | libc::SYS_pwritev2 => call.argument(3) == super::files::NO_OFFSET,
        _ => true,
    };
    if applies { call.row().socket } else { None }
}

/// A simulated socket, and the file descriptor through which a call refers to it.
#[derive(Clone, Copy)]
pub(crate) struct OpenSocket {
    pub(crate) id: SocketId,
    pub(crate) fd: i32,
}

impl Tracer {
    /// Returns the handler of a call that uses a simulated socket, or that passes the empty
    /// abstract name of a Unix socket.
    pub(super) fn socket_handler(&self, call: &Call) -> Option<Handler> {
        self.nodes[call.node].network.as_ref()?;
        if self.resumed_socket(call).is_some() || self.simulated_socket(call).is_some() {
            return Some(emulate);
        }
        abstract_names::passes_empty_name(call).then_some(use_empty_name)
    }

    /// Returns a handler if a native call has abstract names, which must be encoded.
    pub(super) fn abstract_name_handler(&self, call: &Call) -> Option<Handler> {
        let network = self.nodes[call.node].network.as_ref()?;
        network.abstract_names.find(call)?;
        Some(|_, _| CallAction::Native)
    }

    /// Encodes the abstract names of a call that the kernel is about to execute, if it has any.
    pub(crate) fn encode_abstract_names(&mut self, call: &Call) -> Option<EncodedNames> {
        let network = self.nodes[call.node].network.as_mut()?;
        network.abstract_names.encode(call)
    }

    /// Decodes the `names` of a call that has returned `result`.
    pub(crate) fn decode_abstract_names(&mut self, call: &Call, names: EncodedNames, result: i64) {
        let network = self.nodes[call.node].simulated_network();
        network.abstract_names.decode(call, names, result);
    }

    /// Returns the simulated socket that an emulated call names in its arguments.
    pub(super) fn simulated_socket(&self, call: &Call) -> Option<OpenSocket> {
        *call.socket.get_or_init(|| {
            let network = self.nodes[call.node].network.as_ref()?;
            let (positions, _) = emulation(call)?;
            positions.iter().find_map(|&position| {
                let fd = call.int_argument(position);
                if !network.has_open_sockets() || self.is_standard_pipe(call, fd) {
                    return None;
                }
                let id = network.identify(&call.file_argument(position)?)?;
                Some(OpenSocket { id, fd })
            })
        })
    }

    /// Returns the socket on which a call has been blocked. Its file descriptor may be gone.
    pub(super) fn resumed_socket(&self, call: &Call) -> Option<OpenSocket> {
        self.threads[call.thread].transfer?.socket
    }
}

/// Returns the handler of a `socket` call whose family is simulated.
pub(super) fn creation_handler(tracer: &Tracer, call: &Call) -> Option<Handler> {
    let is_simulated = tracer.nodes[call.node].network.is_some();
    (is_simulated && connection::is_simulated_family(call)).then_some(create)
}

/// A call on a simulated socket, with the state that its emulation needs.
pub(crate) struct SocketCall<'call, 'network> {
    call: &'call Call,
    injector: Injector<'call>,
    network: &'network mut Network,
    id: SocketId,
    fd: i32,
    /// `true` if the call has been blocked before.
    is_resumed: bool,
    /// The bytes or messages that the call has transferred, including before it was blocked.
    done: u64,
}

impl SocketCall<'_, '_> {
    fn socket(&mut self) -> &mut Socket {
        &mut self.network.stack[self.id]
    }

    /// Converts the `error` of a call with these `MSG_*` `flags` to a failure. If the error is
    /// `EAGAIN` and the call is blocking, the thread waits until the socket has `events`. Otherwise
    /// the call fails with the error.
    fn wait_for(&mut self, events: PollFlags, flags: i32, error: Errno) -> Failure {
        let is_blocking = !self.socket().is_nonblocking && flags & libc::MSG_DONTWAIT == 0;
        if error == Errno::AGAIN && is_blocking {
            Failure::Blocked(events)
        } else {
            Failure::Error(error)
        }
    }
}

/// Handles a call that [passes the empty abstract name](abstract_names::passes_empty_name). No socket
/// of the node can have that name.
fn use_empty_name(tracer: &mut Tracer, call: &Call) -> CallAction {
    let failure = match call.number() {
        libc::SYS_bind => Failure::Unmodeled("bind(\"\\0\")"),
        _ => Failure::Error(Errno::CONNREFUSED),
    };
    tracer.fail_socket_call(call, failure)
}

/// Handles `socket` for the families that are simulated.
fn create(tracer: &mut Tracer, call: &Call) -> CallAction {
    tracer.collect_closed_sockets(call.node);
    let mut injector = Injector::new(call);
    let network = tracer.nodes[call.node].simulated_network();
    let action = match connection::socket(call, &mut injector, network) {
        Ok(fd) => CallAction::Return(fd.into()),
        Err(failure) => tracer.fail_socket_call(call, failure),
    };
    injector.finish(action)
}

/// Emulates a call on a simulated socket. A call that has to wait is emulated again afterward.
fn emulate(tracer: &mut Tracer, call: &Call) -> CallAction {
    let previous = tracer.threads[call.thread].transfer;
    let named = tracer.simulated_socket(call);
    let socket = tracer.resumed_socket(call).or(named);
    let (Some(socket), Some((_, emulation))) = (socket, emulation(call)) else {
        // The thread was killed while it waited, so its registers are gone.
        return CallAction::Native;
    };

    tracer.collect_closed_sockets(call.node);
    if call.number() == libc::SYS_bind {
        tracer.collect_detached_sockets(call.node);
    }

    let host = &mut tracer.nodes[call.node];
    let earlier_commands = host.socket_commands().len();
    let mut socket_call = SocketCall {
        call,
        injector: Injector::new(call),
        network: host.simulated_network(),
        id: socket.id,
        fd: socket.fd,
        is_resumed: previous.is_some(),
        done: previous.map_or(0, |transfer| transfer.done),
    };
    let result = emulation(&mut socket_call);
    let SocketCall {
        mut injector,
        network,
        done,
        ..
    } = socket_call;

    network.raise_events();
    if named.is_some_and(|named| named.id == socket.id) {
        network.lower_events(socket.id, &mut injector, socket.fd);
    } else if let Some(duplicate) = network.find_fd(call.tid, socket.id) {
        // Another thread has closed the call's file descriptor during the wait.
        network.lower_events(socket.id, &mut injector, duplicate);
    }

    let was_refused = matches!(
        network.stack.commands().get(earlier_commands),
        Some(Command::Unreachable {
            protocol: Protocol::Tcp,
            ..
        })
    );

    // End the run if the node's sockets hold too much unread data. The tracer's caller cannot
    // enforce this limit alone, because a node that sends to itself may never return to it.
    let is_overfull = network.stack.unread_bytes() > network.stack.settings.unread_limit;
    let action = match result {
        _ if is_overfull => tracer.end_run_in_call(call, Halt::Idle),
        Ok(result) => CallAction::Return(result.cast_signed()),
        Err(Failure::Blocked(events)) => {
            let wait = SocketWait::new(socket.id, events, &network.stack);
            tracer.block_on_socket(call, socket, Wait::Socket(wait), events, done)
        }
        Err(Failure::BlockedOnPipe { fd, events }) => {
            let interest = Interest {
                fd,
                events: events.bits().cast_signed(),
            };
            let wait = host::wait_for_file(tracer, call, interest);
            tracer.block_on_socket(call, socket, wait, events, done)
        }
        // An error is reported only if nothing was transferred before it.
        Err(Failure::Error(_)) if done > 0 => CallAction::Return(done.cast_signed()),
        Err(failure) => tracer.fail_socket_call(call, failure),
    };
    if was_refused {
        tracer.observe_failed_connect(call);
    }
    injector.finish(action)
}

impl Tracer {
    /// Blocks a call that has transferred `done` bytes or messages, and waits for `events`.
    fn block_on_socket(
        &mut self,
        call: &Call,
        socket: OpenSocket,
        wait: Wait,
        events: PollFlags,
        done: u64,
    ) -> CallAction {
        let option = if events == PollFlags::OUT {
            OptionName::SEND_TIMEOUT
        } else {
            OptionName::RECEIVE_TIMEOUT
        };
        let stack = &self.nodes[call.node].simulated_network().stack;
        let timeout = stack[socket.id].options.timeout(option);
        self.suspend_transfer(call, wait, done, || timeout)
    }

    fn fail_socket_call(&mut self, call: &Call, failure: Failure) -> CallAction {
        let host = &mut self.nodes[call.node];
        let halt = match failure {
            Failure::Error(error) => {
                host.charge_polling_call();
                return error.into();
            }
            Failure::Refused { call: name, error } => {
                host.refusals.record(call.process, call.thread, name, error);
                return CallAction::fail(error.raw_os_error());
            }
            Failure::Unmodeled(call) => Halt::Unmodeled { call },
            Failure::NoPlaceholder(error) => Halt::SocketSetupFailed {
                errno: error.raw_os_error(),
            },
            Failure::Blocked(_) | Failure::BlockedOnPipe { .. } => {
                unreachable!("a blocked call has not failed")
            }
        };

        self.end_run_in_call(call, halt)
    }

    /// Returns to the tracer's caller, which ends the run. The call never returns.
    fn end_run_in_call(&mut self, call: &Call, halt: Halt) -> CallAction {
        self.nodes[call.node].pending_halt = Some(halt);
        CallAction::Wait(Wait::Retry(Resume::Run), NEVER)
    }
}
