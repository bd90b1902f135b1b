//! What a built-in node says of itself: which parameters it takes, and what it promises.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use swelkie_protocol::units::{Unit, parse_duration, parse_fraction};

/// An error for parameters that are valid one by one, but that a node cannot run with.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ConfigError(String);

impl ConfigError {
    /// Creates an error from a message that names the parameters and says how to fix them.
    #[must_use]
    pub fn new(message: impl fmt::Display) -> ConfigError {
        ConfigError(message.to_string())
    }
}

/// A parameter of a built-in node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// Its name in specs.
    pub name: &'static str,
    /// What it takes.
    pub kind: Kind,
    /// Its value if it is not set, as in a spec.
    pub default: &'static str,
    /// What it means.
    pub summary: &'static str,
}

/// What a parameter takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A span of time above zero: `200ms`, `1.5s`; a bare number means milliseconds.
    Duration,
    /// A span of time above zero, or `never`.
    Period,
    /// A whole number from 1.
    Count,
    /// A whole number from 0.
    Number,
    /// A share in 0…1, `0.3` or `30%`.
    Share,
    /// One of these words.
    Choice(&'static [&'static str]),
}

/// What a node keeps its word under.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Promises {
    /// What it acknowledged reaches everybody as long as nothing goes wrong; otherwise with
    /// a probability.
    pub everybody: bool,
    /// It does although messages are lost or cut for a while.
    pub loss: bool,
    /// What it acknowledged survives its kill.
    pub kill: bool,
}

impl Promises {
    /// Everything.
    pub const ALL: Promises = Promises {
        everybody: true,
        loss: true,
        kill: true,
    };
    /// To reach everybody as long as nothing goes wrong.
    pub const CALM: Promises = Promises {
        everybody: true,
        loss: false,
        kill: false,
    };
    /// Nothing for sure.
    pub const CHANCE: Promises = Promises {
        everybody: false,
        loss: false,
        kill: false,
    };
}

/// The values of a node's parameters, defaults included. Asking for one that the entry
/// does not declare, or as another kind, is a programming error and panics.
#[derive(Clone, Debug)]
pub struct Settings(pub(crate) BTreeMap<&'static str, Setting>);

#[derive(Clone, Copy, Debug)]
pub(crate) enum Setting {
    Duration(Duration),
    Period(Option<Duration>),
    Number(usize),
    Share(f64),
    Choice(&'static str),
}

impl Settings {
    /// A [`Kind::Duration`].
    #[must_use]
    pub fn duration(&self, name: &str) -> Duration {
        match self.0.get(name) {
            Some(Setting::Duration(span)) => *span,
            _ => unreachable!("{name} is declared as a duration"),
        }
    }

    /// A [`Kind::Period`]; none is never.
    #[must_use]
    pub fn period(&self, name: &str) -> Option<Duration> {
        match self.0.get(name) {
            Some(Setting::Period(span)) => *span,
            _ => unreachable!("{name} is declared as a period"),
        }
    }

    /// A [`Kind::Count`] or a [`Kind::Number`].
    #[must_use]
    pub fn number(&self, name: &str) -> usize {
        match self.0.get(name) {
            Some(Setting::Number(number)) => *number,
            _ => unreachable!("{name} is declared as a number"),
        }
    }

    /// A [`Kind::Share`].
    #[must_use]
    pub fn share(&self, name: &str) -> f64 {
        match self.0.get(name) {
            Some(Setting::Share(share)) => *share,
            _ => unreachable!("{name} is declared as a share"),
        }
    }

    /// All values by name for programs: spans in milliseconds, `interval-ms`, of which never is
    /// infinitely many; shares from 0 to 1.
    pub fn plain(&self) -> impl Iterator<Item = (String, String)> {
        let millis = |span: Duration| (span.as_nanos() as f64 / 1e6).to_string();
        self.0.iter().map(move |(name, setting)| match setting {
            Setting::Duration(span) => (format!("{name}-ms"), millis(*span)),
            Setting::Period(span) => {
                let span = span.map_or("inf".to_owned(), millis);
                (format!("{name}-ms"), span)
            }
            Setting::Number(number) => ((*name).to_owned(), number.to_string()),
            Setting::Share(share) => ((*name).to_owned(), share.to_string()),
            Setting::Choice(word) => ((*name).to_owned(), (*word).to_owned()),
        })
    }

    /// The word of a [`Kind::Choice`].
    #[must_use]
    pub fn choice(&self, name: &str) -> &'static str {
        match self.0.get(name) {
            Some(Setting::Choice(word)) => word,
            _ => unreachable!("{name} is declared as a choice"),
        }
    }
}

impl Kind {
    pub(crate) fn read(self, text: &str) -> Option<Setting> {
        match self {
            Kind::Duration => duration(text).map(Setting::Duration),
            Kind::Period if text == "never" => Some(Setting::Period(None)),
            Kind::Period => duration(text).map(|span| Setting::Period(Some(span))),
            Kind::Count => text
                .parse()
                .ok()
                .filter(|&count| count > 0)
                .map(Setting::Number),
            Kind::Number => text.parse().ok().map(Setting::Number),
            Kind::Share => parse_fraction(text, true).ok().map(Setting::Share),
            Kind::Choice(words) => {
                let word = words.iter().find(|&&word| word == text);
                word.map(|word| Setting::Choice(word))
            }
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Kind::Duration => "a span of time above zero, like `200ms` or `1.5s`",
            Kind::Period => "a span of time above zero, like `200ms` or `1.5s`, or `never`",
            Kind::Count => "a whole number from 1",
            Kind::Number => "a whole number from 0",
            Kind::Share => "a share from 0 to 1, like `0.3` or `30%`",
            Kind::Choice(words) => return write!(f, "one of {}", words.join(", ")),
        })
    }
}

/// A span above zero; a bare number is in milliseconds.
fn duration(text: &str) -> Option<Duration> {
    let span = parse_duration(text, Some(Unit::Millis)).ok();
    span.filter(|span| !span.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spans_of_time_have_units_and_a_bare_number_means_milliseconds() {
        for (text, nanos) in [
            ("200", 200_000_000),
            ("1.5s", 1_500_000_000),
            ("50us", 50_000),
            ("1m30s", 90_000_000_000),
            ("1ns", 1),
        ] {
            assert_eq!(duration(text), Some(Duration::from_nanos(nanos)), "{text}");
        }
        for text in [
            "",
            "s",
            "-1s",
            "1e3",
            "inf",
            "nan",
            "0s",
            "1h30",
            "99999999999999s",
        ] {
            assert_eq!(duration(text), None, "{text:?}");
        }
    }
}
