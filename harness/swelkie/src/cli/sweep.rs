//! `swelkie test` with `--test-count`, `--stress-count` or `--stress-duration`: many runs,
//! and what they say together. The first of these ends at the first run that is not valid.

use std::ffi::OsString;
use std::path::Path;

use crate::options::Keep;
use crate::suite::{self, Seeds};

use super::Failure;
use super::arguments::{KeepRule, Sweeping, TestArguments};
use super::progress::SuiteProgress;
use super::suite::{OptionKeys, PlayOptions, Suite, merged};

impl TestArguments {
    /// The seeds of all runs, if there are to be several.
    pub fn seeds(&self, first: u64) -> Option<Seeds> {
        let count = self.output.test_count as u64;
        let series = (count > 1).then_some(Seeds::From {
            first,
            count: Some(count),
            during: None,
        });
        series.or_else(|| self.sweeping.seeds(first))
    }
}

impl Sweeping {
    /// Whether a sweep is asked for.
    pub fn stresses(&self) -> bool {
        self.stress_count.is_some() || self.stress_duration.is_some()
    }

    /// The seeds of the sweep that is asked for, if one is.
    pub fn seeds(&self, first: u64) -> Option<Seeds> {
        self.stresses().then_some(Seeds::From {
            first,
            count: self.stress_count.map(|count| count as u64),
            during: self.stress_duration,
        })
    }
}

impl From<KeepRule> for Keep {
    fn from(rule: KeepRule) -> Keep {
        match rule {
            KeepRule::Failed => Keep::Failed,
            KeepRule::All => Keep::All,
            KeepRule::None => Keep::None,
        }
    }
}

/// Runs a sweep. Returns the exit status.
pub fn run(arguments: &TestArguments, seeds: Seeds, command: &[OsString]) -> Result<u8, Failure> {
    let keys = OptionKeys::new(Path::new(""));
    let given = keys.given(command);
    let name = arguments.tested.workload.as_deref().unwrap_or("swelkie");
    let (rung, plan) = keys
        .rung(name, &merged(&[], &given), &command[0], |_| seeds)
        .map_err(Failure::Usage)?;
    let progress = SuiteProgress::sweep(&plan.summary, &rung, arguments.output.quiet);
    let suite = Suite {
        name: name.to_owned(),
        rungs: vec![rung],
        budget: None,
    };
    let options = PlayOptions {
        telling: &arguments.telling,
        sweeping: &arguments.sweeping,
        skipped: false,
        fail_fast: arguments.output.test_count > 1,
        reports: false,
        json: arguments.output.json,
        quiet: arguments.output.quiet,
    };
    suite.play(&options, progress, |played, color| match options.json {
        true => suite.json(played),
        false => suite::sweep(&suite.rungs[0], &played.cases, played.wall, color),
    })
}
