//! Builds the tests of a suite file. Every test is planned before the first run, so that errors in
//! options, programs, schedules and assertions are reported immediately.

use std::path::Path;

use anyhow::{Result, anyhow};
use itertools::Itertools as _;
use swelkie::suite::{self, BUILTIN_SUITES, Seeds, SuiteFile, SuiteTest, TestCase};
use swelkie::{Faults, Harness, Keep, RunSpec, UsageError};
use swelkie_protocol::diagnostic::{Diagnostic, Source};
use swelkie_protocol::text::{closest, excerpt, hint, list};
use swelkie_spec::Key;
use swelkie_store::NEVER_ANSWERING;

use super::project;
use crate::arguments::RunnerArguments;
use crate::error::{bail_usage, usage_error};
use crate::flags::TestFlags;
use crate::runner::{Suite, plan_test};
use crate::terminal;

/// The maximum number of tests that a note names.
const MAX_NAMED_TESTS: usize = 5;

/// A suite that has been read, from a file or from the built-in suites.
pub(super) struct LoadedSuite {
    source: Source,
    file: SuiteFile,
    /// The name of the suite, unless the file has one.
    default_name: String,
    origin: Origin,
}

enum Origin {
    File,
    /// A built-in suite, of which the tests with this prefix are selected.
    Builtin {
        prefix: String,
    },
}

/// Returns the options of a file, overridden by `flags`.
///
/// `--env` replaces only the variables that it names, because a node may depend on the others.
pub(crate) fn override_with(flags: &RunSpec, written: &RunSpec) -> RunSpec {
    let mut spec = flags.or(written);
    if let (Some(given), Some(in_file)) = (&flags.env, &written.env) {
        let kept = in_file
            .iter()
            .filter(|variable| given.iter().all(|other| other.name != variable.name));
        spec.env = Some(kept.chain(given).cloned().collect());
    }
    spec
}

impl LoadedSuite {
    /// Reads the file at `path` or, if there is none, the built-in suite with that name.
    pub(super) fn load(path: &Path) -> Result<LoadedSuite> {
        let name = path.display().to_string();
        if !path.exists()
            && let Some((text, prefix)) = suite::find_builtin(&name)
        {
            let prefix = prefix.to_owned();
            return LoadedSuite::parse(Source::new(&name, text), name, Origin::Builtin { prefix });
        }

        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        let directory = path.parent().unwrap_or(Path::new(""));
        let source = Source::new(&name, &read(path)?);
        let mut suite = LoadedSuite::parse(source, stem.into_owned(), Origin::File)?;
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

    pub(super) fn is_builtin(&self) -> bool {
        matches!(self.origin, Origin::Builtin { .. })
    }

    /// Plans the tests that are listed in `only`, or all tests if it is empty.
    pub(super) fn assemble(
        &self,
        only: &[String],
        flags: &TestFlags,
        runner: &RunnerArguments,
        harness: &Harness,
    ) -> Result<Suite> {
        let selected = self.select(only)?;
        if flags.spec.seed.is_some() && !runner.quiet {
            self.note_pinned_seeds(&selected);
        }
        if !runner.quiet {
            self.note_kept_options(&selected, &flags.spec);
        }

        let project_node = match self.origin {
            Origin::Builtin { .. } => Some(project::node(&flags.spec)?),
            Origin::File => None,
        };
        let overrides = TestFlags {
            spec: override_with(&flags.spec, &project_node.clone().unwrap_or_default()),
            ..flags.clone()
        };

        // All tests share one base seed. If none is given, it is chosen at random when a test first
        // needs it.
        let mut base_seed = flags.spec.seed.map(|seed| seed.0).or(self.file.seed);
        let mut cases: Vec<TestCase> = Vec::new();
        // The options of each of `cases` as the suite file has them, before any flags apply.
        let mut written: Vec<&RunSpec> = Vec::new();
        for (index, test_in_file) in self.file.tests.iter().enumerate() {
            if !selected.contains(&test_in_file.name.as_str()) {
                continue;
            }

            // Several Gossip Glomers challenges have an identical test. Run it only once, under a
            // joint name.
            if self.is_builtin()
                && let Some(same) = written.iter().position(|spec| **spec == test_in_file.spec)
            {
                cases[same].name = suite::joint_name(&cases[same].name, &test_in_file.name);
                continue;
            }
            written.push(&test_in_file.spec);

            let mut test = self.apply_flags(test_in_file, &overrides);
            let seeds = seeds(&test, &mut base_seed, runner)?;
            // With several runs, keep only the records of failed ones by default, or they would
            // fill the disk. A single run keeps its records, as in `swelkie test`.
            if seeds.count() != Some(1) || test.repeat > 1 {
                test.spec.keep.get_or_insert(Keep::Failed);
            }
            let (case, _) =
                plan_test(&test.name, test.spec.clone(), seeds, harness).map_err(|error| {
                    let node = project_node.as_ref();
                    node.and_then(|node| project::explain(&error, node, &flags.spec))
                        .unwrap_or_else(|| self.locate(&error, index, flags))
                })?;

            // A dependency that is not selected is not waited for.
            let needs = cases
                .iter()
                .position(|earlier| Some(&earlier.name) == test.needs.as_ref());
            cases.push(TestCase {
                needs,
                repeat: test.repeat,
                expect: test.expect,
                budget: test.budget,
                added: test.added,
                ..case
            });
        }

        let name = self.file.name.as_ref().unwrap_or(&self.default_name);
        Ok(Suite {
            budget: self.file.budget,
            ..Suite::new(name, cases, runner)
        })
    }

    /// Returns the names of the tests to run.
    fn select(&self, only: &[String]) -> Result<Vec<&str>> {
        let mut names = self.selectable_names()?;
        if only.is_empty() {
            return Ok(names);
        }

        // Identical tests appear in the results under a joint name, so accept that name, and select
        // both tests.
        let mut only = only.to_vec();
        if self.is_builtin() {
            for (index, first) in self.file.tests.iter().enumerate() {
                for second in &self.file.tests[index + 1..] {
                    let joint = suite::joint_name(&first.name, &second.name);
                    if first.spec == second.spec && only.contains(&joint) {
                        only.retain(|name| *name != joint);
                        only.extend([first.name.clone(), second.name.clone()]);
                    }
                }
            }
        }

        if let Some(unknown) = only.iter().find(|name| !names.contains(&name.as_str())) {
            let suggestion = closest(unknown, names.iter().copied())
                .map(|name| format!("; did you mean \"{name}\"?"));
            bail_usage!(
                "--only \"{}\": unknown test{} (expected one of: {})",
                excerpt(unknown, 60),
                suggestion.unwrap_or_default(),
                excerpt(names.join(", "), 400)
            );
        }

        names.retain(|name| only.iter().any(|wanted| wanted == name));
        Ok(names)
    }

    /// Returns the names of the tests that can be selected.
    ///
    /// In a suite file, every test can be selected. A built-in suite is loaded with a prefix, which
    /// limits the selection to the names that start with it.
    fn selectable_names(&self) -> Result<Vec<&str>> {
        let all = self.file.tests.iter().map(|test| test.name.as_str());
        let Origin::Builtin { prefix } = &self.origin else {
            return Ok(all.collect());
        };

        let matching: Vec<&str> = all.filter(|name| name.starts_with(prefix)).collect();
        if matching.is_empty() {
            let originals = self.file.tests.iter().filter(|test| test.added.is_none());
            bail_usage!(
                "{}: no test name starts with `{prefix}`; the original tests are:\n  {}",
                self.source.name(),
                originals.map(|test| &test.name).join("\n  ")
            );
        }
        Ok(matching)
    }

    /// Returns the test with its options overridden by the command line.
    fn apply_flags(&self, written: &SuiteTest, flags: &TestFlags) -> SuiteTest {
        let mut test = written.clone();
        test.spec = match written.added {
            // A test that Swelkie has added to a challenge keeps its own options. With another time
            // limit, rate or number of nodes, its faults would no longer expose the intended
            // mistake.
            Some(_) => override_with(&written.spec, &flags.spec),
            None => override_with(&flags.spec, &written.spec),
        };
        // Keep the seed that the test sets itself, because a regression test depends on it.
        // `--seed` applies only to the tests that set none.
        test.spec.seed = written.spec.seed;
        test.stress = flags.stress.or(test.stress);
        test.spec
            .drop_unused(|key| self.file.defaults.is_set(key) && !flags.spec.is_set(key));

        // In every test that Swelkie has added to a challenge, require that no node leaves all
        // requests of one type unanswered, because the challenges ask every node to answer. The
        // metric ignores requests that a fault may have lost, so this is fair in a test with faults
        // too.
        if self.is_builtin() && written.added.is_some() {
            let assertions = test.spec.assert.get_or_insert_default();
            assertions.push(format!("{NEVER_ANSWERING} == 0"));
        }

        // Drop the `explore` that a built-in suite sets, unless the nodes are simulated programs.
        // Planning would reject it for other nodes.
        if self.is_builtin() && !test.spec.simulates_programs() {
            test.spec.explore = flags.spec.explore;
        }
        test
    }

    /// Says which of the `selected` tests are not affected by `--seed`, if there are any.
    fn note_pinned_seeds(&self, selected: &[&str]) {
        let pinned: Vec<String> = self
            .file
            .tests
            .iter()
            .filter(|test| selected.contains(&test.name.as_str()) && test.pinned_seeds().is_some())
            .map(|test| format!("`{}`", excerpt(&test.name, 80)))
            .collect();
        if !pinned.is_empty() {
            terminal::note(&format!(
                "--seed does not change the seeds that tests set themselves: {}",
                list(&pinned, MAX_NAMED_TESTS)
            ));
        }
    }

    /// Prints a note that names the `flags` which some `selected` test ignores. A test that Swelkie
    /// has added to a challenge keeps its own options.
    fn note_kept_options(&self, selected: &[&str], flags: &RunSpec) {
        let added: Vec<&SuiteTest> = self
            .file
            .tests
            .iter()
            .filter(|test| test.added.is_some() && selected.contains(&test.name.as_str()))
            .collect();
        let kept = Key::ALL
            .iter()
            .filter(|&&key| flags.is_set(key) && added.iter().any(|test| test.spec.is_set(key)))
            .join(", ");
        if !kept.is_empty() {
            terminal::note(&format!("added tests (*) keep their own values of {kept}"));
        }
    }

    /// Formats an `error` from planning the test at `index`, so that it points to the flag or the
    /// key in the file that caused it.
    fn locate(&self, error: &UsageError, index: usize, flags: &TestFlags) -> anyhow::Error {
        let test = &self.file.tests[index];
        let name = excerpt(&test.name, 80);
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
    std::fs::read_to_string(path).map_err(|error| {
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

/// Returns the seeds of a test. If the test needs a `base_seed` and there is none yet, sets it to a
/// random seed.
fn seeds(test: &SuiteTest, base_seed: &mut Option<u64>, runner: &RunnerArguments) -> Result<Seeds> {
    if let Some(seeds) = test.seeds(*base_seed) {
        return Ok(seeds);
    }
    *base_seed = Some(runner.random_seed()?);
    Ok(test.seeds(*base_seed).expect("there is a base seed"))
}
