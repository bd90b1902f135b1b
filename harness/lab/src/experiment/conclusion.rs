//! The answer of an experiment in a sentence or two, derived from its results.

use itertools::Itertools as _;
use swelkie_nodes::registry::assignments;
use swelkie_nodes::strategy::Among;
use swelkie_protocol::text::{counted, grouped, list, quantity, three_digits};
use swelkie_protocol::units::exact_fraction;
use swelkie_workloads::topology::Shape;

use super::Experiment;
use super::table::{format_brief, reliability};
use crate::cell::{Cell, CellTopology};
use crate::effect::{Ineffective, Reason};
use crate::estimate::{Estimate, format_percent_up};
use crate::interval::{Confidence, Interval};
use crate::measure::Metric;
use crate::result::CellResult;
use crate::threshold::{Search, Threshold, peak};

const COST: Metric = Metric::MessagesPerNode;

/// The conditions that a strategy has to cope with. Strategies are ranked only if they were measured
/// under the same such conditions.
const ENVIRONMENT: [&str; 13] = [
    "nodes",
    "topology",
    "latency-ms",
    "latency-shape",
    "loss",
    "immune",
    "immune-hubs",
    "uplink",
    "payload",
    "faults",
    "origin",
    "broadcasts",
    "every-ms",
];

/// The fraction of values that a strategy must bring to all nodes to be recommended. The sentence
/// says "about 99%", but the limit is 98.5%, because the table may round that to 99%, and the
/// sentence must not contradict the table.
const RELIABLE: f64 = 0.985;

/// A setting is said to "save almost nothing" if it sends at least this fraction of the messages
/// that flooding sends.
const NEARLY_FLOODING: f64 = 0.95;

/// The maximum number of strategies that a sentence names.
const MAX_NAMED: usize = 3;

/// Returns the conclusion that the author of an experiment file wrote, marked as such.
#[must_use]
pub fn authors_note(experiment: &Experiment) -> Option<String> {
    let note = experiment.note.as_ref()?;
    Some(format!("Author's note: {}", note.trim()))
}

/// Returns a sentence or two that summarize `cells`, or `None` if there are none.
#[must_use]
pub fn of_cells(cells: &[CellResult]) -> Option<String> {
    let outcomes = cells.iter().map(|cell| cell.measurements.reached.len());
    if outcomes.max()? == 0 {
        return Some("Nothing was measured, because no node accepted a value.".to_owned());
    }

    let summary = recommend(cells).or_else(|| summarize(cells))?;
    let timed_out: u64 = cells.iter().map(|cell| cell.measurements.timed_out).sum();
    if timed_out == 0 {
        return Some(summary);
    }
    let trials = cells.iter().map(CellResult::trials).sum();
    Some(format!(
        "{summary} The time limit, `horizon`, cut off {} of {} before all nodes were reached.",
        grouped(timed_out),
        counted(trials, "trial", "trials")
    ))
}

/// States the ranges of reliability and cost.
fn summarize(cells: &[CellResult]) -> Option<String> {
    let is_cut_off = cells.iter().any(|cell| cell.is_lower_bound(COST));
    let caveat = if is_cut_off {
        " before the trials ended"
    } else {
        ""
    };
    Some(format!(
        "All nodes were reached {}, with {} messages per node{caveat}.",
        how_often(cells, &range(cells, reliability(cells))?),
        range(cells, COST)?
    ))
}

/// Says what `share` of [`reliability`] refers to, as in `in 14% of the trials`.
fn how_often(cells: &[CellResult], share: &str) -> String {
    match reliability(cells) {
        Metric::ValuesReachedAll => format!("for {share} of the values"),
        _ => format!("in {share} of the trials"),
    }
}

/// Formats the lowest and highest value of `metric`, such as `14% to 99.2%`.
fn range(cells: &[CellResult], metric: Metric) -> Option<String> {
    let (lowest, highest) = cells
        .iter()
        .filter_map(|cell| cell.estimate(metric, Confidence::P95))
        .minmax_by(|left, right| left.value.total_cmp(&right.value))
        .into_option()?;
    let bounds = [lowest, highest].map(|bound| format_brief(metric, &bound));
    Some(bounds.iter().dedup().join(" to "))
}

/// Names the cheapest reliable strategy, if several were measured under the same conditions.
fn recommend(cells: &[CellResult]) -> Option<String> {
    let strategies: Vec<Vec<&CellResult>> = cells
        .iter()
        .map(|cell| &cell.strategy)
        .unique()
        .map(|spec| cells.iter().filter(|cell| cell.strategy == *spec).collect())
        .collect();
    let is_fair = strategies.iter().map(|rows| environments(rows)).all_equal();
    if strategies.len() < 2 || !is_fair {
        return None;
    }

    let mut reliable = Vec::new();
    for rows in &strategies {
        let mut estimates = rows
            .iter()
            .filter_map(|row| estimate(row, reliability(cells)));
        if estimates.all(|share| share.value >= RELIABLE) {
            reliable.push(Rival {
                name: name_of(rows),
                cost: total_cost(rows)?,
                is_cut_off: rows.iter().any(|row| row.is_lower_bound(COST)),
            });
        }
    }

    let mut standard = how_often(cells, "about 99% or more");
    if strategies[0].len() > 1 {
        standard += " under each condition";
    }
    let Some(bound) = reliable
        .iter()
        .map(|rival| rival.cost.high)
        .reduce(f64::min)
    else {
        return Some(format!("No strategy reached all nodes {standard}."));
    };

    if let [only] = reliable.as_slice() {
        return Some(format!("Only {} reached all nodes {standard}.", only.name));
    }

    // Strategies whose intervals overlap are tied. If trials were cut off, the message count is
    // only a lower bound. It can show that a strategy costs more than another, but not that it
    // costs less.
    let cheapest = reliable.iter().filter(|rival| rival.cost.low <= bound);
    if cheapest.clone().any(|rival| rival.is_cut_off) {
        return Some(format!(
            "{} reached all nodes {standard}. Their messages are not ranked, because trials were \
             cut off before the nodes had finished.",
            list_names(reliable.iter())
        ));
    }
    Some(format!(
        "{} sent the fewest messages of the strategies that reached all nodes {standard}.",
        list_names(cheapest)
    ))
}

/// A reliable strategy.
struct Rival {
    name: String,
    /// The sum of the messages per node under each condition.
    cost: Interval,
    /// `true` if `cost` is only a lower bound.
    is_cut_off: bool,
}

fn list_names<'a>(rivals: impl Iterator<Item = &'a Rival>) -> String {
    let names: Vec<&str> = rivals.map(|rival| rival.name.as_str()).collect();
    list(&names, MAX_NAMED)
}

/// Returns the name of the strategy of `rows` for use in a sentence, with a remark if the strategy
/// did not follow the topology.
fn name_of(rows: &[&CellResult]) -> String {
    let spec = &rows[0].strategy;
    let mut conditions = rows.iter().flat_map(|row| &row.ineffective);
    if conditions.any(|condition| {
        matches!(
            condition.reason,
            Reason::IgnoresTopology | Reason::OnlyPicksHubs
        )
    }) {
        format!("`{spec}` (which ignores the topology)")
    } else {
        format!("`{spec}`")
    }
}

/// Estimates a metric without allowing for rare outcomes that no trial had, because a
/// recommendation makes claims only about the trials that ran.
fn estimate(cell: &CellResult, metric: Metric) -> Option<Estimate> {
    cell.measurements
        .observed(metric, cell.scale, Confidence::P95)
}

/// Returns the conditions that each of the `cells` had to cope with, in a canonical order.
fn environments<'a>(cells: &[&'a CellResult]) -> Vec<Vec<Option<&'a str>>> {
    cells
        .iter()
        .map(|cell| ENVIRONMENT.map(|name| cell.condition(name)).to_vec())
        .sorted()
        .collect()
}

/// Returns the bounds of the sum of the `cells`' messages per node, or `None` if there
/// were too few trials for bounds.
fn total_cost(cells: &[&CellResult]) -> Option<Interval> {
    let mut total = Interval {
        low: 0.0,
        high: 0.0,
    };
    for cell in cells {
        let cost = estimate(cell, COST)?.interval;
        total.low += cost.low;
        total.high += cost.high;
    }
    total.high.is_finite().then_some(total)
}

/// Returns sentences that state the first threshold, its cost, and one more threshold: the last
/// with the same target, or else the last of all. `thresholds[i]` is the result of `searches[i]`,
/// and later searches may have no result.
#[must_use]
pub fn of_thresholds(searches: &[Search], thresholds: &[Threshold]) -> Vec<String> {
    let results: Vec<(&Search, &Threshold)> = searches.iter().zip(thresholds).collect();
    let Some((first, others)) = results.split_first() else {
        return Vec::new();
    };
    let last = others
        .iter()
        .rfind(|(search, _)| search.target == first.0.target)
        .or(others.last());

    let mut sentences = vec![sentence(first.0, first.1)];
    sentences.extend(cost(first.1));
    if let Some((search, threshold)) = last {
        sentences.push(sentence(search, threshold));
        // Mention this cost only if it saves little or nothing over flooding. The table lists all
        // costs anyway.
        if poor_saving_of(threshold).is_some() {
            sentences.extend(cost(threshold));
        }
    }
    sentences
}

/// States a threshold, as in `On a grid of 25 nodes, a node must forward to 3 of its neighbors
/// for 99% of the values to reach all nodes.`
fn sentence(search: &Search, threshold: &Threshold) -> String {
    let cell = search.candidate_cell(0);
    let parameter = &search.parameter;
    let mut setting = describe_conditions(&cell, &threshold.ineffective);
    // List the strategy's fixed parameters, except those that the rest of the sentence mentions:
    // the searched parameter and, for `sample`, the peers among which it chooses.
    let is_smallest_enough = threshold.range == [0, 0] && !threshold.is_falling;
    let names_peers = cell.parsed_strategy().entry.name == "sample"
        && threshold.values()[1].is_some()
        && !threshold.is_falling
        && !is_smallest_enough;
    let fixed = assignments(&cell.strategy)
        .filter(|&(name, _)| name != parameter && !(names_peers && name == Among::PARAMETER.name))
        .map(|(name, value)| format!("{name}={}", value.unwrap_or_default()))
        .join(", ");
    if !fixed.is_empty() {
        setting += &format!(" ({fixed})");
    }
    let target = exact_fraction(search.target);
    let goal = match cell.broadcasts {
        1 => format!("for {target} of the values to reach all nodes"),
        count => format!("for all {count} values to reach all nodes in {target} of the trials"),
    };

    if is_smallest_enough {
        let smallest = search.candidates.label(0);
        let mut text = format!(
            "{setting}, even the smallest setting, {parameter}={smallest}, is enough {goal}."
        );
        if let Some(irrelevance) = describe_irrelevance(threshold) {
            text += &format!(" {irrelevance}");
        }
        return text;
    }

    if threshold.is_falling {
        let candidates = &search.candidates;
        let display = |index: usize| candidates.label(index);
        let [low, high] = threshold.range;
        let enough = match low {
            0 => format!("{parameter}={}", display(0)),
            _ => format!("every {parameter} from {} to {}", display(0), display(low)),
        };
        let beyond = if high + 1 < candidates.len() {
            format!("{parameter}={} is not", display(high + 1))
        } else {
            "it takes more trials to tell whether larger settings are enough too".to_owned()
        };
        return format!("{setting}, {enough} is enough {goal}, but {beyond}.");
    }

    let [low, high] = match threshold.values() {
        [Some(low), Some(high)] => [low, high],
        [None, _] => {
            let tried = describe_tried(threshold);
            return format!("{setting}, no {parameter} was found to be enough {goal}. {tried}");
        }
        [Some(low), None] => {
            let mut text = format!(
                "{setting}, it takes more trials to tell which {parameter} is enough {goal}."
            );
            if threshold.range[0] > 0 {
                let low = search.candidates.display(low);
                text += &format!(" A setting below {low} is not enough.");
            }
            return text;
        }
    };
    // The bounds differ if some candidates were too close to the target to decide.
    let [low, high] = [low, high].map(|bound| {
        if search.candidates.are_percentages() {
            format_percent_up(bound)
        } else {
            bound.to_string()
        }
    });
    let value = if threshold.may_be_below_bounds() {
        format!("at most {high}")
    } else {
        [low, high].iter().dedup().join("–")
    };
    let mut text = format!("{setting}, {} {goal}.", requirement(search, &value));
    if let Some(undecided) = threshold.undecided() {
        let label = |index| format!("{parameter}={}", search.candidates.label(index));
        let enough = label(undecided.end() + 1);
        text += &match undecided.start().checked_sub(1) {
            Some(short) => format!(
                " {enough} is enough, and {} is not. The settings between them are undecided.",
                label(short)
            ),
            None => format!(" {enough} is enough, and the smaller settings are undecided."),
        };
    }
    text
}

/// Describes the larger settings of a `threshold` whose smallest setting is enough. They may have had
/// too few trials to show that they are enough too. Returns `None` if no other setting was tested.
fn describe_irrelevance(threshold: &Threshold) -> Option<String> {
    let parameter = &threshold.parameter;
    let evidence = threshold.observed.evidence();
    let (&largest, _) = evidence.last_key_value().filter(|(index, _)| **index > 0)?;
    let largest = threshold.candidates.label(largest);

    let is_flawless = evidence.values().all(|each| each.estimate == 1.0);
    Some(format!(
        "No larger setting that was tested, up to {parameter}={largest}, fell short. {}",
        irrelevance(parameter, is_flawless)
    ))
}

/// Returns the sentence that says that `parameter` did not matter, for a search in which every
/// setting met the target. `is_flawless` means that no setting lost a value.
pub(crate) fn irrelevance(parameter: &str, is_flawless: bool) -> String {
    let question = if is_flawless {
        "whether values arrive"
    } else {
        "whether this target is met"
    };
    format!("In this range, there is no sign that `{parameter}` decides {question}.")
}

/// States what a node needs, as in `a node must forward to 3 of its neighbors`.
fn requirement(search: &Search, value: &str) -> String {
    let parameter = &search.parameter;
    // `5 hops`, but `a fanout of 5`.
    let amount = if parameter.ends_with('s') {
        format!("{value} {parameter}")
    } else {
        format!("a {parameter} of {value}")
    };

    let cell = search.candidate_cell(0);
    let parsed = cell.parsed_strategy();
    let name = parsed.entry.name;
    // Only `sample` gets a description in words. Other strategies give the same parameter names
    // other meanings: for example, the `probability` of `gossip` is that of forwarding at all.
    if name != "sample" {
        return format!("`{name}` needs {amount}");
    }

    let follows_topology = parsed.follows_topology() == Some(true);
    let is_complete_graph = matches!(cell.topology, CellTopology::Shape(Shape::Total));
    let peers = if follows_topology && !is_complete_graph {
        "its neighbors"
    } else {
        "the other nodes"
    };
    let node = match (parsed.settings.choice("back"), follows_topology) {
        ("no", _) | ("auto", true) => "a node that skips the sender",
        _ => "a node",
    };
    match parameter.as_str() {
        "share" => format!("{node} must forward to {value} of {peers}, rounded up,"),
        "probability" => {
            format!("{node} must forward to each of {peers} with a probability of {value}")
        }
        _ => format!("{node} must forward to {value} of {peers}"),
    }
}

/// Lists the candidates that were tried by a search that found none to be enough. Also names the
/// best candidate, if a larger one did significantly worse.
fn describe_tried(threshold: &Threshold) -> String {
    let candidates = &threshold.candidates;
    let evidence = threshold.observed.evidence();
    let tried: Vec<String> = evidence
        .keys()
        .map(|&index| candidates.label(index))
        .collect();
    let mut text = format!("The search tried {}.", list(&tried, tried.len()));

    if let Some(best) = peak(&evidence) {
        let estimate = Estimate::proportion(evidence[&best].reached_all, Confidence::P95);
        text += &format!(
            " The best setting was {}, with which {} reached all nodes. A larger setting did worse.",
            candidates.label(best),
            estimate.format_percent()
        );
    }
    text
}

/// States the cost of a threshold, as in `At fanout=3, a value costs 14.9 messages, and flooding costs 16.`
fn cost(threshold: &Threshold) -> Option<String> {
    let parameter = &threshold.parameter;
    let value = threshold.candidates.display(threshold.sufficient_value()?);
    let messages = quantity(threshold.messages_per_value()?, "message", "messages");

    let text = format!("At {parameter}={value}, a value costs {messages}");
    let flooding = threshold.observed.flooding.map(three_digits);
    Some(match (flooding, poor_saving_of(threshold)) {
        (Some(flooding), Some(saving)) => {
            format!("{text}. Flooding costs {flooding}, so this setting {saving}.")
        }
        (Some(flooding), None) => format!("{text}, and flooding costs {flooding}."),
        (None, _) => format!("{text}."),
    })
}

fn poor_saving_of(threshold: &Threshold) -> Option<&'static str> {
    poor_saving(
        threshold.messages_per_value()?,
        threshold.observed.flooding?,
    )
}

/// Returns a phrase such as `saves almost nothing` for a setting that costs this many `messages`
/// per value. Returns `None` if the setting is clearly cheaper than `flooding`.
pub(crate) fn poor_saving(messages: f64, flooding: f64) -> Option<&'static str> {
    if messages >= flooding {
        Some("saves no messages")
    } else if messages >= NEARLY_FLOODING * flooding {
        Some("saves almost nothing")
    } else {
        None
    }
}

/// Describes the conditions that had an effect, as in `On a grid of 25 nodes with 5% loss`.
pub(crate) fn describe_conditions(cell: &Cell, ineffective: &[Ineffective]) -> String {
    let nodes = counted(cell.nodes.into(), "node", "nodes");
    let topology_reason = ineffective
        .iter()
        .map(|condition| condition.reason)
        .find(|reason| matches!(reason, Reason::IgnoresTopology | Reason::UndeclaredTopology));
    let cluster = match &cell.topology {
        _ if topology_reason.is_some() => format!("In a cluster of {nodes}"),
        CellTopology::Shape(Shape::Total) => format!("On a complete graph of {nodes}"),
        CellTopology::Shape(shape @ (Shape::Grid | Shape::Line | Shape::Ring | Shape::Star)) => {
            format!("On a {shape} of {nodes}")
        }
        CellTopology::Shape(Shape::Tree { branching }) => {
            format!("On a {}-ary tree of {nodes}", grouped(*branching as u64))
        }
        topology => format!("On {nodes} in the topology {topology}"),
    };

    let mut others = Vec::new();
    for (name, value) in &cell.written {
        let condition = ineffective.iter().find(|condition| condition.name == *name);
        let reason = condition.map(|condition| condition.reason);
        match (name.as_str(), reason) {
            ("nodes" | "topology", _) => {}
            ("loss", _) => others.push(format!("{} loss", exact_fraction(cell.loss))),
            ("faults", None) => others.push(format!("the faults of {value}")),
            ("latency", None) => others.push(format!("latency {}", cell.latency)),
            // A duration may be written as a bare number of milliseconds.
            ("every" | "start" | "idle" | "horizon" | "round", None) => {
                let is_bare = value.parse::<f64>().is_ok();
                let unit = if is_bare { "ms" } else { "" };
                others.push(format!("{name} {value}{unit}"));
            }
            (_, None) => others.push(format!("{name} {value}")),
            _ => {}
        }
    }
    if others.is_empty() {
        cluster
    } else {
        format!("{cluster} with {}", list(&others, others.len()))
    }
}
