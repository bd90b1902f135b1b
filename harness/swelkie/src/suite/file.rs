//! Reading a suite file.
//!
//! ```toml
//! [suite]                    # about all of it
//! name = "my node"
//! budget = "5m"
//!
//! [defaults]                 # of every rung
//! workload = "broadcast"
//! bin = "./my_node.py"
//!
//! [[rung]]
//! name = "partition"
//! nemesis = "partition"      # an option of `swelkie test`, under its own name
//! seeds = "1..=20"
//! needs = "basics"
//! ```
//!
//! Keys that belong to suites are read here. All others are options of `swelkie test`:
//! they are kept with their places, and whoever knows those options reads them.

use std::ops::Range;
use std::time::Duration;

use swelkie_checkers::Validity;
use swelkie_protocol::text::mistake::{Mistake, Source};
use swelkie_protocol::text::toml::{
    DeTable, DeValue, Item, Spanned, TomlReader, unknown_key, whole,
};
use swelkie_protocol::text::{closest, either};
use swelkie_protocol::units::{Unit, parse_duration};

use super::{Expectation, Seeds};

/// A suite file as it was read.
#[derive(Clone, Debug, Default)]
pub struct File<'t> {
    /// Its text, for messages about what is read later.
    pub source: Source,
    /// What the suite is called.
    pub name: Option<String>,
    /// How long all of it may take.
    pub budget: Option<Duration>,
    /// The first seed of rungs that name none.
    pub seed: Option<u64>,
    /// What holds for every rung that does not say otherwise.
    pub defaults: RungBlock<'t>,
    /// The rungs, in the order of the file.
    pub rungs: Vec<RungBlock<'t>>,
}

/// A rung, or what all rungs have in common.
#[derive(Clone, Debug, Default)]
pub struct RungBlock<'t> {
    /// Where it begins.
    pub span: Range<usize>,
    /// Its name; the defaults have none.
    pub name: Option<Spanned<String>>,
    /// With which seeds it is played.
    pub seeds: Option<SeedsAsked>,
    /// How often with each.
    pub repeat: Option<u32>,
    /// What is expected.
    pub expect: Option<Expectation>,
    /// The rung that must have passed before.
    pub needs: Option<Spanned<String>>,
    /// How long it may take.
    pub budget: Option<Duration>,
    /// Options of `swelkie test`.
    pub options: DeTable<'t>,
}

impl RungBlock<'_> {
    /// Its name.
    #[must_use]
    pub fn called(&self) -> &str {
        self.name.as_ref().map_or("", |name| name.get_ref())
    }
}

/// Seeds as a file asks for them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SeedsAsked {
    /// These.
    These(Seeds),
    /// So many, from the base seed on.
    Count(u64),
}

/// Reads a suite file. `name` is what messages call it.
///
/// What is wrong, as far as it can be seen without knowing the options of a test, comes
/// with what could be read.
#[must_use]
pub fn parse<'t>(name: &str, text: &'t str) -> (File<'t>, Vec<Mistake>) {
    let mut file = File {
        source: Source::new(name, text),
        ..File::default()
    };
    let mut toml = TomlReader::default();
    read(&mut toml, text, &mut file);
    (file, toml.mistakes)
}

fn read<'t>(toml: &mut TomlReader, text: &'t str, file: &mut File<'t>) -> Option<()> {
    let root = toml.document(text)?;
    let top = toml.table(&root, "the file", &["suite", "defaults", "rung"])?;
    let suite = top
        .get("suite")
        .and_then(|suite| toml.entries(suite, "[suite]"));
    for (key, value) in suite.into_iter().flatten() {
        match key.get_ref().as_ref() {
            "name" => file.name = toml.text(value, "name").map(Spanned::into_inner),
            "budget" => file.budget = budget(toml, value),
            "seed" => file.seed = toml.whole(value, "seed", 0),
            _ => {
                let mistake = unknown_key(key, "[suite]", &SUITE.map(|row| row.0));
                toml.wrong(mistake.or_help("what holds for every rung stands under [defaults]"));
            }
        }
    }
    if let Some(defaults) = top.get("defaults") {
        file.defaults = block(toml, defaults, "[defaults]");
    }
    for table in top
        .get("rung")
        .map_or(&[][..], |all| toml.tables(all, "[[rung]]"))
    {
        let rung = block(toml, table, "[[rung]]");
        check(toml, &rung, &file.rungs);
        file.rungs.push(rung);
    }
    if file.rungs.is_empty() && toml.mistakes.is_empty() {
        toml.wrong(Mistake::of(
            0..0,
            "there is no rung, expected a table [[rung]] for each",
        ));
    }
    Some(())
}

fn block<'t>(toml: &mut TomlReader, table: &Item<'t>, what: &str) -> RungBlock<'t> {
    let mut block = RungBlock {
        span: table.span(),
        ..RungBlock::default()
    };
    for (key, value) in toml.entries(table, what).into_iter().flatten() {
        match key.get_ref().as_ref() {
            "name" => block.name = toml.text(value, "name"),
            "needs" => block.needs = toml.text(value, "needs"),
            "seeds" => match seeds(value) {
                Ok(seeds) => block.seeds = Some(seeds),
                Err(why) => toml.wrong(Mistake::of(value.span(), why)),
            },
            "repeat" => match whole(value).map(u32::try_from) {
                Some(Ok(count @ 1..)) => block.repeat = Some(count),
                _ => toml.wrong(Mistake::of(
                    value.span(),
                    "`repeat` counts runs, expected a number from 1",
                )),
            },
            "expect" => block.expect = expectation(toml, value),
            "budget" => block.budget = budget(toml, value),
            _ => drop(block.options.insert(key.clone(), value.clone())),
        }
    }
    block
}

/// Whether a rung has a name of its own, and needs one that stands above.
fn check(toml: &mut TomlReader, rung: &RungBlock, above: &[RungBlock]) {
    let names = || above.iter().map(RungBlock::called);
    match &rung.name {
        None => {
            let mistake = Mistake::at(rung.span.clone(), "this rung has no name");
            toml.wrong(mistake.label("expected `name`, such as name = \"partition\""));
        }
        Some(name) if names().any(|other| other == name.get_ref()) => {
            let title = format!("two rungs are called `{}`", name.get_ref());
            toml.wrong(Mistake::at(name.span(), title).label("expected a name of its own"));
        }
        Some(_) => {}
    }
    if let Some(needs) = &rung.needs
        && !names().any(|name| name == needs.get_ref())
    {
        let title = format!("there is no rung `{}` above this one", needs.get_ref());
        let guess = closest(needs.get_ref(), names());
        let guess = guess.map(|name| format!("did you mean \"{name}\"?"));
        let label = match above {
            [] => "expected a rung above this one, and this is the first".to_owned(),
            _ => format!("expected {}", either(names(), "\"")),
        };
        let mistake = Mistake::at(needs.span(), title).label(label);
        toml.wrong(mistake.maybe_help(guess));
    }
}

fn budget(toml: &mut TomlReader, value: &Item) -> Option<Duration> {
    let time = toml.quantity(value, "budget", r#""5m""#, |text| {
        parse_duration(text, Some(Unit::Seconds))
    })?;
    if time.is_zero() {
        let why = r#"no run would begin, expected a duration such as "30s" or "5m""#;
        toml.wrong(Mistake::of(value.span(), why));
    }
    Some(time)
}

/// `"invalid"`, or `{ validity = "invalid", kind = "lost" }`
fn expectation(toml: &mut TomlReader, value: &Item) -> Option<Expectation> {
    let (mut verdict, mut kinds) = (Some(value), Vec::new());
    if value.get_ref().is_table() {
        let table = toml.table(value, "`expect`", &["validity", "kind"])?;
        verdict = table.get("validity");
        let kind = table.get("kind");
        let listed = kind.map(|kind| {
            kind.get_ref()
                .as_array()
                .map_or(std::slice::from_ref(kind), |all| all)
        });
        kinds.extend(
            listed
                .into_iter()
                .flatten()
                .filter_map(|kind| toml.text(kind, "kind")),
        );
    }
    let word = |verdict| toml.word(verdict, "verdict", &["valid", "invalid", "unknown"]);
    let validity = match verdict.map_or(Some("invalid"), word)? {
        "valid" => Validity::Valid,
        "invalid" => Validity::Invalid,
        _ => Validity::Unknown,
    };
    if validity == Validity::Valid && !kinds.is_empty() {
        let why = r#"a valid run has no evidence, expected validity = "invalid" beside a kind"#;
        toml.wrong(Mistake::of(value.span(), why));
    }
    let kinds = kinds.into_iter().map(Spanned::into_inner).collect();
    Some(Expectation { validity, kinds })
}

fn seeds(value: &Item) -> Result<SeedsAsked, &'static str> {
    let asked = match value.get_ref() {
        DeValue::String(text) => range(text).map(|(first, count)| {
            SeedsAsked::These(Seeds::From {
                first,
                count: Some(count),
                during: None,
            })
        }),
        DeValue::Array(list) if !list.is_empty() => {
            let seeds: Option<Vec<u64>> = list.iter().map(whole).collect();
            let twice = |seeds: &[u64]| (1..seeds.len()).any(|at| seeds[..at].contains(&seeds[at]));
            if seeds.as_deref().is_some_and(twice) {
                return Err(
                    "a seed is named twice, expected repeat = 2 to play each more than once",
                );
            }
            seeds.map(|seeds| SeedsAsked::These(Seeds::List(seeds)))
        }
        _ => whole(value)
            .filter(|&count| count > 0)
            .map(SeedsAsked::Count),
    };
    asked.ok_or("these are no seeds, expected [1, 2, 3], \"1..=20\" (with 20), or how many")
}

/// `1..=20`, `1..21`: the first and how many.
fn range(text: &str) -> Option<(u64, u64)> {
    let (first, last) = text.split_once("..")?;
    let (last, more) = match last.strip_prefix('=') {
        Some(last) => (last, 1),
        None => (last, 0),
    };
    let number = |text: &str| text.trim().parse::<u64>().ok();
    let (first, last) = (number(first)?, number(last)?);
    let count = last.checked_sub(first)?.checked_add(more)?;
    (count > 0).then_some((first, count))
}

/// The keys of `[suite]`.
pub const SUITE: [(&str, &str); 3] = [
    ("name", "what the suite is called, in reports"),
    ("budget", "how long all of it may take: \"5m\""),
    (
        "seed",
        "the first seed of rungs that name none; drawn anew each time without it",
    ),
];

/// The keys of a rung that are no options of `swelkie test`.
pub const RUNG: [(&str, &str); 6] = [
    (
        "name",
        "what the rung is called; every rung has a name of its own",
    ),
    (
        "seeds",
        "[1, 2, 3], \"1..=20\", or how many from the base seed on",
    ),
    ("repeat", "how often each seed is played"),
    (
        "expect",
        "\"valid\", \"invalid\", \"unknown\", or { validity = \"invalid\", kind = \"lost\" }",
    ),
    (
        "needs",
        "the rung above that must have passed, or this one is skipped",
    ),
    ("budget", "how long the rung may take: \"1m\""),
];
