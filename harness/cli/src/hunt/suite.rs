//! Takes the system under test from a suite file, as in `swelkie hunt suite.toml`.

use std::path::Path;

use anyhow::{Context as _, Result, anyhow, bail};
use swelkie::RunSpec;
use swelkie::search::DRAWN_OPTIONS;
use swelkie::suite::SuiteFile;
use swelkie_protocol::diagnostic::Source;
use swelkie_protocol::text::encoding::read_file;
use swelkie_spec::Key;

use crate::error::usage_error;
use crate::suite::{explain_stray_word, is_challenge};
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
    let file = read(path).map_err(|error| explain_stray_word(usage_error(error), path))?;
    let mut spec = flags.or(&system_under_test(file));
    spec.drop_unused(|key| !flags.is_set(key));
    if !spec.has_programs() && spec.builtin.is_none() {
        return Err(usage_error(anyhow!(
            "{} does not say which node to test\nhelp: set `bin` in [defaults], or pass --bin",
            path.display()
        )));
    }
    Ok(spec)
}

fn read(path: &Path) -> Result<SuiteFile> {
    let name = path.display().to_string();
    if is_challenge(path) && !path.is_file() {
        bail!("a hunt cannot run challenges\nhelp: instead of {name}, pass `-w WORKLOAD`");
    }
    let text = read_file(path).with_context(|| format!("cannot read {name}"))?;
    let mut file = SuiteFile::parse(&Source::new(&name, &text)).map_err(usage_error)?;
    file.resolve_paths(path.parent().unwrap_or(Path::new("")));
    Ok(file)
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
