//! Takes the system under test from a suite file, as in `swelkie hunt suite.toml`.

use std::path::Path;

use anyhow::Result;
use swelkie::RunSpec;
use swelkie::search::DRAWN_OPTIONS;
use swelkie::suite::SuiteFile;
use swelkie_spec::Key;

use crate::error::bail_usage;
use crate::suite::{explain_stray_word, is_challenge, project};
use crate::terminal;

/// The options that a hunt does not take from a suite file, because they describe one particular
/// test. The hunt also leaves out most of the [`DRAWN_OPTIONS`], which it chooses at random.
const TEST_OPTIONS: [Key; 8] = [
    Key::Faults,
    Key::Nemesis,
    Key::Wipe,
    Key::Assert,
    Key::Seed,
    Key::Sim,
    Key::Keep,
    Key::NoStore,
];

/// Returns the options of the system that the suite file at `path` tests, overridden by `flags`.
///
/// # Errors
/// Returns an error if the file is unreadable or invalid, or if neither it nor `flags` name a node.
pub(super) fn resolve(path: &Path, flags: &RunSpec) -> Result<RunSpec> {
    if is_challenge(path) && !path.is_file() {
        let name = path.display();
        bail_usage!("a hunt cannot run challenges\nhelp: instead of {name}, pass `-w WORKLOAD`");
    }

    let file = project::read(path).map_err(|error| explain_stray_word(error, path))?;
    let mut spec = flags.or(&system_under_test(file));
    spec.drop_unused(|key| !flags.is_set(key));
    if !spec.has_programs() && spec.builtin.is_none() {
        bail_usage!(
            "{} does not say which node to test\nhelp: set `bin` in [defaults], or pass --bin",
            path.display()
        );
    }
    Ok(spec)
}

/// Returns the options of the file's only test, or else its defaults, without the load and the
/// faults. Those would apply to every run, and leave the hunt nothing to vary.
fn system_under_test(file: SuiteFile) -> RunSpec {
    if file.tests.iter().any(|test| test.spec.asserts_on(|_| true)) {
        terminal::note(
            "a hunt checks the limits that you pass with --assert, not the limits in the file",
        );
    }

    let mut spec = match file.tests.as_slice() {
        [test] => test.spec.clone(),
        _ => file.defaults,
    };

    // Keep the number of nodes, the timeout of requests and the number of client programs, because
    // the system may work only with these values.
    let mut kept = vec![Key::NodeCount, Key::RpcTimeout];
    if spec.client.is_some() {
        kept.push(Key::Concurrency);
    }
    for key in DRAWN_OPTIONS.into_iter().chain(TEST_OPTIONS) {
        if !kept.contains(&key) {
            spec.unset(key);
        }
    }
    spec
}
