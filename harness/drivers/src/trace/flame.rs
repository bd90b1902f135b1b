//! Merges the nodes' folded stacks into one flame graph.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use inferno::flamegraph;
use swelkie_nodes::stdio::trace::IDLE;
use swelkie_protocol::units::{percent, short_duration};

/// The frame that `tracing-flame` puts at the root of every stack.
const ROOT: &str = "all-threads; ";

/// Returns the flame graph as SVG, and a one-line summary of the most expensive spans.
pub(super) fn render(recordings: &[String], nodes: usize) -> io::Result<(Vec<u8>, String)> {
    let mut stacks = sum_stacks(recordings);
    let idle = stacks.remove(IDLE).unwrap_or(0);
    if stacks.is_empty() {
        let message = "no node recorded any spans";
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, message));
    }

    let work: u64 = stacks.values().sum();
    let utilization = percent(work as f64 / (work + idle) as f64);
    let spent = short_duration(Duration::from_nanos(work));
    let summary = format!("{spent} of work by {nodes} nodes, {utilization} of their time");
    let svg = render_svg(&stacks, format!("Time per span: {summary}"))?;
    Ok((svg, format!("{summary}: {}", top_spans(&stacks, work))))
}

/// Renders the stacks as SVG.
fn render_svg(stacks: &BTreeMap<&str, u64>, title: String) -> io::Result<Vec<u8>> {
    let lines: Vec<String> = stacks
        .iter()
        .map(|(stack, nanos)| format!("{} {nanos}", stack.replace("; ", ";")))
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

/// Returns the nanoseconds per stack, summed over all recordings.
fn sum_stacks(recordings: &[String]) -> BTreeMap<&str, u64> {
    let mut stacks = BTreeMap::new();
    let lines = recordings
        .iter()
        .flat_map(|recording| recording.split_inclusive('\n'));
    for (stack, nanos) in lines.filter_map(parse_line) {
        *stacks.entry(stack).or_insert(0) += nanos;
    }
    stacks
}

/// Parses `all-threads; handle; append 5210\n`. Returns `None` for a line truncated by a kill.
fn parse_line(line: &str) -> Option<(&str, u64)> {
    let (stack, nanos) = line
        .strip_prefix(ROOT)?
        .strip_suffix('\n')?
        .rsplit_once(' ')?;
    Some((stack, nanos.parse().ok()?))
}

/// Formats the five spans with the most self time, for example `sync 61%, append 12%, …`.
fn top_spans(stacks: &BTreeMap<&str, u64>, work: u64) -> String {
    const MAX_LISTED: usize = 5;

    let mut self_times: BTreeMap<&str, u64> = BTreeMap::new();
    for (stack, nanos) in stacks {
        let innermost = stack.rsplit("; ").next().unwrap_or(stack);
        *self_times.entry(innermost).or_default() += nanos;
    }

    let mut ranking: Vec<(&str, u64)> = self_times.into_iter().collect();
    ranking.sort_by_key(|&(span, nanos)| (std::cmp::Reverse(nanos), span));
    let entries: Vec<String> = ranking
        .iter()
        .take(MAX_LISTED)
        .map(|&(span, nanos)| format!("{span} {}", percent(nanos as f64 / work.max(1) as f64)))
        .collect();
    entries.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recording(text: &str) -> String {
        text.split_inclusive('\n')
            .map(|line| [ROOT, line].concat())
            .collect()
    }

    #[test]
    fn merges_recordings_and_excludes_idle_time() {
        let recordings = [
            recording("idle 3000\nhandle; append 600\nhandle 100\n"),
            recording("handle; append 200\nidle 6000\nhandle; lock 100\nhandle 12"),
        ];
        let (svg, summary) = render(&recordings, 2).expect("the graph renders");
        assert_eq!(
            summary,
            "1.00 µs of work by 2 nodes, 10% of their time: append 80%, handle 10%, lock 10%"
        );
        let svg = String::from_utf8(svg).expect("the SVG is UTF-8");
        assert!(svg.contains("append (800 ns, 80.00%)"), "{svg}");
        assert!(!svg.contains("idle ("));
        assert!(render(&[recording("idle 1\n")], 1).is_err());
    }
}
