//! Clock drift: its syntax, and the rule that a node's clocks keep advancing.

use std::borrow::Cow;
use std::time::Duration;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use swelkie_protocol::units::{
    NUMBER_PATTERN, deserialize_quantity, exact_fraction, parse_fraction,
};

use super::{Action, Fault, Participants, ProcessFault};

const EXPECTED: &str = r#"a percentage above -100% and up to 100%, such as "1%" or "-10%""#;

/// The total slowdown at which a clock counts as stopped, allowing for rounding errors.
const STOPPED: f64 = 1.0 - 1e-9;

/// The rate at which clocks gain time, written as `"1%"`, or lose it, written as `"-1%"`.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Drift(pub f64);

impl Drift {
    fn parse(text: &str) -> Result<Drift, String> {
        let Some(magnitude) = text.trim().strip_prefix('-') else {
            return parse_fraction(text, false)
                .map(Drift)
                .map_err(|error| error.to_string());
        };
        match parse_fraction(magnitude, false) {
            Ok(slowdown) if slowdown < STOPPED => Ok(Drift(-slowdown)),
            _ => Err(format!("invalid drift {text:?}; expected {EXPECTED}")),
        }
    }
}

impl std::fmt::Display for Drift {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result {
        let sign = if self.0 < 0.0 { "-" } else { "" };
        write!(f, "{sign}{}", exact_fraction(self.0.abs()))
    }
}

impl Serialize for Drift {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Drift {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_quantity(deserializer, EXPECTED, Drift::parse)
    }
}

impl JsonSchema for Drift {
    fn schema_name() -> Cow<'static, str> {
        "Drift".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "pattern": format!(r"^\s*-?{NUMBER_PATTERN}\s*%\s*$"),
            "examples": ["1%", "-10%"],
        })
    }
}

/// A clock fault with a negative drift.
struct SlowClock<'a> {
    fault: &'a Fault,
    /// The targets, or `None` if they are resolved during the run.
    nodes: Option<&'a [usize]>,
    /// The fraction by which clocks are slow if all activations of the fault overlap.
    slowdown: f64,
}

impl<'a> SlowClock<'a> {
    fn new(fault: &'a Fault) -> Option<SlowClock<'a>> {
        match &fault.action {
            Action::Process {
                nodes,
                fault: ProcessFault::Clock { drift, .. },
                ..
            } if *drift < 0.0 => Some(SlowClock {
                fault,
                nodes: fault.reactive.targets.is_none().then_some(nodes),
                slowdown: -drift * f64::from(fault.reactive.times()),
            }),
            _ => None,
        }
    }

    fn may_target(&self, node: usize) -> bool {
        self.nodes.is_none_or(|nodes| nodes.contains(&node))
    }
}

/// Finds a node whose clocks could stop or run backwards because negative drifts add up. Returns
/// the node's index and the faults involved.
///
/// A fault with a trigger is assumed to start at the worst time and on any node that it can target.
pub(crate) fn find_stopped_clock<'a>(
    faults: &'a [Fault],
    cluster: &Participants,
) -> Option<(usize, Vec<&'a Fault>)> {
    let slow: Vec<SlowClock> = faults.iter().filter_map(SlowClock::new).collect();
    slow.iter().find_map(|starting| {
        let is_active = |other: &&SlowClock| may_be_active(other.fault, starting.fault, faults);
        let active: Vec<&SlowClock> = slow.iter().filter(is_active).collect();
        let mut nodes = (0..cluster.nodes.len()).filter(|&node| starting.may_target(node));
        nodes.find_map(|node| {
            let on_node = active.iter().filter(|clock| clock.may_target(node));
            let total: f64 = on_node.clone().map(|clock| clock.slowdown).sum();
            (total >= STOPPED).then(|| (node, on_node.map(|clock| clock.fault).collect()))
        })
    })
}

/// Returns `true` if `fault` can be active at the moment when `starting` starts.
fn may_be_active(fault: &Fault, starting: &Fault, faults: &[Fault]) -> bool {
    let is_timed = |fault: &Fault| fault.reactive.after.is_none() && fault.reactive.on.is_none();
    if is_timed(fault) && is_timed(starting) {
        let end = (fault.duration).map_or(Duration::MAX, |duration| fault.at + duration);
        return (fault.at..end).contains(&starting.at);
    }
    let follows = |later: &Fault, earlier: &Fault| {
        let predecessor = |name: &&String| {
            let fault = faults.iter().find(|fault| fault.name == **name)?;
            fault.reactive.after.as_ref()
        };
        std::iter::successors(later.reactive.after.as_ref(), predecessor)
            .any(|name| *name == earlier.name)
    };
    !follows(fault, starting) && !follows(starting, fault)
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Seed;

    use super::*;
    use crate::{parse, resolve};

    /// Returns `true` if a schedule with one clock fault per element of `faults` is accepted.
    fn is_accepted(faults: &[&str]) -> bool {
        let cluster = Participants {
            nodes: vec!["n0".into(), "n1".into()],
            services: Vec::new(),
            time_limit: Duration::from_secs(60),
        };
        let table = |keys: &&str| format!("{{ kind = 'clock', {keys} }}");
        let tables: Vec<String> = faults.iter().map(table).collect();
        let file = parse("faults.toml", &format!("fault = [{}]", tables.join(", ")));
        file.and_then(|file| resolve(&file, &cluster, Seed(1)))
            .is_ok()
    }

    #[test]
    fn drift_is_above_minus_100_percent() {
        assert_eq!(Drift::parse("-99.5%").unwrap().to_string(), "-99.5%");
        for text in ["-100%", "-150%", "-0.1", "--1%", "101%"] {
            assert!(Drift::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn overlapping_drifts_add_up() {
        let first = "name = 'a', targets = 'n0', drift = '-60%', for = '2s'";
        for (second, accepted) in [
            ("targets = 'n0', drift = '-39%'", true),
            ("targets = 'n0', drift = '-40%', at = '1s'", false),
            ("targets = 'n0', drift = '-40%', at = '2s'", true),
            ("targets = 'n1', drift = '-40%'", true),
            ("targets = 'busiest', drift = '-40%'", false),
            ("targets = 'n0', drift = '-40%', after = 'a'", true),
            ("targets = 'n0', drift = '-40%', on = { log = 'x' }", false),
            (
                "targets = 'n1', drift = '-50%', on = { log = 'x', times = 2 }",
                false,
            ),
        ] {
            assert_eq!(is_accepted(&[first, second]), accepted, "{second}");
        }
    }
}
