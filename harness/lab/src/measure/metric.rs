//! The metrics of the lab, with their names and descriptions. A *rumor* is a broadcast value, and
//! its *coverage* is the fraction of the nodes that have it.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use swelkie_protocol::text::unknown;

use crate::Milestone;

/// A quantity that is estimated from the trials of a cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Metric {
    /// The fraction of trials in which every rumor ended with at least this coverage.
    Reached(Milestone),
    /// The fraction of rumors that reached all nodes.
    ValuesReachedAll,
    /// The fraction of broadcasts that no node accepted.
    Rejected,
    /// The fraction of trials that hit their time limit (the horizon) while a rumor was still
    /// spreading.
    TimedOut,
    /// The fraction of nodes that had a rumor at the end.
    Coverage,
    /// The fraction of nodes that lacked a rumor at the end.
    Residue,
    /// Milliseconds until a rumor had this coverage, in the trials where it did.
    Time(Milestone),
    /// Rounds until a rumor had this coverage, in the trials where it did.
    Rounds(Milestone),
    /// Milliseconds until the last delivery.
    LastTime,
    /// Rounds until the last delivery.
    LastRound,
    /// The maximum number of hops over which a node first received a rumor.
    Hops,
    /// Messages sent per node and rumor.
    MessagesPerNode,
    /// Messages that contained a rumor, per node and rumor.
    RumorMessagesPerNode,
    /// Copies of rumors sent, per node and rumor.
    CopiesPerNode,
    /// Messages sent per rumor.
    MessagesPerBroadcast,
    /// Bytes of JSON sent per rumor.
    BytesPerBroadcast,
    /// Relative message redundancy: copies sent per first delivery, minus 1.
    Redundancy,
    /// The maximum number of messages that one node received in a round.
    PeakLoad,
}

/// All metrics with their names and descriptions, in display order.
const METRICS: [(Metric, &str, &str); 27] = [
    (
        Metric::Reached(Milestone::P100),
        "reached-all",
        "fraction of trials that reached all nodes",
    ),
    (
        Metric::Reached(Milestone::P99),
        "reached-99",
        "fraction of trials that reached at least 99% of nodes",
    ),
    (
        Metric::Reached(Milestone::P90),
        "reached-90",
        "fraction of trials that reached at least 90% of nodes",
    ),
    (
        Metric::Reached(Milestone::P50),
        "reached-50",
        "fraction of trials that reached at least 50% of nodes",
    ),
    (
        Metric::ValuesReachedAll,
        "values-reached-all",
        "fraction of values that reached all nodes",
    ),
    (
        Metric::Rejected,
        "rejected",
        "fraction of broadcasts not accepted because the origin was down",
    ),
    (
        Metric::TimedOut,
        "timed-out",
        "fraction of trials that the horizon cut off while a value was still spreading",
    ),
    (Metric::Coverage, "coverage", "fraction of nodes reached"),
    (
        Metric::Residue,
        "residue",
        "fraction of nodes never reached",
    ),
    (
        Metric::Time(Milestone::P50),
        "time-50",
        "ms until 50% coverage",
    ),
    (
        Metric::Time(Milestone::P90),
        "time-90",
        "ms until 90% coverage",
    ),
    (
        Metric::Time(Milestone::P99),
        "time-99",
        "ms until 99% coverage",
    ),
    (
        Metric::Time(Milestone::P100),
        "time-100",
        "ms until full coverage, in trials that reached it",
    ),
    (
        Metric::Rounds(Milestone::P50),
        "rounds-50",
        "rounds until 50% coverage",
    ),
    (
        Metric::Rounds(Milestone::P90),
        "rounds-90",
        "rounds until 90% coverage",
    ),
    (
        Metric::Rounds(Milestone::P99),
        "rounds-99",
        "rounds until 99% coverage",
    ),
    (
        Metric::Rounds(Milestone::P100),
        "rounds-100",
        "rounds until full coverage, in trials that reached it",
    ),
    (Metric::LastTime, "last-time", "ms until the last delivery"),
    (
        Metric::LastRound,
        "last-round",
        "rounds until the last delivery",
    ),
    (Metric::Hops, "hops", "last delivery hop"),
    (
        Metric::MessagesPerNode,
        "messages-per-node",
        "messages per node and broadcast",
    ),
    (
        Metric::RumorMessagesPerNode,
        "rumor-messages-per-node",
        "messages containing a rumor, per node and broadcast",
    ),
    (
        Metric::CopiesPerNode,
        "copies-per-node",
        "rumor copies sent per node and broadcast",
    ),
    (
        Metric::MessagesPerBroadcast,
        "messages-per-broadcast",
        "messages per broadcast",
    ),
    (
        Metric::BytesPerBroadcast,
        "bytes-per-broadcast",
        "bytes per broadcast, as JSON",
    ),
    (
        Metric::Redundancy,
        "redundancy",
        "rumor copies sent per first delivery, minus 1",
    ),
    (
        Metric::PeakLoad,
        "peak-load",
        "maximum messages received by one node in a round",
    ),
];

impl Metric {
    /// Iterates over all metrics in display order.
    pub fn all() -> impl Iterator<Item = Metric> + Clone {
        METRICS.iter().map(|(metric, _, _)| *metric)
    }

    /// Returns the name used in files and tables.
    #[must_use]
    pub fn name(self) -> &'static str {
        let (_, name, _) = self.entry();
        name
    }

    /// Returns a short description.
    #[must_use]
    pub fn description(self) -> &'static str {
        let (_, _, description) = self.entry();
        description
    }

    /// Returns the heading of the metric's column, in plain words.
    #[must_use]
    pub fn heading(self) -> String {
        match self {
            Metric::Reached(milestone) => format!("reached {}", nodes_at(milestone)),
            Metric::Time(milestone) => format!("ms to reach {}", nodes_at(milestone)),
            Metric::Rounds(milestone) => format!("rounds to reach {}", nodes_at(milestone)),
            Metric::ValuesReachedAll => "values that reached all".to_owned(),
            Metric::Coverage => "nodes reached".to_owned(),
            Metric::Residue => "nodes missed".to_owned(),
            Metric::LastTime => "ms to last delivery".to_owned(),
            _ => self.name().replace('-', " "),
        }
    }

    /// Returns `true` if the metric ranges from 0 to 1, and is shown as a percentage.
    #[must_use]
    pub fn is_fraction(self) -> bool {
        matches!(
            self,
            Metric::Reached(_)
                | Metric::ValuesReachedAll
                | Metric::Rejected
                | Metric::TimedOut
                | Metric::Coverage
                | Metric::Residue
        )
    }

    fn entry(self) -> &'static (Metric, &'static str, &'static str) {
        METRICS
            .iter()
            .find(|(metric, _, _)| *metric == self)
            .expect("every metric is in the table")
    }
}

fn nodes_at(milestone: Milestone) -> String {
    match milestone {
        Milestone::P100 => "all".to_owned(),
        Milestone::P50 => "half".to_owned(),
        Milestone::P90 | Milestone::P99 => format!("{}%", milestone.percent()),
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        f.pad(self.name())
    }
}

impl From<Metric> for String {
    fn from(metric: Metric) -> String {
        metric.name().to_owned()
    }
}

impl TryFrom<String> for Metric {
    type Error = UnknownMetric;

    fn try_from(name: String) -> Result<Metric, UnknownMetric> {
        name.parse()
    }
}

/// A name that no [`Metric`] has.
#[derive(Debug, thiserror::Error)]
#[error("{}", unknown("metric", .0, Metric::all().map(Metric::name)))]
pub struct UnknownMetric(String);

impl FromStr for Metric {
    type Err = UnknownMetric;

    fn from_str(name: &str) -> Result<Metric, UnknownMetric> {
        Metric::all()
            .find(|metric| metric.name() == name)
            .ok_or_else(|| UnknownMetric(name.to_owned()))
    }
}
