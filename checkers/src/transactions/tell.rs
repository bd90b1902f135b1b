//! Cycles in plain words, and drawn.

use itertools::Itertools as _;

use super::evidence::Evidence;
use super::graph::kind;
use super::log::TransactionLog;
use super::proof::{Case, Proof};
use super::search::{Cycle, CycleStep};
use super::versions::{Id, UNKNOWN, Versions};

/// How many links of a long cycle are told.
const TOLD: usize = 12;

/// The number of cases of a proof that are shown.
const CASES: usize = 12;

/// Explains why every order of the writes leads to a forbidden cycle.
///
/// ```text
/// every order of the writes to key 3 leads to a forbidden cycle:
/// if T0 wrote key 3 before T1: T1 ─rw(2)→ T0 ─ww(3)→ T1
/// if T1 wrote key 3 before T0: T0 ─rw(1)→ T1 ─ww(3)→ T0
/// ```
pub(super) fn proof(log: &TransactionLog, versions: &Versions, proof: &Proof) -> Evidence {
    if let [case] = &proof[..] {
        return cycle(log, versions, &case.cycle);
    }
    let key = |version: Id| versions.list[version as usize].key;
    let describe = |case: &Case| {
        let assumptions = case.assumptions.iter().take(TOLD).map(|&(earlier, later)| {
            let [first, second] = [earlier, later].map(|id| log.name(versions.writer(id)));
            format!("{first} wrote key {} before {second}", log.text(key(later)))
        });
        let mut line = format!("if {}: ", assumptions.format(" and "));
        line += &log.name(case.cycle[0].from);
        for step in case.cycle.iter().take(TOLD) {
            let on_key = match step.why {
                UNKNOWN => String::new(),
                version => format!("({})", log.text(key(version))),
            };
            line += &format!(" ─{}{on_key}→ {}", short_name(step.kind), log.name(step.to));
        }
        if case.cycle.len() > TOLD {
            line += &format!(" and {} more steps", case.cycle.len() - TOLD);
        }
        line
    };
    let assumptions = proof.iter().flat_map(|case| &case.assumptions);
    let keys: Vec<_> = assumptions.map(|&(id, _)| key(id)).unique().collect();
    let names: Vec<String> = keys.iter().map(|&key| log.text(key)).collect();
    let mut text = format!(
        "every order of the writes to {} {} leads to a forbidden cycle:\n{}",
        if keys.len() == 1 { "key" } else { "keys" },
        swelkie_protocol::text::list(&names, 6),
        proof.iter().take(CASES).map(describe).format("\n")
    );
    if proof.len() > CASES {
        text += &format!("\nand {} more cases", proof.len() - CASES);
    }
    let cited = proof.iter().flat_map(|case| {
        let writers = case.assumptions.iter().flat_map(|&(a, b)| [a, b]);
        let writers = writers.map(|version| versions.writer(version));
        writers.chain(case.cycle.iter().map(|step| step.from))
    });
    // Only the first few are shown, and those should explain the first cases.
    let mut transactions: Vec<u32> = cited.unique().collect();
    let shown = transactions.len().min(TOLD);
    transactions[..shown].sort_unstable();
    Evidence {
        text,
        key: keys.first().copied(),
        transactions,
    }
}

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
