//! Writes `results.edn` and `history.edn`, for scripts that were written for Maelstrom.
//!
//! Most of those scripts use `grep`, `sed` or `awk` rather than a parser. `results.edn` therefore
//! also has Maelstrom's key order and line breaks.

mod edn;

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, BufWriter, Write as _};

use swelkie_checkers::{Metric, Validity};
use swelkie_faults::{FaultEdge, FaultKind};
use swelkie_store::ExitStatus;
use swelkie_store::archive::{Archive, HistoryLine};
use swelkie_store::regular_file;
use swelkie_store::report::Report;

use edn::{Map, keyword};

/// The quantiles of Jepsen's `set-full` checker, and the names of their metrics.
const QUANTILES: [(&str, &str); 5] = [
    ("0", "min"),
    ("0.5", "p50"),
    ("0.95", "p95"),
    ("0.99", "p99"),
    ("1", "max"),
];

/// Returns Maelstrom's final line for an exit status. Existing scripts search for these lines.
#[must_use]
pub fn verdict_line(status: ExitStatus) -> &'static str {
    match status {
        ExitStatus::Success => "\nEverything looks good! ヽ(‘ー`)ノ\n",
        ExitStatus::Failure => "\nAnalysis invalid! (ﾉಥ益ಥ）ﾉ ┻━┻\n",
        ExitStatus::Inconclusive => {
            "\nErrors occurred during analysis, but no anomalies found. ಠ~ಠ\n"
        }
        _ => "",
    }
}

/// Writes `results.edn` to the run's directory, and a `jepsen.log` that has only the end of
/// Maelstrom's log: the results and the verdict line.
///
/// # Errors
/// Returns an error if a file cannot be written.
pub fn write_results(archive: &Archive) -> io::Result<()> {
    let text = results(&archive.report).pretty();
    regular_file::write(&archive.directory.join("results.edn"), &text)?;
    let log = text + verdict_line(archive.report.exit_status);
    regular_file::write(&archive.directory.join("jepsen.log"), log)
}

fn results(report: &Report) -> Map {
    // Maelstrom's plotting checkers are always valid. They are here so that every later key is on
    // the line where scripts expect it.
    let valid = || Map::default().with(":valid?", true);
    let perf = Map::default()
        .with_map(":latency-graph", valid())
        .with_map(":rate-graph", valid())
        .with(":valid?", true);
    let is_available = report
        .anomalies
        .iter()
        .all(|anomaly| anomaly.kind != "unavailable" || anomaly.inconclusive);
    let ok_fraction = report.metrics.get("availability").map(Metric::as_f64);
    let availability = Map::default()
        .with(":valid?", is_available)
        .with_some(":ok-fraction", ok_fraction.map(edn::float));
    Map::default()
        .with_map(":perf", perf)
        .with_map(":timeline", valid())
        .with_map(":exceptions", valid())
        .with_map(":stats", stats(report))
        .with_map(":availability", availability)
        .with_map(":net", net(report))
        .with_map(":workload", workload(report))
        .with(":valid?", validity(report.validity))
}

fn validity(validity: Validity) -> &'static str {
    match validity {
        Validity::Valid => "true",
        Validity::Invalid => "false",
        Validity::Unknown => ":unknown",
    }
}

/// Returns a metric rounded down to an integer. Durations are in milliseconds.
fn integer(report: &Report, name: &str) -> Option<u64> {
    (report.metrics.get(name)).map(|metric| metric.as_f64() as u64)
}

fn count(report: &Report, name: &str) -> u64 {
    integer(report, name).unwrap_or(0)
}

/// Returns the completed operations by outcome. They are valid if every function succeeded.
fn stats(report: &Report) -> Map {
    let counts = |prefix: &str, is_valid: bool| {
        let [ok, fail, info] =
            ["ok", "fail", "info"].map(|outcome| count(report, &format!("{prefix}.{outcome}")));
        Map::default()
            .with(":valid?", if is_valid { "true" } else { ":unknown" })
            .with(":count", ok + fail + info)
            .with(":ok-count", ok)
            .with(":fail-count", fail)
            .with(":info-count", info)
    };
    let names = report.metrics.0.keys();
    let functions = names.filter_map(|name| name.strip_prefix("ops.")?.strip_suffix(".count"));
    let (mut by_f, mut all_succeeded) = (Map::default(), count(report, "ops.ok") > 0);
    for f in functions {
        let succeeded = count(report, &format!("ops.{f}.ok")) > 0;
        all_succeeded &= succeeded;
        by_f = by_f.with_map(&keyword(f), counts(&format!("ops.{f}"), succeeded));
    }
    counts("ops", all_succeeded).with_map(":by-f", by_f)
}

fn net(report: &Report) -> Map {
    let [clients, servers] = ["clients", "servers"].map(|side| {
        ["msgs", "delivered"].map(|total| count(report, &format!("net.{side}.{total}")))
    });
    let counts = |[sent, received]: [u64; 2]| {
        Map::default()
            .with(":send-count", sent)
            .with(":recv-count", received)
            .with(":msg-count", sent)
    };
    let operations = count(report, "ops.count");
    let with_ratio = |totals: [u64; 2]| {
        let ratio = (operations > 0).then(|| totals[0] as f64 / operations as f64);
        counts(totals).with_some(":msgs-per-op", ratio.map(edn::float))
    };
    let all = [clients[0] + servers[0], clients[1] + servers[1]];
    Map::default()
        .with_map(":all", with_ratio(all))
        .with_map(":clients", counts(clients))
        .with_map(":servers", with_ratio(servers))
        .with(":valid?", true)
}

/// Returns the results of the workload's checker alone.
fn workload(report: &Report) -> Map {
    let workload = report.spec.workload();
    let metric = |name: &str| integer(report, &format!("{workload}.{name}"));
    let counts: &[&str] = match workload {
        "broadcast" | "g-set" => &["duplicated", "lost", "stable", "stale", "never-read"],
        "unique-ids" => &["attempted", "acknowledged", "duplicated"],
        _ => &[],
    };
    let verdict = report.workload_verdict.as_ref();
    let outcome = verdict.map_or(Validity::Unknown, |verdict| verdict.validity);
    let mut map = Map::default().with(":valid?", validity(outcome));
    for name in counts {
        map = map.with_some(&format!(":{name}-count"), metric(&format!("{name}-count")));
    }
    if matches!(workload, "broadcast" | "g-set") {
        for kind in ["stable", "lost"] {
            let mut quantiles = Map::default();
            for (key, name) in QUANTILES {
                quantiles = quantiles.with_some(key, metric(&format!("{kind}-latency.{name}")));
            }
            if !quantiles.is_empty() {
                map = map.with_map(&format!(":{kind}-latencies"), quantiles);
            }
        }
        map = map.with_some(":attempt-count", metric("attempt-count"));
    }
    let kinds: Vec<String> = verdict
        .iter()
        .flat_map(|verdict| &verdict.anomaly_kinds)
        .map(|kind| keyword(kind))
        .collect();
    let kinds = (!kinds.is_empty()).then(|| format!("({})", kinds.join(" ")));
    map.with_some(":anomaly-types", kinds)
}

/// Converts `history.jsonl` to `history.edn`, which has one event per line.
///
/// # Errors
/// Returns an error if the history cannot be read, or the file cannot be written.
pub fn write_history(archive: &Archive) -> io::Result<()> {
    // Recovery reads each node repeatedly, but Jepsen's checkers expect one final read.
    let mut final_reads = BTreeMap::new();
    for_each_line(archive, |line| {
        if line.recovery && line.kind == "invoke" && line.f == "read" {
            final_reads.insert(line.node.to_string(), line.op);
        }
        Ok(())
    })?;
    let faults = archive.report.faults.iter();
    let actions: BTreeMap<&str, FaultKind> = faults
        .map(|fault| (&*fault.name, fault.scope.action))
        .collect();
    let mut out = BufWriter::new(regular_file::create(
        &archive.directory.join("history.edn"),
    )?);
    let mut index = 0_u64;
    for_each_line(archive, |line| {
        let event = Map::default()
            .with(":index", index)
            .with(":time", line.time)
            .with(":type", keyword(&line.kind));
        let event = match &line.fault {
            Some(name) => {
                let kind = actions.get(&**name).copied();
                let edge = if line.f == "begin" {
                    FaultEdge::Start
                } else {
                    FaultEdge::End
                };
                event
                    .with(":process", ":nemesis")
                    .with(":f", keyword(&nemesis_function(kind, edge)))
                    .with(":value", edn::from_json(line.value.get()))
            }
            None => {
                let is_final = final_reads.get(&*line.node) == Some(&line.op);
                with_operation(event, line, is_final)
            }
        };
        index += 1;
        writeln!(out, "{event}")
    })?;
    out.flush()
}

fn for_each_line(
    archive: &Archive,
    mut visit: impl FnMut(&HistoryLine) -> io::Result<()>,
) -> io::Result<()> {
    let file = regular_file::open(&archive.directory.join("history.jsonl"))?;
    for line in BufReader::new(file).split(b'\n') {
        // The last line is truncated if the disk filled up.
        if let Some(line) = HistoryLine::parse(&line?) {
            visit(&line)?;
        }
    }
    Ok(())
}

/// Returns Jepsen's name for the start or end of a fault, whose kind may be unknown.
fn nemesis_function(kind: Option<FaultKind>, edge: FaultEdge) -> String {
    let name = match kind {
        // Jepsen does not distinguish one-way partitions.
        Some(FaultKind::OneWay) => FaultKind::Partition.name(),
        Some(kind) => kind.name(),
        None => "fault",
    };
    match (kind, edge) {
        (Some(FaultKind::Kill | FaultKind::Pause), FaultEdge::Start) => name.to_owned(),
        (Some(FaultKind::Kill), FaultEdge::End) => "start".to_owned(),
        (Some(FaultKind::Pause), FaultEdge::End) => "resume".to_owned(),
        (_, FaultEdge::Start) => format!("start-{name}"),
        (_, FaultEdge::End) => format!("stop-{name}"),
    }
}

/// Adds the fields of a client's event. Those after `:final?` are for `swelkie check`.
fn with_operation(event: Map, line: &HistoryLine, is_final: bool) -> Map {
    let value = match &*line.f {
        "txn" | "send" | "poll" => edn::from_steps(line.value.get()),
        _ => edn::from_json(line.value.get()),
    };
    let error = line.error.as_ref();
    let error = error.map(|(kind, text)| format!("[{} {}]", keyword(kind), edn::string(text)));
    event
        .with(":process", line.process)
        .with(":f", keyword(&line.f))
        .with(":value", value)
        .with_some(":error", error)
        .with_some(":final?", is_final.then_some(true))
        .with(":node", edn::string(&line.node))
        .with(":client", edn::string(&line.client))
        .with_some(":incarnation", line.incarnation)
        .with_some(":recovery", line.recovery.then_some(true))
        .with_some(":progress", line.progress.then_some(true))
        .with_some(":value_omitted", line.value_omitted.then_some(true))
}
