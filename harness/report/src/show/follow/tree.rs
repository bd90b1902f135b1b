//! Renders the arrivals of a value as a tree. The parent of an arrival is the arrival at its
//! sender.

use std::collections::BTreeSet;
use std::time::Duration;

use rustc_hash::FxHashMap;
use swelkie_analysis::propagation::{Arrival, Path};
use swelkie_protocol::text::counted;
use swelkie_protocol::units::short_duration;

use super::ValueTrace;
use super::format::{describe_drops, format_time};
use crate::show::glyphs::TreeGlyphs;
use crate::summary::{Detail, FAINT, SummaryWriter, safe};

/// Maximum number of arrivals to print without `--all`.
const MAX_LINES: usize = 100;
/// Maximum indentation depth. Deeper arrivals are labeled with their depth instead.
const MAX_DEPTH: usize = 12;

/// Returns the arrivals to print: all of them, or only those on a path to the selected node.
fn selected_arrivals(trace: &ValueTrace, path: &Path) -> BTreeSet<usize> {
    let Some(node) = &trace.node else {
        return (0..path.arrivals.len()).collect();
    };

    let mut selected = BTreeSet::new();
    for (index, arrival) in path.arrivals.iter().enumerate() {
        if arrival.to.as_str() == node {
            let ancestors =
                std::iter::successors(Some(index), |&child| path.arrivals[child].parent);
            selected.extend(ancestors);
        }
    }
    selected
}

/// A line of the tree.
struct Row<'a> {
    arrival: &'a Arrival,
    /// The indentation, followed by `sender → receiver`.
    label: String,
}

/// A tree node that has yet to be printed.
struct Branch {
    arrival: usize,
    depth: usize,
    /// The vertical lines of the ancestors.
    indent: String,
    position: Position,
}

/// The position of a tree node among its siblings.
#[derive(Clone, Copy)]
enum Position {
    Root,
    Inner,
    Last,
}

impl Branch {
    fn root(arrival: usize) -> Branch {
        Branch {
            arrival,
            depth: 0,
            indent: String::new(),
            position: Position::Root,
        }
    }

    fn child(&self, arrival: usize, position: Position, glyphs: TreeGlyphs) -> Branch {
        Branch {
            arrival,
            depth: self.depth + 1,
            indent: self.child_indent(glyphs),
            position,
        }
    }

    fn label(&self, arrival: &Arrival, glyphs: TreeGlyphs) -> String {
        let connector = match self.position {
            Position::Root => "",
            Position::Inner => glyphs.branch,
            Position::Last => glyphs.last_branch,
        };
        let depth = if self.depth > MAX_DEPTH {
            format!("({}) ", self.depth)
        } else {
            String::new()
        };
        let from = safe(arrival.from.as_str());
        let to = safe(arrival.to.as_str());
        format!("{}{connector}{depth}{from} → {to}", self.indent)
    }

    fn child_indent(&self, glyphs: TreeGlyphs) -> String {
        if self.depth >= MAX_DEPTH {
            return self.indent.clone();
        }
        match self.position {
            Position::Root => String::new(),
            Position::Inner => format!("{}{}", self.indent, glyphs.trunk),
            Position::Last => format!("{}   ", self.indent),
        }
    }
}

/// Writes the tree of arrivals.
pub(super) fn write(
    out: &mut SummaryWriter,
    trace: &ValueTrace,
    path: &Path,
    glyphs: TreeGlyphs,
    detail: Detail,
) {
    out.blank_line();
    let rows = rows(path, &selected_arrivals(trace, path), glyphs);
    if rows.is_empty() {
        match &trace.node {
            Some(node) => out.line(&format!(
                "No message delivered the value to {}.",
                safe(node)
            )),
            None => out.line("No message delivered the value."),
        }
        return;
    }

    let (shown, rest) = detail.split(&rows, MAX_LINES);
    let width = shown
        .iter()
        .map(|row| row.label.chars().count())
        .max()
        .unwrap_or(0);
    for Row { arrival, label } in shown {
        out.line(&format!(
            "{label:<width$}  {}",
            describe_arrival(path, arrival)
        ));
        for dropped in &arrival.dropped_before {
            let line = format!("{:width$}    earlier: {}", "", describe_drops(dropped));
            out.line(&out.paint(&line, FAINT));
        }
    }

    if !rest.is_empty() {
        let more = counted(rest.len() as u64, "arrival", "arrivals");
        out.line(&out.paint(&format!("… and {more} more; use --all to list them"), FAINT));
    }
}

/// Returns the lines of the `selected` arrivals in depth-first order.
fn rows<'a>(path: &'a Path, selected: &BTreeSet<usize>, glyphs: TreeGlyphs) -> Vec<Row<'a>> {
    let mut roots = Vec::new();
    let mut children: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
    for &arrival in selected {
        match path.arrivals[arrival].parent {
            Some(parent) => children.entry(parent).or_default().push(arrival),
            None => roots.push(arrival),
        }
    }

    // A path can be thousands of hops long, so use a stack instead of recursion. Siblings are pushed
    // in reverse, so that the first is popped first.
    let mut stack: Vec<Branch> = roots.into_iter().rev().map(Branch::root).collect();
    let mut rows = Vec::new();
    while let Some(branch) = stack.pop() {
        let arrival = &path.arrivals[branch.arrival];
        let label = branch.label(arrival, glyphs);
        rows.push(Row { arrival, label });

        let mut siblings = children.remove(&branch.arrival).unwrap_or_default();
        if let Some(last) = siblings.pop() {
            stack.push(branch.child(last, Position::Last, glyphs));
        }
        for child in siblings.into_iter().rev() {
            stack.push(branch.child(child, Position::Inner, glyphs));
        }
    }
    rows
}

/// Returns the number of incarnations that the recipient of `arrival` had during the run.
fn incarnation_count(path: &Path, arrival: &Arrival) -> usize {
    let recipient = &path.endpoints[arrival.endpoint];

    // Each restart of a node begins a new incarnation. A path numbers them from 1, so the number of
    // an incarnation is also a count.
    let until_latest_arrival = recipient
        .latest
        .map_or(0, |latest| path.arrivals[latest].incarnation);
    let after_latest_arrival = recipient.restarts_ns.len();
    until_latest_arrival + after_latest_arrival
}

/// Formats the details of an arrival, such as `1.310 s  +100 ms  message 15`.
fn describe_arrival(path: &Path, arrival: &Arrival) -> String {
    let since_parent = match arrival.parent {
        Some(parent) => {
            let delay = arrival.at_ns.saturating_sub(path.arrivals[parent].at_ns);
            format!("+{}", short_duration(Duration::from_nanos(delay)))
        }
        None => String::new(),
    };
    let time = format_time(arrival.at_ns);
    let text = format!("{time:>10}  {since_parent:>8}  message {}", arrival.message);

    let incarnations = incarnation_count(path, arrival);
    if incarnations > 1 {
        format!(
            "{text}  incarnation {} of {incarnations}",
            arrival.incarnation
        )
    } else {
        text
    }
}
