//! What came of a search, as it is kept on disk: one line of JSON in `thresholds.jsonl`.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;

use super::{Ladder, Search};
use crate::estimate::{Agreement, Estimate, ExpectedValue};
use crate::interval::{Confidence, Proportion};
use crate::result::VERSION;

/// A printed count is confirmed by a range of so many steps at most…
const STEPS: usize = 2;

/// … and a printed share by one this close to it on either side, relative to it.
const CLOSE: f64 = 0.1;

/// A threshold, as far as trials tell.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Threshold {
    /// The version of the format.
    pub version: u32,
    /// What determined it.
    pub key: String,
    /// What tells it from other searches, nodes and target apart.
    pub labels: Vec<(String, String)>,
    /// The strategy, with a hole for the parameter.
    pub strategy: String,
    /// The parameter.
    pub seek: String,
    /// Its candidates.
    pub ladder: Ladder,
    /// How many nodes.
    pub nodes: u32,
    /// The P(everybody) to reach.
    pub target: f64,
    /// What it is compared with, as printed.
    pub expect: Option<String>,
    /// What theory says.
    pub theory: Option<f64>,
    /// The smallest threshold that the trials do not rule out, and the largest, as positions on
    /// the ladder. Its length stands for "no candidate reaches the target".
    pub range: [usize; 2],
    /// The trials of the largest: a parameter one can rely on.
    pub there: Option<Proportion>,
    /// All trials.
    pub trials: u64,
}

/// `7`, `16…17`, `23 or none`, `none`.
impl fmt::Display for Threshold {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let ([low, high], all) = (self.range, self.ladder.len());
        match (low < all, high < all) {
            (false, _) => f.write_str("none"),
            (true, false) => write!(f, "{} or more, or none", self.ladder.text(low)),
            _ if low == high => f.write_str(&self.ladder.text(low)),
            _ => write!(f, "{}…{}", self.ladder.text(low), self.ladder.text(high)),
        }
    }
}

impl Threshold {
    /// Puts together what came of a search.
    #[must_use]
    pub fn new(
        search: &Search,
        seed: Seed,
        range: [usize; 2],
        tried: &BTreeMap<usize, Proportion>,
    ) -> Threshold {
        let own = |label: &&(String, String)| label.0 != "nodes" && label.0 != "target";
        Threshold {
            version: VERSION,
            key: search.key(seed),
            labels: search.cell.labels.iter().filter(own).cloned().collect(),
            strategy: search.cell.strategy.clone(),
            seek: search.seek.clone(),
            ladder: search.ladder,
            nodes: search.cell.nodes,
            target: search.target,
            expect: search.expect.as_ref().map(ExpectedValue::to_string),
            theory: search.theory(),
            range,
            there: tried.get(&range[1]).copied(),
            trials: tried.values().map(|seen| seen.trials).sum(),
        }
    }

    /// The smallest parameter that is not ruled out, and the largest; none where perhaps no
    /// candidate reaches the target.
    #[must_use]
    pub fn values(&self) -> [Option<f64>; 2] {
        let ladder = &self.ladder;
        self.range
            .map(|at| (at < ladder.len()).then(|| ladder.value(at)))
    }

    /// P(everybody) at the largest parameter that is not ruled out.
    #[must_use]
    pub fn there(&self) -> Option<Estimate> {
        let seen = self.there?;
        Some(Estimate::share(seen, Confidence::P999))
    }

    /// A parameter's value as a share of the n − 1 others.
    #[must_use]
    pub fn share(&self, value: f64) -> f64 {
        match self.ladder {
            Ladder::Counts(_) => value / f64::from(self.nodes - 1),
            Ladder::Shares(_) => value,
        }
    }

    /// Whether the range contains what was printed, if anything was: a count exactly, a
    /// share to half a unit of its last digit. A wide range contains it without saying much.
    #[must_use]
    pub fn judge(&self) -> Option<Agreement> {
        let printed = self.expect.as_ref()?;
        let target: ExpectedValue = printed.parse().ok()?;
        let [low, high] = self.values().map(|value| value.unwrap_or(f64::INFINITY));
        let (within, narrow) = match self.ladder {
            Ladder::Counts(_) => (
                (low..=high).contains(&target.value()),
                self.range[1] - self.range[0] <= STEPS,
            ),
            // The smallest candidate that suffices lies up to a step above the threshold.
            Ladder::Shares(step) => {
                let slack = target.unit() / 2.0 * (1.0 + 1e-9);
                (
                    (low - step - slack..=high + slack).contains(&target.value()),
                    high - low <= 2.0 * CLOSE * target.value(),
                )
            }
        };
        Some(match (within, narrow) {
            (false, _) => Agreement::Misses(format!("{printed} is ruled out: {self}")),
            (true, false) => {
                Agreement::Undecided(format!("{self} is too wide to tell: more trials would"))
            }
            (true, true) if low == high => Agreement::Agrees("exactly".to_owned()),
            (true, true) => Agreement::Agrees(format!("within {self}")),
        })
    }
}
