//! Writes `results.edn` and `history.edn`, for scripts that were written for Maelstrom.
//!
//! Most of those scripts use `grep`, `sed` or `awk` rather than a parser. `results.edn` therefore
//! also has Maelstrom's key order and line breaks.

mod edn;

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, BufWriter, Write as _};
use std::path::Path;

use itertools::Itertools as _;
use swelkie_checkers::stats::functions;
use swelkie_checkers::{AnomalyKind, CauseKind, Metric, Validity};
use swelkie_engine::journal::{EventType, FaultEvent, HistoryRecord, OperationEvent};
use swelkie_faults::{FaultEdge, FaultKind};
use swelkie_protocol::ErrorCode;
use swelkie_store::ExitStatus;
use swelkie_store::archive::Archive;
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

/// Returns the line of Maelstrom's log from which scripts take the path of `results.edn`, or `None`
/// if a run's `directory` lacks that file.
#[must_use]
pub fn results_line(directory: &Path) -> Option<String> {
    let path = directory.join("results.edn").canonicalize().ok()?;
    Some(format!(
        "INFO jepsen results - jepsen.store Wrote {}\n",
        path.display()
    ))
}

/// Writes `results.edn` to the run's directory, and a `jepsen.log` that has only the end of
/// Maelstrom's log: the results and the verdict line.
///
/// # Errors
/// Returns an error if a file cannot be written.
pub fn write_results(archive: &Archive) -> io::Result<()> {
    let text = results_text(&archive.report);
    regular_file::write(&archive.directory.join("results.edn"), &text)?;
    let log = text + verdict_line(archive.report.exit_status);
    regular_file::write(&archive.directory.join("jepsen.log"), log)
}

/// Returns the text of `results.edn`, which Maelstrom also prints.
#[must_use]
pub fn results_text(report: &Report) -> String {
    results(report).pretty()
}

/// Returns the contents of `results.edn`. Scripts depend on the order of the keys.
fn results(report: &Report) -> Map {
    // Maelstrom's plotting checkers are always valid. They are here so that every later key is on
    // the line where scripts expect it.
    let perf = Map::default()
        .with_map(":latency-graph", always_valid())
        .with_map(":rate-graph", always_valid())
        .with(":valid?", true);

    let is_available = report
        .anomalies
        .iter()
        .all(|anomaly| anomaly.kind != AnomalyKind::Unavailable || anomaly.inconclusive);
    let ok_fraction = report.metrics.get("availability").map(Metric::as_f64);
    let availability = Map::default()
        .with(":valid?", is_available)
        .with_some(":ok-fraction", ok_fraction.map(edn::float));

    Map::default()
        .with_map(":perf", perf)
        .with_map(":timeline", always_valid())
        .with_map(":exceptions", always_valid())
        .with_map(":stats", stats(report))
        .with_map(":availability", availability)
        .with_map(":net", net(report))
        .with_map(":workload", workload(report))
        .with(":valid?", validity(report.validity))
}

fn always_valid() -> Map {
    Map::default().with(":valid?", true)
}

fn validity(validity: Validity) -> &'static str {
    match validity {
        Validity::Valid => "true",
        Validity::Invalid => "false",
        Validity::Unknown => ":unknown",
    }
}

/// Returns the counts of completed operations by outcome. The verdict is valid if every kind of
/// operation succeeded at least once, and unknown otherwise.
fn stats(report: &Report) -> Map {
    let mut overall = success_validity(report, "ops");
    let mut by_function = Map::default();
    for function in functions(&report.metrics) {
        let prefix = format!("ops.{function}");
        let verdict = success_validity(report, &prefix);
        if verdict != Validity::Valid {
            overall = verdict;
        }
        by_function = by_function.with_map(&keyword(function), outcomes(report, &prefix, verdict));
    }
    outcomes(report, "ops", overall).with_map(":by-f", by_function)
}

/// Returns the verdict of Jepsen's `stats` checker for the operations whose metrics have `prefix`.
fn success_validity(report: &Report, prefix: &str) -> Validity {
    if report.metrics.count_of(&format!("{prefix}.ok")) > 0 {
        Validity::Valid
    } else {
        Validity::Unknown
    }
}

/// Returns the counts by outcome of the operations whose metrics have `prefix`.
fn outcomes(report: &Report, prefix: &str, verdict: Validity) -> Map {
    let ok = report.metrics.count_of(&format!("{prefix}.ok"));
    let fail = report.metrics.count_of(&format!("{prefix}.fail"));
    let info = report.metrics.count_of(&format!("{prefix}.info"));
    Map::default()
        .with(":valid?", validity(verdict))
        .with(":count", ok + fail + info)
        .with(":ok-count", ok)
        .with(":fail-count", fail)
        .with(":info-count", info)
}

/// The message counts of clients, of servers, or of both.
#[derive(Clone, Copy)]
struct Traffic {
    sent: u64,
    received: u64,
}

impl Traffic {
    fn read(report: &Report, prefix: &str) -> Traffic {
        Traffic {
            sent: report.metrics.count_of(&format!("{prefix}.msgs")),
            received: report.metrics.count_of(&format!("{prefix}.delivered")),
        }
    }

    fn counts(self) -> Map {
        Map::default()
            .with(":send-count", self.sent)
            .with(":recv-count", self.received)
            .with(":msg-count", self.sent)
    }

    fn counts_with_ratio(self, operations: u64) -> Map {
        if operations == 0 {
            return self.counts();
        }
        let ratio = self.sent as f64 / operations as f64;
        self.counts().with(":msgs-per-op", edn::float(ratio))
    }
}

fn net(report: &Report) -> Map {
    let clients = Traffic::read(report, "net.clients");
    let servers = Traffic::read(report, "net.servers");
    let all = Traffic {
        sent: clients.sent + servers.sent,
        received: clients.received + servers.received,
    };

    let operations = report.metrics.count_of("ops.count");
    Map::default()
        .with_map(":all", all.counts_with_ratio(operations))
        .with_map(":clients", clients.counts())
        .with_map(":servers", servers.counts_with_ratio(operations))
        .with(":valid?", true)
}

/// Returns the results of the workload's checker alone.
fn workload(report: &Report) -> Map {
    let verdict = report.workload_verdict.as_ref();
    let outcome = verdict.map_or(Validity::Unknown, |verdict| verdict.validity);
    let mut map = Map::default().with(":valid?", validity(outcome));

    if report.spec.workload_properties().propagates {
        map = with_set_results(map, report);
    } else if workload_metric(report, "duplicated-count").is_some() {
        map = with_counts(map, report, &["attempted", "acknowledged", "duplicated"]);
    }

    if let Some(verdict) = verdict
        && !verdict.anomaly_kinds.is_empty()
    {
        let mut kinds = verdict.anomaly_kinds.iter().map(|kind| keyword(kind));
        map = map.with(":anomaly-types", format!("({})", kinds.join(" ")));
    }
    map
}

/// Returns a metric of the workload's checker, rounded down to an integer.
fn workload_metric(report: &Report, name: &str) -> Option<u64> {
    let name = format!("{}.{name}", report.spec.workload());
    // Durations are in milliseconds.
    Some(report.metrics.get(&name)?.as_f64() as u64)
}

/// Adds `:NAME-count` for each of `names` that the workload's checker measured.
fn with_counts(mut map: Map, report: &Report, names: &[&str]) -> Map {
    for name in names {
        let metric = format!("{name}-count");
        map = map.with_some(&format!(":{metric}"), workload_metric(report, &metric));
    }
    map
}

/// Returns the number of values that Maelstrom would call lost: those that are neither stable nor
/// unread. Swelkie's own `lost-count` also has the values that only some nodes lack.
fn lost_by_maelstroms_rule(report: &Report) -> Option<u64> {
    let count = |name| workload_metric(report, name);
    let others = count("stable-count")? + count("never-read-count")?;
    count("attempt-count")?.checked_sub(others)
}

/// Adds the results of Jepsen's `set-full` checker.
fn with_set_results(mut map: Map, report: &Report) -> Map {
    map = with_counts(map, report, &["duplicated"]);
    map = map.with_some(":lost-count", lost_by_maelstroms_rule(report));
    map = with_counts(map, report, &["stable", "stale", "never-read"]);
    for kind in ["stable", "lost"] {
        let mut quantiles = Map::default();
        for (key, name) in QUANTILES {
            let latency = workload_metric(report, &format!("{kind}-latency.{name}"));
            quantiles = quantiles.with_some(key, latency);
        }
        if !quantiles.is_empty() {
            map = map.with_map(&format!(":{kind}-latencies"), quantiles);
        }
    }
    with_counts(map, report, &["attempt"])
}

/// Converts `history.jsonl` to `history.edn`, which has one event per line.
///
/// # Errors
/// Returns an error if the history cannot be read, or the file cannot be written.
pub fn write_history(archive: &Archive) -> io::Result<()> {
    let final_reads = final_reads(archive)?;
    let fault_kinds: BTreeMap<&str, FaultKind> = archive
        .report
        .faults
        .iter()
        .map(|fault| (&*fault.name, fault.scope.action))
        .collect();

    let file = regular_file::create(&archive.directory.join("history.edn"))?;
    let mut out = BufWriter::new(file);
    let mut index = 0_u64;
    for_each_line(archive, |line| {
        let common = Map::default().with(":index", index);
        index += 1;

        let event = match line {
            HistoryRecord::Fault(line) => {
                with_fault(common, line, fault_kinds.get(&*line.name).copied())
            }
            HistoryRecord::Operation(line) => {
                let is_final = final_reads.get(&*line.node) == Some(&line.op);
                with_operation(common, line, is_final)
            }
        };
        writeln!(out, "{event}")
    })?;
    out.flush()
}

/// Returns the operation index of each node's last read in the recovery phase. That phase reads
/// each node repeatedly, but Jepsen's checkers expect one final read.
fn final_reads(archive: &Archive) -> io::Result<BTreeMap<String, usize>> {
    let mut final_reads = BTreeMap::new();
    for_each_line(archive, |line| {
        if let HistoryRecord::Operation(line) = line
            && line.recovery
            && line.kind == EventType::Invoke
            && line.f == "read"
        {
            final_reads.insert(line.node.to_string(), line.op);
        }
        Ok(())
    })?;
    Ok(final_reads)
}

fn for_each_line(
    archive: &Archive,
    mut visit: impl FnMut(&HistoryRecord) -> io::Result<()>,
) -> io::Result<()> {
    let file = archive.history_file()?;
    for line in BufReader::new(file).split(b'\n') {
        // Skip a line that does not parse, such as a last line that a full disk has cut short.
        if let Some(line) = HistoryRecord::parse(&line?) {
            visit(&line)?;
        }
    }
    Ok(())
}

/// Adds the fields of the start or end of a fault.
fn with_fault(event: Map, line: &FaultEvent, kind: Option<FaultKind>) -> Map {
    event
        .with(":time", line.time)
        .with(":type", ":info")
        .with(":process", ":nemesis")
        .with(":f", keyword(&nemesis_function(kind, line.edge)))
        .with(":value", edn::string(&line.summary))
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

/// Adds the fields of a client's event. The fields after `:final?` are only for `swelkie check`.
fn with_operation(event: Map, line: &OperationEvent, is_final: bool) -> Map {
    let value = match &*line.f {
        "txn" | "send" | "poll" => edn::from_steps(line.value),
        _ => edn::from_json(line.value),
    };
    let error = line.error.as_ref().map(|(kind, text)| {
        let name = match CauseKind::from(&**kind) {
            CauseKind::Indefinite => ErrorCode::Crash.name(),
            _ => kind,
        };
        format!("[{} {}]", keyword(name), edn::string(text))
    });

    event
        .with(":time", line.time)
        .with(":type", keyword(line.kind.as_str()))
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
