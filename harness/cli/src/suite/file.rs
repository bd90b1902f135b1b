//! The format of suite files.

use std::collections::BTreeMap;

use clap::Arg;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::{Value, json};
use swelkie_protocol::diagnostic::{Diagnostic, Source, Span, Spanned, did_you_mean};

use crate::test_options::{Setting, TestOptions, syntax};
use swelkie::suite;

/// A list of named tests.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "Swelkie suite")]
pub(crate) struct SuiteFile {
    /// Settings of the suite as a whole.
    #[serde(default)]
    pub suite: SuiteTable,
    /// Options for every test that does not set them itself.
    #[serde(default)]
    #[schemars(extend("propertyNames" = { "not": { "enum": ["name", "needs"] } }))]
    pub defaults: TestOptions,
    /// The tests of the suite, one per `[[test]]` table.
    #[serde(rename = "test")]
    #[schemars(with = "Vec<TestOptions>", length(min = 1), transform = require_names)]
    pub tests: Vec<Spanned<TestOptions>>,
}

fn require_names(tests: &mut Schema) {
    if let Some(test) = tests.get_mut("items") {
        test["required"] = json!(["name"]);
    }
}

/// The `[suite]` table.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct SuiteTable {
    /// The name of the suite in reports.
    pub name: Option<String>,
    /// The time limit for the whole suite, such as "5m".
    pub budget: Option<Setting<syntax::PositiveSeconds>>,
    /// The base seed of tests that list no seeds. It is random by default.
    pub seed: Option<u64>,
}

impl SuiteFile {
    /// Parses a suite, and checks the names and dependencies of its tests.
    pub(crate) fn parse(source: &Source) -> Result<SuiteFile, Diagnostic> {
        let file: SuiteFile = source.parse_toml().map_err(shorten_key_list)?;
        if let Some(key) = file.defaults.name.as_ref().or(file.defaults.needs.as_ref()) {
            let error = source.error(key.span(), "`name` and `needs` cannot have defaults");
            return Err(error.with_help("move this key to a `[[test]]` table"));
        }
        if file.tests.is_empty() {
            let error = Diagnostic::error("the suite has no tests").with_source(source);
            return Err(error.with_help("add a `[[test]]` table for each test"));
        }
        let mut earlier: Vec<&str> = Vec::new();
        for test in &file.tests {
            let Some(name) = &test.get_ref().name else {
                let error = source.error(test.span(), "missing key `name`");
                return Err(error.with_label(r#"expected a name, such as `name = "partition"`"#));
            };
            if earlier.contains(&name.get_ref().as_str()) {
                return Err(source.error(name.span(), format!("duplicate test name `{name}`")));
            }
            if let Some(needs) = &test.get_ref().needs
                && !earlier.contains(&needs.get_ref().as_str())
            {
                return Err(source
                    .error(needs.span(), format!("unknown test `{needs}`"))
                    .with_label("expected the name of an earlier test")
                    .with_suggestion(did_you_mean(needs.get_ref(), earlier)));
            }
            earlier.push(name.get_ref());
        }
        Ok(file)
    }

    /// Returns the built-in suite called `name`.
    ///
    /// # Panics
    /// Panics if there is no such suite.
    pub(crate) fn builtin(name: &str) -> SuiteFile {
        SuiteFile::parse(&builtin_source(name)).expect("built-in suites are valid")
    }

    /// Returns the name of each test, and its options with the defaults applied.
    pub(crate) fn tests(&self) -> impl Iterator<Item = (&str, TestOptions)> {
        self.tests.iter().map(|test| {
            let test = test.get_ref();
            let name = test.name.as_ref().expect("`parse` checks the names");
            (name.get_ref().as_str(), test.or(&self.defaults))
        })
    }
}

/// Replaces serde's list of all keys of a test, which is too long to be helpful.
fn shorten_key_list(error: Diagnostic) -> Diagnostic {
    if !error.to_string().contains("expected one of `workload`") {
        return error;
    }
    error.with_label(
        "expected an option that describes a test, or `name`, `needs`, `seeds`, `repeat`, `expect` or `budget`",
    )
}

fn builtin_source(name: &str) -> Source {
    let (text, _) = suite::find_builtin(name).expect("a built-in suite has this name");
    Source::new(name, text)
}

/// The location of each value in a suite file, by key.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Locations {
    defaults: BTreeMap<String, Spanned<IgnoredAny>>,
    #[serde(rename = "test")]
    tests: Vec<BTreeMap<String, Spanned<IgnoredAny>>>,
}

impl Locations {
    /// Returns the span of the value that `key` has for the test at index `test`.
    pub(crate) fn find(&self, test: usize, key: &str) -> Option<Span> {
        let value = self.tests.get(test)?.get(key).or(self.defaults.get(key));
        value.map(Spanned::span)
    }
}

/// Returns a function that removes `[default: …]` from the help of the options that the built-in
/// suite called `name` overrides.
pub(crate) fn hide_overridden_defaults(name: &str) -> impl Fn(Arg) -> Arg {
    let source = builtin_source(name);
    let Locations { defaults, tests } = source.parse_toml().expect("built-in suites are valid");
    move |argument| {
        let key = argument.get_long().unwrap_or_default();
        let is_overridden = tests
            .iter()
            .chain([&defaults])
            .any(|table| table.contains_key(key));
        let help = argument
            .get_help()
            .map(ToString::to_string)
            .unwrap_or_default();
        match help.split_once(" [default:") {
            Some((help, _)) if is_overridden => argument.help(help.to_owned()),
            _ => argument,
        }
    }
}

/// Returns the JSON Schema of suite files.
pub(crate) fn schema() -> Value {
    // An unset option is not a default that editors should offer, and TOML has no null.
    let remove_noise = |schema: &mut Schema| {
        schema.remove("writeOnly");
        if schema
            .get("default")
            .is_some_and(|default| default.is_null() || default.is_object())
        {
            schema.remove("default");
        }
    };
    SchemaSettings::draft2020_12()
        .with_transform(RecursiveTransform(remove_noise))
        .into_generator()
        .into_root_schema_for::<SuiteFile>()
        .to_value()
}
