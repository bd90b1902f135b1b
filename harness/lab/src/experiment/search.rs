//! How a file asks for thresholds.
//!
//! ```toml
//! [[threshold]]
//! seek = "fanout"                   # the hole in the strategy
//! of = { strategy = "sample:fanout={fanout}", nodes = [5, 25] }
//! target = [0.99, 0.999]            # P(everybody) to reach
//! trials = 100_000                  # of each candidate at most
//! expect = ["4", "4", "7", "9"]     # one for each, targets changing fastest
//! ```

use std::path::Path;

use crate::cell::{Cell, Unfit};
use crate::threshold::{Ladder, Search, least_trials, usual_trials};
use swelkie_protocol::text::mistake::Mistake;
use swelkie_protocol::text::toml::{Item, Spanned, TomlReader};
use swelkie_protocol::units::parse_fraction;

use super::file::{Block, Refusal, expected};
use super::matrix::{Combination, Values, combinations};
use super::values::cell;

/// Thresholds to be found, as an experiment file asks for them.
#[derive(Clone, Debug, Default)]
pub struct SearchBlock {
    /// The parameter whose smallest sufficient value is sought; `{…}` in the strategy.
    pub seek: String,
    /// Which clusters.
    pub of: Block,
    /// The P(everybody) to reach, one or several.
    pub target: Values,
    /// The step between shares.
    pub resolution: Option<f64>,
    /// Trials of each candidate at most.
    pub trials: Option<u64>,
    /// Answers as printed: one for all, or one for each.
    pub expect: Option<Values>,
}

impl SearchBlock {
    pub(super) fn read(toml: &mut TomlReader, value: &Item) -> Option<SearchBlock> {
        let keys = ["seek", "of", "target", "resolution", "trials", "expect"];
        let table = toml.table(value, "[[threshold]]", &keys)?;
        let (Some(seek), Some(target)) = (table.get("seek"), table.get("target")) else {
            for (key, example) in [("seek", r#""fanout""#), ("target", "0.99")] {
                if !table.contains_key(key) {
                    let mistake = Mistake::at(value.span(), format!("[[threshold]] lacks `{key}`"));
                    toml.wrong(mistake.help(format!("add {key} = {example}")));
                }
            }
            return None;
        };
        let mut of = table
            .get("of")
            .map_or_else(Block::default, |of| Block::read(toml, of, "`of`"));
        of.span = value.span();
        let share = |step| {
            toml.quantity(step, "resolution", r#""1%""#, |text| {
                parse_fraction(text, true)
            })
        };
        Some(SearchBlock {
            resolution: table.get("resolution").and_then(share),
            of,
            target: toml.scalars(target, "target"),
            trials: table
                .get("trials")
                .and_then(|most| toml.whole(most, "trials", 1)),
            expect: table.get("expect").map(|all| toml.scalars(all, "expect")),
            seek: toml.text(seek, "seek")?.into_inner(),
        })
    }

    /// The searches, each with all its values by name.
    pub fn searches(
        &self,
        all: &Block,
        directory: &Path,
    ) -> Result<Vec<(Search, Combination)>, Refusal> {
        let hole = format!("{{{}}}", self.seek);
        let mut axes = self.of.axes(all);
        let strategies = axes.iter().find(|(name, _)| name == "strategy");
        let mut strategies = strategies.iter().flat_map(|(_, strategies)| strategies);
        if let Some(strategy) = strategies.find(|strategy| !strategy.get_ref().contains(&hole)) {
            return Err(Refusal::new(
                strategy.span(),
                format!(
                    "the strategy `{strategy}` has no {hole} in it, whose smallest value is sought: \
                 expected one such as `sample:fanout={{fanout}}` with seek = \"fanout\""
                ),
            ));
        }
        axes.push(("target".to_owned(), self.target.clone()));
        // The hole is filled with itself, so that it stays open.
        axes.push((self.seek.clone(), vec![Spanned::new(0..0, hole)]));
        let combinations = combinations(&axes);
        let searches = combinations.iter().enumerate().map(|(at, values)| {
            let refuse = |why| self.of.refuse(values, why);
            let cell = cell(values, directory).map_err(refuse)?;
            let mut search = self
                .search(cell, values["target"].get_ref())
                .map_err(refuse)?;
            search.cell.full = self.of.full || all.full;
            if let Some(thresholds) = &self.expect {
                search.expect = expected("expect", thresholds, at, combinations.len())?;
            }
            search.at(0).check().map_err(refuse)?;
            search.at(search.ladder.len() - 1).check().map_err(refuse)?;
            Ok((search, values.clone()))
        });
        searches.collect()
    }

    fn search(&self, cell: Cell, target: &str) -> Result<Search, Unfit> {
        let wrong = || {
            let target = target.escape_debug();
            format!("target is `{target}`: expected a probability between 0 and 1 such as 0.99")
        };
        let target = parse_fraction(target, true).ok();
        let target = target.filter(|target| *target > 0.0 && *target < 1.0);
        let target = target.ok_or_else(|| ("target", wrong()))?;
        let usual = usual_trials(cell.nodes, target);
        let (trials, least) = (self.trials.unwrap_or(usual), least_trials(target));
        if trials < least {
            return Err((
                "trials",
                format!(
                    "trials is {trials}: expected at least {least}, fewer cannot show that {target} is reached"
                ),
            ));
        }
        Ok(Search {
            ladder: Ladder::new(&cell.strategy, &self.seek, cell.nodes, self.resolution)
                .map_err(|why| ("seek", why))?,
            seek: self.seek.clone(),
            target,
            trials,
            expect: None,
            cell,
        })
    }
}

#[cfg(test)]
mod tests;
