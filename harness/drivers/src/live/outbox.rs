//! The write buffer for a node's stdin.

use std::collections::VecDeque;
use std::io;

use swelkie_protocol::{Body, NodeId};

use crate::programs::push_line;

/// The approximate segment size in bytes. Segments avoid copying a long queue when it grows.
const SEGMENT_SIZE: usize = 64 * 1024;

/// A queue of complete lines, stored in segments. Each segment is written with one system call.
#[derive(Default)]
pub(super) struct Outbox {
    segments: VecDeque<Vec<u8>>,
    /// The number of bytes of the first segment that have been written.
    written: usize,
    len: u64,
}

impl Outbox {
    /// Returns the number of queued bytes.
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    /// Queues `{"id":…,"src":…,"dest":…,"body":…}` and a newline. Returns the number of bytes
    /// added.
    pub(super) fn push(&mut self, id: u64, src: &NodeId, dest: &NodeId, body: &Body) -> u64 {
        if self
            .segments
            .back()
            .is_none_or(|last| last.len() >= SEGMENT_SIZE)
        {
            self.segments.push_back(Vec::new());
        }
        let last = self.segments.back_mut().expect("the queue has a segment");
        let before = last.len();
        push_line(last, id, src, dest, body);
        let bytes = (last.len() - before) as u64;
        self.len += bytes;
        bytes
    }

    /// Passes the queued bytes to `write` until the outbox is empty.
    ///
    /// # Errors
    /// Returns the first error of `write`, such as `WouldBlock`. Unwritten bytes remain queued.
    pub(super) fn flush(
        &mut self,
        mut write: impl FnMut(&[u8]) -> io::Result<usize>,
    ) -> io::Result<()> {
        while self.len > 0 {
            let is_last = self.segments.len() == 1;
            let first = &mut self.segments[0];
            let bytes = write(&first[self.written..])?;
            self.written += bytes;
            self.len -= bytes as u64;
            if self.written < first.len() {
                continue;
            }

            // The last segment is reused, unless a large message has made it grow.
            self.written = 0;
            if is_last && first.capacity() <= 4 * SEGMENT_SIZE {
                first.clear();
            } else {
                self.segments.pop_front();
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use serde_json::{Value, json};

    use super::*;

    fn push(outbox: &mut Outbox, id: u64, src: &str, dest: &str, body: &str) -> u64 {
        let body = Body::from_json(Bytes::copy_from_slice(body.as_bytes()));
        outbox.push(id, &src.into(), &dest.into(), &body)
    }

    /// Flushes to a writer that accepts 1,000 bytes at a time, and would block in between.
    fn drain(outbox: &mut Outbox) -> Vec<u8> {
        let mut output = Vec::new();
        let mut is_full = true;
        let mut write = |bytes: &[u8]| {
            is_full = !is_full;
            if is_full {
                return Err(io::ErrorKind::WouldBlock.into());
            }
            io::Write::write(&mut output, &bytes[..bytes.len().min(1000)])
        };
        while outbox.flush(&mut write).is_err() {}
        output
    }

    #[test]
    fn body_is_copied_verbatim() {
        let mut outbox = Outbox::default();
        let body = r#"{"type":"x", "n":12345678901234567890123}"#;
        push(&mut outbox, 7, "c1", "n0", body);
        let expected = format!("{{\"id\":7,\"src\":\"c1\",\"dest\":\"n0\",\"body\":{body}}}\n");
        assert_eq!(drain(&mut outbox), expected.as_bytes());
    }

    #[test]
    fn escapes_node_ids() {
        let mut outbox = Outbox::default();
        push(&mut outbox, u64::MAX, "a\"b\\\n", "né", "{}");
        let line: Value = serde_json::from_slice(&drain(&mut outbox)).unwrap();
        let expected = json!({"id": u64::MAX, "src": "a\"b\\\n", "dest": "né", "body": {}});
        assert_eq!(line, expected);
    }

    #[test]
    fn large_queue_is_written_in_order() {
        let mut outbox = Outbox::default();
        let lines: u64 = 20_000;
        let pushed: u64 = (0..lines)
            .map(|id| push(&mut outbox, id, "n1", "n2", "{}"))
            .sum();
        assert_eq!(outbox.len(), pushed);
        let output = drain(&mut outbox);
        assert_eq!(output.len() as u64, pushed);
        for (id, line) in output
            .split(|&byte| byte == b'\n')
            .take(lines as usize)
            .enumerate()
        {
            assert!(line.starts_with(format!("{{\"id\":{id},").as_bytes()));
        }
    }
}
