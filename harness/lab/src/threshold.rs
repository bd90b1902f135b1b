//! Thresholds: the smallest parameter at which everybody is reached.
//!
//! Candidates stand on a ladder along which the probability does not fall. Each is tried 1,000
//! times and, as long as its exact interval contains the target, four times as often, up to
//! `trials`. So it falls short, reaches the target, or is too near to it to tell:
//!
//! ```text
//!   P   1 ┤                    ·  ·  ·  ·
//!  target ┼ ─ ─ ─ ─ ─ ─ ─ ┼ ─ ┼ ─ ─ ─ ─ ─      the answer is a range: from the first that does
//!         │           ·                        not fall short to the first that reaches it
//!       0 ┤ ·  ·  ·
//! ```
//!
//! A search looks at some tens of intervals, and hardly ever at `LOOKS`. Each of them may miss
//! the truth so seldom that so many hold together with 99.9 % confidence (Bonferroni).

mod ladder;
mod result;

use std::collections::BTreeMap;

use swelkie_nodes::registry;
use swelkie_protocol::Seed;

use super::cell::{Cell, CellError};
use super::estimate::ExpectedValue;
use super::interval::{Confidence, Interval, Proportion};
use super::runner::{self, Control};
use super::theory;

pub use ladder::{Ladder, LadderError};
pub use result::Threshold;

/// One threshold to be found.
#[derive(Clone, Debug)]
pub struct Search {
    /// The conditions; the strategy has `{seek}` in it.
    pub cell: Cell,
    /// The parameter whose smallest sufficient value is sought.
    pub seek: String,
    /// Its candidates.
    pub ladder: Ladder,
    /// The P(everybody) to reach.
    pub target: f64,
    /// Trials of each candidate at most.
    pub trials: u64,
    /// What to compare the answer with.
    pub expect: Option<ExpectedValue>,
}

/// So many intervals hold together.
const LOOKS: f64 = 200.0;
/// How sure each of them is.
const EACH: Confidence = Confidence(0.001 / LOOKS);

/// The first look at a candidate.
const FIRST: u64 = 1000;

/// A candidate is tried so often if nobody says how often: about ten seconds of one core, or
/// what suffices for small clusters.
#[must_use]
pub fn usual_trials(nodes: u32, target: f64) -> u64 {
    let nodes = f64::from(nodes);
    let trials = 1e9 / (nodes * (nodes.ln() + 7.0));
    (trials.min(100_000.0) as u64).max(2 * least_trials(target))
}

/// So many successes in a row show that a target is reached.
#[must_use]
pub fn least_trials(target: f64) -> u64 {
    ((EACH.0 / 2.0).ln() / target.ln()).ceil() as u64
}

/// Why a search ended early: what is wrong, or nothing if it was stopped.
type Ended = Option<CellError>;

impl Search {
    /// The cell of a candidate.
    #[must_use]
    pub fn at(&self, candidate: usize) -> Cell {
        let hole = format!("{{{}}}", self.seek);
        let value = self.ladder.text(candidate);
        Cell {
            strategy: self.cell.strategy.replace(&hole, &value),
            ..self.cell.clone()
        }
    }

    /// What determines the answer.
    #[must_use]
    pub fn key(&self, seed: Seed) -> String {
        format!(
            "{} seek={} ladder={} target={} trials={} seed={}",
            self.cell.key(),
            self.seek,
            self.ladder,
            self.target,
            self.trials,
            seed.0
        )
    }

    /// Finds the threshold; none if that was stopped.
    ///
    /// # Errors
    /// If a trial's topology or faults do not fit the cluster.
    pub fn run(&self, seed: Seed, control: Control) -> Result<Option<Threshold>, CellError> {
        match self.find(seed, control) {
            Ok(threshold) => Ok(Some(threshold)),
            Err(None) => Ok(None),
            Err(Some(error)) => Err(error),
        }
    }

    fn find(&self, seed: Seed, control: Control) -> Result<Threshold, Ended> {
        let mut tried: BTreeMap<usize, Proportion> = BTreeMap::new();
        // Tries a candidate until its interval lies on one side of the target, or often enough.
        let mut interval = |candidate: usize| loop {
            let seen = tried.entry(candidate).or_default();
            let interval = seen.interval(EACH);
            if seen.trials > 0 && (!interval.contains(self.target) || seen.trials >= self.trials) {
                return Ok::<Interval, Ended>(interval);
            }
            let until = (4 * seen.trials).max(FIRST).min(self.trials);
            let trials = seen.trials..until;
            let more = runner::trials(&self.at(candidate), seed, trials, 0, control);
            *seen += more.map_err(Some)?.ok_or(None)?.reaching(100);
        };
        let all = self.ladder.len();
        let low = first(0, all, |at| Ok(interval(at)?.high >= self.target))?;
        let high = first(low, all, |at| Ok(interval(at)?.low > self.target))?;
        Ok(Threshold::new(self, seed, [low, high], &tried))
    }

    /// What theory says of one broadcast by `sample` among all others, without faults: the
    /// smallest parameter that reaches the target.
    #[must_use]
    pub fn theory(&self) -> Option<f64> {
        let (name, settings) = registry::settings(&self.at(0).strategy).ok()?;
        let (cell, target) = (&self.cell, self.target);
        let plain = name == "sample"
            && settings.choice("among") == "others"
            && settings.choice("back") == "yes"
            && cell.faults.is_none()
            && cell.broadcasts == 1;
        match self.seek.as_str() {
            "fanout" if plain && settings.share("share") == 0.0 => {
                theory::fanout_for(cell.nodes, target, cell.loss).map(f64::from)
            }
            "share" if plain => theory::share_for(cell.nodes, target, cell.loss),
            _ => None,
        }
    }
}

/// The first of `from..to` for which something holds, which then holds for all after it; `to` if
/// for none. Small candidates cost least: doubles the distance until it holds, then halves.
fn first(
    from: usize,
    to: usize,
    mut holds: impl FnMut(usize) -> Result<bool, Ended>,
) -> Result<usize, Ended> {
    let (mut low, mut high) = (from, to);
    while low < high {
        let middle = if high == to {
            (2 * low - from).min(high - 1)
        } else {
            usize::midpoint(low, high)
        };
        if holds(middle)? {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    Ok(low)
}

#[test]
fn the_first_that_holds_is_found_wherever_it_is() {
    for from in 0..4 {
        for to in from..40 {
            for is in from..=to {
                let found = first(from, to, |at| Ok(at >= is));
                assert_eq!(found.ok(), Some(is), "{from}..{to}");
            }
        }
    }
}
