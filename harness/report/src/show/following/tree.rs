//! The arrivals of an element, each below the one that its sender had it from.

use std::collections::BTreeSet;
use std::time::Duration;

use rustc_hash::FxHashMap;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::short_duration;
use swelkie_store::propagation::{Arrival, Path};

use super::Following;
use super::page::{moment, told};
use crate::summary::{FAINT, SummaryWriter, safe};

/// Lines of the tree, unless all are wanted.
const LINES: usize = 100;
/// Limbs are drawn so deep; what is deeper says how deep it is.
const DEPTH: usize = 12;

/// The arrivals that are shown: all, or those on the ways to one node.
fn kept(following: &Following, path: &Path) -> BTreeSet<usize> {
    let all = 0..path.arrivals.len();
    let Some(node) = &following.node else {
        return all.collect();
    };
    let mut kept = BTreeSet::new();
    for arrival in all.filter(|&arrival| path.arrivals[arrival].to.as_str() == node) {
        let up = std::iter::successors(Some(arrival), |&arrival| path.arrivals[arrival].parent);
        kept.extend(up);
    }
    kept
}

/// An arrival and what stands before it.
struct Branch {
    arrival: usize,
    depth: usize,
    /// The trunks of its ancestors, then its own limb.
    before: String,
    limb: &'static str,
}

/// The arrivals as a tree, drawn by `limbs`: a branch, the last branch, a trunk.
pub(super) fn draw(
    page: &mut SummaryWriter,
    following: &Following,
    path: &Path,
    limbs: [&'static str; 3],
    all: bool,
) {
    let rows = rows(path, &kept(following, path), limbs);
    page.gap();
    if rows.is_empty() {
        let place = following.node.as_deref().map(safe);
        page.line(&match place {
            None => "It came to no node.".to_owned(),
            Some(node) => format!("It never came to {node}."),
        });
        return;
    }
    let most = if all {
        rows.len()
    } else {
        LINES.min(rows.len())
    };
    let widths = rows[..most].iter().map(|(who, _)| who.chars().count());
    let width = widths.max().unwrap_or(0);
    for (who, arrival) in &rows[..most] {
        page.line(&format!("{who:<width$}  {}", arrived(path, *arrival)));
        for dropped in &path.arrivals[*arrival].dropped_before {
            let before = format!("{:width$}    before: {}", "", told(dropped));
            let before = page.paint(&before, FAINT);
            page.line(&before);
        }
    }
    if rows.len() > most {
        let more = counted((rows.len() - most) as u64, "arrival", "arrivals");
        let more = page.paint(&format!("… and {more} more: --all"), FAINT);
        page.line(&more);
    }
}

/// Who told whom, each below the arrival that it had it from, and which arrival that is.
/// Ways may be thousands of hops long, so this does not recurse.
fn rows(path: &Path, kept: &BTreeSet<usize>, limbs: [&'static str; 3]) -> Vec<(String, usize)> {
    let mut children: FxHashMap<Option<usize>, Vec<usize>> = FxHashMap::default();
    for &arrival in kept {
        let parent = path.arrivals[arrival].parent;
        children.entry(parent).or_default().push(arrival);
    }
    let roots = children.get(&None).into_iter().flatten();
    // The next one last.
    let mut open: Vec<Branch> = roots
        .rev()
        .map(|&arrival| Branch {
            arrival,
            depth: 0,
            before: String::new(),
            limb: "",
        })
        .collect();
    let [branch, last_branch, trunk] = limbs;
    let mut rows = Vec::new();
    while let Some(Branch {
        arrival,
        depth,
        before,
        limb,
    }) = open.pop()
    {
        let deep = match depth > DEPTH {
            true => format!("({depth}) "),
            false => String::new(),
        };
        let Arrival { from, to, .. } = &path.arrivals[arrival];
        let who = format!(
            "{before}{limb}{deep}{} → {}",
            safe(from.as_str()),
            safe(to.as_str())
        );
        rows.push((who, arrival));
        let below = match limb {
            _ if depth >= DEPTH => before,
            "" => String::new(),
            limb if limb == branch => format!("{before}{trunk}"),
            _ => format!("{before}   "),
        };
        let next = children.get(&Some(arrival)).map_or(&[][..], Vec::as_slice);
        open.extend(next.iter().enumerate().rev().map(|(index, &child)| Branch {
            arrival: child,
            depth: depth + 1,
            before: below.clone(),
            limb: if index + 1 == next.len() {
                last_branch
            } else {
                branch
            },
        }));
    }
    rows
}

/// `1.310 s  +100 ms  message 15`
fn arrived(path: &Path, arrival: usize) -> String {
    let arrival = &path.arrivals[arrival];
    let since = arrival.parent.map_or_else(String::new, |parent| {
        let after = arrival.at_ns.saturating_sub(path.arrivals[parent].at_ns);
        format!("+{}", short_duration(Duration::from_nanos(after)))
    });
    let place = &path.places[arrival.place];
    let latest = place.latest.map_or(0, |latest| path.arrivals[latest].life);
    let lives = latest + place.restarts_ns.len();
    let life = match lives > 1 {
        true => format!("  life {} of {lives}", arrival.life),
        false => String::new(),
    };
    format!(
        "{:>10}  {since:>8}  message {}{life}",
        moment(arrival.at_ns),
        arrival.message
    )
}
