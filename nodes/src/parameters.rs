//! The parameters and guarantees of nodes.
//!
//! A user sets parameters in a *spec*, such as `flood-retry:retry=50ms,batch=16`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::num::NonZeroUsize;
use std::time::Duration;

use swelkie_protocol::hierarchy::ShapeError;
use swelkie_protocol::units::{Unit, parse_duration, parse_fraction};

/// An error for parameters that are individually valid, but that a node cannot run with.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// A Bloom filter has more than 64 bits per value, so it is larger than a plain list of the
    /// values' 64-bit keys.
    #[error(
        "a filter with {0} bits per value is larger than the list of all keys: set `bits` to at \
         most 64, or use `full-set`"
    )]
    #[doc(hidden)]
    FilterTooLarge(usize),
    /// The team size or branching factor of a hierarchy is invalid.
    #[error(transparent)]
    #[doc(hidden)]
    Hierarchy(#[from] ShapeError),
    /// The `lifetime` of values does not exceed the `transit` time of one hop.
    #[error("values would expire on their first hop: set `lifetime` greater than `transit`")]
    #[doc(hidden)]
    LifetimeTooShort,
    /// `hunt`, which retries rejected calls, is set without `limit`, so no call is ever rejected.
    #[error("`hunt` applies only to rejected calls: also set `limit`")]
    #[doc(hidden)]
    HuntWithoutLimit,
    /// The size of a sample is given in more than one way.
    #[error("set only one of `fanout`, `share` and `probability`")]
    #[doc(hidden)]
    SeveralSampleSizes,
    /// A conflict between parameters, with a message for the user.
    #[error("{0}")]
    Other(String),
}

/// A parameter of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parameter {
    /// The name used in specs.
    pub name: &'static str,
    /// The type of the value.
    pub kind: Kind,
    /// The default value, written as in a spec.
    pub default: &'static str,
    /// A one-line description.
    pub summary: &'static str,
}

/// The type of a parameter's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// A positive duration, such as `200ms` or `1.5s`. A bare number is in milliseconds.
    Duration,
    /// A positive duration, or `never`.
    Period,
    /// A positive integer.
    Count,
    /// A positive number of peers. When `swelkie lab` searches for the smallest sufficient value of
    /// such a parameter, it tries no value beyond the size of the cluster.
    Peers,
    /// A non-negative integer.
    Number,
    /// A fraction from 0 to 1, such as `0.3` or `30%`.
    Fraction,
    /// One of the given keywords.
    Choice(&'static [&'static str]),
}

/// The conditions under which a node sends along the links of the topology.
///
/// Swelkie labels a result with a topology only if the node followed that topology. Otherwise it
/// says that the topology had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopologyUse {
    /// The node makes no claim.
    Undeclared,
    /// The node sends to its neighbors. It may also contact other nodes.
    Always,
    /// The node chooses its peers without regard to the topology.
    Never,
    /// The node's [`among`](crate::strategy::Among) parameter decides. Its default stays the same
    /// if the user names a topology, because the node's guarantees may depend on that default.
    ByParameter,
    /// The node's [`among`](crate::strategy::Among) parameter decides, and is `neighbors` by
    /// default if the user names a topology.
    WhenNamed,
}

/// The conditions under which a node with its default parameters guarantees delivery.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Guarantees {
    /// `true` if every acknowledged value reaches every node in a fault-free run, and `false` if
    /// delivery is only probabilistic.
    pub reaches_all: bool,
    /// `true` if delivery is also guaranteed despite message loss and temporary partitions.
    pub tolerates_loss: bool,
    /// `true` if delivery is also guaranteed when nodes are killed and restarted at any time. Storing
    /// values on disk is not enough, because a node misses the messages that arrive while it is down.
    pub survives_kill: bool,
}

impl Guarantees {
    /// Delivery is guaranteed despite loss, partitions and kills.
    pub const ALL: Guarantees = Guarantees {
        reaches_all: true,
        tolerates_loss: true,
        survives_kill: true,
    };
    /// Delivery is guaranteed only in fault-free runs.
    pub const FAULT_FREE: Guarantees = Guarantees {
        reaches_all: true,
        tolerates_loss: false,
        survives_kill: false,
    };
    /// Delivery is not guaranteed.
    pub const NONE: Guarantees = Guarantees {
        reaches_all: false,
        tolerates_loss: false,
        survives_kill: false,
    };
}

/// The values of a node's parameters, including defaults.
///
/// # Panics
/// The getters panic if the node does not declare the parameter, or declares it with another kind.
#[derive(Clone, Debug)]
pub struct Settings {
    pub(crate) values: BTreeMap<&'static str, Setting>,
    /// The parameters that the spec sets.
    pub(crate) given: BTreeSet<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Setting {
    Duration(Duration),
    Period(Option<Duration>),
    Number(usize),
    Fraction(f64),
    Choice(&'static str),
}

impl Settings {
    /// Returns `true` if the spec sets the parameter, even to its default.
    #[must_use]
    pub fn is_given(&self, name: &str) -> bool {
        self.given.contains(name)
    }

    /// Returns the value of a [`Kind::Duration`] parameter.
    #[must_use]
    #[track_caller]
    pub fn duration(&self, name: &str) -> Duration {
        match self.values.get(name) {
            Some(Setting::Duration(value)) => *value,
            _ => panic!("the parameter `{name}` is not declared as a duration"),
        }
    }

    /// Returns the value of a [`Kind::Period`] parameter, or `None` for `never`.
    #[must_use]
    #[track_caller]
    pub fn period(&self, name: &str) -> Option<Duration> {
        match self.values.get(name) {
            Some(Setting::Period(value)) => *value,
            _ => panic!("the parameter `{name}` is not declared as a period"),
        }
    }

    /// Returns the value of a [`Kind::Count`], [`Kind::Peers`] or [`Kind::Number`] parameter.
    #[must_use]
    #[track_caller]
    pub fn number(&self, name: &str) -> usize {
        match self.values.get(name) {
            Some(Setting::Number(number)) => *number,
            _ => panic!("the parameter `{name}` is not declared as a number"),
        }
    }

    /// Returns [`Settings::number`] as a `u32`, saturating at the maximum.
    #[must_use]
    #[track_caller]
    pub fn number_u32(&self, name: &str) -> u32 {
        u32::try_from(self.number(name)).unwrap_or(u32::MAX)
    }

    /// Returns the value of a [`Kind::Fraction`] parameter.
    #[must_use]
    #[track_caller]
    pub fn fraction(&self, name: &str) -> f64 {
        match self.values.get(name) {
            Some(Setting::Fraction(fraction)) => *fraction,
            _ => panic!("the parameter `{name}` is not declared as a fraction"),
        }
    }

    /// Returns the parameters that the spec sets, without units, for machine-readable output.
    /// Defaults are left out, because a parameter such as `share` can make them irrelevant.
    ///
    /// Durations are in milliseconds and get the suffix `-ms`, as in `interval-ms`. `never` becomes
    /// `inf`, and fractions range from 0 to 1.
    #[doc(hidden)]
    pub fn unitless(&self) -> impl Iterator<Item = (String, String)> {
        let given = self.values.iter().filter(|(name, _)| self.is_given(name));
        given.map(|(&name, &setting)| match setting {
            Setting::Duration(value) | Setting::Period(Some(value)) => {
                let millis = value.as_nanos() as f64 / 1e6;
                (format!("{name}-ms"), millis.to_string())
            }
            Setting::Period(None) => (format!("{name}-ms"), "inf".to_owned()),
            Setting::Number(number) => (name.to_owned(), number.to_string()),
            Setting::Fraction(fraction) => (name.to_owned(), fraction.to_string()),
            Setting::Choice(choice) => (name.to_owned(), choice.to_owned()),
        })
    }

    /// Returns the value of a [`Kind::Choice`] parameter.
    #[must_use]
    #[track_caller]
    pub fn choice(&self, name: &str) -> &'static str {
        match self.values.get(name) {
            Some(Setting::Choice(choice)) => choice,
            _ => panic!("the parameter `{name}` is not declared as a choice"),
        }
    }
}

impl Kind {
    /// Parses a value of this kind, or returns `None` if `text` is not one.
    pub(crate) fn parse(self, text: &str) -> Option<Setting> {
        let setting = match self {
            Kind::Duration => Setting::Duration(parse_positive_duration(text)?),
            Kind::Period if text == "never" => Setting::Period(None),
            Kind::Period => Setting::Period(Some(parse_positive_duration(text)?)),
            Kind::Count | Kind::Peers => Setting::Number(text.parse::<NonZeroUsize>().ok()?.get()),
            Kind::Number => Setting::Number(text.parse().ok()?),
            Kind::Fraction => Setting::Fraction(parse_fraction(text, true).ok()?),
            Kind::Choice(choices) => {
                // Accept the British spelling too, which is as common as ours.
                let respelled = text.replace("neighbour", "neighbor");
                let choice = choices
                    .iter()
                    .find(|&&choice| choice == text || choice == respelled)?;
                Setting::Choice(choice)
            }
        };
        Some(setting)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.write_str(match self {
            Kind::Duration => "a positive duration, such as `200ms` or `1.5s`",
            Kind::Period => "a positive duration, such as `200ms` or `1.5s`, or `never`",
            Kind::Count | Kind::Peers => "a positive integer",
            Kind::Number => "a non-negative integer",
            Kind::Fraction => "a fraction from 0 to 1, such as `0.3` or `30%`",
            Kind::Choice(choices) => return write!(f, "one of {}", choices.join(", ")),
        })
    }
}

/// Parses a positive duration. A bare number is in milliseconds.
fn parse_positive_duration(text: &str) -> Option<Duration> {
    let duration = parse_duration(text, Some(Unit::Millis)).ok()?;
    (!duration.is_zero()).then_some(duration)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_positive_durations() {
        for (text, nanos) in [
            ("200", 200_000_000),
            ("1.5s", 1_500_000_000),
            ("50us", 50_000),
            ("1m30s", 90_000_000_000),
            ("1ns", 1),
        ] {
            assert_eq!(
                parse_positive_duration(text),
                Some(Duration::from_nanos(nanos)),
                "{text}"
            );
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
            assert_eq!(parse_positive_duration(text), None, "{text:?}");
        }
    }
}
