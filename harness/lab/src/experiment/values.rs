//! Parsing of one combination of values into a [`Cell`].

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use swelkie_faults as faults;
use swelkie_network::Latency;
use swelkie_nodes::registry::{NodeEntry, SpecError};
use swelkie_protocol::diagnostic::{Diagnostic, Span, did_you_mean};
use swelkie_protocol::text::list;
use swelkie_protocol::units::{
    Unit, UnitError, exact_duration, parse_duration, parse_failure_share, parse_rate, parse_size,
};
use swelkie_protocol::{Peer, Seed};
use swelkie_workloads::topology::{self, Shape, Topology};

use super::file::Block;
use super::load::Loader;
use super::matrix::Combination;
use crate::cell::{
    Cell, CellError, CellTopology, ClockMode, NO_FAULTS, STRATEGY, ScheduleFile, Until, adjacency,
    node_ids,
};
use crate::overlap::SUGGESTED_BROADCASTS;
use crate::{Origin, PROGRAM_HELP, executable};

/// The maximum number of nodes, and of broadcasts, in a trial.
const MAX_COUNT: u32 = 10_000_000;

const MILLISECOND: Duration = Duration::from_millis(1);

const DEFAULT_NODES: u32 = 25;
const DEFAULT_BROADCAST_INTERVAL: Duration = Duration::from_millis(10);
const DEFAULT_HORIZON: Duration = Duration::from_secs(600);

/// A parser for one combination of a block. Its errors point at the offending value.
pub(crate) struct CellParser<'a> {
    loader: &'a Loader,
    /// The location of the block, for errors that concern no single value.
    block: Span,
    values: &'a Combination,
}

impl<'a> CellParser<'a> {
    pub(super) fn new(loader: &'a Loader, block: Span, values: &'a Combination) -> CellParser<'a> {
        CellParser {
            loader,
            block,
            values,
        }
    }

    /// Parses the values into a cell without labels or expected values.
    pub(super) fn cell(&self) -> Result<Cell, Diagnostic> {
        let nodes = self.count("nodes")?.unwrap_or(DEFAULT_NODES);
        let latency = self
            .quantity("latency", |text| Latency::parse(text, Some(Unit::Millis)))?
            .unwrap_or(Latency::constant(MILLISECOND));
        // By default, a round lasts as long as the mean latency. Use 1 ms if that is zero, because
        // metrics divide by the length of a round.
        let hop = match latency.mean {
            Duration::ZERO => MILLISECOND,
            mean => mean,
        };

        let mut strategy = self.strategy()?;
        let topology = self.topology(nodes)?;
        // Let the strategy choose its peers among its neighbors, where it has that option, unless
        // the topology is the complete graph. That graph is the default, so naming it must have the
        // same effect as naming no topology.
        if !matches!(topology, CellTopology::Shape(Shape::Total)) {
            strategy = self.loader.registry.for_named_topology(&strategy);
        }

        Ok(Cell {
            build: self.build(&strategy)?,
            strategy,
            registry: self.loader.registry.clone(),
            nodes,
            topology,
            latency,
            clocks: self.choice("clocks", ClockMode::Unsynchronized, ClockMode::Synchronized)?,
            loss: self.fraction("loss")?,
            immune: self.fraction("immune")?,
            immune_hubs: self.fraction("immune-hubs")?,
            uplink: self.quantity("uplink", parse_rate)?,
            payload: self.payload()?,
            faults: self.faults()?,
            origin: self.origin(nodes)?,
            broadcasts: self.count("broadcasts")?.unwrap_or(1),
            every: self
                .duration("every")?
                .unwrap_or(DEFAULT_BROADCAST_INTERVAL),
            start: self.duration("start")?.unwrap_or_default(),
            setup: Duration::ZERO,
            is_endless: false,
            until: self.choice("until", Until::Quiescent, Until::ReachedAll)?,
            idle: self.duration("idle")?,
            horizon: self.duration("horizon")?.unwrap_or(DEFAULT_HORIZON),
            round: self.duration("round")?.unwrap_or(hop),
            full: false,
            written: self.written_conditions(),
            labels: Vec::new(),
            series: None,
            numbers: Vec::new(),
            expect: Vec::new(),
        })
    }

    /// Returns the conditions that are set, apart from the strategy.
    fn written_conditions(&self) -> Vec<(String, String)> {
        Block::keys()
            .into_iter()
            .filter(|&key| key != STRATEGY)
            .filter_map(|key| Some((key.to_owned(), self.get(key)?.to_owned())))
            .collect()
    }

    /// Returns a hash of the running program, if `strategy` is one that the user has added to it.
    fn build(&self, strategy: &str) -> Result<Option<u64>, Diagnostic> {
        // An unknown strategy is reported later, along with invalid parameters.
        let entry = self.loader.registry.find(strategy);
        if entry.is_none_or(NodeEntry::is_builtin) {
            return Ok(None);
        }

        let digest = executable::digest().map_err(|error| {
            let message = format!("cannot read the program that contains this strategy: {error}");
            self.error("strategy", message)
        })?;
        Ok(Some(digest))
    }

    /// Checks that `cell` can run, and attributes an error to the value that causes it.
    pub(super) fn check(&self, cell: &Cell) -> Result<(), Diagnostic> {
        cell.check().map_err(|error| {
            let key = match error {
                // The diagnostic already points into the fault schedule.
                CellError::Faults(diagnostic) => return diagnostic,
                CellError::Strategy(_)
                | CellError::Panicked { .. }
                | CellError::MessageStorm { .. } => "strategy",
                CellError::Topology(_) => "topology",
                CellError::ReactiveFault { .. }
                | CellError::UnmodeledFault { .. }
                | CellError::NothingAccepted
                | CellError::TooFewBroadcasts { .. }
                | CellError::FaultTooLate { .. }
                | CellError::FaultTooEarly { .. }
                | CellError::ListedOperations(_) => "faults",
                CellError::TooLarge(_) => "broadcasts",
                CellError::HorizonTooLong(_) | CellError::NoTimeToCatchUp(_) => "horizon",
            };
            let diagnostic = self.error(key, error.to_string());
            match error {
                CellError::Strategy(SpecError::UnknownNode { similar: None, .. }) => {
                    diagnostic.with_help(PROGRAM_HELP)
                }
                CellError::FaultTooLate { .. } => diagnostic
                    .with_label(
                        "at least a tenth of the broadcasts must come after each fault starts",
                    )
                    .with_help(covering_help(cell)),
                CellError::TooFewBroadcasts { .. } | CellError::FaultTooEarly { .. } => {
                    diagnostic.with_help(covering_help(cell))
                }
                _ => diagnostic,
            }
        })
    }

    /// Returns the value of `key`, if it is set.
    pub(super) fn get(&self, key: &str) -> Option<&'a str> {
        self.values.get(key).map(|value| value.get_ref().as_str())
    }

    /// Creates an error at the value of `key`, or at the block if `key` is not set.
    pub(super) fn error(&self, key: &str, message: impl Into<String>) -> Diagnostic {
        let Some(value) = self.values.get(key) else {
            return self.loader.error(self.block.clone(), message);
        };
        let hint = self.loader.inheritance_hint(&value.span(), &self.block);
        self.loader
            .error(value.span(), message)
            .with_suggestion(hint)
    }

    /// Creates an error that says what was expected instead of the value of `key`.
    pub(super) fn invalid(&self, key: &str, expected: &str) -> Diagnostic {
        let value = self.get(key).unwrap_or_default();
        self.error(key, format!("invalid value `{value}` for `{key}`"))
            .with_label(format!("expected {expected}"))
    }

    fn count(&self, key: &str) -> Result<Option<u32>, Diagnostic> {
        match self.get(key).map(str::parse) {
            None => Ok(None),
            Some(Ok(count @ 1..=MAX_COUNT)) => Ok(Some(count)),
            Some(_) => Err(self.invalid(key, &format!("an integer from 1 to {MAX_COUNT}"))),
        }
    }

    /// Parses the keyword of one of two choices.
    fn choice<T: Display>(&self, key: &str, default: T, alternative: T) -> Result<T, Diagnostic> {
        let Some(value) = self.get(key) else {
            return Ok(default);
        };

        let first = default.to_string();
        let second = alternative.to_string();
        if value == first {
            Ok(default)
        } else if value == second {
            Ok(alternative)
        } else {
            let error = self.invalid(key, &format!("`{first}` or `{second}`"));
            Err(error.with_suggestion(did_you_mean(value, [first.as_str(), second.as_str()])))
        }
    }

    fn quantity<T>(
        &self,
        key: &str,
        parse: impl FnOnce(&str) -> Result<T, UnitError>,
    ) -> Result<Option<T>, Diagnostic> {
        self.get(key).map(parse).transpose().map_err(|error| {
            let suggestion = error.suggestion.map(|text| format!("did you mean {text}?"));
            self.error(key, format!("invalid `{key}`: {}", error.problem))
                .with_label(format!("expected {}", error.expected))
                .with_suggestion(suggestion)
        })
    }

    fn duration(&self, key: &str) -> Result<Option<Duration>, Diagnostic> {
        self.quantity(key, |text| parse_duration(text, Some(Unit::Millis)))
    }

    fn fraction(&self, key: &str) -> Result<f64, Diagnostic> {
        let fraction = self.quantity(key, parse_failure_share)?;
        Ok(fraction.unwrap_or(0.0))
    }

    fn payload(&self) -> Result<u32, Diagnostic> {
        let size = self.quantity("payload", parse_size)?.unwrap_or(0);
        Ok(u32::try_from(size).unwrap_or(u32::MAX))
    }

    /// Returns the strategy with each `{name}` replaced by the value of that variable.
    fn strategy(&self) -> Result<String, Diagnostic> {
        let Some(mut rest) = self.get("strategy") else {
            let error = self.error("strategy", "missing key `strategy`");
            return Err(error.with_help("add one, such as `strategy = \"flood\"`"));
        };

        let mut strategy = String::new();
        while let Some((before, opened)) = rest.split_once('{') {
            let Some((name, after)) = opened.split_once('}') else {
                return Err(self.error("strategy", "unclosed `{` in the strategy"));
            };
            let Some(value) = self.get(name) else {
                return Err(self.error("strategy", format!("`{name}` is not defined under `vary`")));
            };
            strategy.extend([before, value]);
            rest = after;
        }
        Ok(strategy + rest)
    }

    fn origin(&self, nodes: u32) -> Result<Origin, Diagnostic> {
        match self.get("origin").unwrap_or("random") {
            "random" => Ok(Origin::Random),
            text => match text.strip_prefix('n').unwrap_or(text).parse() {
                Ok(node) if node < nodes => Ok(Origin::Node(Peer(node))),
                _ => {
                    let expected = format!("`random`, or a node from n0 to n{}", nodes - 1);
                    Err(self.invalid("origin", &expected))
                }
            },
        }
    }

    /// Parses a shape, or reads a file in the format of `swelkie test --topology`.
    fn topology(&self, nodes: u32) -> Result<CellTopology, Diagnostic> {
        let name = self.get("topology").unwrap_or("total");
        if !topology::is_file(name) {
            let shape = name.parse::<Shape>().map(CellTopology::Shape);
            return shape.map_err(|error| self.error("topology", error.to_string()));
        }

        let text = self.read("topology", name)?;
        let graph = Topology::from_json(&text, &node_ids(nodes)).map_err(|error| {
            let message = format!("the topology {name} does not fit {nodes} nodes: {error}");
            self.error("topology", message)
        })?;
        Ok(CellTopology::File {
            name: name.to_owned(),
            // `Seed::child` serves as a stable hash of the text.
            digest: Seed(0).child(&text).0,
            neighbors: Arc::new(adjacency(&graph)),
        })
    }

    fn faults(&self) -> Result<Option<ScheduleFile>, Diagnostic> {
        let Some(name) = self.get("faults").filter(|&name| name != NO_FAULTS) else {
            return Ok(None);
        };
        let text = self.read("faults", name)?;
        let schedule = faults::parse(&self.loader.path(name).to_string_lossy(), &text)?;
        Ok(Some(ScheduleFile {
            name: name.to_owned(),
            spec: Arc::new(schedule),
        }))
    }

    /// Reads the file `name`, which is the value of `key`.
    fn read(&self, key: &str, name: &str) -> Result<String, Diagnostic> {
        let path = self.loader.path(name);
        let text = self.loader.read(&path);
        text.map_err(|error| self.error(key, format!("cannot read {}: {error}", path.display())))
    }
}

/// Says how to make the broadcasts of `cell` cover its whole fault schedule.
fn covering_help(cell: &Cell) -> String {
    let every = cell.suggested_interval();
    let mut keys = vec![
        format!("`broadcasts = {SUGGESTED_BROADCASTS}`"),
        format!("`every = \"{}\"`", exact_duration(every)),
    ];

    // Leave the nodes as much time to catch up as the broadcasts take.
    let horizon = 2 * SUGGESTED_BROADCASTS * every;
    if horizon > cell.horizon {
        keys.push(format!("`horizon = \"{}\"`", exact_duration(horizon)));
    }

    let removal = if cell.start.is_zero() {
        ""
    } else {
        "remove `start`, and "
    };
    format!(
        "to cover the faults, {removal}set {}",
        list(&keys, keys.len())
    )
}
