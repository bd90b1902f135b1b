//! The node of the project in the current directory, which built-in suites test by default.

use std::path::Path;

use anyhow::{Context as _, Result, anyhow};
use swelkie::suite::SuiteFile;
use swelkie::{RunSpec, UsageError};
use swelkie_protocol::diagnostic::Source;
use swelkie_protocol::text::encoding::read_file;
use swelkie_spec::Key;

use crate::error::usage_error;

/// The suite that `swelkie new` creates.
const FILE: &str = "suite.toml";

/// The options that say what a node is and how to start it. The others belong to the tests.
const NODE_OPTIONS: [Key; 10] = [
    Key::Bin,
    Key::Builtin,
    Key::Server,
    Key::Args,
    Key::Env,
    Key::Cwd,
    Key::Home,
    Key::Wrap,
    Key::InitialData,
    Key::Sim,
];

/// Returns the node in the `[defaults]` of the project's suite. The result is empty if `flags` name
/// a node, or if there is no such suite.
///
/// # Errors
/// Returns an error if the suite is needed, but is unreadable or invalid.
pub(crate) fn node(flags: &RunSpec) -> Result<RunSpec> {
    if flags.has_programs() || flags.builtin.is_some() || !Path::new(FILE).exists() {
        return Ok(RunSpec::default());
    }

    let mut node = read(Path::new(FILE))?.defaults;
    for &key in Key::ALL.iter().filter(|key| !NODE_OPTIONS.contains(key)) {
        node.unset(key);
    }
    Ok(node)
}

/// Reads the suite file at `path`, and resolves its paths against its directory.
pub(crate) fn read(path: &Path) -> Result<SuiteFile> {
    let name = path.display().to_string();
    let text = read_file(path)
        .with_context(|| format!("cannot read {name}"))
        .map_err(usage_error)?;

    let mut file = SuiteFile::parse(&Source::new(&name, &text)).map_err(usage_error)?;
    file.resolve_paths(path.parent().unwrap_or(Path::new("")));
    Ok(file)
}

/// Explains an `error` from planning a built-in test if it is about the project's `node`, or about
/// the lack of one. The text of the built-in suite would not help with those.
pub(super) fn explain(
    error: &UsageError,
    node: &RunSpec,
    flags: &RunSpec,
) -> Option<anyhow::Error> {
    if matches!(error, UsageError::NothingToTest { .. }) {
        return Some(usage_error(anyhow!(
            "{error}\nhelp: or run this in a project of `swelkie new`, whose {FILE} sets `bin` in \
             [defaults]"
        )));
    }

    let mut keys = error.keys().iter().take_while(|&&key| !flags.is_set(key));
    let key = keys.find(|&&key| node.is_set(key))?;
    let advice = match error {
        UsageError::InvalidValue { key: Key::Bin, .. } => {
            "; if the node is compiled, build it first"
        }
        _ => "",
    };
    Some(usage_error(anyhow!(
        "{error}\nnote: {FILE} sets `{}` in [defaults]{advice}",
        key.name()
    )))
}
