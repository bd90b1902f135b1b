//! Reads the reports of Go's race detector from a node's stderr.
//!
//! ```text
//!   WARNING: DATA RACE
//!   Read at 0x00c00009c150 by goroutine 7:
//!     main.read()
//!         /srv/main.go:30 +0x61a
//!
//!   Previous write at 0x00c00009c150 by goroutine 8:
//!     main.add()
//!         /srv/main.go:28 +0x61a
//!
//!   Goroutine 7 (running) created at:
//! ```
//!
//! The detector writes a report in pieces, so other goroutines can log between its lines, and at the
//! end of its headings.

use std::fs;
use std::path::Path;
use std::sync::LazyLock;

use memchr::memmem::Finder;
use swelkie_engine::{DataRace, MemoryAccess, SourceLine};

use super::traces::{self, Frame};
use super::{crash, regex, stacks};

static HEADING: LazyLock<Finder> = LazyLock::new(|| Finder::new("WARNING: DATA RACE"));

/// The number of lines that are kept of each stack. Each call takes two lines.
const MAX_STACK_LINES: usize = 256;
/// The length in bytes above which a line is not part of a stack.
const MAX_LINE_LEN: usize = 4 << 10;

/// Returns `true` if `program` is a Go executable that was built without `-race`.
#[must_use]
pub fn lacks_race_detector(program: &Path) -> bool {
    let contents = fs::read(program).unwrap_or_default();
    stacks::is_go_executable(&contents) && HEADING.find(&contents).is_none()
}

/// A streaming search for reports, in bounded memory.
#[derive(Default)]
pub(super) struct RaceFinder {
    /// The accesses so far, or `None` outside a report.
    report: Option<Vec<Stack>>,
}

/// The stack of one access.
struct Stack {
    is_write: bool,
    lines: Vec<String>,
}

impl RaceFinder {
    /// Consumes complete `lines` of stderr. Returns the races whose reports they have completed.
    pub(super) fn feed(&mut self, lines: &[u8]) -> Vec<DataRace> {
        let mut races = Vec::new();
        if self.report.is_none() && HEADING.find(lines).is_none() {
            return races;
        }

        for line in lines.split(|&byte| byte == b'\n') {
            if HEADING.find(line).is_some() {
                races.extend(self.finish());
                self.report = Some(Vec::new());
            }
            let Some(stacks) = &mut self.report else {
                continue;
            };

            let line = String::from_utf8_lossy(line);
            let is_write =
                line.starts_with("Write at 0x") || line.starts_with("Previous write at 0x");
            let is_read = line.starts_with("Read at 0x") || line.starts_with("Previous read at 0x");
            if (is_write || is_read) && stacks.len() < 2 {
                let lines = Vec::new();
                stacks.push(Stack { is_write, lines });
            } else if stacks.len() == 2
                && (line.ends_with(") created at:") || line == "==================")
            {
                races.extend(self.finish());
            } else if let Some(stack) = stacks.last_mut()
                && line.starts_with("  ")
                && line.len() <= MAX_LINE_LEN
                && stack.lines.len() < MAX_STACK_LINES
            {
                stack.lines.push(line.into_owned());
            }
        }
        races
    }

    /// Ends the current report, and returns its race. A report counts even if it is incomplete
    /// because the process has died.
    pub(super) fn finish(&mut self) -> Option<DataRace> {
        let stacks = self.report.take()?;
        // A node may log the heading for another reason.
        if stacks.is_empty() {
            return None;
        }

        // Identify the race by the location of one write, instead of by both accesses, because one
        // unprotected write races with every reader. Of two writes, take the smaller location,
        // since their order in the report is arbitrary.
        let writes_first = stacks.iter().filter_map(|stack| {
            let frame = stack.own_frame()?;
            let verb = if stack.is_write { "write" } else { "read" };
            Some((
                !stack.is_write,
                crash::at_location(verb, frame.path, frame.line?),
            ))
        });
        Some(DataRace {
            identity: writes_first.min().map(|(_, identity)| identity),
            accesses: stacks.iter().map(Stack::access).collect(),
            is_with_init: stacks.iter().any(Stack::stores_init),
        })
    }
}

impl Stack {
    /// Returns the frames, innermost first.
    fn frames(&self) -> impl Iterator<Item = Frame<'_>> {
        let calls = self.lines.windows(2);
        calls.filter_map(|call| traces::go_frame(&call[0], &call[1]))
    }

    /// Returns `true` if Maelstrom's library is decoding or storing the IDs of the nodes.
    fn stores_init(&self) -> bool {
        // Check only the innermost frame outside the standard library. If the write is in the
        // user's own `init` handler, the functions of Maelstrom's library are on the stack too.
        let init = regex!(r"/maelstrom/demo/go\.\(\*Node\)\.(Init|handleInitMessage)$");
        let innermost = self.frames().find(|frame| !frame.is_library);
        self.is_write && innermost.is_some_and(|frame| init.is_match(frame.function))
    }

    /// Returns the innermost frame that the user has written, or else the closest thing to one.
    fn own_frame(&self) -> Option<Frame<'_>> {
        // Prefer frames outside of dependencies. For example, a reply is encoded by Maelstrom's
        // module or by the `runtime.go` of our template, but the user's code has asked for it.
        let dependency = regex!(r"@v\d|/vendor/|/runtime\.go$");
        self.frames()
            .min_by_key(|frame| (frame.is_library, dependency.is_match(frame.path)))
    }

    fn access(&self) -> MemoryAccess {
        let source = self.own_frame().and_then(|frame| {
            Some(SourceLine {
                file: Path::new(frame.path).file_name()?.display().to_string(),
                line: frame.line?,
                code: stacks::source_line(&frame),
            })
        });
        MemoryAccess {
            is_write: self.is_write,
            source,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const REPORT: &str = "\
==================
WARNING: DATA RACE
Read at 0x00c00009c150 by goroutine 7:
  reflect.maplen()
      /home/me/sdk/src/runtime/map.go:1411 +0x0
  github.com/jepsen-io/maelstrom/demo/go.(*Node).Reply()
      /go/pkg/mod/github.com/jepsen-io/maelstrom/demo/go@v0.0.0-2025/node.go:188 +0x4b
  main.writeJSON()
      /my node/runtime.go:369 +0x4b
  main.(*server).read()
      /my node/main.go:30 +0x61a

Previous write at 0x00c00009c150 by main goroutine:
  slices.Sort[go.shape.[]int,go.shape.int]()
      /home/me/sdk/src/slices/sort.go:18 +0x0
  node/store.Add()
      /my node/store/set.go:9 +0x61a
  main.main()
      /my node/main.go:50 +0x61a

Goroutine 7 (running) created at:
  main.main()
      /my node/main.go:15 +0x22b
==================
";
    const RACE: &str = "write@set.go:9 main.go:30 set.go:9";

    /// Returns the identity and the locations of each race in `stderr`.
    fn races(stderr: &str) -> Vec<String> {
        let mut finder = RaceFinder::default();
        let mut races = Vec::new();
        for line in stderr.split_inclusive('\n') {
            races.extend(finder.feed(line.as_bytes()));
        }
        races.extend(finder.finish());

        let summaries = races.into_iter().map(|race| {
            let sources = race.accesses.into_iter().filter_map(|access| access.source);
            let locations: Vec<_> = sources
                .map(|source| format!("{}:{}", source.file, source.line))
                .collect();
            format!("{} {}", race.identity.unwrap(), locations.join(" "))
        });
        summaries.collect()
    }

    #[test]
    fn accesses_are_located_in_the_code_of_the_user() {
        assert_eq!(races(&REPORT.repeat(2)), [RACE, RACE]);
    }

    #[test]
    fn other_goroutines_may_log_during_a_report() {
        let stderr = REPORT
            .replace('\n', "\nSent {}\n")
            .replace("RACE", "RACESent {}\n")
            .replace(" by ", " by Sent {}\n");
        assert_eq!(races(&stderr), [RACE]);
    }

    #[test]
    fn incomplete_report_counts_but_a_mention_does_not() {
        let (first_access, _) = REPORT.split_once("Previous").unwrap();
        let (_, creators) = REPORT.rsplit_once("\n\n").unwrap();
        let forgotten = format!(
            "{first_access}Previous write at 0x0 by goroutine 8:\n  [failed to restore the stack]\n\n{creators}"
        );
        for stderr in [first_access, &forgotten] {
            assert_eq!(races(stderr), ["read@main.go:30 main.go:30"]);
        }
        assert!(races("no WARNING: DATA RACE so far\nRead 3 values\n").is_empty());
    }
}
