//! The buffered socket to gdb.

use std::collections::VecDeque;
use std::io::{self, Read as _};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use rustix::time::Timespec;

pub(super) struct Connection {
    stream: UnixStream,
    input: VecDeque<u8>,
    output: Vec<u8>,
}

impl Connection {
    pub(super) fn new(stream: UnixStream) -> Connection {
        Connection {
            stream,
            input: VecDeque::new(),
            output: Vec::new(),
        }
    }

    /// Returns the next byte, or `None` if none arrives before `timeout` or a watchdog tick.
    ///
    /// # Errors
    /// Returns an error if gdb has closed the connection.
    pub(super) fn read_byte(&mut self, timeout: Duration) -> io::Result<Option<u8>> {
        if self.input.is_empty() && self.is_readable(timeout)? {
            let mut buffer = [0; 4096];
            let length = self.stream.read(&mut buffer)?;
            if length == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            self.input.extend(&buffer[..length]);
        }
        Ok(self.input.pop_front())
    }

    fn is_readable(&self, timeout: Duration) -> io::Result<bool> {
        let timeout = Timespec::try_from(timeout).expect("the timeout is short");
        match poll(
            &mut [PollFd::new(&self.stream, PollFlags::IN)],
            Some(&timeout),
        ) {
            Ok(ready) => Ok(ready > 0),
            Err(Errno::INTR) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Sends a packet that `gdbstub` has no API for. If gdb is gone, the next read fails.
    pub(super) fn send_packet(&mut self, payload: &str) {
        let checksum = payload.bytes().fold(0, u8::wrapping_add);
        self.output
            .extend(format!("${payload}#{checksum:02x}").bytes());
        _ = gdbstub::conn::Connection::flush(self);
    }
}

impl gdbstub::conn::Connection for Connection {
    type Error = io::Error;

    fn write(&mut self, byte: u8) -> io::Result<()> {
        self.output.push(byte);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        let output = std::mem::take(&mut self.output);
        io::Write::write_all(&mut self.stream, &output)
    }
}
