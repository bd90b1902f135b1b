//! Reconstructs the order and the times of a node's writes to stdout and stderr.
//!
//! The two pipes do not record how their bytes were interleaved. The tracer therefore notes the size
//! of both streams before each write that it intercepts, and whenever the time advances. The sizes
//! are measured instead of inferred from the calls, because a descriptor need not refer to its usual
//! pipe: a shell runs `echo >&2` as a write to descriptor 1.

use std::ops::Range;

use swelkie_protocol::DiskCall;

use crate::{OrderedDiskCall, OutputChunk, Stream};

/// The number of bytes in each stream since the output was last taken.
#[derive(Clone, Copy, Default)]
pub(crate) struct Sizes {
    pub(crate) stdout: usize,
    pub(crate) stderr: usize,
}

/// The position of an [`OutputChunk`] in its stream.
struct Span {
    stream: Stream,
    time: u64,
    bytes: Range<usize>,
}

/// The order of the output that has not been taken yet.
#[derive(Default)]
pub(crate) struct OutputOrder {
    spans: Vec<Span>,
    /// The disk calls between the spans.
    pub(super) disk_calls: Vec<OrderedDiskCall>,
    /// The part of each stream that `spans` covers.
    covered: Sizes,
    /// The time of the output beyond `covered`.
    time: u64,
    /// The stream of the intercepted write with which the output beyond `covered` starts, if any.
    first_stream: Option<Stream>,
}

impl OutputOrder {
    /// Records that the node is about to write to `stream`. `measure` returns the number of bytes
    /// that the node has written to a stream before, which takes a system call.
    pub(crate) fn start_write(&mut self, stream: Stream, measure: impl Fn(Stream) -> usize) {
        // Unless the other stream has grown, this write continues the output beyond `covered`.
        match stream {
            Stream::Stdout => {
                let stderr = measure(Stream::Stderr);
                if stderr > self.covered.stderr {
                    let stdout = measure(Stream::Stdout);
                    self.cover(Sizes { stdout, stderr });
                }
            }
            Stream::Stderr => {
                let stdout = measure(Stream::Stdout);
                if stdout > self.covered.stdout {
                    let stderr = measure(Stream::Stderr);
                    self.cover(Sizes { stdout, stderr });
                }
            }
        }
        self.first_stream = Some(stream);
    }

    /// Records that all output beyond the sizes in `written` has the timestamp `time`.
    pub(crate) fn set_time(&mut self, written: Sizes, time: u64) {
        self.cover(written);
        self.time = time;
    }

    /// Records a disk call that was made when the streams had the sizes in `written`.
    pub(crate) fn record_disk_call(&mut self, written: Sizes, call: DiskCall) {
        self.cover(written);
        self.disk_calls.push(OrderedDiskCall {
            time: self.time,
            chunks_before: self.spans.len(),
            call,
        });
    }

    /// Splits the contents of both streams into ordered chunks, and starts over.
    pub(crate) fn take_chunks(&mut self, stdout: &[u8], stderr: &[u8]) -> Vec<OutputChunk> {
        self.cover(Sizes {
            stdout: stdout.len(),
            stderr: stderr.len(),
        });
        self.covered = Sizes::default();
        self.disk_calls.clear();

        let mut chunks = Vec::new();
        for span in self.spans.drain(..) {
            let data = match span.stream {
                Stream::Stdout => stdout,
                Stream::Stderr => stderr,
            };
            // A node can reopen its own pipe and consume bytes that were already counted.
            let end = span.bytes.end.min(data.len());
            if span.bytes.start < end {
                chunks.push(OutputChunk {
                    stream: span.stream,
                    time: span.time,
                    bytes: data[span.bytes.start..end].to_vec(),
                });
            }
        }
        chunks
    }

    /// Adds spans for the output that is new in `written`.
    fn cover(&mut self, written: Sizes) {
        // Add the stream of the latest `start_write` first. If the other stream has grown too, the
        // node has written to it later, with a call that does not lead to `start_write`, such as
        // `splice`.
        if self.first_stream.take() == Some(Stream::Stdout) {
            self.extend(Stream::Stdout, written.stdout);
        }
        self.extend(Stream::Stderr, written.stderr);
        self.extend(Stream::Stdout, written.stdout);
    }

    /// Adds the output of `stream` up to the offset `end` to the spans.
    fn extend(&mut self, stream: Stream, end: usize) {
        let covered = match stream {
            Stream::Stdout => &mut self.covered.stdout,
            Stream::Stderr => &mut self.covered.stderr,
        };
        if end <= *covered {
            return;
        }
        let start = std::mem::replace(covered, end);

        let follows_call = self
            .disk_calls
            .last()
            .is_some_and(|call| call.chunks_before == self.spans.len());
        match self.spans.last_mut() {
            Some(last) if last.stream == stream && last.time == self.time && !follows_call => {
                last.bytes.end = end;
            }
            _ => self.spans.push(Span {
                stream,
                time: self.time,
                bytes: start..end,
            }),
        }
    }
}
