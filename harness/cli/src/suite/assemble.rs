//! Builds the tests of a suite file. Every test is planned before the first run, so that errors in
//! options, programs, schedules and assertions are reported immediately.

use std::ffi::OsStr;
use std::path::Path;

use anyhow::{Result, anyhow};
use swelkie_protocol::diagnostic::{Diagnostic, Source};
use swelkie_protocol::text::{closest, excerpt, hint};

use super::SuiteArguments;
use super::file::{Locations, SuiteFile};
use crate::error::{bail_usage, error_message, usage_error};
use crate::runner::Suite;
use crate::test_options::{SeedsKey, TestOptions, value};
use swelkie::suite::{self, BUILTIN_SUITES, Seeds, TestCase};

/// Reads the suite that `arguments` name. `program` is the name under which Swelkie was started.
pub(crate) fn assemble(arguments: &SuiteArguments, program: &OsStr) -> Result<Suite> {
    let path = &arguments.file;
    let display = path.display().to_string();
    let builtin = suite::find_builtin(&display).filter(|_| !path.exists());
    let (source, default_name, prefix) = match builtin {
        Some((text, prefix)) => (Source::new(&display, text), display.clone(), prefix),
        None => {
            let stem = path.file_stem().unwrap_or_default().to_string_lossy();
            (Source::new(&display, &read(path)?), stem.into_owned(), "")
        }
    };
    let file = SuiteFile::parse(&source).map_err(usage_error)?;
    let names: Vec<&str> = file.tests().map(|(name, _)| name).collect();
    let selected = select(&source, &names, prefix, &arguments.only)?;

    let mut base_seed = file.suite.seed;
    let mut tests: Vec<TestCase> = Vec::new();
    for (index, (name, mut options)) in file.tests().enumerate() {
        if !selected.contains(&name) {
            continue;
        }
        if builtin.is_none() {
            options.rebase_paths(path.parent().unwrap_or(Path::new("")));
        }
        let mut options = arguments.options.or(&options);
        // Built-in suites ask for `explore`, which applies only to simulated programs.
        if builtin.is_some() && !(options.sim == Some(true) && options.bin.is_some()) {
            options.explore = arguments.options.explore;
        }
        let seeds = seeds(&options, || {
            let seed = arguments.runner.base_seed(base_seed)?;
            Ok(*base_seed.insert(seed))
        })?;
        let (mut test, _) = options
            .to_test(name, seeds, program)
            .map_err(|error| locate(&error, &source, index, name))?;
        test.needs = options.needs.and_then(|needs| {
            tests
                .iter()
                .position(|earlier| earlier.name == *needs.get_ref())
        });
        tests.push(test);
    }
    let name = file.suite.name.clone().unwrap_or(default_name);
    Ok(Suite {
        budget: value(&file.suite.budget),
        ..Suite::new(name, tests, &arguments.runner)
    })
}

fn read(path: &Path) -> Result<String> {
    std::fs::read_to_string(path).map_err(|error| {
        let names: Vec<&str> = BUILTIN_SUITES.iter().map(|suite| suite.0).collect();
        let display = path.display().to_string();
        let suite_name = display.split('/').next().unwrap_or_default();
        usage_error(anyhow!(
            "cannot read {display}: {error}{}\n\
             help: pass a TOML file (see `swelkie suite --help`) or a built-in suite: {}",
            hint(suite_name, names.iter().copied()),
            names.join(", "),
        ))
    })
}

/// Returns the names that start with `prefix` and, unless `only` is empty, are listed in `only`.
fn select<'a>(
    source: &Source,
    names: &[&'a str],
    prefix: &str,
    only: &[String],
) -> Result<Vec<&'a str>> {
    let mut selected = names.to_vec();
    selected.retain(|name| name.starts_with(prefix));
    if selected.is_empty() {
        bail_usage!(
            "{}: no test name starts with `{prefix}`; the tests are:\n  {}",
            source.name(),
            names.join("\n  ")
        );
    }
    if let Some(unknown) = only.iter().find(|name| !selected.contains(&name.as_str())) {
        let suggestion = closest(unknown, selected.iter().copied())
            .map(|name| format!("; did you mean \"{name}\"?"));
        bail_usage!(
            "--only \"{}\": unknown test{} (expected one of: {})",
            excerpt(unknown, 60),
            suggestion.unwrap_or_default(),
            excerpt(selected.join(", "), 400)
        );
    }
    selected.retain(|name| only.is_empty() || only.iter().any(|wanted| wanted == name));
    Ok(selected)
}

/// Returns the seeds of a test. `base_seed` is called only if the test does not name its seeds.
fn seeds(options: &TestOptions, base_seed: impl FnOnce() -> Result<u64>) -> Result<Seeds> {
    let base_seed = || value(&options.seed).map_or_else(base_seed, Ok);
    let consecutive = |first, count| Seeds::Consecutive {
        first,
        count: Some(count),
        duration: None,
    };
    let seeds = match &options.seeds {
        None => consecutive(base_seed()?, 1),
        Some(SeedsKey::Count(count)) => consecutive(base_seed()?, count.get()),
        Some(SeedsKey::Range(range)) => consecutive(range.first, range.count),
        Some(SeedsKey::List(seeds)) => Seeds::List(seeds.clone()),
    };
    let first = seeds.get(0).unwrap_or_default();
    Ok(options.stress_seeds(first).unwrap_or(seeds))
}

/// Points an error from planning a test at the first option that the error mentions, or else at the
/// name of the test.
fn locate(error: &anyhow::Error, source: &Source, test: usize, name: &str) -> anyhow::Error {
    let text = error_message(error);
    // An error in another file, such as a fault schedule, already has a location.
    if text.starts_with("error: ") {
        return usage_error(anyhow!("{text}\n  = note: in test `{}`", excerpt(name, 80)));
    }
    let locations: Locations = source.parse_toml().unwrap_or_default();
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '-';
    let mentioned = text
        .split(is_separator)
        .filter_map(|word| word.strip_prefix("--"));
    let span = mentioned
        .chain(["name"])
        .find_map(|key| locations.find(test, key));
    let (label, help) = match text.split_once('\n') {
        Some((label, help)) => (
            label,
            Some(help.trim().trim_start_matches("help: ").replace('\n', "; ")),
        ),
        None => (text.as_str(), None),
    };
    usage_error(
        Diagnostic::error(format!("cannot run test `{name}`"))
            .with_source(source)
            .with_span(span)
            .with_label(label)
            .with_suggestion(help),
    )
}
