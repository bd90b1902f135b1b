//! Cycles in plain words, and drawn.

use super::evidence::Evidence;
use super::graph::kind;
use super::log::TransactionLog;
use super::search::{Cycle, CycleStep};
use super::versions::{UNKNOWN, Versions};

/// How many links of a long cycle are told.
const TOLD: usize = 12;

/// Why no order of the transactions explains what they saw.
///
/// ```text
/// T4 appended 3 to key 5 before T7 read it, but T7 read key 6 before T4 appended 1 to it;
/// no order of these transactions allows that
/// T4 ─wr→ T7 ─rw→ T4
/// ```
pub(super) fn cycle(log: &TransactionLog, versions: &Versions, cycle: &Cycle) -> Evidence {
    let mut reasons: Vec<String> = (cycle.iter().take(TOLD))
        .map(|link| because(log, versions, link))
        .collect();
    let last = reasons.pop().unwrap_or_default();
    let mut drawing = log.name(cycle[0].from);
    for link in cycle.iter().take(TOLD) {
        drawing += &format!(" ─{}→ {}", short_name(link.kind), log.name(link.to));
    }
    let more = match cycle.len().saturating_sub(TOLD) {
        0 => String::new(),
        more => format!(" and {more} more steps back to {}", log.name(cycle[0].from)),
    };
    let key = cycle.iter().find(|link| link.why != UNKNOWN);
    let mut transactions: Vec<u32> = cycle.iter().map(|link| link.from).collect();
    let readers = cycle
        .iter()
        .take(TOLD)
        .filter_map(|link| later_reader(log, versions, link));
    for reader in readers {
        if !transactions.contains(&reader) {
            transactions.push(reader);
        }
    }
    Evidence {
        text: format!(
            "{}, but {last}{more}; no order of these transactions allows that\n{drawing}{more}",
            reasons.join(", ")
        ),
        key: key.map(|link| versions.list[link.why as usize].key),
        transactions,
    }
}

fn because(log: &TransactionLog, versions: &Versions, link: &CycleStep) -> String {
    let (from, to) = (log.name(link.from), log.name(link.to));
    if link.why == UNKNOWN {
        return match link.kind {
            kind::PROCESS => format!("{from} was run before {to} by the same process"),
            _ => format!("{from} had ended before {to} began"),
        };
    }
    let version = versions.list[link.why as usize];
    let key = log.text(version.key);
    let value = version
        .value
        .map(|value| log.text(value))
        .unwrap_or_default();
    let wrote = log.data.wrote();
    match link.kind {
        kind::WR => format!("{from} {wrote} {value} to key {key} before {to} read it"),
        kind::WW | kind::WW_OPEN => {
            format!("{from} {wrote} to key {key} before {to} {wrote} {value} to it")
        }
        kind::WW_PROCESS | kind::WW_REALTIME => {
            let later = later_reader(log, versions, link).map(|one| log.name(one));
            format!(
                "{from} wrote to key {key} before {to} wrote {value} to it, or {}, which came later, would not have read {value}",
                later.unwrap_or_default()
            )
        }
        kind::RW => format!("{from} read key {key} before {to} {wrote} {value} to it"),
        _ => format!("{from} read an older value of key {key} than {to} wrote, which is {value}"),
    }
}

/// Who read a version after another had been written: what proves that it is the newer one.
fn later_reader(log: &TransactionLog, versions: &Versions, link: &CycleStep) -> Option<u32> {
    if link.kind & (kind::WW_PROCESS | kind::WW_REALTIME) == 0 {
        return None;
    }
    let earlier = &log.transactions[link.from as usize];
    let first = (log.transactions).partition_point(|one| one.invoked < earlier.completed);
    let reads = |&one: &usize| {
        let mut steps = log.steps_of(one);
        let own =
            link.kind == kind::WW_REALTIME || log.transactions[one].process == earlier.process;
        own && steps.any(|step| !log.steps[step].writes && versions.seen[step] == link.why)
    };
    let found = (first..log.transactions.len()).find(reads);
    found.map(|one| one as u32)
}

fn short_name(kind: u16) -> &'static str {
    match kind {
        kind::WW | kind::WW_OPEN | kind::WW_PROCESS | kind::WW_REALTIME => "ww",
        kind::WR => "wr",
        kind::PROCESS => "process",
        kind::REALTIME => "realtime",
        _ => "rw",
    }
}
