//! Renders the arrivals of a value as a tree. The parent of an arrival is the arrival at its
//! sender.

use std::collections::BTreeSet;
use std::time::Duration;

use rustc_hash::FxHashMap;
use swelkie_analysis::propagation::{Arrival, Path};
use swelkie_protocol::text::counted;
use swelkie_protocol::units::short_duration;

use super::ValueTrace;
use super::text::{describe_drops, format_time};
use crate::summary::{FAINT, SummaryWriter, safe};

/// Maximum number of arrivals to print without `--all`.
const MAX_LINES: usize = 100;
/// Maximum indentation depth. Deeper arrivals are labeled with their depth instead.
const MAX_DEPTH: usize = 12;

/// Returns the arrivals to print: all of them, or only those on a path to the selected node.
fn selected_arrivals(trace: &ValueTrace, path: &Path) -> BTreeSet<usize> {
    let all = 0..path.arrivals.len();
    let Some(node) = &trace.node else {
        return all.collect();
    };
    let mut selected = BTreeSet::new();
    for arrival in all.filter(|&arrival| path.arrivals[arrival].to.as_str() == node) {
        let ancestors =
            std::iter::successors(Some(arrival), |&arrival| path.arrivals[arrival].parent);
        selected.extend(ancestors);
    }
    selected
}

/// A tree node that has yet to be printed.
struct Branch {
    arrival: usize,
    depth: usize,
    /// The vertical lines of the ancestors, printed before `connector`.
    indent: String,
    connector: &'static str,
}

/// Writes the tree of arrivals. `glyphs` are the prefixes for a branch, the last branch and a
/// trunk.
pub(super) fn write(
    out: &mut SummaryWriter,
    trace: &ValueTrace,
    path: &Path,
    glyphs: [&'static str; 3],
    all: bool,
) {
    let rows = rows(path, &selected_arrivals(trace, path), glyphs);
    out.blank_line();
    if rows.is_empty() {
        let selected_node = trace.node.as_deref().map(safe);
        out.line(&match selected_node {
            None => "The value reached no node.".to_owned(),
            Some(node) => format!("The value never reached {node}."),
        });
        return;
    }
    let count = if all {
        rows.len()
    } else {
        MAX_LINES.min(rows.len())
    };
    let widths = rows[..count].iter().map(|(label, _)| label.chars().count());
    let width = widths.max().unwrap_or(0);
    for (label, arrival) in &rows[..count] {
        out.line(&format!(
            "{label:<width$}  {}",
            describe_arrival(path, *arrival)
        ));
        for dropped in &path.arrivals[*arrival].dropped_before {
            let line = format!("{:width$}    earlier: {}", "", describe_drops(dropped));
            let line = out.paint(&line, FAINT);
            out.line(&line);
        }
    }
    if rows.len() > count {
        let more = counted((rows.len() - count) as u64, "arrival", "arrivals");
        let more = out.paint(&format!("… and {more} more; use --all to list them"), FAINT);
        out.line(&more);
    }
}

/// Returns the `sender → receiver` label and the index of each arrival, in depth-first order. Uses
/// an explicit stack, because a path can be thousands of hops long.
fn rows(
    path: &Path,
    selected: &BTreeSet<usize>,
    glyphs: [&'static str; 3],
) -> Vec<(String, usize)> {
    let mut children: FxHashMap<Option<usize>, Vec<usize>> = FxHashMap::default();
    for &arrival in selected {
        let parent = path.arrivals[arrival].parent;
        children.entry(parent).or_default().push(arrival);
    }
    let roots = children.get(&None).into_iter().flatten();
    // Reversed, because the stack pops from the end.
    let mut stack: Vec<Branch> = roots
        .rev()
        .map(|&arrival| Branch {
            arrival,
            depth: 0,
            indent: String::new(),
            connector: "",
        })
        .collect();
    let [branch, last_branch, trunk] = glyphs;
    let mut rows = Vec::new();
    while let Some(Branch {
        arrival,
        depth,
        indent: before,
        connector,
    }) = stack.pop()
    {
        let depth_label = match depth > MAX_DEPTH {
            true => format!("({depth}) "),
            false => String::new(),
        };
        let Arrival { from, to, .. } = &path.arrivals[arrival];
        let label = format!(
            "{before}{connector}{depth_label}{} → {}",
            safe(from.as_str()),
            safe(to.as_str())
        );
        rows.push((label, arrival));
        let child_indent = match connector {
            _ if depth >= MAX_DEPTH => before,
            "" => String::new(),
            connector if connector == branch => format!("{before}{trunk}"),
            _ => format!("{before}   "),
        };
        let next = children.get(&Some(arrival)).map_or(&[][..], Vec::as_slice);
        stack.extend(next.iter().enumerate().rev().map(|(index, &child)| Branch {
            arrival: child,
            depth: depth + 1,
            indent: child_indent.clone(),
            connector: if index + 1 == next.len() {
                last_branch
            } else {
                branch
            },
        }));
    }
    rows
}

/// Formats the details of an arrival, such as `1.310 s  +100 ms  message 15`.
fn describe_arrival(path: &Path, arrival: usize) -> String {
    let arrival = &path.arrivals[arrival];
    let since = arrival.parent.map_or_else(String::new, |parent| {
        let after = arrival.at_ns.saturating_sub(path.arrivals[parent].at_ns);
        format!("+{}", short_duration(Duration::from_nanos(after)))
    });
    let presence = &path.endpoints[arrival.endpoint];
    let latest = presence
        .latest
        .map_or(0, |latest| path.arrivals[latest].incarnation);
    let incarnations = latest + presence.restarts_ns.len();
    let incarnation = match incarnations > 1 {
        true => format!("  incarnation {} of {incarnations}", arrival.incarnation),
        false => String::new(),
    };
    format!(
        "{:>10}  {since:>8}  message {}{incarnation}",
        format_time(arrival.at_ns),
        arrival.message
    )
}
