//! Conversion of the blocks of an experiment file into cells (single combinations of conditions)
//! and threshold searches.

use std::collections::BTreeSet;

use itertools::Itertools as _;
use swelkie_protocol::Seed;
use swelkie_protocol::diagnostic::{Diagnostic, Span, Spanned};
use swelkie_protocol::units::parse_fraction;

use super::file::{Block, SearchBlock, Values};
use super::load::Loader;
use super::matrix::{Combination, combinations, labels};
use super::values::CellParser;
use crate::cell::{Cell, Expectation, STRATEGY};
use crate::estimate::ExpectedValue;
use crate::measure::Metric;
use crate::sweep::{self, Number, XAxis};
use crate::threshold::{
    Candidates, CandidatesError, STRATEGY_BUDGET, Search, TARGET, default_trials, min_trials,
    placeholder,
};

/// The maximum number of cells, and of threshold searches, in an experiment.
const MAX_COMBINATIONS: usize = 100_000;

/// Checks that some strategy uses each variable of `blocks` and of the defaults. Otherwise, the
/// values that the user meant to compare would silently collapse into one cell.
pub(super) fn check_variables(loader: &Loader, blocks: &[&Block]) -> Result<(), Diagnostic> {
    let all_blocks = blocks.iter().copied().chain([&loader.defaults]);
    let strategies: Vec<&Spanned<String>> = all_blocks
        .clone()
        .filter_map(|block| block.strategy.as_ref())
        .flat_map(Values::as_slice)
        .collect();

    for (name, values) in all_blocks.flat_map(|block| &block.vary) {
        let placeholder = placeholder(name);
        let is_used = strategies
            .iter()
            .any(|strategy| strategy.get_ref().contains(&placeholder));
        if !is_used {
            let help = if Block::keys().contains(&name.as_str()) {
                format!("`{name}` is a condition; list its values outside `vary`")
            } else {
                format!("use it as in `sample:fanout={placeholder}`")
            };
            let error = loader.error(values.span(), format!("no strategy uses `{placeholder}`"));
            return Err(error.with_help(help));
        }
    }
    Ok(())
}

/// Expands `[[cells]]` blocks into labeled cells.
pub(super) fn cells(loader: &Loader, blocks: &[Spanned<Block>]) -> Result<Vec<Cell>, Diagnostic> {
    let defaults = &loader.defaults;
    let mut cells = Vec::new();
    let mut seen = BTreeSet::new();

    for spanned in blocks {
        let block = spanned.get_ref();
        let combinations = combinations(&block.axes(defaults), MAX_COMBINATIONS - cells.len())
            .ok_or_else(|| too_many_combinations(loader, spanned.span()))?;
        let count = combinations.len();
        for (index, values) in combinations.into_iter().enumerate() {
            let parser = CellParser::new(loader, spanned.span(), &values);
            let mut cell = parser.cell()?;
            cell.full = block.full || defaults.full;
            cell.expect = expectations(loader, block, index, count)?;
            parser.check(&cell)?;

            let label = block.label.as_ref().or(defaults.label.as_ref());
            cell.series = label.map(|label| label.get_ref().clone());
            cell.numbers = sweep::numbers(&cell, parser.get(STRATEGY).unwrap_or_default());

            // A strategy that does not use a variable gives the same cell for all its values.
            if seen.insert((cell.key(), cell.series.clone(), written_expectations(&cell))) {
                cells.push(cell);
            }
        }
    }

    assign_labels(&mut cells);
    Ok(cells)
}

/// Labels each of the `cells` with the values in which it differs from the others.
pub(super) fn assign_labels(cells: &mut [Cell]) {
    let all_labels = labels(&cells.iter().map(|cell| (cell, None)).collect_vec());
    for (cell, labels) in cells.iter_mut().zip(all_labels) {
        cell.labels = labels;
    }
    // A single cell still needs a label for its row in the tables.
    if let [cell] = cells {
        cell.labels
            .push((STRATEGY.to_owned(), cell.strategy.clone()));
    }
}

/// Parses the key `x`. If a setting and a metric have the same name, it means the setting.
pub(super) fn x_axis(
    loader: &Loader,
    x: &Spanned<String>,
    cells: &[Cell],
) -> Result<XAxis, Diagnostic> {
    let name = x.get_ref();
    if cells.is_empty() {
        return Err(loader.error(x.span(), "`x` does not apply to threshold searches"));
    }

    let numbers = cells.iter().flat_map(|cell| &cell.numbers);
    let names: Vec<&str> = numbers.flat_map(Number::names).unique().collect();
    if names.contains(&name.as_str()) {
        return Ok(XAxis::Setting(name.clone()));
    }
    if let Ok(metric) = name.parse() {
        return Ok(XAxis::Metric(metric));
    }

    let help = format!("the numbers in this experiment are: {}", names.join(", "));
    Err(loader
        .error(x.span(), format!("invalid value `{name}` for `x`"))
        .with_label("expected a metric, or a number that the experiment sets")
        .with_help(help))
}

/// Returns the expected values of `cell` in a form that can be ordered.
fn written_expectations(cell: &Cell) -> Vec<(Metric, String)> {
    cell.expect
        .iter()
        .map(|expectation| (expectation.metric, expectation.expected.to_string()))
        .collect()
}

/// Expands `[[threshold]]` blocks into labeled threshold searches.
pub(super) fn threshold_searches(
    loader: &Loader,
    blocks: &[Spanned<SearchBlock>],
) -> Result<Vec<Search>, Diagnostic> {
    let defaults = &loader.defaults;
    let mut searches = Vec::new();
    let mut seen = BTreeSet::new();

    for spanned in blocks {
        let block = spanned.get_ref();
        if let Some(label) = &block.conditions.label {
            return Err(loader.error(label.span(), "`label` does not apply to threshold searches"));
        }
        let combinations = search_combinations(block, defaults, MAX_COMBINATIONS - searches.len())
            .ok_or_else(|| too_many_combinations(loader, spanned.span()))?;
        let count = combinations.len();

        for (index, values) in combinations.into_iter().enumerate() {
            let parser = CellParser::new(loader, spanned.span(), &values);
            let mut search = parse_search(block, &parser)?;
            search.cell.full = block.conditions.full || defaults.full;
            if let Some(thresholds) = &block.expect {
                search.expect = expected_value(loader, thresholds, index, count)?;
            }

            // A value that is listed twice gives the same search twice.
            if seen.insert(search.key(Seed(0))) {
                searches.push(search);
            }
        }
    }

    // Assign labels last. They name the values that differ between searches, so all searches must
    // be known.
    let cells = searches
        .iter()
        .map(|search| (&search.cell, Some(search.parameter.as_str())));
    let all_labels = labels(&cells.collect_vec());
    for (search, labels) in searches.iter_mut().zip(all_labels) {
        search.cell.labels = labels;
    }
    Ok(searches)
}

/// Returns every combination of the conditions and target probabilities that `block` lists, or
/// `None` if there are more than `max`.
fn search_combinations(
    block: &SearchBlock,
    defaults: &Block,
    max: usize,
) -> Option<Vec<Combination>> {
    let mut axes = block.conditions.axes(defaults);
    axes.push((TARGET, &block.target));

    // Give the searched parameter its own placeholder, such as `{fanout}`, as its only value.
    // Substituting that value leaves the placeholder in the strategy, where the search later fills
    // in each candidate.
    let unresolved = Values::single(placeholder(&block.parameter));
    axes.push((&block.parameter, &unresolved));
    combinations(&axes, max)
}

fn too_many_combinations(loader: &Loader, block: Span) -> Diagnostic {
    let message = format!("the experiment has more than {MAX_COMBINATIONS} combinations of values");
    loader
        .error(block, message)
        .with_help("list fewer values; each one is combined with all values of the other keys")
}

/// Returns the expected metrics of one cell of `block`: number `index` of its `count` combinations.
fn expectations(
    loader: &Loader,
    block: &Block,
    index: usize,
    count: usize,
) -> Result<Vec<Expectation>, Diagnostic> {
    // A block's expectations replace the defaults as a whole, and not metric by metric.
    let by_metric = if block.expect.is_empty() {
        &loader.defaults.expect
    } else {
        &block.expect
    };

    let mut expectations = Vec::new();
    for (&metric, values) in by_metric {
        if let Some(expected) = expected_value(loader, values, index, count)? {
            expectations.push(Expectation { metric, expected });
        }
    }
    Ok(expectations)
}

/// Returns the expected value for combination `index` of `count`, or `None` if it is `-`.
fn expected_value(
    loader: &Loader,
    values: &Values,
    index: usize,
    count: usize,
) -> Result<Option<ExpectedValue>, Diagnostic> {
    let value = match values.as_slice() {
        [value] => value,
        list if list.len() == count => &list[index],
        list => {
            let message = format!("{} expected values for {count} combinations", list.len());
            let error = loader.error(values.span(), message);
            return Err(error.with_label("expected one value, or one per combination"));
        }
    };

    if value.get_ref() == "-" {
        return Ok(None);
    }
    match value.get_ref().parse::<ExpectedValue>() {
        Ok(expected) => Ok(Some(expected)),
        Err(error) => Err(loader.error(value.span(), error.to_string())),
    }
}

/// Builds the search for one combination of a `[[threshold]]` block.
fn parse_search(block: &SearchBlock, parser: &CellParser) -> Result<Search, Diagnostic> {
    let cell = parser.cell()?;
    let placeholder = placeholder(&block.parameter);
    if !cell.strategy.contains(&placeholder) {
        let message = format!("the strategy has no `{placeholder}` placeholder");
        return Err(parser
            .error("strategy", message)
            .with_label("expected a strategy such as `sample:fanout={fanout}`"));
    }

    let target = parse_target(parser)?;
    let trials = block.trials.unwrap_or(default_trials(target));
    check_trials(trials, target, parser)?;

    let mut search = Search {
        candidates: candidates(block, &cell, parser)?,
        cell,
        parameter: block.parameter.clone(),
        target,
        trials,
        budget: block.trials.is_none().then_some(STRATEGY_BUDGET),
        expect: None,
    };

    // The limits of a parameter form a range, so checking the extremes covers all candidates.
    // `Candidates` is never empty.
    parser.check(&search.candidate_cell(0))?;
    if block.candidates.is_none() {
        drop_rejected_counts(&mut search);
    }
    parser.check(&search.candidate_cell(search.candidates.len() - 1))?;
    Ok(search)
}

/// Returns the values to try for the parameter of `block`.
fn candidates(
    block: &SearchBlock,
    cell: &Cell,
    parser: &CellParser,
) -> Result<Candidates, Diagnostic> {
    let located = |error: CandidatesError| parser.error(offending_key(&error), error.to_string());
    if cell.nodes < 2 {
        return Err(located(CandidatesError::TooFewNodes));
    }

    let strategy = cell.registry.get(&cell.strategy);
    let strategy = strategy.map_err(|error| parser.error("strategy", error.to_string()))?;
    let candidates = Candidates::of_parameter(
        strategy,
        &block.parameter,
        cell.nodes,
        block.candidates,
        block.resolution,
    )
    .map_err(located)?;
    match block.resolution {
        Some(step) => candidates
            .with_step(step, &block.parameter)
            .map_err(located),
        None => Ok(candidates),
    }
}

/// Lowers the largest integer candidate of `search` until the strategy accepts it. The strategy
/// must accept the smallest candidate.
fn drop_rejected_counts(search: &mut Search) {
    while let Candidates::Counts { min, max } = search.candidates
        && search.candidate_cell((max - min) as usize).check().is_err()
    {
        search.candidates = Candidates::Counts { min, max: max - 1 };
    }
}

/// Parses the probability of reaching all nodes that the threshold must achieve.
fn parse_target(parser: &CellParser) -> Result<f64, Diagnostic> {
    let allow_bare = true;
    match parser
        .get(TARGET)
        .map(|text| parse_fraction(text, allow_bare))
    {
        Some(Ok(target)) if 0.0 < target && target < 1.0 => Ok(target),
        _ => Err(parser.invalid(TARGET, "a probability between 0 and 1, such as 0.99")),
    }
}

/// Checks that there are enough `trials` to show that a probability exceeds `target`.
fn check_trials(trials: u64, target: f64, parser: &CellParser) -> Result<(), Diagnostic> {
    let minimum = min_trials(target);
    if trials < minimum {
        let message = format!("{trials} trials cannot establish a probability of {target}");
        return Err(parser
            .error(TARGET, message)
            .with_help(format!("raise `trials` to at least {minimum}")));
    }
    Ok(())
}

/// Returns the key of the value that causes `error`.
fn offending_key(error: &CandidatesError) -> &'static str {
    match error {
        CandidatesError::TooFewNodes => "nodes",
        CandidatesError::NoNumericParameters(_)
        | CandidatesError::NotNumeric(_)
        | CandidatesError::UnknownParameter { .. }
        | CandidatesError::OutOfLimits { .. }
        | CandidatesError::Bounds => "strategy",
        CandidatesError::ResolutionForCount(_) | CandidatesError::Resolution(_) => "resolution",
    }
}
