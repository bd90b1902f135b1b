//! Condenses the stacks of a node to the few that show why it hangs.
//!
//! ```text
//!   57 threads:
//!     sync.(*Mutex).Lock
//!     main.handle at node.go:22: mutex.Lock()
//!   1 thread:
//!     encoding/json.(*Decoder).Decode
//!     main.main at node.go:40: if input.Decode(&request) != nil {
//! ```

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{BufRead as _, BufReader, Read as _};
use std::path::{Path, PathBuf};

use regex_lite::Captures;
use swelkie_protocol::text::{self, counted};
use swelkie_store::regular_file;

use crate::programs::regex;
use crate::programs::traces::{self, Frame, Language, StackTrace};

/// The number of distinct stacks that are shown.
const MAX_STACKS: usize = 5;
/// The number of frames that are shown of each stack.
const MAX_FRAMES: usize = 4;
/// The number of characters that are shown of a function's name or a line of source code.
const MAX_CHARS: usize = 120;
/// The number of bytes of a source file that are searched for a line.
const MAX_SOURCE_LEN: u64 = 4 << 20;

/// The part of a thread's stack that shows where it waits.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Thread<'a> {
    /// The innermost frames in the node's own source code, innermost first.
    frames: Vec<Frame<'a>>,
    /// What the first of `frames` waits for, if known: usually a function of the standard library.
    waits_in: Option<String>,
}

impl<'a> Thread<'a> {
    fn new(trace: &StackTrace<'a>) -> Thread<'a> {
        let mut thread = Thread::default();
        for &frame in &trace.frames {
            if frame.is_library && thread.frames.is_empty() {
                thread.waits_in = Some(if trace.language == Some(Language::Python) {
                    let module = Path::new(frame.path).file_stem().unwrap_or_default();
                    format!("{}.{}", module.display(), frame.function)
                } else {
                    frame.function.to_owned()
                });
            } else if !frame.is_library && frame.line.is_some() {
                thread.frames.push(frame);
            }
        }
        thread.frames.truncate(MAX_FRAMES);

        // `synchronized` waits without calling a function.
        if let Some(monitor) = trace.monitor {
            thread.waits_in = Some(format!("waiting to lock {monitor}"));
        }
        thread
    }
}

/// Threads that have the same stack.
struct Group<'a> {
    thread: Thread<'a>,
    count: u64,
    /// The source code of the innermost frame, if it can be read.
    source: Option<String>,
}

impl Group<'_> {
    /// Returns `true` if the threads seem to wait for a lock. This only affects their rank.
    fn mentions_lock(&self) -> bool {
        // Matches the names of locks and their methods, but not `block` or `clock`.
        let lock = regex!(r"(?i:(^|[^bc])lock|mutex|acquire)");
        let mut texts = self.thread.waits_in.iter().chain(&self.source);
        texts.any(|text| lock.is_match(text))
    }

    /// Returns `true` if the threads seem to wait for input, or to belong to a dependency of the node.
    /// This only affects their rank.
    fn is_bystander(&self) -> bool {
        let input = regex!(r"(?i:stdin|\.(scan|decode|accept|read(line|string|bytes)?)\b)");
        let mut texts = self.thread.waits_in.iter().chain(&self.source);
        let dependency = regex!(r"/pkg/mod/|/vendor/|-packages/");
        let mut frames = self.thread.frames.iter();
        texts.any(|text| input.is_match(text))
            || frames.all(|frame| dependency.is_match(frame.path))
    }

    fn write(&self, out: &mut String) {
        let _ = writeln!(out, "{}:", counted(self.count, "thread", "threads"));
        if let Some(function) = &self.thread.waits_in {
            let _ = writeln!(out, "  {}", text::excerpt(function, MAX_CHARS));
        }

        for (depth, frame) in self.thread.frames.iter().enumerate() {
            let function = text::excerpt(frame.function, MAX_CHARS);
            let file = Path::new(frame.path).file_name().unwrap_or_default();
            let line = frame.line.unwrap_or_default();
            let _ = write!(out, "  {function} at {}:{line}", file.display());
            if depth == 0
                && let Some(source) = &self.source
            {
                let _ = write!(out, ": {source}");
            }
            out.push('\n');
        }
    }
}

/// Returns the most telling stacks in `dumps`. Those that wait for a lock are listed first, and
/// otherwise the more common ones come first. Returns `None` if no thread is executing the node's
/// own code.
pub(super) fn excerpt<'a>(dumps: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let display_order = |group: &Group| Reverse((group.mentions_lock(), group.count));
    let mut groups = group(dumps);
    groups.sort_by_key(display_order);

    // Keep the first group, which shows where requests pile up. Fill the other places with the
    // rarest stacks, because those requests usually all wait for a single thread, and its stack
    // shows the cause.
    let (_, others) = groups.split_first_mut()?;
    others.sort_by_key(|group| (group.is_bystander(), group.count));
    let omitted = groups.split_off(groups.len().min(MAX_STACKS));
    groups.sort_by_key(display_order);

    let mut out = String::new();
    for group in &groups {
        group.write(&mut out);
    }
    let omitted: u64 = omitted.iter().map(|group| group.count).sum();
    if omitted > 0 {
        let _ = writeln!(out, "{}", counted(omitted, "other thread", "other threads"));
    }
    Some(out)
}

fn group<'a>(dumps: impl IntoIterator<Item = &'a str>) -> Vec<Group<'a>> {
    let mut counts: BTreeMap<Thread, u64> = BTreeMap::new();
    for dump in dumps {
        // After its threads, a JVM repeats the stacks of those that are deadlocked.
        let lines: Vec<&str> = dump
            .lines()
            .filter(|line| !line.trim().is_empty())
            .take_while(|line| !line.starts_with("Java stack information"))
            .collect();
        for trace in traces::parse(&lines) {
            *counts.entry(Thread::new(&trace)).or_default() += 1;
        }
    }
    counts
        .into_iter()
        .filter(|(thread, _)| !thread.frames.is_empty())
        .map(|(thread, count)| Group {
            source: source_line(&thread.frames[0]),
            thread,
            count,
        })
        .collect()
}

/// Reads the line of source code that a frame is executing. In Python, this is the only way to see
/// that the thread is taking a lock.
pub(in crate::programs) fn source_line(frame: &Frame) -> Option<String> {
    let path = unescaped_path(frame.path);
    if !path.is_absolute() {
        return None;
    }
    let file = regular_file::open(&path).ok()?;
    let mut lines = BufReader::new(file.take(MAX_SOURCE_LEN)).lines();
    let line = lines.nth(frame.line?.checked_sub(1)? as usize)?.ok()?;
    Some(text::excerpt(line.trim(), MAX_CHARS))
}

/// Restores the characters that Python escapes when it dumps its stacks, as in `/home/ren\xe9`.
fn unescaped_path(path: &str) -> PathBuf {
    let escape = regex!(r"\\(?:x[0-9a-f]{2}|u[0-9a-f]{4}|U[0-9a-f]{8})");
    let path = escape.replace_all(path, |found: &Captures| {
        let code = u32::from_str_radix(&found[0][2..], 16).ok();
        match code.and_then(char::from_u32) {
            Some(character) => character.to_string(),
            None => found[0].to_owned(),
        }
    });
    PathBuf::from(path.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn excerpt_of(dump: &str) -> String {
        excerpt([dump]).expect("the dump has threads")
    }

    #[test]
    fn escapes_in_python_paths_are_undone() {
        let path = unescaped_path(r"/ren\xe9e/\u65e5\U0001f980/\udcff.py");
        assert_eq!(path, Path::new(r"/renée/日🦀/\udcff.py"));
    }

    #[test]
    fn goroutines_that_wait_for_a_lock_come_first() {
        let locking = "goroutine 21 gp=0xc000 m=nil [sync.Mutex.Lock, 2 minutes]:\n\
            internal/sync.(*Mutex).lockSlow(0x5ad3a0)\n\t/go/src/internal/sync/mutex.go:171 +0x165\n\
            sync.(*Mutex).Lock(...)\n\t/go/src/sync/mutex.go:90\n\
            main.(*server).read(0xc0, {0x570278, 0x1})\n\t/missing/node.go:22 +0x74 fp=0xc0\n\
            runtime.goexit({})\n\t/go/src/runtime/asm_amd64.s:1594 +0x1\n\
            created by main.(*server).run in goroutine 1\n\t/missing/node.go:43 +0x68\n\n";
        let sleeping = "goroutine 7 [sleep]:\n\
            time.Sleep(0x5)\n\t/go/src/runtime/time.go:195\n\
            main.gossip()\n\t/missing/node.go:9 +0x1\n\n";
        let collector = "goroutine 3 [GC sweep wait]:\n\
            runtime.bgsweep(0x0?)\n\t/go/src/runtime/mgcsweep.go:278 +0x8e\n\n";

        assert_eq!(
            excerpt_of(&[sleeping, collector, locking, sleeping].concat()),
            "1 thread:\n  sync.(*Mutex).Lock\n  main.(*server).read at node.go:22\n\
             2 threads:\n  time.Sleep\n  main.gossip at node.go:9\n"
        );
    }

    #[test]
    fn single_goroutine_is_not_hidden_by_those_that_wait_for_it() {
        let goroutine = |callee: &str, function: &str, directory: &str| {
            format!(
                "goroutine 7 [waiting]:\n{callee}()\n\t/go/src/runtime/proc.go:1\n\
                 {function}()\n\t{directory}/node.go:9 +0x1\n\n"
            )
        };
        let mut dump = goroutine("runtime.chansend1", "main.worker", "/missing");
        for index in 0..MAX_STACKS {
            let handler = format!("main.handle{index}");
            dump += &goroutine("sync.(*Mutex).Lock", &handler, "/missing").repeat(10 + index);
            dump += &goroutine(
                "bufio.(*Scanner).Scan",
                &format!("main.a{index}"),
                "/missing",
            );
            dump += &goroutine("time.Sleep", &format!("a.tick{index}"), "/go/pkg/mod/a");
        }

        let text = excerpt_of(&dump);
        assert!(text.starts_with("14 threads:"), "{text}");
        assert!(text.contains("main.worker"), "{text}");
        assert!(!text.contains("Scan") && !text.contains("tick"), "{text}");
    }

    #[test]
    fn jvm_thread_names_its_monitor_and_is_counted_once() {
        let frames = "\tat Node.handle(Node.java:19)\n\
            \t- waiting to lock <0x000000069ec19b18> (a java.lang.Object)\n\
            \tat Node$$Lambda$1/0x00007f0b10000a08.run(Unknown Source)\n\
            \tat java.lang.Thread.run(java.base@17.0.15/Thread.java:840)\n";
        let dump = format!(
            "\"Thread-4\" #16 waiting for monitor entry\n{frames}\n\
             Java stack information for the threads listed above:\n\"Thread-4\":\n{frames}"
        );

        assert_eq!(
            excerpt_of(&dump),
            "1 thread:\n  waiting to lock a java.lang.Object\n  Node.handle at Node.java:19\n"
        );
    }
}
