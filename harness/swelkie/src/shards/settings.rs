//! The settings that all shards of one command must share.

use serde::Serialize;
use serde_json::{Value, json};
use swelkie_protocol::text::excerpt;
use swelkie_spec::RunSpec;

use super::record::digest;
use super::{ExperimentShard, ShardRecord, ShardResults};
use crate::suite::TestCase;

/// The length at which a value is truncated in a message.
const MAX_VALUE_LENGTH: usize = 100;

/// Everything that determines which runs a shard executes, and how they are judged. The most
/// general settings come first. Time budgets are not included, because a shard reports the runs
/// that it had to skip.
#[derive(Debug, Default, PartialEq, Serialize)]
pub(super) struct Settings(Vec<Setting>);

#[derive(Debug, PartialEq, Serialize)]
struct Setting {
    /// A noun phrase, such as `the number of shards`.
    name: String,
    value: Value,
}

impl Settings {
    /// Collects the settings with which the shard of `record` was run.
    pub(super) fn of(record: &ShardRecord) -> Settings {
        let command = match &record.results {
            ShardResults::Suite(suite) => json!(suite.kind),
            ShardResults::Hunt(_) => json!("hunt"),
            ShardResults::Experiment(_) => json!("lab"),
        };

        let mut settings = Settings::default();
        settings.add("the command", command);
        settings.add("the name", &record.name);
        settings.add("the number of shards", record.shard.count);
        settings.add("the version of Swelkie", &record.swelkie);

        match &record.results {
            ShardResults::Suite(suite) => settings.add_tests(&suite.tests),
            ShardResults::Hunt(hunt) => {
                settings.add_options(&hunt.spec, "the hunt");
                settings.add_tests(&hunt.tests);
            }
            ShardResults::Experiment(experiment) => settings.add_experiment(experiment),
        }

        for (path, digest) in &record.programs {
            settings.add(format!("the digest of the program {path}"), digest);
        }
        settings
    }

    /// Returns a digest that is short enough for a file name.
    pub(super) fn digest(&self) -> String {
        digest(json!(self).to_string().as_bytes())
    }

    /// Describes the first setting that differs from `expected`, or returns `None` if none does.
    pub(super) fn difference(&self, expected: &Settings) -> Option<String> {
        if self == expected {
            return None;
        }
        let mut names = expected
            .0
            .iter()
            .chain(&self.0)
            .map(|setting| &setting.name);
        let Some(name) = names.find(|name| self.get(name) != expected.get(name)) else {
            return Some("the settings differ".to_owned());
        };
        Some(format!(
            "{name} is {} instead of {}",
            format_value(self.get(name)),
            format_value(expected.get(name))
        ))
    }

    fn get(&self, name: &str) -> Option<&Value> {
        let setting = self.0.iter().find(|setting| setting.name == name)?;
        Some(&setting.value)
    }

    fn add(&mut self, name: impl Into<String>, value: impl Serialize) {
        self.0.push(Setting {
            name: name.into(),
            value: json!(value),
        });
    }

    fn add_tests(&mut self, tests: &[TestCase]) {
        let names: Vec<&String> = tests.iter().map(|test| &test.name).collect();
        self.add("the list of tests", names);

        for test in tests {
            let owner = format!("test `{}`", test.name);
            self.add_options(&test.spec, &owner);
            self.add(
                format!("the number of seeds of {owner}"),
                test.seeds.count(),
            );
            self.add(format!("`seeds` of {owner}"), &test.seeds);
            self.add(format!("`repeat` of {owner}"), test.repeat);
            self.add(format!("`expect` of {owner}"), &test.expect);
            if let Some(baseline) = &test.baseline {
                let digest = digest(json!(baseline).to_string().as_bytes());
                self.add(format!("the digest of the baseline of {owner}"), digest);
            }
        }
    }

    fn add_options(&mut self, spec: &RunSpec, owner: &str) {
        let options = json!(spec);
        for (option, value) in options.as_object().into_iter().flatten() {
            self.add(format!("`{option}` of {owner}"), value);
        }
    }

    fn add_experiment(&mut self, experiment: &ExperimentShard) {
        self.add("the seed", experiment.seed);
        self.add("the number of trials", experiment.trials);
        self.add("the number of cells", experiment.cells.len());
        for (number, cell) in (1..).zip(&experiment.cells) {
            self.add(format!("cell {number}"), &cell.key);
            self.add(format!("`expect` of cell {number}"), &cell.expect);
        }
    }
}

fn format_value(value: Option<&Value>) -> String {
    match value {
        None | Some(Value::Null) => "not set".to_owned(),
        Some(value) => excerpt(value.to_string(), MAX_VALUE_LENGTH),
    }
}
