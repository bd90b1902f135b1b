//! The charts on the page of `swelkie compare`. A comparison on several networks is plotted against
//! a condition, a sweep against its parameter, and any other as a trade-off against the cost.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use itertools::Itertools as _;
use swelkie_checkers::Metric;
use swelkie_checkers::assertion::{Limit, Operand};
use swelkie_lab::experiment::html::Figure;
use swelkie_lab::experiment::html::panels::{
    self, Height, Line, Marker, Measurement, Panel, Parameter,
};
use swelkie_lab::experiment::html::tradeoff::{self, Tradeoff};
use swelkie_protocol::text::{list, short};
use swelkie_protocol::units::{parse_duration, parse_percent, percent};
use swelkie_report::summary::safe;

use super::contender::Contender;
use super::decision::Standing;
use super::display::MAX_NAMED;
use super::entry::Spread;
use super::latency::Latency;
use super::{Ranking, RankingMetric, describe_network};
use crate::suite::scorecard::{format_limit, label};
use crate::suite::{RunResult, Setting, TestCase};

/// The number of contenders above which the charts of several networks show only the winners.
const MAX_LINES: usize = 6;

/// The parameter or the condition that has the most values, and against which the figures are plotted.
struct SweepAxis<'a> {
    name: &'a str,
    /// Returns the parameters of a test, or its conditions.
    settings: fn(&TestCase) -> &[Setting],
    /// Each value as the user wrote it, with its position on the axis.
    positions: Vec<(&'a str, f64)>,
    parameter: Parameter,
    /// The only contenders that get a line, if there are too many.
    shortlist: Option<BTreeSet<&'a str>>,
}

impl<'a> SweepAxis<'a> {
    /// Returns the axis for `tests`, or `None` if no parameter has several values.
    fn choose(
        tests: &'a [TestCase],
        settings_of: fn(&TestCase) -> &[Setting],
    ) -> Option<SweepAxis<'a>> {
        let settings = tests.iter().flat_map(settings_of);
        let names = settings.clone().map(|setting| setting.parameter.as_str());
        let parameters = names.unique().map(|name| {
            let own = settings.clone().filter(|setting| setting.parameter == name);
            let values: Vec<&str> = own.map(|setting| setting.value.as_str()).unique().collect();
            (name, values)
        });
        let (name, values) = parameters.min_by_key(|(_, values)| Reverse(values.len()))?;
        if values.len() < 2 {
            return None;
        }

        let mut parameter = Parameter {
            label: short(name),
            categories: Vec::new(),
        };
        let positions = if let Some((unit, numbers)) = parse_numbers(&values) {
            parameter.label += unit;
            numbers
        } else {
            parameter.categories = values.iter().map(short).collect();
            (0..values.len()).map(|index| index as f64).collect()
        };
        Some(SweepAxis {
            name,
            settings: settings_of,
            positions: values.into_iter().zip(positions).collect(),
            parameter,
            shortlist: None,
        })
    }

    /// Returns the position of `test`, or `None` if it does not take the parameter.
    fn position(&self, test: &TestCase) -> Option<f64> {
        let setting = (self.settings)(test)
            .iter()
            .find(|each| each.parameter == self.name)?;
        let mut positions = self.positions.iter();
        let (_, position) = positions.find(|(value, _)| *value == setting.value)?;
        Some(*position)
    }

    /// Returns the settings of `test` that are not on this axis.
    fn others<'t>(&self, test: &'t TestCase) -> Vec<&'t Setting> {
        let settings = (self.settings)(test).iter();
        settings
            .filter(|each| each.parameter != self.name)
            .collect()
    }

    /// Returns the name of the line that `test` belongs to: its contender, without the parameter on
    /// this axis.
    fn line_name(&self, test: &TestCase) -> String {
        if test.settings.is_empty() || !test.network.is_empty() {
            return short(test.contender_name());
        }
        let others = self.others(test).into_iter();
        let others = others.map(|Setting { parameter, value }| format!("{parameter}={value}"));
        let parts = test.varied_node.iter().cloned().chain(others);
        parts.map(short).join(", ")
    }
}

/// Returns `values` as numbers, with the words for their unit, if they are all of one kind.
pub(super) fn parse_numbers(values: &[&str]) -> Option<(&'static str, Vec<f64>)> {
    type Parser = fn(&str) -> Option<f64>;
    const KINDS: [(&str, Parser); 3] = [
        ("", |text| {
            text.parse().ok().filter(|number: &f64| number.is_finite())
        }),
        (" in ms", |text| {
            Some(parse_duration(text, None).ok()?.as_secs_f64() * 1e3)
        }),
        (" in %", |text| Some(parse_percent(text)? * 100.0)),
    ];
    KINDS.into_iter().find_map(|(unit, parse)| {
        let numbers: Option<Vec<f64>> = values.iter().map(|value| parse(value)).collect();
        Some((unit, numbers?))
    })
}

/// Returns the words for the unit in which a figure with this `limit` is plotted, and the factor
/// that converts [`Metric::as_f64`] to that unit.
fn unit_of(limit: Limit) -> (&'static str, f64) {
    match limit.operand() {
        Operand::Plain(_) => ("", 1.0),
        Operand::Percent(_) => (" in %", 100.0),
        Operand::Time(_) => (" in ms", 1.0),
    }
}

impl Ranking<'_> {
    /// Renders the charts of the page.
    pub(super) fn charts(&self) -> Vec<Figure> {
        // Keep the order of the command line, so that a line has the same color in all panels.
        let tests: Vec<&TestCase> = self.results.suite.iter().collect();
        let Some(mut axis) = SweepAxis::choose(self.results.suite, |test| &test.network) else {
            return match SweepAxis::choose(self.results.suite, |test| &test.settings) {
                Some(axis) => panels::figures(&axis.parameter, &self.panels(&axis, &tests)),
                None => tradeoff::figures(&self.tradeoffs()),
            };
        };

        if self
            .networks
            .iter()
            .any(|network| network.nodes.len() > MAX_LINES)
        {
            let best = self.networks.iter().map(|network| {
                network
                    .decision
                    .winner()
                    .map_or(&network.nodes[0], |id| network.node(id))
            });
            axis.shortlist = Some(best.map(|node| node.test.contender_name()).collect());
        }

        let mut panels = Vec::new();
        for others in tests.iter().map(|test| axis.others(test)).unique() {
            let mut own = tests.clone();
            own.retain(|test| axis.others(test) == others);
            for mut panel in self.panels(&axis, &own) {
                if !others.is_empty() {
                    panel.title += &format!(" ({})", safe(&describe_network(others.clone())));
                }
                panels.push(panel);
            }
        }
        panels::figures(&axis.parameter, &panels)
    }

    /// Returns a panel for the cost of `tests`, and one for each limit. Unless there is a limit on a
    /// time, another panel shows the time that is weighed against the cost.
    fn panels(&self, axis: &SweepAxis, tests: &[&TestCase]) -> Vec<Panel> {
        let mut panels = vec![Panel {
            title: "Cost".to_owned(),
            y_label: self.cost_unit(),
            ..self.panel(axis, tests, 1.0, |node| self.cost(node))
        }];

        let mut has_time = false;
        for metric in self.limits() {
            let Some(limit) = metric.limit else { continue };
            let (unit, scale) = unit_of(limit);
            let height = match limit.operand() {
                Operand::Plain(number) | Operand::Percent(number) => number * scale,
                Operand::Time(nanos) => Metric::Duration(nanos as u64).as_f64(),
            };
            has_time |= matches!(limit.operand(), Operand::Time(_));
            let name = label(&metric.name);
            panels.push(Panel {
                title: format!("Limit on {name}, in the worst run"),
                y_label: format!("{name}{unit}"),
                limit: Some((format!("limit {}", format_limit(limit)), height)),
                ..self.panel(axis, tests, scale, |node| {
                    Spread::of([node.worst(&metric)?.value].into_iter())
                })
            });
        }
        if !has_time && let Some(network) = self.networks.first() {
            let metric = network.decision.time;
            panels.push(Panel {
                title: "Latency".to_owned(),
                y_label: format!("{} in ms", metric.noun(self.latency)),
                ..self.panel(axis, tests, 1.0, |node| node.entry.measure(metric))
            });
        }

        if self.has_losses() {
            panels.push(Panel {
                title: "Reliability".to_owned(),
                y_label: "% of values that reached all nodes".to_owned(),
                ..self.panel(axis, tests, 100.0, Contender::reach)
            });
        }
        panels
    }

    /// Returns a panel without any titles that shows `figure`, multiplied by `scale`.
    fn panel<'r>(
        &'r self,
        axis: &SweepAxis,
        tests: &[&TestCase],
        scale: f64,
        figure: impl Fn(&'r Contender<'r>) -> Option<Spread>,
    ) -> Panel {
        let listed = tests.iter().filter(|test| {
            let shortlist = axis.shortlist.as_ref();
            shortlist.is_none_or(|names| names.contains(test.contender_name()))
        });
        let line_names = listed.map(|test| axis.line_name(test)).unique();
        let line_names: Vec<String> = line_names.take(panels::MAX_LINES).collect();

        let mut measurements = BTreeMap::<String, Vec<Measurement>>::new();
        let mut unseen: BTreeSet<&String> = tests.iter().map(|test| &test.name).collect();
        for (node, standing) in self.plotted() {
            let line_name = axis.line_name(node.test);
            let Some(y) = figure(node).and_then(|spread| height(spread, scale)) else {
                continue;
            };
            if !line_names.contains(&line_name) || !unseen.remove(&node.test.name) {
                continue;
            }

            let marker = match standing {
                Standing::Winner => Marker::Winner,
                _ if standing.is_ruled_out() => Marker::RuledOut,
                _ => Marker::Plain,
            };
            // A remark may hold on only some networks, and would give the contender a second name.
            let name = if node.test.network.is_empty() {
                safe(&self.label(node).full_text())
            } else {
                line_name.clone()
            };
            let line = measurements.entry(line_name).or_default();
            line.push(Measurement {
                x: axis.position(node.test),
                y,
                name,
                marker,
            });
        }

        let lines = line_names.into_iter().map(|name| Line {
            measurements: measurements.remove(&name).unwrap_or_default(),
            name,
        });
        Panel {
            title: String::new(),
            y_label: String::new(),
            lines: lines.collect(),
            limit: None,
            omission: omission(unseen),
        }
    }

    /// Returns the charts of a comparison that is not a sweep.
    fn tradeoffs(&self) -> Vec<Tradeoff> {
        let Some(network) = self.networks.first() else {
            return Vec::new();
        };
        let time = network.decision.time;

        let mut tradeoffs = Vec::new();
        if self.has_losses() {
            let y_label = "% of values that reached all nodes".to_owned();
            tradeoffs.push(self.tradeoff(
                "Reliability against cost",
                y_label,
                100.0,
                Contender::reach,
            ));
        }
        let title = if self.latency == Latency::TimeToReply {
            "Latency against cost, for the operations that succeeded"
        } else {
            "Latency against cost, for the values that reached all nodes"
        };
        let y_label = format!("{} in ms", time.noun(self.latency));
        tradeoffs.push(self.tradeoff(title, y_label, 1.0, |node| node.entry.measure(time)));
        tradeoffs
    }

    fn cost(&self, node: &Contender) -> Option<Spread> {
        node.cost(self.rules.cost()).map(|(spread, _)| spread)
    }

    fn cost_unit(&self) -> String {
        let cost = self.rules.cost();
        let is_per_value = cost == RankingMetric::Messages && self.spreads_values();
        let unit = if is_per_value { "value" } else { "operation" };
        format!("{} per {unit}", cost.noun(self.latency))
    }

    /// Iterates over the contenders that the charts show. Leaves out one that has anything worse
    /// against it than lost values or an undecided limit. It may have crashed early, and would look cheap.
    fn plotted(&self) -> impl Iterator<Item = (&Contender<'_>, Standing)> {
        self.rows().filter(|(node, standing)| {
            node.entry.outcome.is_comparable()
                || (*standing == Standing::NoVerdict
                    && node.runs.iter().all(RunResult::is_measurement))
        })
    }

    /// Returns a chart that plots `figure`, multiplied by `scale`, against the cost.
    fn tradeoff<'r>(
        &'r self,
        title: &'static str,
        y_label: String,
        scale: f64,
        figure: impl Fn(&'r Contender<'r>) -> Option<Spread>,
    ) -> Tradeoff {
        let (highlights, ring) = self.networks[0].decision.highlights();
        let mut unseen: BTreeSet<&String> = self.nodes().map(|node| &node.test.name).collect();
        let points = self.plotted().filter_map(|(node, standing)| {
            let value = height(figure(node)?, scale)?;
            let cost = self.cost(node)?.mean.as_f64();
            unseen.remove(&node.test.name);

            // Show how many values arrived. A contender that loses some would otherwise just look
            // cheap and fast.
            let suffix = match node.reached_all() {
                Some(share) if share < 1.0 => format!(" ({} arrived)", percent(share)),
                _ if standing >= Standing::MissedLimit => format!(" ({})", standing.name()),
                _ => String::new(),
            };
            Some(tradeoff::Contender {
                name: safe(&self.label(node).full_text()),
                suffix,
                is_beaten: !highlights.contains(&node.entry.id),
                cost,
                value,
            })
        });
        Tradeoff {
            title,
            axes: [self.cost_unit(), y_label],
            ring: ring.to_owned(),
            contenders: points.collect(),
            omission: omission(unseen),
        }
    }
}

/// Returns `spread`, multiplied by `scale`, unless nothing is known about it.
fn height(spread: Spread, scale: f64) -> Option<Height> {
    spread.is_known().then(|| Height {
        mean: spread.mean.ends().map(|end| end * scale),
        extremes: [spread.min * scale, spread.max * scale],
    })
}

/// Returns the remark of a chart that leaves out the tests with these `names`, if there are any.
fn omission(names: BTreeSet<&String>) -> Option<String> {
    let names: Vec<String> = names.into_iter().map(short).collect();
    (!names.is_empty()).then(|| format!("not shown: {}", list(&names, MAX_NAMED)))
}
