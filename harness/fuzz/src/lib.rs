//! Fuzz targets for the inputs that Swelkie does not control: node output, fault schedules and
//! recorded histories.
//!
//! A target panics if its input reveals a bug. It returns `None` if the input was rejected before
//! it reached the interesting code. Inputs are text, so that seeds and findings are readable.
//!
//! `harness/fuzz/run` fuzzes a target. The tests of this crate only replay the files in `seeds/`.

#![forbid(unsafe_code)]

mod cluster;
mod words;

use bytes::Bytes;
use swelkie_analysis::{check, histories};
use swelkie_checkers::{Validity, Verdict};
use swelkie_faults::{self as faults, Origin, Participants, Plan};
use swelkie_protocol::diagnostic::Diagnostic;
use swelkie_protocol::{NodeId, Seed};
use swelkie_workloads::{Workload, registry};

use cluster::{Delivery, NodeAction, Run};
pub use words::replace_word;

/// Defines the libFuzzer entry points for the target with the given name.
#[macro_export]
macro_rules! entry_points {
    ($target:ident) => {
        // Keep rejected inputs out of the corpus, which would otherwise consist mostly of them.
        libfuzzer_sys::fuzz_target!(|input: &[u8]| -> libfuzzer_sys::Corpus {
            match $crate::$target(input) {
                Some(_) => libfuzzer_sys::Corpus::Keep,
                None => libfuzzer_sys::Corpus::Reject,
            }
        });

        libfuzzer_sys::fuzz_mutator!(|data: &mut [u8], size: usize, limit: usize, seed: u32| {
            let words = include_bytes!(concat!("../dictionaries/", stringify!($target), ".dict"));
            // Half of the mutations replace a word. libFuzzer makes the others.
            let mutated = match seed % 2 {
                0 => $crate::replace_word(&data[..size], words, seed),
                _ => None,
            };
            match mutated.filter(|mutated| mutated.len() <= limit) {
                Some(mutated) => {
                    data[..mutated.len()].copy_from_slice(&mutated);
                    mutated.len()
                }
                None => libfuzzer_sys::fuzzer_mutate(data, size, limit),
            }
        });
    };
}

/// Runs two nodes that write the given output, and checks the run.
///
/// The first line of `input` names the workload; with `none`, two client programs run as well. Each
/// delivered message consumes the next line, which lists the recipient's writes, separated by tabs:
///
/// | Write | Effect |
/// |---|---|
/// | `=FIELDS` | Replies with these fields, such as `"type":"init_ok"`. |
/// | `!TEXT` | Writes a line to stderr. |
/// | `@TEXT` | Writes a record of the Antithesis SDK. |
/// | `.` | Exits with status 0. |
/// | `TEXT` | Writes a line to stdout. |
///
/// Returns the verdict, or `None` if the workload is unknown or the nodes fail to start.
///
/// # Panics
/// Panics if the run's files are malformed, if a description contains control characters, or if
/// the run is valid but its recorded history is not.
#[must_use]
pub fn node_output(input: &[u8]) -> Option<Validity> {
    let (name, script) = split_header(input)?;
    let mut lines = script.split(|&byte| byte == b'\n');
    let run = cluster::run(workload(name)?, 2, &Plan::default(), |delivery| {
        let line = lines.next().unwrap_or_default();
        line.split(|&byte| byte == b'\t')
            .filter_map(|write| parse_write(write, delivery))
            .collect()
    });
    let validity = check_run(&run);

    // The run consumed the first instance of the workload.
    let workload = workload(name)?;
    if workload.schema().is_checked() {
        cross_check_history(&run, &*workload, validity);
    }

    // Time zero is set once all nodes are up.
    let has_started = run.outcome.milestones.zero.is_some();
    has_started.then_some(validity)
}

/// Checks the recorded history on its own, and panics if it is invalid although the run is valid.
fn cross_check_history(run: &Run, workload: &dyn Workload, run_validity: Validity) {
    let verdict = histories::check(&mut &*run.history, workload)
        .expect("a run's own history should be readable");
    if run_validity == Validity::Valid {
        assert!(
            verdict.validity != Validity::Invalid,
            "the run is valid, but its history is not: {verdict:?}"
        );
    }
}

/// Parses one of the writes with which a node responds to `delivery`. See [`node_output`].
fn parse_write(write: &[u8], delivery: &Delivery) -> Option<NodeAction> {
    match write {
        [] => None,
        b"." => Some(NodeAction::Exit),
        [b'=', fields @ ..] => Some(delivery.reply(fields)),
        [b'!', text @ ..] => Some(NodeAction::Stderr(Bytes::copy_from_slice(text))),
        [b'@', text @ ..] => Some(NodeAction::Antithesis(Bytes::copy_from_slice(text))),
        text => Some(NodeAction::Stdout(Bytes::copy_from_slice(text))),
    }
}

/// Resolves a fault schedule, and executes it on five nodes that run the `echo` workload.
///
/// Returns the verdict, or `None` if the schedule is rejected.
///
/// # Panics
/// Panics if the schedule that a run would store resolves to different faults, or if the run does
/// not end.
#[must_use]
pub fn schedule(input: &[u8]) -> Option<Validity> {
    const NODES: usize = 5;

    let participants = cluster::participants(NODES);
    let plan = resolve(str::from_utf8(input).ok()?, &participants, Seed(1))
        .inspect_err(|error| assert_printable(&error.to_string()))
        .ok()?;
    for warning in &plan.warnings {
        assert_printable(&warning.to_line());
    }
    assert_round_trip(&plan, &participants);

    let run = cluster::run(workload("echo")?, NODES, &plan, |delivery| {
        echo(delivery, &participants.nodes)
    });
    Some(check_run(&run))
}

fn resolve(text: &str, participants: &Participants, seed: Seed) -> Result<Plan, Diagnostic> {
    let spec = faults::parse("faults.toml", text)?;
    faults::resolve(&spec, participants, seed)
}

/// Asserts that `plan` survives being saved: its TOML form, as a run would store it, must resolve
/// to the same faults even with a different seed.
fn assert_round_trip(plan: &Plan, participants: &Participants) {
    let stored = faults::to_toml(&plan.schedule, &plan.network, participants, "", |_| None);
    let restored =
        resolve(&stored, participants, Seed(2)).unwrap_or_else(|error| panic!("{error}\n{stored}"));

    let mut expected = plan.schedule.clone();
    for fault in &mut expected.faults {
        // A stored schedule names every fault.
        fault.origin = Origin::Named;
    }
    assert_eq!(expected, restored.schedule, "\n{stored}");
    assert_eq!(plan.network, restored.network, "\n{stored}");
}

/// Responds like an echo node. It also logs and gossips to all `nodes`, so that triggers and link
/// faults have something to act on.
fn echo(delivery: &Delivery, nodes: &[NodeId]) -> Vec<NodeAction> {
    let body: serde_json::Value = delivery.body.parse().expect("a body is JSON");
    let kind = body["type"].as_str().unwrap_or_default();
    if kind == "gossip" {
        return Vec::new();
    }

    let mut actions: Vec<NodeAction> = nodes
        .iter()
        .map(|node| delivery.send(node, br#""type":"gossip","term":1"#))
        .collect();
    actions.push(NodeAction::Stderr("became leader".into()));

    let fields = format!(r#""type":"{kind}_ok","echo":{}"#, body["echo"]);
    actions.push(delivery.reply(fields.as_bytes()));
    actions
}

/// Checks a recorded history. The first line of `input` names the workload.
///
/// Returns the verdict, or `None` if the workload is unknown or the history is malformed.
///
/// # Panics
/// Panics if an invalid verdict has no evidence, or if a description contains control characters.
#[must_use]
pub fn history(input: &[u8]) -> Option<Validity> {
    let (name, mut text) = split_header(input)?;
    let workload = workload(name).filter(|workload| workload.schema().is_checked())?;
    let verdict = histories::check(&mut text, &*workload)
        .inspect_err(|error| assert_printable(&error.to_string()))
        .ok()?;
    assert_printable(&check::headline(name, &verdict));
    assert_explained(&verdict);
    Some(verdict.validity)
}

/// Splits the first line of `input` from the rest.
fn split_header(input: &[u8]) -> Option<(&str, &[u8])> {
    let end = input.iter().position(|&byte| byte == b'\n')?;
    Some((str::from_utf8(&input[..end]).ok()?, &input[end + 1..]))
}

fn workload(name: &str) -> Option<Box<dyn Workload>> {
    registry::build(name, &registry::Options::default()).ok()
}

/// Checks a run, and asserts that its files and descriptions are well formed.
fn check_run(run: &Run) -> Validity {
    assert_json_lines(&run.history);
    assert_json_lines(&run.messages);

    let requirements = check::Requirements::default();
    let result = check::check_run(
        &run.outcome,
        &requirements,
        &check::OwnChecks::default(),
        |verdict| run.analyze(verdict),
    );
    assert_explained(&result.verdict);

    let causes = result.causes.iter().filter_map(|cause| cause.text.as_ref());
    let violations = result.violations.iter().map(|found| &found.description);
    let warnings = result.warnings.iter().map(|warning| &warning.text);
    let texts = causes.chain(violations).chain(warnings);
    for text in texts.chain([&result.headline]) {
        assert_printable(text);
    }
    result.verdict.validity
}

fn assert_json_lines(file: &[u8]) {
    let text = str::from_utf8(file).expect("a file should be UTF-8");
    for line in text.lines() {
        let parsed = serde_json::from_str::<serde::de::IgnoredAny>(line);
        assert!(parsed.is_ok(), "a record is not JSON: {line}");
    }
}

/// Asserts that a verdict that is not valid has a reason, and that it is safe to print.
fn assert_explained(verdict: &Verdict) {
    assert!(verdict.validity == Validity::Valid || !verdict.anomalies.is_empty());
    for anomaly in &verdict.anomalies {
        assert_printable(&anomaly.text);
    }
}

/// Asserts that `text` cannot control a terminal.
fn assert_printable(text: &str) {
    let has_control = text.contains(|c: char| c.is_control() && !matches!(c, '\n' | '\t'));
    assert!(!has_control, "not escaped: {text:?}");
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    /// Replays a target's seeds. A seed is named after its expected result, which shows that the
    /// seeds still reach the checkers.
    fn replay(name: &str, target: fn(&[u8]) -> Option<Validity>) {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("seeds");
        let seeds: Vec<_> = fs::read_dir(directory.join(name)).unwrap().collect();
        assert!(!seeds.is_empty());

        let mut mismatches = Vec::new();
        for seed in seeds {
            let seed = seed.unwrap();
            let result = match target(&fs::read(seed.path()).unwrap()) {
                Some(Validity::Valid) => "valid-",
                Some(Validity::Invalid) => "invalid-",
                Some(Validity::Unknown) => "unknown-",
                None => "rejected-",
            };
            if !seed.file_name().to_string_lossy().starts_with(result) {
                mismatches.push((seed.file_name(), result));
            }
        }
        assert_eq!(mismatches, []);
    }

    #[test]
    fn node_output_seeds() {
        replay("node_output", node_output);
    }

    #[test]
    fn schedule_seeds() {
        replay("schedule", schedule);
    }

    #[test]
    fn history_seeds() {
        replay("history", history);
    }
}
