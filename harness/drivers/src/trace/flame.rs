//! One flame graph of the time of all nodes.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::io;
use std::time::Duration;

use swelkie_nodes::stdio::trace::IDLE;
use swelkie_protocol::units::{percent, short_duration};

use super::Recording;

/// The graph as SVG, and where most of the time went in a line.
pub(super) fn graph(recordings: &[Recording], nodes: usize) -> io::Result<(Vec<u8>, String)> {
    let mut stacks = sum(recordings);
    let idle = stacks.remove(IDLE).unwrap_or(0);
    if stacks.is_empty() {
        let text = "no node recorded where its time went";
        return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
    }
    let work: u64 = stacks.values().sum();
    let share = percent(work as f64 / (work + idle) as f64);
    let spent = short_duration(Duration::from_nanos(work));
    let summary = format!("{spent} of work by {nodes} nodes, {share} of their time");
    let svg = draw(&stacks, &format!("Where the time went: {summary}")).expect("writing to memory");
    Ok((
        svg.into_bytes(),
        format!("{summary}: {}", top(&stacks, work)),
    ))
}

/// A span in one place of the stacks: its time with all that was called from it.
#[derive(Default)]
struct Frame<'a> {
    nanos: u64,
    called: BTreeMap<&'a str, Frame<'a>>,
}

/// How high a span is.
const HEIGHT: usize = 20;

/// Who calls stands above whom it calls, each as wide as the time it took; what does not fit
/// of a name is cut, and shown by the browser under the pointer.
fn draw(stacks: &BTreeMap<&str, u64>, title: &str) -> Result<String, fmt::Error> {
    let (mut root, mut depth) = (Frame::default(), 0);
    for (stack, nanos) in stacks {
        let mut frame = &mut root;
        frame.nanos += nanos;
        for span in stack.split(';') {
            frame = frame.called.entry(span).or_default();
            frame.nanos += nanos;
        }
        depth = depth.max(stack.split(';').count());
    }
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"100%\" height=\"{}\" \
         font-family=\"sans-serif\" font-size=\"12\">\n<title>{title}</title>\n",
        (depth + 1) * HEIGHT
    );
    root.draw(title, root.nanos, 0, 0, &mut svg)?;
    svg.push_str("</svg>\n");
    Ok(svg)
}

impl Frame<'_> {
    /// Draws it and what it called, `before` nanoseconds from the left.
    fn draw(
        &self,
        name: &str,
        all: u64,
        before: u64,
        depth: usize,
        svg: &mut String,
    ) -> fmt::Result {
        let share = |nanos: u64| 100.0 * nanos as f64 / all.max(1) as f64;
        let name = name.replace('&', "&amp;").replace('<', "&lt;");
        let (x, y, width) = (share(before), depth * HEIGHT, share(self.nanos));
        let hue = 50 - 15 * (depth % 4);
        writeln!(
            svg,
            "<svg x=\"{x:.3}%\" y=\"{y}\" width=\"{width:.3}%\" height=\"{HEIGHT}\">\
             <title>{name} ({} ns, {width:.2}%)</title>\
             <rect width=\"100%\" height=\"100%\" fill=\"hsl({hue},90%,70%)\" stroke=\"white\"/>\
             <text x=\"4\" y=\"14\">{name}</text></svg>",
            self.nanos
        )?;
        let mut before = before;
        for (name, frame) in &self.called {
            frame.draw(name, all, before, depth + 1, svg)?;
            before += frame.nanos;
        }
        Ok(())
    }
}

/// Nanoseconds by stack over all recordings.
fn sum(recordings: &[Recording]) -> BTreeMap<&str, u64> {
    let mut stacks = BTreeMap::new();
    for line in recordings
        .iter()
        .flat_map(|recording| recording.text.lines())
    {
        if let Some((stack, nanos)) = line.rsplit_once(' ')
            && let Ok(nanos) = nanos.parse::<u64>()
        {
            *stacks.entry(stack).or_insert(0) += nanos;
        }
    }
    stacks
}

/// `sync 61%, append 12%, …`: the spans with most time of their own.
fn top(stacks: &BTreeMap<&str, u64>, work: u64) -> String {
    let mut spans: BTreeMap<&str, u64> = BTreeMap::new();
    for (stack, nanos) in stacks {
        let span = stack.rsplit(';').next().unwrap_or(stack);
        *spans.entry(span).or_default() += nanos;
    }
    let mut spans: Vec<(&str, u64)> = spans.into_iter().collect();
    spans.sort_by_key(|&(span, nanos)| (std::cmp::Reverse(nanos), span));
    let share = |&(span, nanos): &(&str, u64)| {
        format!("{span} {}", percent(nanos as f64 / work.max(1) as f64))
    };
    let shares: Vec<String> = spans.iter().take(5).map(share).collect();
    shares.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_graph_is_of_all_lives_of_all_nodes_without_their_idle_time() {
        let recording = |node, text: &str| Recording {
            node,
            life: 1,
            text: text.to_owned(),
        };
        let recordings = [
            recording(0, "idle 3000\nhandle;append 600\nhandle 100\n"),
            recording(1, "handle;append 200\nidle 6000\nhandle;lock 100\n"),
        ];
        let (svg, story) = graph(&recordings, 2).expect("drawn");
        assert_eq!(
            story,
            "1.00 µs of work by 2 nodes, 10% of their time: append 80%, handle 10%, lock 10%"
        );
        let svg = String::from_utf8(svg).expect("text");
        assert!(svg.contains("append (800 ns, 80.00%)"), "{svg}");
        assert!(!svg.contains("idle"));
        assert!(graph(&[recording(0, "idle 1\n")], 1).is_err());
    }
}
