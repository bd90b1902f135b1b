//! Splits a byte stream into lines.
//!
//! ```text
//!   chunk  │a\nbc\nde│        │f\n…
//!   lines   a   bc     (de)     def …    bytes after the last newline are buffered
//! ```
//!
//! The complete lines of a chunk are copied once, into one shared allocation. Of a line that
//! exceeds the limit, only a prefix is kept and the rest is counted up to the newline. Memory use
//! therefore stays bounded, and the next line is read normally.

use bytes::Bytes;
use memchr::{memchr, memrchr};

/// The number of bytes kept of a fragment.
const FRAGMENT_PREFIX_LEN: usize = 4096;
/// A line that exceeds the limit by this factor is reported early, because it may never end.
const EARLY_REPORT_FACTOR: u64 = 16;

/// A line that is unterminated or too long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fragment {
    /// A prefix of the line.
    pub(crate) prefix: Bytes,
    /// The length of the line in bytes, or the length so far if the line has not ended.
    pub(crate) len: u64,
    pub(crate) too_long: bool,
}

/// The lines that a chunk completed. `overlong` precedes `lines` in the stream.
#[derive(Debug)]
pub(crate) struct Completed {
    /// A line from an earlier chunk that exceeds the limit.
    pub(crate) overlong: Option<Fragment>,
    /// The complete lines, including the final newline. Empty if there are none.
    pub(crate) lines: Bytes,
}

pub(crate) struct LineReader {
    limit: usize,
    /// The current incomplete line.
    partial: Vec<u8>,
    /// The current incomplete line, if it exceeds the limit.
    overlong: Option<Overlong>,
}

struct Overlong {
    prefix: Bytes,
    len: u64,
    reported: bool,
}

impl Overlong {
    fn report(&mut self) -> Option<Fragment> {
        let prefix = self.prefix.clone();
        let is_first_report = !std::mem::replace(&mut self.reported, true);
        is_first_report.then_some(Fragment {
            prefix,
            len: self.len,
            too_long: true,
        })
    }
}

impl LineReader {
    pub(crate) fn new(limit: usize) -> LineReader {
        LineReader {
            limit,
            partial: Vec::new(),
            overlong: None,
        }
    }

    /// Consumes the next chunk of the stream.
    pub(crate) fn feed(&mut self, mut chunk: &[u8]) -> Completed {
        let mut overlong = None;
        if let Some(line) = &mut self.overlong {
            let end = memchr(b'\n', chunk);
            line.len += end.unwrap_or(chunk.len()) as u64;
            let Some(end) = end else {
                let report_early = line.len > EARLY_REPORT_FACTOR * self.limit as u64;
                let overlong = if report_early { line.report() } else { None };
                return Completed {
                    overlong,
                    lines: Bytes::new(),
                };
            };
            overlong = line.report();
            self.overlong = None;
            chunk = &chunk[end + 1..];
        }
        let complete_len = memrchr(b'\n', chunk).map_or(0, |last| last + 1);
        let lines = self.join_partial(&chunk[..complete_len]);
        self.buffer_partial(&chunk[complete_len..]);
        Completed { overlong, lines }
    }

    /// Returns the incomplete line, if there is one.
    pub(crate) fn incomplete_line(&self) -> Option<Fragment> {
        (!self.partial.is_empty()).then(|| fragment(&self.partial, false))
    }

    /// Returns `true` if the stream so far ends with an incomplete line of any length.
    pub(crate) fn is_mid_line(&self) -> bool {
        !self.partial.is_empty() || self.overlong.is_some()
    }

    /// Signals EOF and returns the incomplete line, if there is one that has not been reported.
    pub(crate) fn finish(&mut self) -> Option<Fragment> {
        if let Some(mut line) = self.overlong.take() {
            return line.report();
        }
        let partial = std::mem::take(&mut self.partial);
        (!partial.is_empty()).then(|| fragment(&partial, false))
    }

    /// Splits complete lines. A line that exceeds the limit is yielded as a [`Fragment`] error.
    pub(crate) fn split(&self, lines: Bytes) -> Split {
        Split {
            rest: lines,
            limit: self.limit,
        }
    }

    fn join_partial(&mut self, complete: &[u8]) -> Bytes {
        if self.partial.is_empty() || complete.is_empty() {
            return Bytes::copy_from_slice(complete);
        }
        if self.partial.len() > complete.len() {
            self.partial.extend_from_slice(complete);
            return std::mem::take(&mut self.partial).into();
        }
        let mut lines = Vec::with_capacity(self.partial.len() + complete.len());
        lines.append(&mut self.partial);
        lines.extend_from_slice(complete);
        lines.into()
    }

    fn buffer_partial(&mut self, rest: &[u8]) {
        self.partial.extend_from_slice(rest);
        if self.partial.len() > self.limit {
            let Fragment { prefix, len, .. } = fragment(&self.partial, true);
            self.overlong = Some(Overlong {
                prefix,
                len,
                reported: false,
            });
            self.partial = Vec::new();
        }
    }
}

fn fragment(bytes: &[u8], too_long: bool) -> Fragment {
    Fragment {
        prefix: Bytes::copy_from_slice(&bytes[..bytes.len().min(FRAGMENT_PREFIX_LEN)]),
        len: bytes.len() as u64,
        too_long,
    }
}

/// An iterator over lines, without their newlines.
#[derive(Clone)]
pub(crate) struct Split {
    rest: Bytes,
    limit: usize,
}

impl Iterator for Split {
    type Item = Result<Bytes, Fragment>;

    fn next(&mut self) -> Option<Self::Item> {
        let end = memchr(b'\n', &self.rest)?;
        let mut line = self.rest.split_to(end + 1);
        line.truncate(end);
        Some(if end > self.limit {
            Err(fragment(&line, true))
        } else {
            Ok(line)
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(reader: &mut LineReader, chunks: &[&[u8]]) -> (Vec<Vec<u8>>, Vec<Fragment>) {
        let (mut lines, mut fragments) = (Vec::new(), Vec::new());
        for chunk in chunks {
            let completed = reader.feed(chunk);
            fragments.extend(completed.overlong);
            for line in reader.split(completed.lines) {
                match line {
                    Ok(line) => lines.push(line.to_vec()),
                    Err(fragment) => fragments.push(fragment),
                }
            }
        }
        fragments.extend(reader.finish());
        (lines, fragments)
    }

    #[test]
    fn reassembles_lines_split_anywhere() {
        let text = b"one\n\ntwo \0 \xff\nthree\r\n";
        for split in 0..text.len() {
            let (lines, fragments) =
                read(&mut LineReader::new(100), &[&text[..split], &text[split..]]);
            let expected: [&[u8]; 4] = [b"one", b"", b"two \0 \xff", b"three\r"];
            assert_eq!(lines, expected, "split at {split}");
            assert_eq!(fragments, []);
        }
    }

    #[test]
    fn unterminated_line_is_a_fragment() {
        let (lines, fragments) = read(&mut LineReader::new(100), &[b"a\nhal", b"f"]);
        assert_eq!(lines, [b"a"]);
        let prefix = Bytes::from_static(b"half");
        assert_eq!(
            fragments,
            [Fragment {
                prefix,
                len: 4,
                too_long: false
            }]
        );
    }

    #[test]
    fn recovers_after_overlong_line() {
        let mut reader = LineReader::new(10);
        let (lines, fragments) = read(&mut reader, &[b"a\n0123456", b"7890123", b"45\nb\nc"]);
        assert_eq!(lines, [b"a", b"b"]);
        let long = Bytes::from_static(b"01234567890123");
        let rest = Bytes::from_static(b"c");
        let expected = [
            Fragment {
                prefix: long,
                len: 16,
                too_long: true,
            },
            Fragment {
                prefix: rest,
                len: 1,
                too_long: false,
            },
        ];
        assert_eq!(fragments, expected);
    }

    #[test]
    fn detects_overlong_line_within_chunk() {
        let (lines, fragments) = read(&mut LineReader::new(3), &[b"abc\nabcd\nx\n"]);
        assert_eq!(lines, [&b"abc"[..], b"x"]);
        assert_eq!((fragments[0].len, fragments[0].too_long), (4, true));
    }

    #[test]
    fn endless_line_uses_bounded_memory() {
        let mut reader = LineReader::new(100);
        let reports = (0..10_000).filter(|_| reader.feed(&[b'x'; 64]).overlong.is_some());
        assert_eq!(reports.count(), 1);
        assert!(reader.partial.capacity() < 1000);
        assert!(reader.feed(b"\nnext\n").overlong.is_none());
        assert_eq!(reader.finish(), None);
    }

    proptest! {
        #[test]
        fn lines_are_independent_of_chunking(
            text in proptest::collection::vec(prop_oneof![Just(b'\n'), any::<u8>()], 0..300),
            sizes in proptest::collection::vec(1usize..40, 1..50),
        ) {
            let mut chunks: Vec<&[u8]> = Vec::new();
            let mut rest = &text[..];
            for size in sizes.iter().cycle() {
                if rest.is_empty() {
                    break;
                }
                let (chunk, more) = rest.split_at((*size).min(rest.len()));
                chunks.push(chunk);
                rest = more;
            }
            let (mut lines, fragments) = read(&mut LineReader::new(1000), &chunks);
            lines.push(fragments.first().map(|last| last.prefix.to_vec()).unwrap_or_default());
            let expected: Vec<&[u8]> = text.split(|&byte| byte == b'\n').collect();
            prop_assert_eq!(lines, expected);
        }
    }
}
