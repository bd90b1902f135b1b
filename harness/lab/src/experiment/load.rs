//! Conversion of the blocks of an experiment file into cells and searches.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, io};

use swelkie_protocol::diagnostic::{Diagnostic, Source, Span, Spanned};
use swelkie_protocol::units::parse_fraction;

use super::file::{Block, SearchBlock, Values};
use super::matrix::{combinations, label};
use super::values::CellParser;
use crate::cell::{Cell, Expectation};
use crate::estimate::ExpectedValue;
use crate::threshold::{Candidates, CandidatesError, Search, default_trials, min_trials};

/// The context in which the blocks of one experiment are expanded.
#[derive(Default)]
pub(crate) struct Loader {
    /// The experiment file, or `None` if the experiment comes from the command line.
    source: Option<Source>,
    /// The directory that paths in the experiment are relative to.
    directory: PathBuf,
    /// The `[defaults]` block.
    defaults: Block,
    /// The files read so far. A file may be a pipe, so it is read only once.
    files: RefCell<BTreeMap<PathBuf, String>>,
}

impl Loader {
    /// Creates a loader for the experiment file at `path`.
    pub(super) fn new(path: &Path, source: Source, defaults: Block) -> Loader {
        Loader {
            source: Some(source),
            directory: path.parent().map(Path::to_owned).unwrap_or_default(),
            defaults,
            files: RefCell::default(),
        }
    }

    /// Expands `[[cells]]` blocks into labeled cells.
    pub(super) fn cells(&self, blocks: &[Spanned<Block>]) -> Result<Vec<Cell>, Diagnostic> {
        let mut cells = Vec::new();
        let mut seen = BTreeSet::new();
        for block in blocks {
            let (span, block) = (block.span(), block.get_ref());
            let expectations = match block.expect.is_empty() {
                true => &self.defaults.expect,
                false => &block.expect,
            };
            let combinations = combinations(&block.axes(&self.defaults));
            let count = combinations.len();
            for (index, values) in combinations.into_iter().enumerate() {
                let parser = CellParser::new(self, span.clone(), &values);
                let mut cell = parser.cell()?;
                cell.full = block.full || self.defaults.full;
                for (&metric, expected_values) in expectations {
                    if let Some(expected) = self.expected(expected_values, index, count)? {
                        cell.expect.push(Expectation { metric, expected });
                    }
                }
                parser.check(&cell)?;
                // A strategy that does not use a variable gives the same cell for all its values.
                if seen.insert(format!("{} {:?}", cell.key(), cell.expect)) {
                    cells.push((cell, values));
                }
            }
        }
        label(cells.iter_mut().map(|(cell, values)| (cell, &*values)));
        Ok(cells.into_iter().map(|(cell, _)| cell).collect())
    }

    /// Expands `[[threshold]]` blocks into labeled searches.
    pub(super) fn searches(
        &self,
        blocks: &[Spanned<SearchBlock>],
    ) -> Result<Vec<Search>, Diagnostic> {
        let mut searches = Vec::new();
        for block in blocks {
            let (span, block) = (block.span(), block.get_ref());
            // The placeholder is substituted by itself, so that the search can fill it in later.
            let placeholder = Values::single(format!("{{{}}}", block.parameter));
            let mut axes = block.conditions.axes(&self.defaults);
            axes.extend([("target", &block.target), (&block.parameter, &placeholder)]);
            let combinations = combinations(&axes);
            let count = combinations.len();
            for (index, values) in combinations.into_iter().enumerate() {
                let mut search = search(block, &CellParser::new(self, span.clone(), &values))?;
                search.cell.full = block.conditions.full || self.defaults.full;
                if let Some(thresholds) = &block.expect {
                    search.expect = self.expected(thresholds, index, count)?;
                }
                searches.push((search, values));
            }
        }
        let cells = searches.iter_mut();
        label(cells.map(|(search, values)| (&mut search.cell, &*values)));
        Ok(searches.into_iter().map(|(search, _)| search).collect())
    }

    /// Returns the expected value for combination `index` of `count`, or `None` if it is `-`.
    fn expected(
        &self,
        values: &Values,
        index: usize,
        count: usize,
    ) -> Result<Option<ExpectedValue>, Diagnostic> {
        let value = match values.as_slice() {
            [value] => value,
            list if list.len() == count => &list[index],
            list => {
                let message = format!("{} expected values for {count} combinations", list.len());
                let error = self.error(values.span(), message);
                return Err(error.with_label("expected one value, or one per combination"));
            }
        };
        match value.get_ref().as_str() {
            "-" => Ok(None),
            text => (text.parse::<ExpectedValue>().map(Some))
                .map_err(|error| self.error(value.span(), error.to_string())),
        }
    }

    /// Returns the path of a file that the experiment refers to.
    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// Reads a file, unless it was read before.
    pub(super) fn read(&self, path: &Path) -> io::Result<String> {
        let mut files = self.files.borrow_mut();
        if !files.contains_key(path) {
            files.insert(path.to_owned(), fs::read_to_string(path)?);
        }
        Ok(files[path].clone())
    }

    /// Creates an error that points at `span` in the experiment file, if there is one.
    pub(super) fn error(&self, span: Span, message: impl Into<String>) -> Diagnostic {
        match &self.source {
            Some(source) => source.error(span, message),
            None => Diagnostic::error(message),
        }
    }

    /// Returns a hint that names the block at `block`, if it inherits `value` from `[defaults]`.
    pub(crate) fn inheritance_hint(&self, value: &Span, block: &Span) -> Option<String> {
        let axes = self.defaults.axes(&self.defaults);
        let mut defaults = axes.iter().flat_map(|(_, values)| values.as_slice());
        let before = &self.source.as_ref()?.text()[..block.start];
        let line = before.matches('\n').count() + 1;
        defaults
            .any(|default| default.span() == *value)
            .then(|| format!("the block at line {line} inherits this value"))
    }
}

/// Builds the search for one combination of a `[[threshold]]` block.
fn search(block: &SearchBlock, parser: &CellParser) -> Result<Search, Diagnostic> {
    let parameter = &block.parameter;
    let cell = parser.cell()?;
    if !cell.strategy.contains(&format!("{{{parameter}}}")) {
        let message = format!("the strategy has no `{{{parameter}}}` placeholder");
        return Err(parser
            .error("strategy", message)
            .with_label("expected a strategy such as `sample:fanout={fanout}`"));
    }
    let target = parser
        .get("target")
        .and_then(|text| parse_fraction(text, true).ok())
        .filter(|&target| target > 0.0 && target < 1.0)
        .ok_or_else(|| parser.invalid("target", "a probability between 0 and 1, such as 0.99"))?;
    let trials = block.trials.unwrap_or(default_trials(cell.nodes, target));
    let minimum = min_trials(target);
    if trials < minimum {
        let message = format!("{trials} trials cannot establish a probability of {target}");
        return Err(parser
            .error("target", message)
            .with_help(format!("raise `trials` to at least {minimum}")));
    }
    let candidates = Candidates::new(&cell.strategy, parameter, cell.nodes, block.resolution)
        .map_err(|error| {
            let key = match error {
                CandidatesError::TooFewNodes => "nodes",
                CandidatesError::Strategy(_)
                | CandidatesError::NoNumericParameters(_)
                | CandidatesError::UnknownParameter { .. } => "strategy",
                CandidatesError::ResolutionForCount(_) | CandidatesError::Resolution(_) => {
                    "resolution"
                }
            };
            parser.error(key, error.to_string())
        })?;
    let search = Search {
        cell,
        parameter: parameter.clone(),
        candidates,
        target,
        trials,
        expect: None,
    };
    parser.check(&search.candidate_cell(0))?;
    parser.check(&search.candidate_cell(candidates.len() - 1))?;
    Ok(search)
}
