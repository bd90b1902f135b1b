//! Takes the system under test from a suite file, as in `swelkie hunt suite.toml`.

use std::path::Path;

use anyhow::{Context as _, Result, anyhow};
use swelkie::RunSpec;
use swelkie::search::DRAWN_OPTIONS;
use swelkie::suite::SuiteFile;
use swelkie_protocol::diagnostic::Source;
use swelkie_spec::Key;

use crate::error::usage_error;
use crate::suite::override_with;

/// The options that describe one test, in addition to those that a hunt draws.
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

/// Returns the options of a hunt. If the first argument in `flags` is a suite file, they are those
/// of its system under test, overridden by the other flags.
///
/// # Errors
/// Returns an error if `flags` name no node, and the file is unreadable, invalid or names none.
pub(super) fn resolve(flags: &RunSpec) -> Result<RunSpec> {
    let Some((first, node_arguments)) = flags.args().split_first() else {
        return Ok(flags.clone());
    };
    let path = Path::new(first);

    // Arguments for the nodes need no `--`, and may well name a TOML file of their own.
    let file = match read(path) {
        Ok(file) => file,
        Err(_) if names_node(flags) => return Ok(flags.clone()),
        Err(error) => return Err(usage_error(error)),
    };

    let overrides = RunSpec {
        args: (!node_arguments.is_empty()).then(|| node_arguments.to_vec()),
        ..flags.clone()
    };
    let mut spec = override_with(&overrides, &system_under_test(file));
    spec.drop_unused(|key| !overrides.is_set(key));
    if !names_node(&spec) {
        return Err(usage_error(anyhow!(
            "{} does not say which node to test\nhelp: set `bin` in [defaults], or pass --bin",
            path.display()
        )));
    }
    Ok(spec)
}

fn names_node(spec: &RunSpec) -> bool {
    spec.has_programs() || spec.builtin.is_some()
}

fn read(path: &Path) -> Result<SuiteFile> {
    let name = path.display().to_string();
    // Reading an argument that names a pipe would take the data from the nodes.
    if !path.is_file() {
        return Err(anyhow!(
            "{name} is not a suite file\nhelp: pass one, or name the node with --bin or --builtin"
        ));
    }
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {name}"))?;
    let mut file = SuiteFile::parse(&Source::new(&name, &text)).map_err(usage_error)?;
    file.resolve_paths(path.parent().unwrap_or(Path::new("")));
    Ok(file)
}

/// Returns the options of the file's only test, or else its defaults, without the load and the
/// faults. Those would apply to every run, and leave the hunt nothing to vary.
fn system_under_test(file: SuiteFile) -> RunSpec {
    let mut spec = match file.tests.as_slice() {
        [test] => test.spec.clone(),
        _ => file.defaults,
    };

    // The system may work only with this many nodes or client programs, and with this much patience.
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
