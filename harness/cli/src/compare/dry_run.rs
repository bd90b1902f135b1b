//! `swelkie compare --dry-run`: says what a comparison would run.

use anyhow::Result;
use itertools::Itertools as _;
use swelkie::RunSpec;
use swelkie::internal::Plan;
use swelkie::suite::{FRESH_SEEDS, Rules, TestCase, describe_network};
use swelkie_protocol::text::counted;
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_spec::Key;

use super::Comparison;
use crate::runner::describe_runs;
use crate::terminal;

/// The options in which contenders differ.
const OWN_OPTIONS: [Key; 6] = [
    Key::Builtin,
    Key::Bin,
    Key::Server,
    Key::Sim,
    Key::Env,
    Key::Args,
];

impl Comparison {
    /// Formats the conditions, the options of each contender, and the number of runs.
    pub(super) fn describe_plan(&self, rules: Rules) -> Result<String> {
        let tests = &self.suite.tests;
        let mut out = terminal::summary_writer(false);

        let listed = tests[0]
            .network
            .iter()
            .filter_map(|each| Key::from_name(&each.parameter));
        let mut conditions = tests[0].spec.clone();
        for key in listed
            .chain(OWN_OPTIONS)
            .chain([Key::Seed, Key::Keep, Key::RunToEnd])
        {
            conditions.unset(key);
        }
        out.fact("conditions", &format_options(&conditions));
        for network in tests
            .iter()
            .map(|test| describe_network(&test.network))
            .dedup()
        {
            if !network.is_empty() {
                out.fact("network", &safe(&network));
            }
        }

        let runs = match tests.iter().map(TestCase::len).sum() {
            Some(total) => counted(total, "run", "runs"),
            None => "as many as time allows".to_owned(),
        };
        let seeds = tests
            .iter()
            .filter(|test| !test.is_empty())
            .map(describe_runs)
            .all_equal_value();
        out.fact("runs", &[runs].into_iter().chain(seeds).join(", with "));
        if rules.confirms {
            let further = self.further_tests(&tests[0], 0, 1);
            let others = further[..further.len() - 1]
                .iter()
                .map(|test| format!("test `{}`", safe(&test.name)));
            let all = others
                .chain([format!("{FRESH_SEEDS} fresh seeds")])
                .join(", ");
            out.fact("to confirm", &all);
        }

        let mut warnings = Vec::new();
        for test in tests {
            let plan = Plan::with_harness(&test.spec, &test.harness)?;
            warnings.extend(plan.warnings().iter().map(|each| safe(&each.text)));
        }
        for warning in warnings.iter().unique() {
            out.fact("warning", warning);
        }

        out.blank_line();
        for test in tests.iter().unique_by(|test| test.contender_name()) {
            let mut own = test.spec.clone();
            for &key in Key::ALL.iter().filter(|key| !OWN_OPTIONS.contains(key)) {
                own.unset(key);
            }
            out.line(&format!(
                "{}: {}",
                safe(test.contender_name()),
                format_options(&own)
            ));
        }
        Ok(out.into_text())
    }
}

fn format_options(spec: &RunSpec) -> String {
    safe(&spec.to_arguments().iter().map(quote).join(" "))
}
