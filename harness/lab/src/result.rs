//! What came of a cell, as it is kept on disk: one line of JSON each in `cells.jsonl`.
//!
//! A line holds sums, not figures: figures, intervals and pages are worked out from it
//! whenever they are wanted, and lines of other machines can be put beside it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use swelkie_protocol::Seed;

use super::cell::Cell;
use super::estimate::{Agreement, Estimate, ExpectedValue};
use super::interval::Confidence;
use super::measure::{Figure, Measures, Scale};

/// The version of results, and of the rules by which trials are played: what was played by
/// others is not used again.
pub const VERSION: u32 = 6;

/// What came of a cell.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CellResult {
    /// The version of the format.
    pub version: u32,
    /// What determined its trials: the cell's key, the experiment's seed, how many trials.
    pub key: String,
    /// What tells it from other cells.
    pub labels: Vec<(String, String)>,
    /// The strategy and its parameters.
    pub strategy: String,
    /// Every condition by name, those that do not vary included.
    pub conditions: Vec<(String, String)>,
    /// What its figures are relative to.
    pub scale: Scale,
    /// What it was compared with.
    pub expect: BTreeMap<Figure, String>,
    /// What was measured.
    pub measures: Measures,
}

/// A figure, what it should be, and whether it is.
#[derive(Clone, Debug)]
pub struct Comparison {
    /// Which.
    pub figure: Figure,
    /// What was measured, with the interval that claims are judged by; none if no trial
    /// said anything.
    pub estimate: Option<Estimate>,
    /// What it should be, as printed.
    pub target: String,
    /// Whether it is.
    pub agreement: Agreement,
}

impl CellResult {
    /// Puts together what came of a cell.
    #[must_use]
    pub fn new(cell: &Cell, seed: Seed, measures: Measures) -> CellResult {
        let expect = cell.expect.iter();
        CellResult {
            version: VERSION,
            key: key(cell, seed, measures.reaching(0).trials),
            labels: cell.labels.clone(),
            strategy: cell.strategy.clone(),
            conditions: cell.by_name(),
            scale: cell.scale(),
            expect: expect
                .map(|expectation| (expectation.figure, expectation.target.to_string()))
                .collect(),
            measures,
        }
    }

    /// How many trials.
    #[must_use]
    pub fn trials(&self) -> u64 {
        self.measures.reaching(0).trials
    }

    /// A figure with its interval; none if no trial said anything about it.
    #[must_use]
    pub fn estimate(&self, figure: Figure, confidence: Confidence) -> Option<Estimate> {
        self.measures.estimate(figure, self.scale, confidence)
    }

    /// How it compares with what was expected, by the 99.9 % interval.
    #[must_use]
    pub fn comparisons(&self) -> Vec<Comparison> {
        let compare = |(figure, target): (&Figure, &String)| {
            let estimate = self.estimate(*figure, Confidence::P999);
            let agreement = match (target.parse::<ExpectedValue>(), &estimate) {
                (Ok(target), Some(estimate)) => target.judge(estimate),
                (Err(error), _) => Agreement::Undecided(error.to_string()),
                (_, None) => Agreement::Undecided("no trial said anything about it".to_owned()),
            };
            Comparison {
                figure: *figure,
                estimate,
                target: target.clone(),
                agreement,
            }
        };
        self.expect.iter().map(compare).collect()
    }
}

/// What determines a cell's results.
#[must_use]
pub fn key(cell: &Cell, seed: Seed, trials: u64) -> String {
    format!("{} seed={} trials={trials}", cell.key(), seed.0)
}
