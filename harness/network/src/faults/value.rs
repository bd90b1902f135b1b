//! Reads values of a schedule file: one function for each thing that can stand
//! behind a key. Each says what it expected when it finds something else.

use std::time::Duration;

use swelkie_protocol::text::mistake::Mistake;
use swelkie_protocol::text::toml::{
    DeString, DeTable, DeValue, Item, Spanned, TomlReader, unknown_key,
};
use swelkie_protocol::text::{closest, either};
use swelkie_protocol::units::{parse_duration, parse_fraction, parse_rate};

use super::file::{NameList, Word};
use super::kinds::{FaultEffect, FaultKind, Quantity};
use super::spec::{self, TableKey};
use crate::Latency;

/// A table of the file whose keys are known.
pub(super) struct KnownTable<'v> {
    table: &'v DeTable<'v>,
    keys: Vec<TableKey>,
}

impl<'v> KnownTable<'v> {
    /// The value of a key.
    ///
    /// # Panics
    /// If the table's vocabulary does not have the key.
    pub(super) fn get(&self, key: &str) -> Option<&'v Item<'v>> {
        assert!(
            self.keys.iter().any(|known| known.name == key),
            "the reader asks for `{key}`, which is not in the vocabulary"
        );
        self.table.get(key)
    }

    /// The place of a key.
    pub(super) fn key_span(&self, key: &str) -> Option<std::ops::Range<usize>> {
        self.table.get_key_value(key).map(|(key, _)| key.span())
    }
}

/// Reads what only schedules have.
#[derive(Default)]
pub(super) struct ScheduleReader {
    pub(super) toml: TomlReader,
}

impl ScheduleReader {
    /// A table with these keys; unknown and missing ones are mistakes. `what` it is
    /// stands in messages: `[network]`.
    pub(super) fn table<'v>(
        &mut self,
        value: &'v Item<'v>,
        what: &str,
        keys: &[TableKey],
    ) -> Option<KnownTable<'v>> {
        let table = self.toml.entries(value, what)?;
        let meant = self.check_keys(table, what, keys);
        let missing = |key: &&TableKey| {
            key.required && !table.contains_key(key.name) && !meant.contains(&key.name)
        };
        for key in keys.iter().filter(missing) {
            let title = format!("{what} lacks `{}`", key.name);
            let help = format!("add {} = {}", key.name, example(key.value));
            self.toml.wrong(
                Mistake::at(value.span(), title)
                    .label(lower(key.doc))
                    .help(help),
            );
        }
        Some(KnownTable {
            table,
            keys: keys.to_vec(),
        })
    }

    /// Names the keys that do not belong here; gives back what they probably mean.
    fn check_keys(&mut self, table: &DeTable, what: &str, keys: &[TableKey]) -> Vec<&'static str> {
        let mut guesses = Vec::new();
        for key in table.keys() {
            let name: &str = key.get_ref();
            if keys.iter().any(|known| known.name == name) {
                continue;
            }
            if let Some(mistake) = misplaced(key, what, keys) {
                self.toml.wrong(mistake);
                continue;
            }
            let names = || keys.iter().map(|known| known.name);
            let meant = closest(name, names())
                .or_else(|| spec::synonym(name).filter(|meant| names().any(|n| n == *meant)));
            guesses.extend(meant);
            let help = match (name, meant) {
                ("latency-dist" | "latency-sd" | "latency-alpha", Some(_)) => Some(
                    r#"write latency = "100ms exponential", or "100ms normal sd=20ms""#.to_owned(),
                ),
                (_, Some(meant)) => Some(format!("did you mean `{meant}`?")),
                _ => None,
            };
            let known: Vec<_> = names().collect();
            self.toml
                .wrong(unknown_key(key, what, &known).maybe_help(help));
        }
        guesses
    }

    pub(super) fn duration(&mut self, value: &Item, key: &str) -> Option<Duration> {
        self.toml
            .quantity(value, key, example(spec::Value::Duration), |text| {
                parse_duration(text, None)
            })
    }

    pub(super) fn probability(&mut self, value: &Item, key: &str) -> Option<f64> {
        self.toml
            .quantity(value, key, example(spec::Value::Probability), |text| {
                parse_fraction(text, false)
            })
    }

    pub(super) fn rate(&mut self, value: &Item, key: &str) -> Option<f64> {
        self.toml
            .quantity(value, key, example(spec::Value::Rate), parse_rate)
    }

    /// `"100ms"`, `"100ms exponential"`
    pub(super) fn latency(&mut self, value: &Item, key: &str) -> Option<Latency> {
        self.toml
            .quantity(value, key, example(spec::Value::Latency), |text| {
                Latency::parse(text, None)
            })
    }

    /// What a fault of this kind does, by the kind's keys in a table.
    pub(super) fn effect(&mut self, kind: FaultKind, table: &KnownTable) -> Option<FaultEffect> {
        let mut effect = kind.usual();
        let keys = kind.keys().iter();
        let set: Vec<_> = keys
            .zip(effect.parts().1)
            .map(|(key, part)| match table.get(key.name) {
                None if !key.required => Some(()),
                value => self.set(part, value?, key.name),
            })
            .collect();
        set.into_iter().collect::<Option<()>>().map(|()| effect)
    }

    /// The same as a value: `"25%"`, `{ probability = "10%", delay = "50ms" }`
    pub(super) fn setting(&mut self, kind: FaultKind, value: &Item) -> Option<FaultEffect> {
        if kind.keys().len() > 1 {
            let table = self.table(value, &format!("`{kind}`"), kind.keys())?;
            return self.effect(kind, &table);
        }
        let mut effect = kind.usual();
        let parts = effect.parts().1;
        let set = parts
            .into_iter()
            .map(|part| self.set(part, value, kind.name()));
        set.collect::<Option<()>>().map(|()| effect)
    }

    fn set(&mut self, part: Quantity, value: &Item, key: &str) -> Option<()> {
        match part {
            Quantity::Share(share) => *share = self.probability(value, key)?,
            Quantity::Latency(latency) => *latency = self.latency(value, key)?,
            Quantity::Rate(rate) => *rate = self.rate(value, key)?,
            Quantity::Span(span) => *span = self.duration(value, key)?,
        }
        Some(())
    }

    pub(super) fn kind(&mut self, value: &Item) -> Option<FaultKind> {
        let names = FaultKind::ALL.map(FaultKind::name);
        self.toml
            .word(value, "kind", &names)
            .and_then(FaultKind::parse)
    }

    pub(super) fn random_word(&mut self, value: &Item) -> Option<Word> {
        let names = Word::ALL.map(Word::name);
        self.toml
            .word(value, "word for random targets", &names)
            .and_then(Word::parse)
    }

    /// The elements of a list; a single value is a list of itself if `or_one`.
    pub(super) fn list<'v>(
        &mut self,
        value: &'v Item<'v>,
        key: &str,
        kind: spec::Value,
        or_one: bool,
    ) -> Option<&'v [Item<'v>]> {
        match value.get_ref() {
            DeValue::Array(array) => Some(array),
            DeValue::String(_) if or_one => Some(std::slice::from_ref(value)),
            _ => {
                self.toml.unexpected(
                    value,
                    &format!("`{key}`"),
                    &format!("a list such as {}", example(kind)),
                );
                None
            }
        }
    }

    /// A list of names.
    pub(super) fn names_list(&mut self, value: &Item, key: &str) -> Option<Vec<Spanned<String>>> {
        let list = self.list(value, key, spec::Value::List, false)?;
        let mut names = Vec::new();
        for element in list {
            names.push(self.toml.text(element, key));
        }
        names.into_iter().collect()
    }

    /// A name, a word, or a list of names.
    pub(super) fn names(&mut self, value: &Item, key: &str) -> Option<Spanned<NameList>> {
        let names = match value.get_ref() {
            DeValue::String(text) => NameList::One(text.to_string()),
            DeValue::Array(array)
                if array.iter().any(|e| e.get_ref().is_array()) && key == "targets" =>
            {
                let mistake = Mistake::at(value.span(), "`targets` is one set, not several sides")
                    .label("expected names, or a word such as \"majority\"")
                    .help(r#"write sides = [["n0"], ["n1", "n2"]]"#);
                self.toml.wrong(mistake);
                return None;
            }
            DeValue::Array(_) => NameList::List(self.names_list(value, key)?),
            _ => {
                let expected =
                    r#"names such as "n0" or ["n0", "n1"], or a word such as "majority""#;
                self.toml.unexpected(value, &format!("`{key}`"), expected);
                return None;
            }
        };
        Some(Spanned::new(value.span(), names))
    }
}

/// A key that other kinds of faults have is not unknown, but in the wrong place.
fn misplaced(key: &Spanned<DeString>, what: &str, keys: &[TableKey]) -> Option<Mistake> {
    if !keys.iter().any(|known| known.name == "kind") {
        return None;
    }
    let name: &str = key.get_ref();
    let has = |kind: &FaultKind| spec::fault_keys(*kind).iter().any(|key| key.name == name);
    let kinds: Vec<FaultKind> = FaultKind::ALL.into_iter().filter(has).collect();
    if kinds.is_empty() {
        return None;
    }
    let help = match (name, keys.iter().any(|known| known.name == "from")) {
        ("from" | "to", _) if what.contains("partition") => {
            Some("kind = \"one-way\" cuts one direction; `between` cuts both")
        }
        ("targets" | "between" | "sides", true) => Some("write `from` or `to`, or both"),
        ("for", _) => {
            Some("a restart is over at once; kind = \"kill\" keeps nodes down for a while")
        }
        _ => None,
    };
    let title = format!("`{name}` does not belong to {what}");
    let kinds = kinds.iter().map(|kind| kind.name());
    let label = format!("it is for {}", either(kinds, ""));
    Some(
        Mistake::at(key.span(), title)
            .label(label)
            .maybe_help(help.map(str::to_owned)),
    )
}

/// A value as it could stand in a file.
pub(super) fn example(value: spec::Value) -> &'static str {
    use spec::Value;
    match value {
        Value::Duration => r#""5s""#,
        Value::Probability => r#""25%""#,
        Value::Rate => r#""1MB/s""#,
        Value::Latency => r#""100ms""#,
        Value::Setting(kind) => match kind.keys() {
            [key] => example(key.value),
            [ahead, _] if ahead.value == Value::Duration => r#"{ ahead = "5s", drift = "1%" }"#,
            _ => r#"{ probability = "25%", delay = "100ms" }"#,
        },
        Value::Names => r#""one""#,
        Value::List => r#"["n0", "n1"]"#,
        Value::Pair => r#"["n0", ["n1", "n2"]]"#,
        Value::Sides => r#"[["n0"], ["n1", "n2"]]"#,
        Value::Deaf => r#"{ n0 = ["n1", "n2"] }"#,
        Value::Flag => "true",
        Value::Text => r#""first cut""#,
        Value::Kind => r#""partition""#,
        Value::Kinds => r#"["partition", "kill"]"#,
        Value::Words => r#"["one", "majority"]"#,
        Value::Links | Value::Network | Value::Groups | Value::Faults | Value::Random => "…",
    }
}

/// A doc sentence as a label.
fn lower(sentence: &str) -> String {
    let mut chars = sentence.trim_end_matches('.').chars();
    let first = chars.next().map(|c| c.to_lowercase().to_string());
    first.unwrap_or_default() + chars.as_str()
}
