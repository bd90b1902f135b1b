//! Splits a byte stream into lines.
//!
//! ```text
//!   chunk  │a\nbc\nde│        │f\n…
//!   lines   a   bc     (de)     def …    bytes after the last newline are buffered
//! ```
//!
//! The complete lines of a chunk are copied once, into one shared allocation. If a line exceeds the
//! length limit, only a prefix is kept, and the remaining bytes up to the newline are only counted.
//! Memory use therefore stays bounded, and the next line is read normally.

use bytes::Bytes;
use memchr::{memchr, memrchr};
use swelkie_engine::{IncarnationId, Input, ProcessInput};

use super::StdoutRedactor;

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

impl Fragment {
    fn new(bytes: &[u8], too_long: bool) -> Fragment {
        Fragment {
            prefix: Bytes::copy_from_slice(&bytes[..bytes.len().min(FRAGMENT_PREFIX_LEN)]),
            len: bytes.len() as u64,
            too_long,
        }
    }

    /// Returns the input that reports a line which a running process has stopped writing.
    pub(crate) fn into_stalled_input(self, id: IncarnationId) -> Input {
        let Fragment { prefix, len, .. } = self;
        Input::Process(id, ProcessInput::PartialLine { prefix, len })
    }
}

/// Returns the input that reports a line on a process's stdout.
pub(crate) fn line_input(id: IncarnationId, line: Result<Bytes, Fragment>) -> Input {
    let event = match line {
        Ok(line) => ProcessInput::Line(line),
        Err(fragment) => ProcessInput::DiscardedLine {
            prefix: fragment.prefix,
            len: fragment.len,
            too_long: fragment.too_long,
        },
    };
    Input::Process(id, event)
}

pub(crate) struct LineReader {
    limit: usize,
    /// The filter through which every byte passes, if the stream is a stdout.
    redactor: Option<StdoutRedactor>,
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
    /// Returns the line as a fragment, unless it has been reported before.
    fn report(&mut self) -> Option<Fragment> {
        if self.reported {
            return None;
        }
        self.reported = true;
        Some(Fragment {
            prefix: self.prefix.clone(),
            len: self.len,
            too_long: true,
        })
    }
}

impl LineReader {
    pub(crate) fn new(limit: usize) -> LineReader {
        LineReader {
            limit,
            redactor: None,
            partial: Vec::new(),
            overlong: None,
        }
    }

    /// Creates a reader of a node's stdout, which removes secrets from it.
    pub(crate) fn for_stdout(limit: usize) -> LineReader {
        LineReader {
            redactor: Some(StdoutRedactor::default()),
            ..LineReader::new(limit)
        }
    }

    /// Consumes the next chunk of the stream, and returns the lines that it completes.
    pub(crate) fn feed(&mut self, chunk: &[u8]) -> Lines {
        let redacted = self.redactor.as_mut().map(|filter| filter.redact(chunk));
        let (overlong, rest) = self.skip_overlong(redacted.as_deref().unwrap_or(chunk));

        let complete_len = memrchr(b'\n', rest).map_or(0, |last| last + 1);
        let (complete, partial) = rest.split_at(complete_len);
        let text = self.join_partial(complete);
        self.buffer_partial(partial);

        Lines {
            overlong,
            text,
            limit: self.limit,
        }
    }

    /// Skips the part of `chunk` that belongs to an overlong line. Returns that line if it is to be
    /// reported now, and the rest of the chunk.
    fn skip_overlong<'a>(&mut self, chunk: &'a [u8]) -> (Option<Fragment>, &'a [u8]) {
        let Some(line) = &mut self.overlong else {
            return (None, chunk);
        };

        if let Some(end) = memchr(b'\n', chunk) {
            line.len += end as u64;
            let fragment = line.report();
            self.overlong = None;
            return (fragment, &chunk[end + 1..]);
        }

        line.len += chunk.len() as u64;
        let may_be_endless = line.len > EARLY_REPORT_FACTOR * self.limit as u64;
        let fragment = if may_be_endless { line.report() } else { None };
        (fragment, &[])
    }

    /// Returns the incomplete line, if there is one and it is within the length limit.
    pub(crate) fn incomplete_line(&self) -> Option<Fragment> {
        (!self.partial.is_empty()).then(|| Fragment::new(&self.partial, false))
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
        (!partial.is_empty()).then(|| Fragment::new(&partial, false))
    }

    /// Returns the buffered start of a line followed by `complete`, unless `complete` is empty.
    fn join_partial(&mut self, complete: &[u8]) -> Bytes {
        if self.partial.is_empty() || complete.is_empty() {
            return Bytes::copy_from_slice(complete);
        }

        // Avoid copying a long line again.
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
            let Fragment { prefix, len, .. } = Fragment::new(&self.partial, true);
            self.overlong = Some(Overlong {
                prefix,
                len,
                reported: false,
            });
            self.partial = Vec::new();
        }
    }
}

/// An iterator over the lines that a chunk completed, without their newlines. A line that exceeds
/// the limit is yielded as a [`Fragment`] error.
pub(crate) struct Lines {
    /// A line from an earlier chunk that exceeds the limit. It precedes `text` in the stream.
    overlong: Option<Fragment>,
    text: Bytes,
    limit: usize,
}

impl Lines {
    /// Returns the remaining lines with their newlines, except for an overlong line from an earlier
    /// chunk.
    pub(crate) fn text(&self) -> &[u8] {
        &self.text
    }

    /// Returns `true` if the first line began in an earlier chunk and exceeds the limit.
    pub(crate) fn starts_with_overlong(&self) -> bool {
        self.overlong.is_some()
    }
}

impl Iterator for Lines {
    type Item = Result<Bytes, Fragment>;

    fn next(&mut self) -> Option<Self::Item> {
        if let Some(fragment) = self.overlong.take() {
            return Some(Err(fragment));
        }

        let end = memchr(b'\n', &self.text)?;
        let mut line = self.text.split_to(end + 1);
        line.truncate(end);
        if end > self.limit {
            return Some(Err(Fragment::new(&line, true)));
        }
        Some(Ok(line))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(reader: &mut LineReader, chunks: &[&[u8]]) -> (Vec<Vec<u8>>, Vec<Fragment>) {
        let mut lines = Vec::new();
        let mut fragments = Vec::new();
        for chunk in chunks {
            for line in reader.feed(chunk) {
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
