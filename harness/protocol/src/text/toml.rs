//! The one reader of the TOML that people write: schedules, suites, experiments.
//!
//! Contract: each function of [`TomlReader`] gives what was asked for, or notes a [`Mistake`] at
//! its place and gives nothing. So reading goes on, and a file's mistakes are told together; serde
//! would stop at the first, and cannot take its keys from a table of fault kinds or of flags.

pub use toml::Spanned;
pub use toml::de::{DeString, DeTable, DeValue};

use crate::text::mistake::Mistake;
use crate::text::{closest, either};
use crate::units::UnitError;

/// A value of a file, with its place.
pub type Item<'v> = Spanned<DeValue<'v>>;

/// Collects what is wrong. See the module.
#[derive(Default)]
pub struct TomlReader {
    /// So far.
    pub mistakes: Vec<Mistake>,
}

impl TomlReader {
    /// Notes a mistake.
    pub fn wrong(&mut self, mistake: Mistake) {
        self.mistakes.push(mistake);
    }

    /// The table that a whole file is.
    pub fn document<'v>(&mut self, text: &'v str) -> Option<Item<'v>> {
        let parsed = DeTable::parse(text).map_err(|error| self.wrong(syntax(&error, text)));
        parsed
            .ok()
            .map(|all| Spanned::new(all.span(), DeValue::Table(all.into_inner())))
    }

    /// A table with any keys. `what` it is stands in messages: `[network]`.
    pub fn entries<'a, 'v>(&mut self, value: &'a Item<'v>, what: &str) -> Option<&'a DeTable<'v>> {
        let table = value.get_ref().as_table();
        if table.is_none() {
            self.unexpected(value, what, "a table: keys with their values");
        }
        table
    }

    /// A table in which any other key than these is a mistake.
    pub fn table<'a, 'v>(
        &mut self,
        value: &'a Item<'v>,
        what: &str,
        known: &[&str],
    ) -> Option<&'a DeTable<'v>> {
        let table = self.entries(value, what)?;
        for key in table.keys() {
            if !known.contains(&key.get_ref().as_ref()) {
                self.wrong(unknown_key(key, what, known));
            }
        }
        Some(table)
    }

    /// An array of tables.
    pub fn tables<'a, 'v>(&mut self, value: &'a Item<'v>, header: &str) -> &'a [Item<'v>] {
        if let DeValue::Array(array) = value.get_ref() {
            return array;
        }
        let title = format!("{header} needs two pairs of brackets");
        let label = "there can be many of them";
        self.wrong(
            Mistake::at(value.span(), title)
                .label(label)
                .help(format!("write {header}")),
        );
        &[]
    }

    /// True or false.
    pub fn flag(&mut self, value: &Item, key: &str) -> Option<bool> {
        if let DeValue::Boolean(flag) = value.get_ref() {
            return Some(*flag);
        }
        self.unexpected(
            value,
            &format!("`{key}`"),
            "true or false, without quotation marks",
        );
        None
    }

    /// A text.
    pub fn text(&mut self, value: &Item, key: &str) -> Option<Spanned<String>> {
        let DeValue::String(text) = value.get_ref() else {
            self.unexpected(value, &format!("`{key}`"), "a text in quotation marks");
            return None;
        };
        Some(Spanned::new(value.span(), text.to_string()))
    }

    /// One of these words; `key` says what they are.
    pub fn word<'w>(&mut self, value: &Item, key: &str, words: &[&'w str]) -> Option<&'w str> {
        let expected = either(words.iter().copied(), "\"");
        let Some(text) = value.get_ref().as_str() else {
            self.unexpected(value, &format!("a {key}"), &expected);
            return None;
        };
        let found = words.iter().find(|word| **word == text);
        if found.is_none() {
            let title = format!("{text:?} is not a {key}");
            let meant = closest(text, words.iter().copied());
            let mistake = Mistake::at(value.span(), title)
                .label(format!("expected {expected}"))
                .maybe_help(meant.map(|word| format!("did you mean {word:?}?")));
            self.wrong(mistake);
        }
        found.copied()
    }

    /// A whole number, `least` or more.
    pub fn whole(&mut self, value: &Item, key: &str, least: u64) -> Option<u64> {
        let number = whole(value).filter(|&number| number >= least);
        if number.is_none() {
            let mistake = Mistake::at(value.span(), format!("`{key}` cannot be this"));
            self.wrong(mistake.label(format!("expected a whole number from {least}")));
        }
        number
    }

    /// A text or a number, or lists of such, none of them empty.
    /// True and false are `yes` and `no`.
    pub fn scalars(&mut self, value: &Item, key: &str) -> Vec<Spanned<String>> {
        let mut all = Vec::new();
        let list = value.get_ref().as_array();
        let list = list.map_or(std::slice::from_ref(value), |list| list);
        if list.is_empty() {
            self.wrong(
                Mistake::at(value.span(), format!("`{key}` is empty"))
                    .label("expected a value at least"),
            );
        }
        for item in list {
            let flag = item
                .get_ref()
                .as_bool()
                .map(|flag| if flag { "yes" } else { "no" });
            match scalar(item).or(flag.map(str::to_owned)) {
                Some(text) => all.push(Spanned::new(item.span(), text)),
                None if item.get_ref().is_array() => all.extend(self.scalars(item, key)),
                None => self.unexpected(item, &format!("`{key}`"), "a text or a number"),
            }
        }
        all
    }

    /// A quantity with a unit; a bare number gets the unit parser's own words.
    pub fn quantity<T>(
        &mut self,
        value: &Item,
        key: &str,
        example: &str,
        parse: fn(&str) -> Result<T, UnitError>,
    ) -> Option<T> {
        let Some(text) = scalar(value) else {
            self.unexpected(
                value,
                &format!("`{key}`"),
                &format!("a text such as {example}"),
            );
            return None;
        };
        let error = match parse(&text) {
            Ok(quantity) => return Some(quantity),
            Err(error) => error,
        };
        let help = error
            .suggestion
            .map(|meant| format!("write {key} = {meant}"));
        let mistake = Mistake::at(value.span(), format!("`{key}`: {}", error.problem))
            .label(format!("expected {}", error.expected))
            .maybe_help(help);
        self.wrong(mistake);
        None
    }

    /// Notes that a value is of the wrong type.
    pub fn unexpected(&mut self, value: &Item, what: &str, expected: &str) {
        let found = match value.get_ref() {
            DeValue::String(_) => "a text",
            DeValue::Integer(_) | DeValue::Float(_) => "a number",
            DeValue::Boolean(_) => "true or false",
            DeValue::Datetime(_) => "a date or a time of day",
            DeValue::Array(_) => "a list",
            DeValue::Table(_) => "a table",
        };
        let title = format!("{what} cannot be {found}");
        self.wrong(Mistake::at(value.span(), title).label(format!("expected {expected}")));
    }
}

/// A text, or a number as text.
#[must_use]
pub fn scalar(value: &Item) -> Option<String> {
    match value.get_ref() {
        DeValue::String(text) => Some(text.to_string()),
        DeValue::Integer(number) => {
            Some(whole(value).map_or_else(|| number.to_string(), |whole| whole.to_string()))
        }
        DeValue::Float(number) => Some(number.as_str().parse::<f64>().ok()?.to_string()),
        _ => None,
    }
}

/// A whole number from 0.
#[must_use]
pub fn whole(value: &Item) -> Option<u64> {
    let number = value.get_ref().as_integer()?;
    u64::from_str_radix(number.as_str(), number.radix()).ok()
}

/// A key that is none of those `known` in `what`.
#[must_use]
pub fn unknown_key(key: &Spanned<DeString>, what: &str, known: &[&str]) -> Mistake {
    /// More than so many are no help to read.
    const LISTED: usize = 24;
    let (name, names) = (key.get_ref(), known.iter().copied());
    let label = match known.len() {
        ..=LISTED => format!("expected {}", either(names.clone(), "`")),
        _ => "no such key".to_owned(),
    };
    let title = format!("unknown key `{}` in {what}", name.escape_debug());
    let guess = closest(name, names).map(|meant| format!("did you mean `{meant}`?"));
    Mistake::at(key.span(), title)
        .label(label)
        .maybe_help(guess)
}

/// What the TOML parser says, with a word on the slip everyone makes: `at = 5s`.
fn syntax(error: &toml::de::Error, text: &str) -> Mistake {
    let span = error.span().unwrap_or(0..0);
    let message = error.message();
    let value: String = text[span.start.min(text.len())..]
        .chars()
        .take_while(|c| c.is_ascii_alphanumeric() || ".%/-_".contains(*c))
        .collect();
    let mistake = Mistake::at(span, "this is not TOML").label(message);
    if message.contains("must be quoted") && !value.is_empty() {
        return mistake.help(format!(
            "write \"{value}\": values with a unit, names and words stand in quotation marks"
        ));
    }
    mistake
}
