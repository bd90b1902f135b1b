//! Merges the stacks of `tracing` spans that the nodes have recorded into one flame graph.
//!
//! `tracing-flame` writes a line whenever a thread enters or leaves a span, with the thread, its
//! spans and the nanoseconds since its previous line. Whether a span has a module and a location
//! depends on the node's configuration.
//!
//! ```text
//!   ThreadId(1)-main; node::handle:src/main.rs:9; node::lock:src/main.rs:11 5210
//! ```

use std::collections::BTreeMap;
use std::io::{self, BufRead};
use std::sync::LazyLock;
use std::time::Duration;

use inferno::flamegraph;
use regex_lite::Regex;
use swelkie_nodes::stdio::trace::IDLE;
use swelkie_protocol::text::{counted, printable};
use swelkie_protocol::units::{percent, short_duration};

const FRAME_SEPARATOR: &str = "; ";

/// Matches a frame, and captures the span's name without its module and location.
static FRAME: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"^(?:\w+::)*(?<name>.*?)(?::[^:]*\.rs:\d+)?$").expect("the pattern is valid")
});

/// The time per stack of spans, summed over all threads, incarnations and nodes.
#[derive(Default)]
pub(super) struct Profile {
    /// The nanoseconds per stack. The empty stack has the time outside all spans.
    stacks: BTreeMap<String, u64>,
    /// The sum of the values of `stacks`.
    total: u64,
}

impl Profile {
    /// Adds the lines of one recording. Skips malformed lines, and a last line that a kill has cut
    /// short.
    pub(super) fn add(&mut self, mut recording: impl BufRead) -> io::Result<()> {
        let mut line = Vec::new();
        while recording.read_until(b'\n', &mut line)? > 0 {
            if let Some((stack, nanos)) = parse_line(&line)
                && let Some(total) = self.total.checked_add(nanos)
            {
                *self.stacks.entry(stack.to_owned()).or_default() += nanos;
                self.total = total;
            }
            line.clear();
        }
        Ok(())
    }

    /// Returns the stacks in which nodes were working, with their nanoseconds.
    fn work(&self) -> impl Iterator<Item = (&str, u64)> {
        self.stacks
            .iter()
            .map(|(stack, &nanos)| (stack.as_str(), nanos))
            .filter(|&(stack, nanos)| nanos > 0 && !stack.is_empty() && span_name(stack) != IDLE)
    }

    /// Returns `true` if no node has spent time in a span.
    pub(super) fn is_empty(&self) -> bool {
        self.work().next().is_none()
    }

    /// Returns the flame graph as SVG, and a one-line summary of the most expensive spans. `nodes`
    /// is the number of nodes that made recordings.
    pub(super) fn render(&self, nodes: usize) -> io::Result<(Vec<u8>, String)> {
        let work: u64 = self.work().map(|(_, nanos)| nanos).sum();
        let utilization = percent(work as f64 / self.total as f64);
        let spent = short_duration(Duration::from_nanos(work));
        let nodes = counted(nodes as u64, "node", "nodes");
        let summary = format!("{spent} of work by {nodes}, {utilization} of the whole run");

        let svg = self.render_svg(format!("Time per span: {summary}"))?;
        Ok((svg, format!("{summary}: {}", self.top_spans(work))))
    }

    fn render_svg(&self, title: String) -> io::Result<Vec<u8>> {
        let lines: Vec<String> = self
            .work()
            .map(|(stack, nanos)| {
                let frames = printable(stack).replace(FRAME_SEPARATOR, ";");
                format!("{frames} {nanos}")
            })
            .collect();

        let mut options = flamegraph::Options::default();
        options.title = title;
        options.count_name = "ns".to_owned();
        options.deterministic = true;
        options.min_width = 0.0;

        let mut svg = Vec::new();
        flamegraph::from_lines(&mut options, lines.iter().map(String::as_str), &mut svg)?;
        Ok(svg)
    }

    /// Formats the five spans with the most self time, for example `sync 61%, append 12%, …`.
    fn top_spans(&self, work: u64) -> String {
        const MAX_LISTED: usize = 5;

        let mut self_times: BTreeMap<&str, u64> = BTreeMap::new();
        for (stack, nanos) in self.work() {
            *self_times.entry(span_name(stack)).or_default() += nanos;
        }

        let mut ranking: Vec<(&str, u64)> = self_times.into_iter().collect();
        ranking.sort_by_key(|&(span, nanos)| (std::cmp::Reverse(nanos), span));
        let entries: Vec<String> = ranking
            .iter()
            .take(MAX_LISTED)
            .map(|&(span, nanos)| format!("{span} {}", percent(nanos as f64 / work as f64)))
            .collect();
        entries.join(", ")
    }
}

/// Returns the stack of a complete line, without its thread, and the nanoseconds.
fn parse_line(line: &[u8]) -> Option<(&str, u64)> {
    let line = str::from_utf8(line).ok()?.strip_suffix('\n')?;
    let (frames, nanos) = line.rsplit_once(' ')?;
    let (_thread, stack) = frames.split_once(FRAME_SEPARATOR).unwrap_or((frames, ""));
    Some((stack, nanos.parse().ok()?))
}

/// Returns the name of the innermost span of a stack.
fn span_name(stack: &str) -> &str {
    let frame = stack.rsplit(FRAME_SEPARATOR).next().unwrap_or(stack);
    let name = FRAME.captures(frame).and_then(|parts| parts.name("name"));
    name.map_or(frame, |name| name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn profile(recordings: &[&str]) -> Profile {
        let mut profile = Profile::default();
        for recording in recordings {
            profile.add(recording.as_bytes()).unwrap();
        }
        profile
    }

    #[test]
    fn merges_recordings_and_excludes_idle_time() {
        let profile = profile(&[
            "all; idle 3000\nall; handle; append 600\nall; handle 100\n",
            "all; handle; append 200\nall; idle 6000\nall; handle; lock 100\nall; handle 12",
        ]);
        let (svg, summary) = profile.render(2).expect("the graph renders");
        assert_eq!(
            summary,
            "1.00 µs of work by 2 nodes, 10% of the whole run: append 80%, handle 10%, lock 10%"
        );
        let svg = String::from_utf8(svg).expect("the SVG is UTF-8");
        assert!(svg.contains("append (800 ns, 80.00%)"), "{svg}");
        assert!(!svg.contains("idle ("));
    }

    #[test]
    fn merges_threads_and_summarizes_spans_by_name() {
        let profile = profile(&["ThreadId(1)-main 3000\n\
             ThreadId(1)-main; node::disk::wait for lock:src/disk.rs:11 600\n\
             garbage\n\
             ThreadId(2); node::disk::wait for lock:src/disk.rs:11 400\n"]);
        let (_, summary) = profile.render(1).expect("the graph renders");
        assert_eq!(
            summary,
            "1.00 µs of work by 1 node, 25% of the whole run: wait for lock 100%"
        );
    }

    #[test]
    fn idle_time_alone_is_no_profile() {
        assert!(profile(&["all; idle 1\nThreadId(1)-main 5\n"]).is_empty());
    }
}
