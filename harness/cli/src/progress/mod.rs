//! Progress output on stderr for runs and suites.

mod completion;
mod line;
mod suite;

use std::time::Duration;

use swelkie::RunSpec;
use swelkie_engine::storm::REMEDY;
use swelkie_engine::{HeavyLogging, HeavyTraffic, Progress, Stage};
use swelkie_protocol::Time;
use swelkie_protocol::text::{counted, excerpt, grouped};
use swelkie_protocol::units::{exact_duration, percent, short_duration};
use swelkie_store::Watcher;

use super::signals::Signals;

pub(crate) use line::ProgressLine;
pub(crate) use suite::SuiteProgress;

/// The length at which names are truncated in an opening line.
const MAX_NAME_LENGTH: usize = 80;
/// The length at which a quoted message is truncated, so that it fits on one line.
const MAX_QUOTED_MESSAGE: usize = 88;
/// The number of messages per operation above which the note about traffic gives advice. For correct
/// built-in nodes in clusters of 25 and 50, we measured at most 412.
const MAX_MESSAGES_PER_OPERATION: u64 = 1000;

/// The progress display of a single run.
pub(crate) struct RunProgress {
    line: ProgressLine,
    signals: Signals,
    nodes: usize,
    limit: Duration,
    notes: SlownessNotes,
}

impl RunProgress {
    /// Prints the opening line of the run. The run is interrupted when one of `signals` arrives.
    pub(crate) fn new(spec: &RunSpec, quiet: bool, signals: Signals) -> RunProgress {
        let line = ProgressLine::new(quiet);
        line.info(&opening_line(spec));
        RunProgress {
            line,
            signals,
            nodes: spec.nodes().len(),
            limit: spec.time_limit(),
            notes: SlownessNotes::default(),
        }
    }

    /// Removes the status line.
    pub(crate) fn clear(&self) {
        self.line.clear();
    }
}

impl Watcher for RunProgress {
    fn progress(&mut self, progress: &Progress) {
        self.notes
            .update(progress, None, |note| self.line.info(note));
        self.line
            .set_status(|| status_line(progress, self.nodes, self.limit));
    }

    fn stop(&mut self) -> Option<i32> {
        self.signals.received()
    }

    fn line(&mut self, now: Time, line: &str) {
        self.line.print(&format!("{now}  {line}"));
    }
}

/// The notes that say why a simulation may be slow. Each progress display prints each of them at
/// most once.
#[derive(Default)]
pub(crate) struct SlownessNotes {
    has_shown_busy_wait: bool,
    has_shown_traffic: bool,
    has_shown_stderr: bool,
}

impl SlownessNotes {
    /// Prints the notes that are due. `test` is the name of the run's test, if there are several.
    pub(crate) fn update(&mut self, progress: &Progress, test: Option<&str>, print: impl Fn(&str)) {
        if let Some(name) = &progress.busy_waiter
            && !self.has_shown_busy_wait
        {
            self.has_shown_busy_wait = true;
            print(&format!(
                "note: {name} is busy-waiting, which slows down the simulation\n\
                 help: block instead of polling in a loop, as with `recv_timeout` instead of `try_recv`"
            ));
        }
        if let Some(traffic) = &progress.heavy_traffic
            && !self.has_shown_traffic
        {
            self.has_shown_traffic = true;
            print(&traffic_note(traffic, test));
        }
        if let Some(logging) = &progress.heavy_logging
            && !self.has_shown_stderr
        {
            self.has_shown_stderr = true;
            print(&stderr_note(logging, test));
        }
    }
}

/// Formats the words with which a note names its `test`, if there are several.
fn name_test(test: Option<&str>) -> String {
    match test {
        Some(name) => format!("in `{}`, ", excerpt(name, MAX_NAME_LENGTH)),
        None => String::new(),
    }
}

/// Formats the note about a slow simulation in which most system calls were writes to stderr. The
/// note does not blame the writes, because the nodes may also compute a lot.
fn stderr_note(logging: &HeavyLogging, test: Option<&str>) -> String {
    format!(
        "note: {}{} of the simulated system calls have been writes to stderr so far\n      \
         The last one to write was {}, which has logged:\n      \
         {}\n\
         help: if your node is not stuck in a loop, log less, or format each line before you write it",
        name_test(test),
        percent(logging.share),
        logging.process,
        excerpt(&logging.last_line, MAX_QUOTED_MESSAGE),
    )
}

/// Formats the note that shows what the nodes of a slow simulation are sending.
fn traffic_note(traffic: &HeavyTraffic, test: Option<&str>) -> String {
    let place = name_test(test);
    let mut note = format!(
        "note: {place}the nodes have sent {} messages for {} so far\n      \
         A typical one has just gone from {} to {}:\n      \
         {}",
        grouped(traffic.messages),
        counted(traffic.operations, "operation", "operations"),
        traffic.src,
        traffic.dest,
        excerpt(traffic.body.as_bytes(), MAX_QUOTED_MESSAGE),
    );
    if let Some(excess) = describe_excess(traffic) {
        note += &format!("\nhelp: {excess}\n      If you did not intend that, {REMEDY}.");
    }
    note
}

/// Describes the part of the `traffic` that is far more than a correct node usually sends, if any.
fn describe_excess(traffic: &HeavyTraffic) -> Option<String> {
    if let Some(link) = &traffic.busy_link {
        return Some(format!(
            "{} has received {} messages from {} in the last simulated second",
            link.dest,
            grouped(link.deliveries),
            link.src,
        ));
    }

    // In a large cluster, the messages can be spread over so many links that none of them is busy.
    let per_operation = traffic.messages.checked_div(traffic.operations)?;
    (per_operation > MAX_MESSAGES_PER_OPERATION)
        .then(|| format!("that is {} messages per operation", grouped(per_operation)))
}

/// Formats an opening line, such as
/// `broadcast on 5 nodes of flood, simulated, time limit 20s, seed 7`.
fn opening_line(spec: &RunSpec) -> String {
    let nodes = match spec.nodes().len() {
        1 => "1 node".to_owned(),
        count => format!("{count} nodes"),
    };
    let limit = exact_duration(spec.time_limit());
    let seed = spec.seed().0;
    format!(
        "{}, time limit {limit}, seed {seed}",
        describe_test(spec, &nodes)
    )
}

/// Formats the opening line of a hunt, which varies the number of nodes and the time limit.
pub(crate) fn hunt_opening_line(spec: &RunSpec) -> String {
    format!(
        "{}, seed {}",
        describe_test(spec, "clusters"),
        spec.seed().0
    )
}

/// Returns a description such as `broadcast on 5 nodes of flood, simulated`, in which `nodes` is
/// `5 nodes`.
fn describe_test(spec: &RunSpec, nodes: &str) -> String {
    let mode = if spec.sim() { ", simulated" } else { "" };
    let target = excerpt(spec.target(), MAX_NAME_LENGTH);
    let load = match &spec.client {
        Some(program) => excerpt(program.as_os_str().as_encoded_bytes(), MAX_NAME_LENGTH),
        None => excerpt(spec.workload(), MAX_NAME_LENGTH),
    };
    format!("{load} on {nodes} of {target}{mode}")
}

/// Formats a status line, such as
/// `running 7.3s of 20s · 73 ok, 2 fail, 1 indeterminate · 1234 messages · 5 of 5 nodes up`.
fn status_line(progress: &Progress, nodes: usize, limit: Duration) -> String {
    let [ok, fail, info] = progress.operations;

    let mut parts = vec![
        describe_stage(progress, limit),
        format!("{ok} ok, {fail} fail, {info} indeterminate"),
        format!("{} messages", progress.messages),
        format!("{} of {nodes} nodes up", progress.up),
    ];
    if !progress.faults.is_empty() {
        parts.push(progress.faults.join("; "));
    }
    parts.join(" · ")
}

/// Says how far a run has come, such as `running 7.3s of 20s`, or what it is waiting for.
fn describe_stage(progress: &Progress, limit: Duration) -> String {
    let elapsed = Duration::from_nanos(progress.elapsed.nanos());
    let clock = match progress.stage {
        Stage::Main => format!("{:.1}s of {}", elapsed.as_secs_f64(), exact_duration(limit)),
        _ => short_duration(elapsed),
    };
    match &progress.awaited {
        Some(awaited) => format!("waiting for {awaited} · {clock}"),
        None => format!("{} {clock}", progress.stage),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn status_line_shows_counts_and_faults() {
        let progress = Progress {
            stage: Stage::Main,
            awaited: None,
            elapsed: Time(7_345_000_000),
            operations: [73, 2, 1],
            messages: 1234,
            up: 4,
            faults: vec!["partition n0 | n1 n2".to_owned(), "kill n3".to_owned()],
            busy_waiter: None,
            heavy_traffic: None,
            heavy_logging: None,
        };
        assert_eq!(
            status_line(&progress, 5, Duration::from_secs(20)),
            "running 7.3s of 20s · 73 ok, 2 fail, 1 indeterminate · 1234 messages · 4 of 5 nodes up · partition n0 | n1 n2; kill n3"
        );

        let waiting = Progress {
            stage: Stage::Progress,
            awaited: Some("n1 to reply".to_owned()),
            ..progress
        };
        let line = status_line(&waiting, 5, Duration::from_secs(20));
        assert!(line.starts_with("waiting for n1 to reply · 7.3"), "{line}");
    }

    #[test]
    fn traffic_note_gives_advice_only_if_the_traffic_is_excessive() {
        let mut traffic = HeavyTraffic {
            time: swelkie_protocol::Time::ZERO,
            messages: 123_456,
            operations: 900,
            body: swelkie_protocol::Body::encode(&serde_json::json!({"type": "tell"})),
            src: "n1".into(),
            dest: "n2".into(),
            busy_link: None,
        };
        insta::assert_snapshot!(traffic_note(&traffic, None), @r#"
        note: the nodes have sent 123,456 messages for 900 operations so far
              A typical one has just gone from n1 to n2:
              {"type":"tell"}
        "#);

        traffic.busy_link = Some(swelkie_engine::BusyLink {
            src: "n0".into(),
            dest: "n1".into(),
            deliveries: 2500,
        });
        insta::assert_snapshot!(traffic_note(&traffic, Some("3b")), @r#"
        note: in `3b`, the nodes have sent 123,456 messages for 900 operations so far
              A typical one has just gone from n1 to n2:
              {"type":"tell"}
        help: n1 has received 2,500 messages from n0 in the last simulated second
              If you did not intend that, pass on only what is new, and wait before resending.
        "#);

        traffic.busy_link = None;
        traffic.operations = 90;
        insta::assert_snapshot!(traffic_note(&traffic, None), @r#"
        note: the nodes have sent 123,456 messages for 90 operations so far
              A typical one has just gone from n1 to n2:
              {"type":"tell"}
        help: that is 1,371 messages per operation
              If you did not intend that, pass on only what is new, and wait before resending.
        "#);

        traffic.operations = 0;
        assert!(!traffic_note(&traffic, None).contains("help:"));
    }

    #[test]
    fn stderr_note_has_the_share_and_the_last_line() {
        let logging = HeavyLogging {
            share: 0.875,
            process: "n1".to_owned(),
            last_line: b"retrying: no such method".to_vec(),
        };
        insta::assert_snapshot!(stderr_note(&logging, Some("3b")), @r"
        note: in `3b`, 88% of the simulated system calls have been writes to stderr so far
              The last one to write was n1, which has logged:
              retrying: no such method
        help: if your node is not stuck in a loop, log less, or format each line before you write it
        ");
    }

    #[test]
    fn opening_line_includes_the_seed() {
        let spec = RunSpec::builder("broadcast")
            .builtin("flood")
            .sim(true)
            .node_count(1)
            .time_limit(Duration::from_secs(20))
            .seed(7)
            .build();
        assert_eq!(
            opening_line(&spec),
            "broadcast on 1 node of flood, simulated, time limit 20s, seed 7"
        );
    }
}
