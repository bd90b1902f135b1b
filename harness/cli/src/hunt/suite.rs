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

    // If the flags name a node and the first argument is not a suite, treat it as an argument for
    // the nodes. Those need no `--` before them, and may well name a TOML file.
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
    // Read only regular files. If the argument names a pipe that is meant for the nodes, reading it
    // would consume their data.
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
