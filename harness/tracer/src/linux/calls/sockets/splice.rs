//! The calls that move data between a simulated TCP socket and another file. The tracer opens that
//! file through procfs, and copies the data itself.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, OpenOptionsExt as _};

use rustix::event::PollFlags;
use rustix::io::Errno;

use super::transfer::room_in_stream;
use super::{Failure, SocketCall};
use crate::system::calls::call::Call;
use crate::system::kernel::duplicate::Duplicate;
use crate::system::kernel::{proc, sys};
use crate::system::network::stack::Kind;

/// The number of bytes that `splice` moves at most, which is the default capacity of a pipe.
const MAX_SPLICE_LEN: u64 = 1 << 16;

pub(crate) fn sendfile(context: &mut SocketCall) -> Result<u64, Failure> {
    let call = context.call;
    let input = call.int_argument(1);
    if context.fd == input || context.socket().kind != Kind::Tcp {
        return Err(decline(call));
    }
    let metadata = proc::fd_metadata(call.tid, input).ok_or(Errno::BADF)?;
    if !metadata.is_file() {
        return Err(decline(call));
    }
    let file = File::open(proc::fd_path(call.tid, input)).map_err(|_| decline(call))?;

    while context.done < call.argument(3) {
        let position = match call.pointer_argument(2) {
            Some(address) => call.read_u64(address).ok_or(Errno::FAULT)?,
            None => call.fd_position(input).ok_or(Errno::BADF)?,
        };
        if position.cast_signed() < 0 {
            return Err(Errno::INVAL.into());
        }
        let left = (call.argument(3) - context.done).min(metadata.len().saturating_sub(position));
        if left == 0 {
            break;
        }

        let mut data = vec![0; room_in_stream(context, 0)?.min(left as usize)];
        file.read_exact_at(&mut data, position).map_err(to_errno)?;
        let len = data.len() as u64;
        context.network.stack.send(context.id, data);
        context.done += len;

        let end = position + len;
        match call.pointer_argument(2) {
            Some(address) => call.try_write(address, &end.to_ne_bytes())?,
            None => {
                let arguments = [input as u64, end, libc::SEEK_SET as u64];
                context.injector.syscall(libc::SYS_lseek, &arguments)?;
            }
        }
    }
    Ok(context.done)
}

pub(crate) fn splice(context: &mut SocketCall) -> Result<u64, Failure> {
    let call = context.call;
    let is_receiving = context.fd == call.int_argument(0);
    let pipe = call.int_argument(if is_receiving { 2 } else { 0 });
    let len = call.argument(4).min(MAX_SPLICE_LEN) as usize;

    let metadata = proc::fd_metadata(call.tid, pipe).ok_or(Errno::BADF)?;
    let is_open_for_writing = call.fd_has_flag(pipe, libc::O_WRONLY | libc::O_RDWR);
    let is_wrong_end = if is_receiving {
        !is_open_for_writing
    } else {
        call.fd_has_flag(pipe, libc::O_WRONLY)
    };
    let [socket_offset, pipe_offset] = if is_receiving { [1, 3] } else { [3, 1] };

    if len == 0 {
        Ok(0)
    } else if is_wrong_end {
        Err(Errno::BADF.into())
    } else if !metadata.file_type().is_fifo() || call.pointer_argument(socket_offset).is_some() {
        Err(Errno::INVAL.into())
    } else if call.pointer_argument(pipe_offset).is_some() {
        Err(Errno::SPIPE.into())
    } else if context.socket().kind != Kind::Tcp {
        Err(decline(call))
    } else if is_receiving {
        splice_to_pipe(context, pipe, len)
    } else {
        splice_from_pipe(context, pipe, len)
    }
}

fn splice_to_pipe(context: &mut SocketCall, fd: i32, len: usize) -> Result<u64, Failure> {
    let data = context.network.stack.peek(context.id, len);
    let data = data.map_err(|error| context.wait_for(PollFlags::IN, 0, error))?;

    let call = context.call;
    let pipe = open_pipe(call, fd, File::options().write(true))?;
    let result = (&*pipe).write(&data).map_err(to_errno);
    if result == Err(Errno::PIPE) {
        sys::signal(call.process, Some(call.tid), libc::SIGPIPE);
    }

    let written = result.map_err(|error| wait_for_pipe(call, fd, PollFlags::OUT, error))?;
    context.network.stack.consume(context.id, written);
    Ok(written as u64)
}

fn splice_from_pipe(context: &mut SocketCall, fd: i32, len: usize) -> Result<u64, Failure> {
    let call = context.call;
    let mut data = vec![0; room_in_stream(context, 0)?.min(len)];
    let pipe = open_pipe(call, fd, File::options().read(true))?;
    let result = (&*pipe).read(&mut data).map_err(to_errno);

    let read = result.map_err(|error| wait_for_pipe(call, fd, PollFlags::IN, error))?;
    data.truncate(read);
    context.network.stack.send(context.id, data);
    Ok(read as u64)
}

fn open_pipe(
    call: &Call,
    fd: i32,
    options: &mut std::fs::OpenOptions,
) -> Result<Duplicate<File>, Failure> {
    options
        .custom_flags(libc::O_NONBLOCK)
        .open(proc::fd_path(call.tid, fd))
        .map(Duplicate::new)
        .map_err(|_| decline(call))
}

/// Returns the failure of a `splice` whose transfer on the pipe `fd` has failed with `error`.
fn wait_for_pipe(call: &Call, fd: i32, events: PollFlags, error: Errno) -> Failure {
    let is_nonblocking = call.argument(5) as u32 & libc::SPLICE_F_NONBLOCK != 0
        || call.fd_has_flag(fd, libc::O_NONBLOCK);
    if error == Errno::AGAIN && !is_nonblocking {
        Failure::BlockedOnPipe { fd, events }
    } else {
        Failure::Error(error)
    }
}

/// Returns the error with which Linux rejects a file that does not support the call. Programs then
/// fall back on `read` and `write`.
fn decline(call: &Call) -> Failure {
    Failure::Refused {
        call: call.name(),
        error: Errno::INVAL,
    }
}

fn to_errno(error: io::Error) -> Errno {
    Errno::from_io_error(&error).unwrap_or(Errno::IO)
}
