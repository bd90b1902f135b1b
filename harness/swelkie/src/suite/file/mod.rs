//! The format of suite files.

mod keys;
mod regression;
mod schema;
mod table;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use swelkie_protocol::diagnostic::{Diagnostic, Source, Span, Spanned, did_you_mean};
use swelkie_spec::{Key, RunSpec};

use self::keys::PositiveSeconds;
use self::table::TestTable;
use super::find_builtin;
use crate::stored::resolve_paths;

pub(crate) use regression::regression_test;
pub use schema::schema;
pub use table::SuiteTest;

/// A parsed suite file: a list of named tests.
#[derive(Debug)]
pub struct SuiteFile {
    /// The name of the suite in reports.
    pub name: Option<String>,
    /// The wall-time limit for the whole suite.
    pub budget: Option<Duration>,
    /// The base seed of tests that set no seed of their own.
    pub seed: Option<u64>,
    /// The options of the `[defaults]` table.
    pub defaults: RunSpec,
    /// The tests, with the defaults applied.
    pub tests: Vec<SuiteTest>,
    root_marker: Option<PathBuf>,
    locations: Locations,
}

/// A list of named tests.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "Swelkie suite")]
struct Document {
    /// Settings of the suite as a whole.
    #[serde(default)]
    suite: SuiteTable,
    /// Options for every test. A test adds to `assert`, `availability` and `env`, and overrides the
    /// other options.
    #[serde(default)]
    #[schemars(extend("propertyNames" = { "not": { "enum": ["name", "needs"] } }))]
    defaults: TestTable,
    /// The tests of the suite, one per `[[test]]` table.
    #[serde(rename = "test")]
    #[schemars(with = "Vec<TestTable>", length(min = 1), transform = require_names)]
    tests: Vec<Spanned<TestTable>>,
}

fn require_names(tests: &mut schemars::Schema) {
    if let Some(test) = tests.get_mut("items") {
        test["required"] = serde_json::json!(["name"]);
    }
}

/// The `[suite]` table.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
struct SuiteTable {
    /// The name of the suite in reports.
    name: Option<String>,
    /// The time limit for the whole suite, such as "5m".
    budget: Option<PositiveSeconds>,
    /// The base seed of tests that set no seed of their own. It is random by default.
    seed: Option<u64>,
    /// A file or directory of the project, such as "Cargo.toml". Paths are then relative to the
    /// nearest directory above the suite that contains it, or else to the current directory.
    root_marker: Option<PathBuf>,
}

/// The location of each value in a suite file, by key.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Locations {
    defaults: BTreeMap<String, Spanned<IgnoredAny>>,
    #[serde(rename = "test")]
    tests: Vec<BTreeMap<String, Spanned<IgnoredAny>>>,
}

impl SuiteFile {
    /// Parses a suite.
    ///
    /// # Errors
    /// Returns the first unknown key, invalid value, missing or repeated name, or unknown
    /// dependency. Whether the options of a test fit together is checked only by planning it.
    pub fn parse(source: &Source) -> Result<SuiteFile, Diagnostic> {
        let document: Document = source.parse_toml()?;

        let defaults = document.defaults;
        if let Some(key) = defaults.name.as_ref().or(defaults.needs.as_ref()) {
            let error = source.error(key.span(), "`name` and `needs` cannot have defaults");
            return Err(error.with_help("move this key to a `[[test]]` table"));
        }
        if document.tests.is_empty() {
            let error = Diagnostic::error("the suite has no tests").with_source(source);
            return Err(error.with_help("add a `[[test]]` table for each test"));
        }

        let mut tests: Vec<SuiteTest> = Vec::new();
        for table in &document.tests {
            let name = check_name(table, &tests, source)?;
            check_seeds(table.get_ref(), table.span(), source)?;
            tests.push(table.get_ref().to_test(name, &defaults));
        }

        Ok(SuiteFile {
            name: document.suite.name,
            budget: document.suite.budget.map(|budget| budget.0),
            seed: document.suite.seed,
            defaults: defaults.spec,
            tests,
            root_marker: document.suite.root_marker,
            // A second pass records where each value is, for errors that planning finds later.
            locations: source.parse_toml()?,
        })
    }

    /// Returns the built-in suite called `name`, if there is one.
    #[must_use]
    pub fn builtin(name: &str) -> Option<SuiteFile> {
        let (text, _) = find_builtin(name)?;
        Some(SuiteFile::parse(&Source::new(name, text)).expect("built-in suites are valid"))
    }

    /// Makes the paths of the tests and the defaults valid in the current directory. The file is in
    /// `directory`.
    pub fn resolve_paths(&mut self, directory: &Path) {
        let tests = self.tests.iter_mut().map(|test| &mut test.spec);
        let specs = tests.chain([&mut self.defaults]);
        let Some(marker) = &self.root_marker else {
            for spec in specs {
                resolve_paths(spec, directory);
            }
            return;
        };

        if let Some(root) = find_root(directory, marker)
            && std::env::current_dir().ok().as_ref() != Some(&root)
        {
            for spec in specs {
                resolve_paths(spec, &root);
            }
        }
    }

    /// Returns the location of the first of `keys` that the file sets for the test at index `test`,
    /// or else the location of the test's name.
    #[must_use]
    pub fn locate(&self, test: usize, keys: &[Key]) -> Option<Span> {
        let table = self.locations.tests.get(test)?;
        let mut names = keys.iter().map(|key| key.name()).chain(["name"]);
        let value = names.find_map(|name| table.get(name).or(self.locations.defaults.get(name)))?;
        Some(value.span())
    }
}

/// Returns the nearest directory, from `directory` upward, that has the file or directory `marker`.
fn find_root(directory: &Path, marker: &Path) -> Option<PathBuf> {
    // Prepend `.`, because `directory` is the empty path if the suite was given as a bare file
    // name.
    let start = Path::new(".").join(directory).canonicalize().ok()?;
    let root = start.ancestors().find(|root| root.join(marker).exists())?;
    Some(root.to_owned())
}

/// Rejects a test that has a `seed` as well as other seeds, because one would override the other.
fn check_seeds(table: &TestTable, span: Span, source: &Source) -> Result<(), Diagnostic> {
    if table.spec.seed.is_some() && table.lists_seeds() {
        let error = source.error(
            span,
            "`seed` cannot be used with a list or range of `seeds`",
        );
        return Err(error.with_help("add the seed to `seeds`"));
    }
    Ok(())
}

/// Returns the name of a test, after checking it and its dependency against the `earlier` tests.
fn check_name(
    table: &Spanned<TestTable>,
    earlier: &[SuiteTest],
    source: &Source,
) -> Result<String, Diagnostic> {
    let earlier: Vec<&str> = earlier.iter().map(|test| test.name.as_str()).collect();
    let Some(name) = &table.get_ref().name else {
        let error = source.error(table.span(), "missing key `name`");
        return Err(error.with_label(r#"expected a name, such as `name = "partition"`"#));
    };

    if earlier.contains(&name.get_ref().as_str()) {
        return Err(source.error(name.span(), format!("duplicate test name `{name}`")));
    }

    // A test can depend only on an earlier test, which rules out cycles.
    if let Some(needs) = &table.get_ref().needs
        && !earlier.contains(&needs.get_ref().as_str())
    {
        return Err(source
            .error(needs.span(), format!("unknown test `{needs}`"))
            .with_label("expected the name of an earlier test")
            .with_suggestion(did_you_mean(needs.get_ref(), earlier)));
    }
    Ok(name.get_ref().clone())
}
