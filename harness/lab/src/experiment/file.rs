//! Reading an experiment file.
//!
//! Every condition may be one value or a list; what is written under `[[cells]]`
//! replaces what stands above for the cells of that block.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use crate::cell::{Cell, Expectation, Unfit};
use crate::estimate::ExpectedValue;
use crate::threshold::Search;
use swelkie_protocol::Seed;
use swelkie_protocol::text::mistake::{Mistake, Source};
use swelkie_protocol::text::toml::{Item, Spanned, TomlReader};

use super::Experiment;
use super::matrix::{Combination, Values, combinations};
use super::search::SearchBlock;
use super::values::cell;

const KEYS: [&str; 8] = [
    "title",
    "about",
    "source",
    "seed",
    "trials",
    "all",
    "cells",
    "threshold",
];

/// Trials of each cell if nothing is said.
const TRIALS: u64 = 10_000;

/// What a cluster may be like, in the order in which combinations change, the last fastest.
const CONDITIONS: [&str; 19] = [
    "nodes",
    "topology",
    "latency",
    "clocks",
    "loss",
    "immune",
    "immune-hubs",
    "uplink",
    "payload",
    "faults",
    "origin",
    "broadcasts",
    "every",
    "start",
    "until",
    "idle",
    "horizon",
    "round",
    "strategy",
];

/// Conditions, each one value or several.
#[derive(Clone, Debug, Default)]
pub struct Block {
    /// Where it begins.
    pub(super) span: Range<usize>,
    /// Only for those with time.
    pub full: bool,
    vary: BTreeMap<String, Values>,
    expect: BTreeMap<String, Values>,
    /// By name.
    pub conditions: BTreeMap<String, Values>,
}

/// What is wrong, at the value that it is about.
pub type Refusal = Spanned<String>;

impl Block {
    pub(super) fn read(toml: &mut TomlReader, table: &Item, what: &str) -> Block {
        let mut block = Block {
            span: table.span(),
            ..Block::default()
        };
        let keys = [&CONDITIONS[..], &["vary", "expect", "full"]].concat();
        for (key, value) in toml.table(table, what, &keys).into_iter().flatten() {
            match key.get_ref().as_ref() {
                "full" => block.full = toml.flag(value, "full") == Some(true),
                "vary" => block.vary = by_name(toml, value, "`vary`"),
                "expect" => block.expect = by_name(toml, value, "`expect`"),
                key if CONDITIONS.contains(&key) => {
                    block
                        .conditions
                        .insert(key.to_owned(), toml.scalars(value, key));
                }
                _ => {}
            }
        }
        block
    }

    /// The conditions by name. What varies is named by its own name in `strategy`.
    pub(super) fn axes(&self, all: &Block) -> Vec<(String, Values)> {
        let value = |name: &str| self.conditions.get(name).or(all.conditions.get(name));
        let conditions = CONDITIONS
            .iter()
            .filter_map(|&name| Some((name.to_owned(), value(name)?.clone())));
        let mut vary = all.vary.clone();
        vary.extend(self.vary.clone());
        conditions.chain(vary).collect()
    }

    /// Gives a complaint its place: the value of its condition, or this block if it has none.
    pub(super) fn refuse(&self, values: &Combination, (name, why): Unfit) -> Refusal {
        Refusal::new(
            values.get(name).map_or(self.span.clone(), Spanned::span),
            why,
        )
    }
}

fn by_name(toml: &mut TomlReader, table: &Item, what: &str) -> BTreeMap<String, Values> {
    let mut all = BTreeMap::new();
    for (key, value) in toml.entries(table, what).into_iter().flatten() {
        all.insert(key.to_string(), toml.scalars(value, key.get_ref()));
    }
    all
}

/// Reads an experiment.
pub fn parse(path: &Path, text: &str) -> Result<Experiment, String> {
    let mut toml = TomlReader::default();
    let experiment = read(&mut toml, path, text);
    let source = Source::new(&path.to_string_lossy(), text);
    source.judge(toml.mistakes).map_err(|all| all.to_string())?;
    Ok(experiment.expect("nothing is wrong with it"))
}

fn read(toml: &mut TomlReader, path: &Path, text: &str) -> Option<Experiment> {
    let root = toml.document(text)?;
    let top = toml.table(&root, "the file", &KEYS)?;
    let mut prose = |key| Some(toml.text(top.get(key)?, key)?.into_inner());
    let (title, about, source) = (prose("title"), prose("about"), prose("source"));
    let mut whole = |key, least| toml.whole(top.get(key)?, key, least);
    let (seed, trials) = (whole("seed", 0), whole("trials", 1));
    let all = top
        .get("all")
        .map_or_else(Block::default, |all| Block::read(toml, all, "[all]"));
    let mut tables = |key| {
        top.get(key)
            .map_or(&[][..], |all| toml.tables(all, &format!("[[{key}]]")))
    };
    let (blocks, searches) = (tables("cells"), tables("threshold"));
    let mut blocks: Vec<_> = blocks
        .iter()
        .map(|table| Block::read(toml, table, "[[cells]]"))
        .collect();
    let searches: Vec<_> = searches
        .iter()
        .filter_map(|table| SearchBlock::read(toml, table))
        .collect();
    // What is missing may be behind a key that is wrong.
    if !toml.mistakes.is_empty() {
        return None;
    }
    // What stands under [all] is an experiment by itself if there is nothing else.
    if blocks.is_empty() && searches.is_empty() {
        blocks.push(all.clone());
    }
    let directory = path.parent().unwrap_or(Path::new(""));
    let (mut cells, mut asked, mut refused) = (Vec::new(), Vec::new(), Vec::new());
    for block in &blocks {
        match block_cells(block, &all, directory) {
            Ok(more) => cells.extend(more),
            Err(why) => refused.push((why, block)),
        }
    }
    for block in &searches {
        match block.searches(&all, directory) {
            Ok(more) => asked.extend(more),
            Err(why) => refused.push((why, &block.of)),
        }
    }
    // A value of [all] is wrong once, and perhaps only beside those of some block.
    refused.dedup_by_key(|(why, _)| (why.span(), why.to_string()));
    for (why, block) in refused {
        let line = text[..block.span.start].matches('\n').count() + 1;
        let shared = why.span().start < block.span.start || block.span.start < all.span.start;
        let help = shared.then(|| format!("with the values of the block at line {line}"));
        toml.wrong(Mistake::of(why.span(), why.get_ref()).maybe_help(help));
    }
    // A strategy without the varied parameter is the same for all its values.
    let mut seen = BTreeSet::new();
    cells.retain(|(cell, _)| seen.insert(format!("{} {:?}", cell.key(), cell.expect)));
    label(&mut cells);
    let name = path.file_stem().unwrap_or_default().to_string_lossy();
    Some(Experiment {
        title: title.unwrap_or_else(|| name.to_string()),
        name: name.into_owned(),
        about: about.unwrap_or_default(),
        source: source.unwrap_or_default(),
        trials: trials.unwrap_or(TRIALS),
        seed: Seed(seed.unwrap_or(0)),
        cells: cells.into_iter().map(|(cell, _)| cell).collect(),
        searches: labelled(asked),
    })
}

/// Questions, labelled by what differs.
pub fn labelled(asked: Vec<(Search, Combination)>) -> Vec<Search> {
    let (mut searches, mut cells) = (Vec::new(), Vec::new());
    for (search, values) in asked {
        cells.push((search.cell.clone(), values));
        searches.push(search);
    }
    label(&mut cells);
    for (search, (cell, _)) in searches.iter_mut().zip(cells) {
        search.cell = cell;
    }
    searches
}

/// What is expected of number `at` of so many: there is one value for all, or one for each.
pub fn expected(
    name: &str,
    values: &Values,
    at: usize,
    count: usize,
) -> Result<Option<ExpectedValue>, Refusal> {
    let value = match values.len() {
        1 => &values[0],
        len if len == count => &values[at],
        len => {
            let why = format!(
                "{name} has {len} values for {count} combinations: expected one, or one for each"
            );
            return Err(Refusal::new(
                values[0].span().start..values[len - 1].span().end,
                why,
            ));
        }
    };
    let target = (value.get_ref() != "-").then(|| value.get_ref().parse());
    target
        .transpose()
        .map_err(|error| Refusal::new(value.span(), format!("{name}: {error}")))
}

/// The cells of a block, each with all its values by name.
fn block_cells(
    block: &Block,
    all: &Block,
    directory: &Path,
) -> Result<Vec<(Cell, Combination)>, Refusal> {
    let expect = if block.expect.is_empty() {
        &all.expect
    } else {
        &block.expect
    };
    let mut cells = Vec::new();
    let combinations = combinations(&block.axes(all));
    for (at, values) in combinations.iter().enumerate() {
        let refuse = |why| block.refuse(values, why);
        let mut cell = cell(values, directory).map_err(refuse)?;
        for (name, targets) in expect {
            let name = format!("expect.{name}");
            let Some(target) = expected(&name, targets, at, combinations.len())? else {
                continue;
            };
            cell.expect.push(Expectation {
                figure: name["expect.".len()..]
                    .parse()
                    .map_err(|why| Refusal::new(targets[0].span(), why))?,
                target,
            });
        }
        cell.full = block.full || all.full;
        cell.check().map_err(refuse)?;
        cells.push((cell, values.clone()));
    }
    Ok(cells)
}

/// Gives each cell the values by which it differs from others.
fn label(cells: &mut [(Cell, Combination)]) {
    let mut differs: Vec<String> = Vec::new();
    for name in cells.iter().flat_map(|(_, values)| values.keys()) {
        if !differs.contains(name) {
            differs.push(name.clone());
        }
    }
    differs.retain(|name| {
        cells
            .iter()
            .any(|cell| cell.1.get(name) != cells[0].1.get(name))
    });
    for (cell, values) in cells {
        let shown = |name: &String| {
            let value = match name.as_str() {
                "strategy" => Some(cell.strategy.clone()),
                _ => values.get(name).map(ToString::to_string),
            };
            Some((name.clone(), value?))
        };
        // What is in the strategy already need not be said again.
        let strategy = differs.contains(&"strategy".to_owned());
        let condition = |name: &str| CONDITIONS.contains(&name) || name == "target";
        let in_strategy = |name: &String| strategy && !condition(name);
        let labels = differs.iter().filter(|name| !in_strategy(name));
        cell.labels = labels.filter_map(shown).collect();
        if cell.labels.is_empty() {
            cell.labels = vec![("strategy".to_owned(), cell.strategy.clone())];
        }
    }
}
