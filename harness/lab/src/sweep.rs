//! The numbers that an experiment can *sweep*, which means that it tries several values for them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use swelkie_nodes::registry::{Kind, ParsedSpec, assignments};

use crate::cell::Cell;
use crate::experiment::parameter_label;
use crate::measure::Metric;

/// The quantity that an experiment's key `x` puts on the x axis of its charts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum XAxis {
    /// The name of a condition, a strategy parameter or a variable.
    Setting(String),
    /// A measured quantity.
    Metric(Metric),
}

/// A condition or strategy parameter whose value is a number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Number {
    /// The name of the setting, as in the header of a table.
    pub(crate) name: String,
    /// The name in the strategy's spec, if the setting is a parameter.
    pub(crate) parameter: Option<String>,
    /// The variable of `vary` from which the number comes.
    pub(crate) variable: Option<String>,
    /// The value in millionths of the unit. Unlike a float, an integer is read back exactly.
    pub(crate) millionths: u64,
    pub(crate) unit: Unit,
    /// `true` if the experiment leaves the setting out. Such a number has a place on an axis, but
    /// is no reason to draw that axis.
    pub(crate) is_default: bool,
}

/// The unit of a setting, which decides the scale of its axis.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Unit {
    Count,
    Nodes,
    Percent,
    Milliseconds,
    Bytes,
    MegabytesPerSecond,
}

impl Number {
    fn new(name: &str, (value, unit): (f64, Unit)) -> Number {
        Number {
            name: name.to_owned(),
            parameter: None,
            variable: None,
            millionths: (value * 1e6).round() as u64,
            unit,
            is_default: false,
        }
    }

    pub(crate) fn value(&self) -> f64 {
        self.millionths as f64 / 1e6
    }

    /// Returns the names by which the key `x` can refer to this number. A default has none.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        [self.name.as_str()]
            .into_iter()
            .chain(self.variable.as_deref())
            .filter(|_| !self.is_default)
    }
}

fn milliseconds(duration: Duration) -> (f64, Unit) {
    (duration.as_secs_f64() * 1e3, Unit::Milliseconds)
}

fn percent(fraction: f64) -> (f64, Unit) {
    (fraction * 100.0, Unit::Percent)
}

/// Returns the numbers of a valid `cell`. `template` is the strategy as written, with its variables
/// in braces.
pub(crate) fn numbers(cell: &Cell, template: &str) -> Vec<Number> {
    let mut numbers = vec![Number::new("nodes", (cell.nodes.into(), Unit::Nodes))];
    let conditions = [
        ("latency", milliseconds(cell.latency.mean)),
        ("loss", percent(cell.loss)),
        ("immune", percent(cell.immune)),
        ("immune-hubs", percent(cell.immune_hubs)),
        ("payload", (cell.payload.into(), Unit::Bytes)),
        ("broadcasts", (cell.broadcasts.into(), Unit::Count)),
        ("every", milliseconds(cell.every)),
        ("start", milliseconds(cell.start)),
        ("horizon", milliseconds(cell.horizon)),
        ("round", milliseconds(cell.round)),
    ];
    let uplink = cell
        .uplink
        .map(|rate| ("uplink", (rate / 1e6, Unit::MegabytesPerSecond)));
    let idle = cell.idle.map(|time| ("idle", milliseconds(time)));
    for (name, quantity) in conditions.into_iter().chain(uplink).chain(idle) {
        numbers.push(Number {
            is_default: !cell.sets(name),
            ..Number::new(name, quantity)
        });
    }

    let ParsedSpec { entry, settings } = cell.parsed_strategy();
    for parameter in entry.parameters {
        let name = parameter.name;
        let quantity = match parameter.kind {
            Kind::Count | Kind::Peers | Kind::Number => (settings.number(name) as f64, Unit::Count),
            Kind::Fraction => percent(settings.fraction(name)),
            Kind::Duration => milliseconds(settings.duration(name)),
            Kind::Period => match settings.period(name) {
                Some(period) => milliseconds(period),
                None => continue,
            },
            Kind::Choice(_) => continue,
        };

        // Skip a default that is not in force. Zero turns a parameter off, and a share or a
        // probability replaces the fanout.
        let is_default = !settings.is_given(name);
        let is_replaced =
            name == "fanout" && (settings.is_given("share") || settings.is_given("probability"));
        if is_default && (quantity.0 == 0.0 || is_replaced) {
            continue;
        }

        let variable = assignments(template)
            .find(|&(written, _)| written == name)
            .and_then(|(_, value)| value?.split(['{', '}']).nth(1));
        numbers.push(Number {
            parameter: Some(name.to_owned()),
            variable: variable.map(str::to_owned),
            is_default,
            ..Number::new(&parameter_label(entry.name, name), quantity)
        });
    }
    numbers
}
