//! Waiting for descriptors, and what is read from them that must be the same in each run.

use std::net::Ipv4Addr;

use super::*;
use crate::system::filter::SMALL;
use crate::system::proc;
use crate::system::schedule::Stagnation;
use crate::system::sys::{StopReason, Until};
use crate::system::thread::{Continuation, PolledFiles, ReadinessBuffers, Wait};
use crate::system::vdso;

pub(super) fn poll(tracer: &mut Tracer, call: &Call) -> CallAction {
    poll_for(tracer, call, milliseconds(call, 2))
}

pub(super) fn ppoll(tracer: &mut Tracer, call: &Call) -> CallAction {
    poll_for(tracer, call, span(call, 2))
}

/// A time-out in milliseconds; less than none is none.
fn milliseconds(call: &Call, argument: usize) -> Option<u64> {
    let span = u64::try_from(call.number(argument)).ok()?;
    Some(span * 1_000_000)
}

/// A time-out that is a pointer.
fn span(call: &Call, argument: usize) -> Option<u64> {
    let address = call.argument(argument);
    (address != 0).then(|| call.timespec(address))
}

fn poll_for(tracer: &mut Tracer, call: &Call, span: Option<u64>) -> CallAction {
    const SIZE: usize = size_of::<pollfd>();
    let (address, count) = (call.argument(0), call.argument(1) as usize);
    let mut bytes = vec![0; count.min(1 << 16) * SIZE];
    if !sys::read(call.tid, address, &mut bytes) {
        return CallAction::Native;
    }
    let wanted = bytes.chunks_exact(SIZE).map(|entry| {
        let fd = i32::from_le_bytes(entry[..4].try_into().expect("4 bytes"));
        (fd, i16::from_le_bytes([entry[4], entry[5]]))
    });
    let wanted = wanted.filter(|&(fd, _)| fd >= 0).collect();
    wait_for(
        tracer,
        call,
        wanted,
        ReadinessBuffers::Poll { address, count },
        span,
    )
}

pub(super) fn select(tracer: &mut Tracer, call: &Call) -> CallAction {
    let address = call.argument(4);
    let span = (address != 0).then(|| call.timeval(address));
    select_for(tracer, call, span)
}

pub(super) fn pselect6(tracer: &mut Tracer, call: &Call) -> CallAction {
    select_for(tracer, call, span(call, 4))
}

fn select_for(tracer: &mut Tracer, call: &Call, span: Option<u64>) -> CallAction {
    let count = call.argument(0).min(FD_SETSIZE as u64) as usize;
    let sets = [1, 2, 3].map(|set| call.argument(set));
    let mut wanted: Vec<(i32, i16)> = Vec::new();
    for (address, events) in sets.into_iter().zip([POLLIN, POLLOUT, POLLPRI]) {
        let mut set = vec![0; count.div_ceil(8)];
        if address != 0 && !sys::read(call.tid, address, &mut set) {
            return CallAction::Native;
        }
        let chosen = (0..count).filter(|fd| set[fd / 8] >> (fd % 8) & 1 != 0);
        wanted.extend(chosen.map(|fd| (fd as i32, events)));
    }
    wait_for(
        tracer,
        call,
        wanted,
        ReadinessBuffers::Select { sets, count },
        span,
    )
}

pub(super) fn epoll_wait(tracer: &mut Tracer, call: &Call) -> CallAction {
    epoll_for(tracer, call, milliseconds(call, 3))
}

pub(super) fn epoll_pwait2(tracer: &mut Tracer, call: &Call) -> CallAction {
    epoll_for(tracer, call, span(call, 3))
}

fn epoll_for(tracer: &mut Tracer, call: &Call, span: Option<u64>) -> CallAction {
    let wanted = vec![(call.number(0), POLLIN)];
    wait_for(tracer, call, wanted, ReadinessBuffers::None, span)
}

/// Lets the kernel answer if it can at once.
fn wait_for(
    tracer: &mut Tracer,
    call: &Call,
    wanted: Vec<(i32, i16)>,
    results: ReadinessBuffers,
    span: Option<u64>,
) -> CallAction {
    if span == Some(0) {
        tracer.idle(call.node);
        return CallAction::Native;
    }
    let files = tracer.files(call, wanted, results);
    let until = span.map_or(NEVER, |span| tracer.nodes[call.node].clock.after(span));
    if tracer.is_ready(call.tid, &files) {
        return match has_rest(call) {
            true => CallAction::Then(Continuation::Rest(until)),
            false => CallAction::Native,
        };
    }
    CallAction::Wait(Wait::Files(files), until)
}

/// Reads if there is something to read, or if the caller does not want to wait.
fn read_from(tracer: &mut Tracer, call: &Call) -> CallAction {
    let fd = call.number(0);
    let files = tracer.files(call, vec![(fd, POLLIN)], ReadinessBuffers::Read);
    let duplicate = files.duplicates.as_ref().map(|all| &all[0].0);
    let never_waits = || match duplicate {
        Some(duplicate) => sys::is_nonblocking(duplicate),
        None => proc::has_flag(call.process, fd, O_NONBLOCK),
    };
    if tracer.is_ready(call.tid, &files) || never_waits() {
        return CallAction::Native;
    }
    let span = duplicate.and_then(sys::receive_timeout);
    let until = span.map_or(NEVER, |span| tracer.nodes[call.node].clock.after(span));
    CallAction::Wait(Wait::Files(files), until)
}

pub(super) fn read(tracer: &mut Tracer, call: &Call) -> CallAction {
    let seeks = tracer.nodes[call.node].reads_randomness;
    if seeks && proc::is_randomness(call.process, call.number(0)) {
        return give_randomness(tracer, call, call.argument(1), call.argument(2));
    }
    read_from(tracer, call)
}

pub(super) fn readv(tracer: &mut Tracer, call: &Call) -> CallAction {
    read_from(tracer, call)
}

pub(super) fn recvfrom(tracer: &mut Tracer, call: &Call) -> CallAction {
    receive(tracer, call, call.number(3))
}

pub(super) fn recvmsg(tracer: &mut Tracer, call: &Call) -> CallAction {
    receive(tracer, call, call.number(2))
}

fn receive(tracer: &mut Tracer, call: &Call, flags: i32) -> CallAction {
    if flags & MSG_DONTWAIT != 0 {
        CallAction::Native
    } else {
        read_from(tracer, call)
    }
}

pub(super) fn accept(tracer: &mut Tracer, call: &Call) -> CallAction {
    read_from(tracer, call)
}

/// What a server says, and when, is not in our hands: a resolver, say, that is asked whether there is a newer
/// version of a runtime.
pub(super) fn connect(tracer: &mut Tracer, call: &Call) -> CallAction {
    let start: [u8; 8] = call.read(call.argument(1)).unwrap_or_default();
    let family = i32::from(u16::from_ne_bytes([start[0], start[1]]));
    let port = u16::from_be_bytes([start[2], start[3]]);
    let to = match family {
        AF_INET => format!(
            "{}:{port}",
            Ipv4Addr::from([4, 5, 6, 7].map(|at| start[at]))
        ),
        AF_INET6 => format!("port {port}"),
        _ => return CallAction::Native,
    };
    // Without a port it is only asked by which way one would get there.
    if port != 0 {
        tracer.disturb(&format!("a program connected to {to}"));
    }
    CallAction::Native
}

/// Lets the kernel write what fits, for those who would wait for more room.
pub(super) fn write(tracer: &mut Tracer, call: &Call) -> CallAction {
    let (fd, length) = (call.number(0), call.argument(2));
    if call.is_output() {
        return charge_output(tracer, call, &[(call.argument(1), length)]);
    }
    let may_wait = length > SMALL.into() && proc::is_stream(call.process, fd);
    if !may_wait || proc::has_flag(call.process, fd, O_NONBLOCK) {
        return disk::write::<0>(tracer, call);
    }
    let files = tracer.files(call, vec![(fd, POLLOUT)], ReadinessBuffers::None);
    if !tracer.is_ready(call.tid, &files) {
        return CallAction::Wait(Wait::Files(files), NEVER);
    }
    let written = tracer.threads[&call.thread].written;
    let mut registers = call.registers;
    registers.set_argument(1, call.argument(1) + written);
    registers.set_argument(2, (length - written).min(PIPE_BUF as u64));
    CallAction::Instead(registers, Continuation::Write)
}

pub(super) fn writev(tracer: &mut Tracer, call: &Call) -> CallAction {
    const SIZE: u64 = size_of::<iovec>() as u64;
    if !call.is_output() {
        return disk::write::<0>(tracer, call);
    }
    let word = |at| call.read(at).map_or(0, u64::from_le_bytes);
    let parts = (0..call.argument(2).min(1024)).map(|part| call.argument(1) + part * SIZE);
    let parts: Vec<_> = parts.map(|at| (word(at), word(at + 8))).collect();
    charge_output(tracer, call, &parts)
}

/// Charges virtual time for output, so that a node that writes endlessly does not stop the clock.
/// `parts` are the addresses and lengths of the buffers.
fn charge_output(tracer: &mut Tracer, call: &Call, parts: &[(u64, u64)]) -> CallAction {
    const ROOM: u64 = 1 << 15;
    /// Linux transfers no more in one call.
    const MAX_WRITE: u64 = 1 << 31;
    const MESSAGE_NANOS: u64 = 50_000;
    const MESSAGE_WORK: u64 = 6;
    const LOG_NANOS: u64 = 1_000;
    const KIBIBYTE_NANOS: u64 = 1_000;
    let node = &mut tracer.nodes[call.node];
    let bytes: u64 = parts.iter().map(|part| part.1.min(MAX_WRITE)).sum();
    let newlines: u64 = parts.iter().map(|&part| lines(call, part)).sum();
    let (charge, nanos, work) = if call.number(0) == STDOUT_FILENO {
        node.clock.speak();
        tracer.stagnation = Stagnation::default();
        (
            node.stdout_meter.record(bytes, newlines),
            MESSAGE_NANOS,
            MESSAGE_WORK,
        )
    } else {
        // A stack trace that is written at once counts as one line.
        (
            node.stderr_meter.record(bytes, newlines.min(1)),
            LOG_NANOS,
            1,
        )
    };
    node.clock
        .spend(charge.lines * nanos + charge.kibibytes * KIBIBYTE_NANOS);
    node.clock.work(charge.lines * work + charge.kibibytes);
    // There is room for what it writes now, as far as the pipe can hold it.
    if node.unread > 0 && node.unread + bytes > ROOM {
        node.drain();
    }
    node.unread += bytes;
    disk::write::<0>(tracer, call)
}

/// How many lines end in what is written at once.
fn lines(call: &Call, (address, length): (u64, u64)) -> u64 {
    const MOST: u64 = 1 << 20;
    let mut text = vec![0; length.min(MOST) as usize];
    sys::read(call.tid, address, &mut text);
    text.iter().filter(|&&byte| byte == b'\n').count() as u64
}

pub(super) fn open(tracer: &mut Tracer, call: &Call) -> CallAction {
    opened(tracer, call, call.argument(0), call.number(1))
}

pub(super) fn openat(tracer: &mut Tracer, call: &Call) -> CallAction {
    opened(tracer, call, call.argument(1), call.number(2))
}

fn opened(tracer: &mut Tracer, call: &Call, address: u64, flags: i32) -> CallAction {
    const TRIES: u32 = 10;
    let name = call.text(address);
    let node = &mut tracer.nodes[call.node];
    if name == "/dev/random" || name == "/dev/urandom" {
        node.reads_randomness = true;
    } else if name.contains(vdso::CPP) {
        node.loads_cpp = Some((call.process, TRIES));
    } else if let Some(text) = machine::file(&name, node.clock.now(), &mut node.random) {
        // A file in memory takes its place.
        let closes = if flags & O_CLOEXEC == 0 {
            0
        } else {
            MFD_CLOEXEC
        };
        let mut registers = call.registers;
        registers.set_call(SYS_memfd_create);
        registers.set_arguments([address, closes.into(), 0, 0, 0, 0]);
        return CallAction::Instead(registers, Continuation::Fill(text));
    } else if machine::lacks(&name) {
        return CallAction::Return(-i64::from(ENOENT));
    } else if flags & O_DSYNC != 0 {
        // O_SYNC has this bit, too.
        node.writes_through = node.disk.is_some();
    }
    CallAction::Native
}

pub(super) fn getrandom(tracer: &mut Tracer, call: &Call) -> CallAction {
    give_randomness(tracer, call, call.argument(0), call.argument(1))
}

fn give_randomness(tracer: &mut Tracer, call: &Call, address: u64, length: u64) -> CallAction {
    let mut bytes = vec![0; length.min(1 << 20) as usize];
    (tracer.nodes[call.node].random)(&mut bytes);
    match sys::write(call.tid, address, &bytes) {
        true => CallAction::Return(bytes.len() as i64),
        false => CallAction::Return(-i64::from(EFAULT)),
    }
}

impl Tracer {
    /// What a thread is about to wait for.
    fn files(
        &self,
        call: &Call,
        wanted: Vec<(i32, i16)>,
        results: ReadinessBuffers,
    ) -> PolledFiles {
        let handle = &self.processes[&call.process].handle;
        let duplicate = |&(fd, events)| Some((sys::duplicate(handle, fd)?, events));
        let duplicates = wanted.iter().map(duplicate).collect::<Option<Vec<_>>>();
        let duplicates = duplicates.filter(|_| !self.blind);
        PolledFiles {
            wanted,
            duplicates,
            results,
        }
    }

    /// Whether one of these descriptors is ready, or is none at all. The thread is about to make a call.
    pub(crate) fn is_ready(&self, tid: Tid, files: &PolledFiles) -> bool {
        match &files.duplicates {
            Some(duplicates) => {
                sys::ready(duplicates.iter().map(|(fd, events)| (fd, *events))).contains(&true)
            }
            None if self.blind => ask(tid, &files.wanted),
            None => true,
        }
    }
}

/// Lets a thread that is about to make a call look at its descriptors first. For systems that do not let
/// a tracer do so itself.
fn ask(tid: Tid, wanted: &[(i32, i16)]) -> bool {
    // Below what the program may still use of its stack.
    const RED_ZONE: u64 = 128;
    let entries: Vec<u8> = wanted
        .iter()
        .flat_map(|&(fd, events)| [fd.to_le_bytes(), i32::from(events).to_le_bytes()].concat())
        .collect();
    let before = sys::registers(tid);
    let address = (before.stack() - RED_ZONE - entries.len() as u64) & !15;
    sys::write(tid, address, &entries);
    let mut registers = before;
    registers.set_call(SYS_poll);
    registers.set_arguments([address, wanted.len() as u64, 0, 0, 0, 0]);
    sys::set_registers(tid, &registers);
    sys::go_on(tid, Until::Return, 0);
    let returned = sys::wait_only(tid) == StopReason::Returned;
    let ready = sys::registers(tid).result() != 0;
    // Back to where the call begins.
    let mut registers = before;
    registers.repeat_call(before.call());
    sys::set_registers(tid, &registers);
    sys::go_on(tid, Until::Event, 0);
    let again = sys::wait_only(tid) == StopReason::Call;
    ready || !returned || !again
}
