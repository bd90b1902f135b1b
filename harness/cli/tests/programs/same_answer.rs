//! A result depends neither on what is written, nor on whether a strategy runs as a program.
//!
//! The tests take the nodes from the registry and the options from `--help`, so that they cover
//! whatever is added later.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};
use swelkie_checkers::catalog::{Source, describe};
use swelkie_checkers::{Metric, Metrics};
use swelkie_nodes::registry;

use crate::common::project::Project;

/// The sets of options that only choose what is written. Each run also has `--json`.
const OUTPUT_OPTIONS: [&str; 6] = [
    "--no-store",
    "--keep none",
    "--keep failed --store elsewhere --no-report --junit junit.xml --ci gitlab --quiet",
    "--no-report --log-stderr --log-net-send --log-net-recv",
    "--no-report --no-messages",
    "--no-report --baseline none --save-baseline baseline.json",
];

fn metrics(report: &Value) -> &Map<String, Value> {
    report["metrics"].as_object().expect("a run has metrics")
}

fn metrics_with_ranges(report: &Value) -> BTreeMap<String, Metric> {
    let metrics: Metrics = serde_json::from_value(report["metrics"].clone()).unwrap();
    metrics.0
}

/// Asserts that the simulation with the `arguments` has one result with all [`OUTPUT_OPTIONS`].
fn assert_output_changes_nothing(project: &Project, arguments: &str) {
    let run = |options: &str| {
        let line = format!(
            "test {arguments} --sim --node-count 3 --time-limit 1 --rate 20 --latency 20 \
             --recovery 1 --seed 1 --json {options}"
        );
        project.run(&line).json()
    };

    let stored = run("");
    for options in OUTPUT_OPTIONS {
        let report = run(options);
        assert_eq!(
            report["validity"], stored["validity"],
            "{arguments} {options}"
        );
        assert!(!report["validity"].is_null());

        let mut expected = metrics_with_ranges(&stored);
        let mut found = metrics_with_ranges(&report);
        if options.contains("--no-messages") {
            expected.retain(|name, _| describe(name).source != Source::Paths);

            // The messages can narrow the range of a time that reads measure.
            for (name, time) in &mut found {
                if let Some(&narrow) = expected.get(name)
                    && matches!(describe(name).source, Source::Reads | Source::Arrivals)
                    && time.ends()[0] <= narrow.ends()[0]
                    && narrow.ends()[1] <= time.ends()[1]
                {
                    *time = narrow;
                }
            }
        } else {
            assert_eq!(report["causes"], stored["causes"], "{arguments} {options}");
        }
        assert_eq!(found, expected, "{arguments} {options}");
    }
}

#[test]
fn every_output_option_is_compared() {
    // A dry run has no result, and a profile needs a live run, whose figures vary.
    const EXEMPT: [&str; 3] = ["--dry-run", "--trace", "--json"];

    let help = Project::new().run("test --help").stdout;
    let section = help.lines().skip_while(|line| *line != "Output:").skip(1);
    let flags: Vec<&str> = section
        .take_while(|line| line.is_empty() || line.starts_with(' '))
        .filter(|line| line.trim_start().starts_with('-'))
        .filter_map(|line| line.split(' ').find(|word| word.starts_with("--")))
        .collect();
    assert!(flags.contains(&"--no-store"), "{help}");

    for flag in flags {
        let mut compared = OUTPUT_OPTIONS.iter().flat_map(|set| set.split(' '));
        assert!(
            EXEMPT.contains(&flag) || compared.any(|word| word == flag),
            "add {flag} to OUTPUT_OPTIONS"
        );
    }
}

#[test]
fn output_options_change_no_result_of_flooding() {
    assert_output_changes_nothing(&Project::new(), "-w broadcast --builtin flood --loss 20%");
}

#[test]
#[ignore = "slow"]
fn output_options_change_no_result_of_any_node() {
    let project = Project::new();
    for entry in registry::builtins().filter(|entry| !entry.process_only && !entry.causes_storm) {
        let arguments = format!("-w {} --builtin {}", entry.workloads[0], entry.name);
        assert_output_changes_nothing(&project, &arguments);
    }
}

#[test]
#[ignore = "slow"]
fn output_options_change_no_result_of_a_program() {
    let project = Project::new();
    project.write_node("node", "flood");
    assert_output_changes_nothing(&project, "-w broadcast --bin ./node --loss 20%");
}

/// The number of runs inside Swelkie that show how much a figure varies by chance.
const SEEDS: u64 = 6;

/// The figures to compare. They are all means, because in a short run a single late value can double
/// a median or a maximum.
const FIGURES: [&str; 6] = [
    "net.servers.msgs-per-op",
    "net.servers.bytes-per-op",
    "broadcast.propagation.time-to-node.mean",
    "broadcast.propagation.time-to-all.mean",
    "broadcast.propagation.time-to-all.urgent.mean",
    "broadcast.propagation.redundant-deliveries",
];

/// Returns the differences between a strategy inside Swelkie and as a program, given these `labels`.
fn differences_as_program(name: &str, labels: &str) -> Vec<String> {
    let project = Project::new();
    project.write_node("node", name);
    // The latency is no multiple of a strategy's period. If a reply and a timer were due at the same
    // time, the microseconds that a program spends on system calls would decide their order.
    let run = |node: &str, seed: u64| {
        let line = format!(
            "test -w broadcast {node} {labels} --sim --node-count 4 --time-limit 2 --rate 30 \
             --latency 70 --recovery 3 --recovery-fixed --seed {seed} --json --no-store"
        );
        project.run(&line).json()
    };
    let program = run("--bin ./node", 1);
    let builtin: Vec<Value> = (1..=SEEDS)
        .map(|seed| run(&format!("--builtin {name}"), seed))
        .collect();

    // Chance can decide whether a value is lost, and some metrics exist only if one is.
    let mut alike: Vec<&Value> = builtin.iter().collect();
    alike.retain(|report| report["validity"] == program["validity"]);
    if alike.is_empty() {
        return vec![format!("only the program is {}", program["validity"])];
    }

    let mut differences = Vec::new();
    let names = alike.iter().flat_map(|report| metrics(report).keys());
    for name in names
        .chain(metrics(&program).keys())
        .collect::<BTreeSet<_>>()
    {
        let is_measured = |report: &Value| metrics(report).contains_key(name);
        if alike
            .iter()
            .all(|report| is_measured(report) != is_measured(&program))
        {
            differences.push(format!("only one of them has {name}"));
        }
    }

    for figure in FIGURES {
        let Some(measured) = program["metrics"][figure].as_f64() else {
            continue;
        };
        let samples = builtin
            .iter()
            .filter_map(|report| report["metrics"][figure].as_f64());
        let low = samples.clone().fold(f64::INFINITY, f64::min);
        let high = samples.fold(0.0, f64::max);
        // A further sample often lies outside the range of so few, but rarely by its whole width.
        let margin = (high - low).max(0.05 * high);
        if !(low - margin..=high + margin).contains(&measured) {
            differences.push(format!("{figure} is {measured}, not {low} to {high}"));
        }
    }
    differences
}

fn assert_strategies_agree_with_their_programs(labels: &str) {
    // A storm ends wherever it overloads the nodes, which is sooner for a program.
    let strategies = registry::builtins()
        .filter(|entry| entry.family.is_some() && !entry.process_only && !entry.causes_storm);

    let mut differences = Vec::new();
    for entry in strategies {
        let found = differences_as_program(entry.name, labels);
        differences.extend(found.iter().map(|text| format!("{}: {text}", entry.name)));
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
#[ignore = "slow"]
fn every_strategy_agrees_with_its_program() {
    assert_strategies_agree_with_their_programs("");
}

#[test]
#[ignore = "slow"]
fn every_strategy_agrees_with_its_program_on_labeled_values() {
    // A department has all four nodes, because most strategies would leak a value for a team.
    let labels = "--priorities urgent,bulk --sensitivities department";
    assert_strategies_agree_with_their_programs(labels);

    let differences = differences_as_program("leader", &format!("{labels},team"));
    assert!(differences.is_empty(), "{differences:?}");
}

#[test]
fn limit_that_needs_the_messages_is_refused_without_them() {
    let project = Project::new();
    let test = "test -w broadcast --builtin flood --sim --time-limit 1 --seed 1 --no-messages \
                --no-report";

    let refused = project.run(&format!(
        "{test} --assert 'broadcast.propagation.hops.max < 9'"
    ));
    assert_eq!(refused.status, 254, "{refused}");
    assert!(refused.stderr.contains("omit --no-messages"), "{refused}");
    assert!(!project.path("store").exists());

    let accepted = project.run(&format!("{test} --assert 'net.all.msgs > 0'"));
    assert_eq!(accepted.status, 0, "{accepted}");
}
