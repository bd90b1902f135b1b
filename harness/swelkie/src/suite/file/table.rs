//! Parses the `[[test]]` and `[defaults]` tables of a suite file. They hold the options of a run,
//! and keys that only suites have.

use std::fmt;
use std::time::Duration;

use serde::de::{self, DeserializeSeed, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use strum::{EnumIter, IntoEnumIterator as _, IntoStaticStr};
use swelkie_protocol::diagnostic::{Spanned, did_you_mean};
use swelkie_spec::{Key, RunSpec};

use super::keys::{Count, ExpectKey, PositiveSeconds, Repeat, SeedsKey, invalid_value};
use crate::names;
use crate::suite::{Expectation, OpenSeeds, Seeds, Stress};

/// A test in a suite file.
#[derive(Clone, Debug)]
pub struct SuiteTest {
    /// The name, which is unique within the suite.
    pub name: String,
    /// The options of every run.
    pub spec: RunSpec,
    /// The limits up to which the test runs further seeds.
    pub stress: Stress,
    /// The name of an earlier test that must pass first.
    pub needs: Option<String>,
    /// The number of runs per seed.
    pub repeat: u32,
    /// The expected result of every run.
    pub expect: Expectation,
    /// The wall-time limit for all runs of the test together.
    pub budget: Option<Duration>,
    /// See [`TestCase::added`](crate::suite::TestCase::added).
    pub added: Option<String>,
    seeds: Option<SeedsKey>,
}

impl SuiteTest {
    /// Returns the seeds to run. If the test sets its own seeds, those always run. Otherwise its
    /// seeds start at `base_seed`. Returns `None` if the test needs a base seed and there is none.
    #[must_use]
    pub fn seeds(&self, base_seed: Option<u64>) -> Option<Seeds> {
        if let Some(pinned) = self.pinned_seeds() {
            return Some(self.stress.extend(pinned));
        }

        let first = base_seed?;
        let stressed = self.stress.seeds(first);
        Some(stressed.unwrap_or(consecutive(first, self.seed_count())))
    }

    /// Returns the part of the [seeds](SuiteTest::seeds) that neither the test nor `base_seed` sets.
    #[must_use]
    pub fn open_seeds(&self, base_seed: Option<u64>) -> OpenSeeds {
        let has_count = self.seeds.is_some() && self.stress.duration.is_none();
        if self.seeds(base_seed).is_some() {
            OpenSeeds::None
        } else if has_count || self.stress.count.is_some() {
            OpenSeeds::First
        } else {
            OpenSeeds::All
        }
    }

    /// Returns the seeds that the test sets, or `None` if they depend on the base seed.
    #[must_use]
    pub fn pinned_seeds(&self) -> Option<Seeds> {
        match &self.seeds {
            Some(SeedsKey::List(seeds)) => Some(Seeds::List(seeds.clone())),
            Some(SeedsKey::Range(range)) => Some(consecutive(range.first, range.count)),
            Some(SeedsKey::Count(_)) | None => {
                let first = self.spec.seed?;
                Some(consecutive(first.0, self.seed_count()))
            }
        }
    }

    fn seed_count(&self) -> u64 {
        match self.seeds {
            Some(SeedsKey::Count(count)) => count.get(),
            _ => 1,
        }
    }
}

fn consecutive(first: u64, count: u64) -> Seeds {
    Seeds::Consecutive {
        first,
        count: Some(count),
        duration: None,
    }
}

/// A table as it is written.
#[derive(Default)]
pub(super) struct TestTable {
    pub spec: RunSpec,
    pub name: Option<Spanned<String>>,
    pub needs: Option<Spanned<String>>,
    stress: Stress,
    seeds: Option<SeedsKey>,
    repeat: Option<Repeat>,
    expect: Option<ExpectKey>,
    budget: Option<Duration>,
    added: Option<String>,
}

impl TestTable {
    /// Returns `true` if `seeds` is a list or a range.
    pub(super) fn lists_seeds(&self) -> bool {
        matches!(self.seeds, Some(SeedsKey::List(_) | SeedsKey::Range(_)))
    }

    pub(super) fn to_test(&self, name: String, defaults: &TestTable) -> SuiteTest {
        let expect = self.expect.as_ref().or(defaults.expect.as_ref());

        // A test's own `seed` overrides a default list or range of seeds. A default count of seeds
        // still applies, and starts at the test's seed.
        let default_seeds = if self.spec.seed.is_some() && defaults.lists_seeds() {
            None
        } else {
            defaults.seeds.as_ref()
        };

        SuiteTest {
            name,
            spec: self.spec.or(&defaults.spec),
            stress: self.stress.or(defaults.stress),
            needs: self.needs.as_ref().map(|needs| needs.get_ref().clone()),
            repeat: self.repeat.or(defaults.repeat).map_or(1, |repeat| repeat.0),
            expect: Expectation {
                own_options: Box::new(self.spec.clone()),
                ..expect.map(Expectation::from).unwrap_or_default()
            },
            budget: self.budget.or(defaults.budget),
            added: self.added.as_ref().or(defaults.added.as_ref()).cloned(),
            seeds: self.seeds.as_ref().or(default_seeds).cloned(),
        }
    }
}

/// A key of a table.
#[derive(Clone, Copy, EnumIter, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub(super) enum TableKey {
    // `all` and `name` handle the options themselves.
    #[strum(disabled)]
    Option(Key),
    StressCount,
    StressDuration,
    Name,
    Needs,
    Seeds,
    Repeat,
    Expect,
    Budget,
    Added,
}

impl TableKey {
    pub(super) fn all() -> impl Iterator<Item = TableKey> {
        // Suite files do not accept these options, which concern one interactive run or exist only
        // for Maelstrom's scripts.
        const ONLY_FLAGS: [Key; 4] = [
            Key::LogStderr,
            Key::LogNetSend,
            Key::LogNetRecv,
            Key::NodesFile,
        ];

        let options = Key::ALL.iter().filter(|key| !ONLY_FLAGS.contains(key));
        options
            .map(|&key| TableKey::Option(key))
            .chain(TableKey::iter())
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            TableKey::Option(key) => key.name(),
            other => other.into(),
        }
    }
}

impl<'de> Deserialize<'de> for TableKey {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TableKey, D::Error> {
        let name = String::deserialize(deserializer)?;
        if let Some(key) = TableKey::all().find(|key| key.name() == name) {
            return Ok(key);
        }

        // Name only the main keys of suites. A list of all keys would be too long to be helpful.
        let mut message = format!(
            "unknown key `{name}`; expected an option that describes a test, or `name`, `needs`, \
             `seeds`, `repeat`, `expect` or `budget`"
        );
        if let Some(suggestion) = did_you_mean(&name, TableKey::all().map(TableKey::name)) {
            message = format!("{message}; {suggestion}");
        }
        Err(de::Error::custom(message))
    }
}

impl<'de> Deserialize<'de> for TestTable {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<TestTable, D::Error> {
        deserializer.deserialize_map(TableVisitor)
    }
}

struct TableVisitor;

impl<'de> Visitor<'de> for TableVisitor {
    type Value = TestTable;

    fn expecting(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str("a table")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<TestTable, A::Error> {
        let mut table = TestTable::default();
        while let Some(key) = map.next_key()? {
            match key {
                TableKey::Option(key) => map.next_value_seed(SetOption(key, &mut table.spec))?,
                TableKey::StressCount => table.stress.count = Some(map.next_value::<Count>()?.0),
                TableKey::StressDuration => {
                    table.stress.duration = Some(map.next_value::<PositiveSeconds>()?.0);
                }
                TableKey::Name => table.name = Some(map.next_value()?),
                TableKey::Needs => table.needs = Some(map.next_value()?),
                TableKey::Seeds => table.seeds = Some(map.next_value()?),
                TableKey::Repeat => table.repeat = Some(map.next_value()?),
                TableKey::Expect => table.expect = Some(map.next_value()?),
                TableKey::Added => table.added = Some(map.next_value()?),
                TableKey::Budget => table.budget = Some(map.next_value::<PositiveSeconds>()?.0),
            }
        }
        Ok(table)
    }
}

/// Sets an option while its value is being deserialized, so that an error points at the value.
struct SetOption<'a>(Key, &'a mut RunSpec);

impl<'de> DeserializeSeed<'de> for SetOption<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        let SetOption(key, spec) = self;
        let value = key.form().deserialize(deserializer)?;
        for text in &value.texts() {
            names::check(key, text).map_err(|reason| invalid_value(text, &reason))?;
        }
        value
            .assign(key, spec)
            .map_err(|error| invalid_value(&error.text, &error.reason))
    }
}
