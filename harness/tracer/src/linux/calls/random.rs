//! System calls that return random bytes: `getrandom`, and reads of `/dev/random` and `/dev/urandom`.

use std::os::unix::fs::MetadataExt as _;

use rustix::io::Result;

use super::Handler;
use super::sockets::memory::Buffers;
use crate::system::Tracer;
use crate::system::calls::call::Call;
use crate::system::scheduler::thread::CallAction;

impl Tracer {
    /// Returns the handler of a call that reads from a random device.
    pub(super) fn random_handler(&self, call: &Call) -> Option<Handler> {
        const RANDOM: libc::dev_t = libc::makedev(1, 8);
        const URANDOM: libc::dev_t = libc::makedev(1, 9);

        if !self.nodes[call.node].opened_random_device {
            return None;
        }
        let (fd_index, handler) = call.row().random_device?;
        let fd = call.int_argument(fd_index);
        let is_random = !self.is_standard_pipe(call, fd)
            && matches!(call.file_argument(fd_index)?.rdev(), RANDOM | URANDOM);
        is_random.then_some(handler)
    }
}

pub(super) fn getrandom(tracer: &mut Tracer, call: &Call) -> CallAction {
    let buffers = Buffers::single(call.argument(0), call.argument(1));
    fill(tracer, call, &buffers).into()
}

pub(super) fn read(tracer: &mut Tracer, call: &Call) -> CallAction {
    let buffers = Buffers::single(call.argument(1), call.argument(2));
    fill(tracer, call, &buffers).into()
}

pub(super) fn readv(tracer: &mut Tracer, call: &Call) -> CallAction {
    let buffers = Buffers::from_iovecs(call, call.argument(1), call.argument(2));
    buffers
        .and_then(|buffers| fill(tracer, call, &buffers))
        .into()
}

/// Fails a `sendfile` or `splice` from a random device, as Linux 5.10 does. Programs then fall back
/// on `read`.
pub(super) fn refuse_copy(_: &mut Tracer, _: &Call) -> CallAction {
    CallAction::fail(libc::EINVAL)
}

/// Stores the node's next random bytes in `buffers`, and returns their number.
fn fill(tracer: &mut Tracer, call: &Call, buffers: &Buffers) -> Result<i64> {
    /// The maximum number of bytes per call. Programs must be prepared for a short read.
    const MAX_LEN: usize = 1 << 20;

    let mut bytes = vec![0; buffers.len().min(MAX_LEN)];
    (tracer.nodes[call.node].random)(&mut bytes);
    buffers.write(call, 0, &bytes)?;
    Ok(bytes.len() as i64)
}
