//! Builds the tests of one or more suites. Every test is planned before the first run, so that
//! errors in options, programs, schedules and assertions are reported immediately.

use std::path::{Path, PathBuf};

use anyhow::{Result, anyhow};
use itertools::Itertools as _;
use swelkie::suite::{
    self, BUILTIN_SUITES, Baseline, Seeds, SuiteBudget, SuiteFile, SuiteTest, TestCase, TestId,
};
use swelkie::{Faults, Harness, Keep, RunSpec, UsageError};
use swelkie_protocol::diagnostic::{Diagnostic, Source};
use swelkie_protocol::text::encoding::read_file;
use swelkie_protocol::text::{closest, excerpt, hint, list};
use swelkie_spec::Key;
use swelkie_store::NEVER_ANSWERING;

use super::{SuiteArguments, project};
use crate::arguments::RunnerArguments;
use crate::baseline::Reference;
use crate::error::{bail_usage, error_message, usage_error};
use crate::flags::{TestFlags, stray_word_help};
use crate::runner::Suite;
use crate::terminal;

/// The maximum number of tests that a note names.
const MAX_NAMED_TESTS: usize = 5;

/// A suite that has been read, from a file or from the built-in suites.
pub(crate) struct LoadedSuite {
    source: Source,
    file: SuiteFile,
    /// The name of the suite, unless the file has one.
    default_name: String,
    origin: Origin,
}

enum Origin {
    /// A suite file. Among several suites, it has a label that precedes the names of its tests.
    File { label: Option<String> },
    /// A built-in suite, of which the tests with any of these prefixes are selected.
    Builtin {
        text: &'static str,
        prefixes: Vec<String>,
    },
}

/// Reads the files or built-in suites at `paths`.
pub(crate) fn load(paths: &[PathBuf]) -> Result<Vec<LoadedSuite>> {
    if let [path] = paths {
        return Ok(vec![LoadedSuite::load(path, None)?]);
    }

    // Label each file with its path, because files may have tests of the same name. Leave out the
    // directory that all files share, so that the names fit into the table of results.
    let files: Vec<&PathBuf> = paths.iter().filter(|path| path.exists()).collect();
    let mut suites: Vec<LoadedSuite> = Vec::new();
    for path in paths.iter().unique() {
        let label = path
            .ancestors()
            .skip(1)
            .find(|directory| files.iter().all(|file| file.starts_with(directory)))
            .and_then(|shared| path.strip_prefix(shared).ok())
            .unwrap_or(path);
        let suite = LoadedSuite::load(path, Some(label.display().to_string()))
            .map_err(|error| explain_stray_word(error, path))?;
        if !suites.iter_mut().any(|earlier| earlier.absorb(&suite)) {
            suites.push(suite);
        }
    }
    Ok(suites)
}

/// Adds advice to the `error` from reading `path` as a suite, unless it is named like one.
/// The word may have been meant for the nodes, as in `--bin python3 node.py`.
pub(crate) fn explain_stray_word(error: anyhow::Error, path: &Path) -> anyhow::Error {
    if is_challenge(path) || path.extension() == Some("toml".as_ref()) {
        return error;
    }
    usage_error(anyhow!(
        "{}\nnote: `{}` belongs to no option, so it was read as a suite\n{}",
        error_message(&error).trim_end(),
        path.display(),
        stray_word_help(path.as_os_str())
    ))
}

/// Returns `true` for a name such as `glomers/3c`, but not for `glomers/junit.xml`.
pub(crate) fn is_challenge(path: &Path) -> bool {
    path.extension().is_none() && suite::find_builtin(&path.to_string_lossy()).is_some()
}

/// Plans the selected tests of all `suites`, and combines them into one suite.
pub(super) fn assemble(
    suites: &[LoadedSuite],
    arguments: &SuiteArguments,
    harness: &Harness,
) -> Result<Suite> {
    let SuiteArguments {
        only,
        flags,
        runner,
        ..
    } = arguments;
    check_selection(suites, only)?;
    if !runner.quiet {
        let selected: Vec<&SuiteTest> = suites
            .iter()
            .flat_map(|suite| suite.select(only).map(|(_, test)| test))
            .collect();
        if flags.spec.seed.is_some() {
            note_pinned_seeds(&selected);
        }
        note_kept_options(&selected, &flags.spec);
    }

    let reference = arguments.baseline.read()?;
    let mut cases = Vec::new();
    let mut budgets = Vec::new();
    let mut random_seed = reference.earlier().map(Baseline::any_seed);
    for suite in suites {
        let first = cases.len();
        for case in suite.plan(arguments, &reference, &mut random_seed, harness)? {
            cases.push(TestCase {
                name: suite.full_name(&case.name),
                needs: case.needs.map(|index| first + index),
                originals: case.originals.iter().map(|index| first + index).collect(),
                ..case
            });
        }

        let tests = first..cases.len();
        if let Some(limit) = suite.file.budget
            && !tests.is_empty()
        {
            budgets.push(SuiteBudget { tests, limit });
        }
    }

    let all: Vec<TestId> = suites
        .iter()
        .flat_map(|suite| suite.file.tests.iter().map(|test| suite.id(test)).unique())
        .collect();
    let is_selection = cases.len() < all.len();
    for case in &mut cases {
        case.is_in_selection = is_selection;
    }
    if let Some(baseline) = reference.earlier() {
        baseline.pair_suite(&mut cases, &all).map_err(usage_error)?;
    }

    let name = match arguments.suites.iter().unique().count() {
        1 => suites[0]
            .file
            .name
            .as_ref()
            .unwrap_or(&suites[0].default_name),
        count => &format!("{count} suites"),
    };
    Ok(Suite {
        budgets,
        ..Suite::new(name, cases, runner)
    })
}

/// Checks that each name in `only` selects a test of one of the `suites`.
pub(crate) fn check_selection(suites: &[LoadedSuite], only: &[String]) -> Result<()> {
    let tests: Vec<(&LoadedSuite, &SuiteTest)> = suites
        .iter()
        .flat_map(|suite| suite.select(&[]).map(move |(_, test)| (suite, test)))
        .collect();
    let unknown = only.iter().find(|name| {
        !tests
            .iter()
            .any(|(suite, test)| suite.is_called(test, name))
    });
    let Some(unknown) = unknown else {
        return Ok(());
    };

    let mut names = tests.iter().map(|(_, test)| test.name.as_str()).unique();
    let suggestion =
        closest(unknown, names.clone()).map(|name| format!("; did you mean \"{name}\"?"));
    bail_usage!(
        "--only \"{}\": unknown test{} (expected one of: {})",
        excerpt(unknown, 60),
        suggestion.unwrap_or_default(),
        excerpt(names.join(", "), 400)
    );
}

impl LoadedSuite {
    /// Reads the file at `path` or, if there is none, the built-in suite with that name.
    fn load(path: &Path, label: Option<String>) -> Result<LoadedSuite> {
        let name = path.display().to_string();
        if !path.exists()
            && let Some((text, prefix)) = suite::find_builtin(&name)
        {
            let prefixes = vec![prefix.to_owned()];
            let origin = Origin::Builtin { text, prefixes };
            let suite = LoadedSuite::parse(Source::new(&name, text), name.clone(), origin)?;
            if suite.select(&[]).next().is_none() {
                let originals = suite.file.tests.iter().filter(|test| test.added.is_none());
                bail_usage!(
                    "{name}: no test name starts with `{prefix}`; the original tests are:\n  {}",
                    originals.map(|test| &test.name).join("\n  ")
                );
            }
            return Ok(suite);
        }

        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let directory = path.parent().unwrap_or(Path::new(""));
        let source = Source::new(&name, &read(path)?);
        let mut suite = LoadedSuite::parse(source, stem.into_owned(), Origin::File { label })?;
        suite.file.resolve_paths(directory);
        Ok(suite)
    }

    fn parse(source: Source, default_name: String, origin: Origin) -> Result<LoadedSuite> {
        Ok(LoadedSuite {
            file: SuiteFile::parse(&source).map_err(usage_error)?,
            source,
            default_name,
            origin,
        })
    }

    pub(crate) fn is_builtin(&self) -> bool {
        matches!(self.origin, Origin::Builtin { .. })
    }

    /// Returns the base seed that the file sets, if any.
    pub(crate) fn seed(&self) -> Option<u64> {
        self.file.seed
    }

    /// Selects the tests of `other` too, if both are parts of the same built-in suite. The tests
    /// that they share then run only once. Returns `false` for any other suite.
    fn absorb(&mut self, other: &LoadedSuite) -> bool {
        if let Origin::Builtin { text, prefixes } = &mut self.origin
            && let Origin::Builtin {
                text: other_text,
                prefixes: others,
            } = &other.origin
            && text == other_text
        {
            prefixes.extend_from_slice(others);
            return true;
        }
        false
    }

    /// Plans the selected tests. All suites without a base seed share the `random_seed`.
    fn plan(
        &self,
        arguments: &SuiteArguments,
        reference: &Reference,
        random_seed: &mut Option<u64>,
        harness: &Harness,
    ) -> Result<Vec<TestCase>> {
        let SuiteArguments {
            only,
            flags,
            runner,
            ..
        } = arguments;
        let project_node = match self.origin {
            Origin::Builtin { .. } => Some(project::node(&flags.spec)?),
            Origin::File { .. } => None,
        };
        let overrides = TestFlags {
            spec: flags.spec.or(&project_node.clone().unwrap_or_default()),
            ..flags.clone()
        };

        let base_seed = flags.spec.seed.map(|seed| seed.0).or(self.file.seed);
        let mut cases: Vec<TestCase> = Vec::new();
        // The options of each of `cases` as the suite file has them, before any flags apply.
        let mut written: Vec<&RunSpec> = Vec::new();
        // The challenge of each original test, and the index of the test in `cases`.
        let mut originals: Vec<(&str, usize)> = Vec::new();
        for (index, test_in_file) in self.select(only) {
            // Several Gossip Glomers challenges have an identical test. Run it only once, under a
            // joint name.
            let same = written
                .iter()
                .position(|spec| self.is_builtin() && **spec == test_in_file.spec);
            let challenge = suite::challenge_of(&test_in_file.name);
            if self.is_builtin() && test_in_file.added.is_none() {
                originals.push((challenge, same.unwrap_or(cases.len())));
            }
            if let Some(same) = same {
                cases[same].name = suite::joint_name(&cases[same].name, &test_in_file.name);
                continue;
            }
            written.push(&test_in_file.spec);

            let mut test = self.apply_flags(test_in_file, &overrides);
            let seeds = seeds(&test, base_seed, random_seed, runner)?;
            // With several runs, keep only the records of failed ones by default, or they would
            // fill the disk. A single run keeps its records, as in `swelkie test`.
            if seeds.count() != Some(1) || test.repeat > 1 {
                test.spec.keep.get_or_insert(Keep::Failed);
            }
            let (case, _) = reference
                .plan_test(&test.name, test.spec.clone(), seeds, harness)
                .map_err(|error| {
                    let node = project_node.as_ref();
                    node.and_then(|node| project::explain(&error, node, &flags.spec))
                        .unwrap_or_else(|| self.locate(&error, index, flags))
                })?;

            // A dependency that is not selected is not waited for.
            let needs = cases
                .iter()
                .position(|earlier| Some(&earlier.name) == test.needs.as_ref());
            let own_originals = originals
                .iter()
                .filter(|&&(other, _)| test.added.is_some() && other == challenge)
                .map(|&(_, original)| original)
                .collect();
            cases.push(TestCase {
                id: Some(self.id(test_in_file)),
                needs,
                open_seeds: test.open_seeds(base_seed),
                originals: own_originals,
                repeat: test.repeat,
                expect: test.expect,
                budget: test.budget,
                added: test.added,
                ..case
            });
        }

        Ok(cases)
    }

    /// Returns the tests that are listed in `only`, or all tests if it is empty, with their indices.
    pub(crate) fn select(&self, only: &[String]) -> impl Iterator<Item = (usize, &SuiteTest)> {
        self.file.tests.iter().enumerate().filter(move |(_, test)| {
            let is_included = match &self.origin {
                Origin::File { .. } => true,
                Origin::Builtin { prefixes, .. } => {
                    prefixes.iter().any(|prefix| test.name.starts_with(prefix))
                }
            };
            is_included && (only.is_empty() || only.iter().any(|name| self.is_called(test, name)))
        })
    }

    /// Returns `true` if `name` is that of `test`, either in its suite or in the results.
    fn is_called(&self, test: &SuiteTest, name: &str) -> bool {
        if name == test.name || name == self.full_name(&test.name) {
            return true;
        }

        // Identical tests of a built-in suite appear in the results under a joint name.
        let identical = self
            .select(&[])
            .filter(|(_, other)| other.spec == test.spec);
        let joint = identical
            .map(|(_, other)| other.name.clone())
            .reduce(|first, second| suite::joint_name(&first, &second));
        self.is_builtin() && joint.as_deref() == Some(name)
    }

    /// Returns the name in the results of the test that this suite calls `name`.
    fn full_name(&self, name: &str) -> String {
        match &self.origin {
            Origin::File { label: Some(label) } => format!("{label}: {name}"),
            _ => name.to_owned(),
        }
    }

    /// Returns the names by which a baseline recognizes `test`.
    fn id(&self, test: &SuiteTest) -> TestId {
        // Identical tests of a built-in suite are one test, whichever of them are selected.
        let mut first = test;
        if self.is_builtin() {
            let mut tests = self.file.tests.iter();
            first = tests.find(|other| other.spec == test.spec).unwrap_or(test);
        }
        let file = self.default_name.split('/').next().unwrap_or_default();
        TestId {
            test: first.name.clone(),
            file: file.to_owned(),
            label: self.full_name(&first.name),
        }
    }

    /// Returns the test with its options overridden by the command line.
    pub(crate) fn apply_flags(&self, written: &SuiteTest, flags: &TestFlags) -> SuiteTest {
        let mut test = written.clone();
        let overridden = flags.spec.or(&written.spec);
        test.spec = match written.added {
            // A test that Swelkie has added to a challenge keeps its own options. With another time
            // limit, rate or number of nodes, its faults would no longer expose the intended
            // mistake. Limits and variables add up as in any other test.
            Some(_) => RunSpec {
                assert: overridden.assert,
                availability: overridden.availability,
                env: overridden.env,
                ..written.spec.or(&flags.spec)
            },
            None => overridden,
        };
        // Keep the seed that the test sets itself, because a regression test depends on it.
        // `--seed` applies only to the tests that set none.
        test.spec.seed = written.spec.seed;
        // An added test repeats itself only in simulation, where that takes little time.
        test.stress = if self.is_builtin() && written.added.is_some() && !test.spec.sim() {
            flags.stress
        } else {
            flags.stress.or(test.stress)
        };
        test.spec
            .drop_unused(|key| self.file.defaults.is_set(key) && !flags.spec.is_set(key));

        // In every test that Swelkie has added to a challenge, require that no node leaves all
        // requests of one type unanswered, because the challenges ask every node to answer. The
        // metric ignores requests that a fault may have lost, so this is fair in a test with faults
        // too.
        if self.is_builtin() && written.added.is_some() {
            let assertions = test.spec.assert.get_or_insert_default();
            assertions.push(format!("{NEVER_ANSWERING} == 0").into());
        }

        // Drop the `explore` that a built-in suite sets, unless the nodes are simulated programs.
        // Planning would reject it for other nodes.
        if self.is_builtin() && !test.spec.simulates_programs() {
            test.spec.explore = flags.spec.explore;
        }
        test
    }

    /// Formats an `error` from planning the test at `index`, so that it points to the flag or the
    /// key in the file that caused it.
    fn locate(&self, error: &UsageError, index: usize, flags: &TestFlags) -> anyhow::Error {
        let test = &self.file.tests[index];
        let name = excerpt(self.full_name(&test.name), 80);
        let faults = flags.spec.faults.as_ref().or(test.spec.faults.as_ref());
        let message = match (error, faults) {
            // An error in a schedule file has a location of its own.
            (UsageError::Schedule(diagnostic), Some(Faults::File(_))) => {
                return usage_error(anyhow!("{diagnostic}\n  = note: in test `{name}`"));
            }
            (UsageError::Schedule(diagnostic), _) => diagnostic.to_line(),
            _ => error.to_string(),
        };

        match responsible_flag(error, test, flags) {
            Some(flag) if flag.adds_up() && test.spec.is_set(flag) => usage_error(anyhow!(
                "cannot run test `{name}`: {message}\n\
                 note: {flag} on the command line adds to `{}` in the suite",
                flag.name()
            )),
            Some(flag) => usage_error(anyhow!(
                "cannot run test `{name}`: {message}\n\
                 note: the error is in {flag} on the command line, not in the suite"
            )),
            None => self.error_in_file(index, error.keys(), &message),
        }
    }

    /// Shows the first line of `message` at the first of `keys` that the test at `index` sets, and
    /// any further lines below.
    fn error_in_file(&self, index: usize, keys: &[Key], message: &str) -> anyhow::Error {
        let name = &self.file.tests[index].name;
        let mut lines = message.lines();
        let diagnostic = Diagnostic::error(format!("cannot run test `{name}`"))
            .with_source(&self.source)
            .with_span(self.file.locate(index, keys))
            .with_label(lines.next().unwrap_or_default());

        let further_lines = lines.map(str::to_owned);
        let mut text = [diagnostic.to_string()].into_iter().chain(further_lines);
        usage_error(anyhow!(text.join("\n")))
    }
}

/// Says which of the `selected` tests are not affected by `--seed`, if there are any.
fn note_pinned_seeds(selected: &[&SuiteTest]) {
    let pinned: Vec<String> = selected
        .iter()
        .filter(|test| test.pinned_seeds().is_some())
        .map(|test| format!("`{}`", excerpt(&test.name, 80)))
        .unique()
        .collect();
    if !pinned.is_empty() {
        terminal::note(&format!(
            "--seed does not change the seeds that tests set themselves: {}",
            list(&pinned, MAX_NAMED_TESTS)
        ));
    }
}

/// Prints a note that names the `flags` which do not replace the options of some `selected` test. A
/// test that Swelkie has added to a challenge keeps its own options.
fn note_kept_options(selected: &[&SuiteTest], flags: &RunSpec) {
    let added = selected.iter().filter(|test| test.added.is_some());
    let kept = Key::ALL
        .iter()
        .filter(|&&key| flags.is_set(key) && !key.adds_up())
        .filter(|&&key| added.clone().any(|test| test.spec.is_set(key)))
        .join(", ");
    if !kept.is_empty() {
        terminal::note(&format!("added tests (*) keep their own values of {kept}"));
    }
}

/// Returns the flag that `error` is about, or `None` if it is about a key of the `test`.
fn responsible_flag(error: &UsageError, test: &SuiteTest, flags: &TestFlags) -> Option<Key> {
    // The keys of an error are ordered by how likely they are the mistake.
    for &key in error.keys() {
        if flags.spec.is_set(key) {
            return Some(key);
        }
        if test.spec.is_set(key) {
            return None;
        }
    }
    None
}

fn read(path: &Path) -> Result<String> {
    read_file(path).map_err(|error| {
        let builtins: Vec<&str> = BUILTIN_SUITES.iter().map(|(name, _)| *name).collect();
        let given = path.display().to_string();
        let suite_name = given.split('/').next().unwrap_or_default();
        usage_error(anyhow!(
            "cannot read {given}: {error}{}\n\
             help: pass a TOML file (see `swelkie suite --help`) or a built-in suite: {}",
            hint(suite_name, builtins.iter().copied()),
            builtins.join(", "),
        ))
    })
}

/// Returns the seeds of a test. Without a `base_seed`, they start at `random_seed`, which is chosen
/// when a test first needs it.
fn seeds(
    test: &SuiteTest,
    base_seed: Option<u64>,
    random_seed: &mut Option<u64>,
    runner: &RunnerArguments,
) -> Result<Seeds> {
    if let Some(seeds) = test.seeds(base_seed.or(*random_seed)) {
        return Ok(seeds);
    }
    *random_seed = Some(runner.random_seed()?);
    Ok(test.seeds(*random_seed).expect("there is a base seed"))
}
