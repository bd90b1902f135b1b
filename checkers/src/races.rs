//! The data races that Go's race detector has reported in the nodes.

use std::fmt::Write as _;

use swelkie_protocol::text::short;

use crate::node_assertions::Origin;
use crate::{Anomaly, AnomalyKind, Crash, Validity, Verdict};

/// The maximum number of distinct races that are kept.
const MAX_RACES: usize = 32;

/// Two unsynchronized accesses to the same memory, of which at least one is a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DataRace {
    /// The source location that distinguishes this race from other races, or `None` if the report
    /// has no stack.
    pub identity: Option<Crash>,
    /// The two accesses, the later one first. There are fewer if the report was cut short.
    pub accesses: Vec<MemoryAccess>,
    /// `true` if the write is the one with which Maelstrom's Go library stores the contents of
    /// `init`.
    pub is_with_init: bool,
}

/// One side of a [`DataRace`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemoryAccess {
    /// `false` for a read.
    pub is_write: bool,
    /// The place in the node's code, or `None` if the detector no longer knew the stack.
    pub source: Option<SourceLine>,
}

/// A line of a node's source code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceLine {
    /// The name of the file, without its directory.
    pub file: String,
    /// The number of the line, starting at 1.
    pub line: u32,
    /// An excerpt of the line, escaped for display, if the file could be read.
    pub code: Option<String>,
}

/// The first report of each distinct race in a run.
#[derive(Debug, Default)]
pub struct DataRaces {
    in_own_code: Vec<Anomaly>,
    /// The first race with the library's handling of `init`. It stands for all such races, because
    /// they have the same remedy.
    with_init: Option<Anomaly>,
}

impl DataRaces {
    /// Records a `race` of the node with the index `node`.
    pub fn record(&mut self, node: usize, origin: &Origin, race: &DataRace) {
        let anomaly = Anomaly {
            node: Some(node),
            time: Some(origin.time.nanos()),
            crash: race.identity.clone().map(Box::new),
            ..Anomaly::new(AnomalyKind::DataRace, describe(origin, race))
        };

        let known = &mut self.in_own_code;
        if race.is_with_init {
            self.with_init.get_or_insert(anomaly);
        } else if known.len() < MAX_RACES && known.iter().all(|each| each.crash != anomaly.crash) {
            known.push(anomaly);
        }
    }

    /// Returns the verdict, with one anomaly for each race. Those in the user's code come first.
    #[must_use]
    pub fn check(&self) -> Verdict {
        let mut verdict = Verdict::valid();
        for anomaly in self.in_own_code.iter().chain(&self.with_init) {
            verdict.add_anomaly(Validity::Invalid, anomaly.clone());
        }
        verdict
    }
}

fn describe(origin: &Origin, race: &DataRace) -> String {
    let mut text = format!(
        "two goroutines of {} used the same memory, with no mutex or channel between them",
        origin.node
    );
    for access in race.accesses.iter().rev() {
        let verb = if access.is_write { "write" } else { "read" };
        let Some(SourceLine { file, line, code }) = &access.source else {
            let _ = write!(text, "\n{verb:5} at an unknown line");
            continue;
        };
        let _ = write!(text, "\n{verb:5} at {}:{line}", short(file));
        if let Some(code) = code {
            let _ = write!(text, ": {code}");
        }
    }
    if race.is_with_init {
        text += "\nlikely cause: a goroutine uses the node before Maelstrom's library has handled \
                 `init`. You cannot lock that write, so start the goroutine in an `init` handler.";
    }
    text + "\nthe node's stderr has the full report of Go's race detector"
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Time;

    use super::*;
    use crate::testing::assert_verdict;

    #[test]
    fn race_is_invalid_and_reported_once() {
        let origin = Origin {
            node: "n0".into(),
            incarnation: 0,
            is_at_shutdown: false,
            time: Time::ZERO,
        };
        for is_with_init in [false, true] {
            let mut races = DataRaces::default();
            assert_eq!(races.check(), Verdict::valid());

            let race = DataRace {
                identity: None,
                accesses: Vec::new(),
                is_with_init,
            };
            races.record(0, &origin, &race);
            races.record(0, &origin, &race);
            assert_verdict(&races.check(), Validity::Invalid, &["data-race"]);
        }
    }
}
