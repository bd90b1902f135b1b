//! Writes a failing run as a suite file that the user can commit.

use std::path::{Path, PathBuf};

use serde::Serialize;
use swelkie_faults::format::Document as Schedule;
use swelkie_report::summary::safe;
use swelkie_spec::{Faults, RunSpec};
use textwrap::Options;

use super::keys::Expected;
use crate::portable::{local_arguments, local_programs, portable};

/// The number of seeds that run in addition to the seed that failed.
const FURTHER_SEEDS: u64 = 5;

/// The width of the comment that describes the failure.
const WIDTH: usize = 100;

const INSTRUCTIONS: &str = "\
#
# Move this file anywhere in your project, and run it with `swelkie suite FILE`.
#";

const ABOUT_SEEDS: &str = "\
# The first seed repeats the original run. The other seeds run the same schedule, because a changed
# program may take another path. Some of them may exercise too little for a verdict, which
# `valid-or-vacuous` allows.
";

const ABOUT_LIMITS: &str = "\
# This test repeats the original run with its seed. Under other conditions, even a correct program
# might miss the limits.
";

#[derive(Serialize)]
struct Document<'a> {
    suite: SuiteTable<'a>,
    test: [TestTable<'a>; 1],
}

#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct SuiteTable<'a> {
    name: &'a str,
    root_marker: Option<PathBuf>,
}

#[derive(Serialize)]
struct TestTable<'a> {
    name: &'a str,
    seeds: Vec<u64>,
    expect: Expected,
    #[serde(flatten)]
    spec: RunSpec,
    /// The schedule of `spec`. As a part of `spec`, its keys would be sorted by name, which
    /// separates `from` and `to`.
    faults: Option<&'a Schedule>,
}

/// Returns a suite that fails as long as a run of `spec` does. The schedule, the topology and the
/// list of nodes are written into the suite, so it needs no file from the store.
///
/// `cause` names the failure, as in `lost/not-retried`. `example` describes it in one line.
/// `project` is the directory in which the user started Swelkie.
pub(crate) fn regression_test(
    cause: &str,
    example: &str,
    spec: &RunSpec,
    project: &Path,
) -> String {
    let (further_seeds, explanation) = if spec.has_limits() {
        (0, ABOUT_LIMITS)
    } else {
        (FURTHER_SEEDS, ABOUT_SEEDS)
    };
    let failing_seed = spec.seed().0;
    let seeds = (0..=further_seeds)
        .map(|offset| failing_seed.wrapping_add(offset))
        .collect();

    let mut spec = portable(spec, project);
    spec.seed = None;
    let schedule = spec.faults.take();
    let faults = schedule.as_ref().map(|faults| match faults {
        Faults::Schedule(schedule) => schedule.document(),
        Faults::File(_) => unreachable!("the schedule of a portable specification is embedded"),
    });

    // Escape the cause, because it can contain the name of an assertion, which the node controls.
    let name = safe(cause);
    let document = Document {
        suite: SuiteTable {
            name: &name,
            root_marker: root_marker(&spec, project),
        },
        test: [TestTable {
            name: &name,
            seeds,
            expect: Expected::ValidOrVacuous,
            spec,
            faults,
        }],
    };
    let tables = toml::to_string(&document).expect("TOML can represent every specification");

    let sentence = example.split_once(". ").map_or(example, |(first, _)| first);
    let summary = format!(
        "A regression test for {name}: {}.",
        safe(sentence.trim_end_matches(['.', ':']))
    );
    let comment = Options::new(WIDTH)
        .initial_indent("# ")
        .subsequent_indent("# ");
    let summary = textwrap::fill(&summary, comment);
    format!("{summary}\n{INSTRUCTIONS}\n{explanation}\n{tables}")
}

/// Returns the suite's `root-marker`: a relative path that exists in `project`, by which the suite
/// later finds that directory. Returns `None` if no program, argument or working directory of
/// `spec` is such a path.
fn root_marker(spec: &RunSpec, project: &Path) -> Option<PathBuf> {
    let working_directory = spec.cwd.clone().filter(|cwd| cwd.is_relative());
    local_programs(spec, project)
        .into_iter()
        .chain(local_arguments(spec, project))
        .chain(working_directory)
        .next()
}
