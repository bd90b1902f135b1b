//! Parsing of one combination of values into a [`Cell`].

use std::sync::Arc;
use std::time::Duration;

use swelkie_faults as faults;
use swelkie_network::Latency;
use swelkie_protocol::diagnostic::{Diagnostic, Span, did_you_mean};
use swelkie_protocol::units::{
    Unit, UnitError, parse_duration, parse_fraction, parse_rate, parse_size,
};
use swelkie_protocol::{Peer, Seed};
use swelkie_workloads::topology::{self, Shape, Topology};

use super::load::Loader;
use super::matrix::Combination;
use crate::cell::{Cell, CellError, CellTopology, node_ids};
use crate::{Adjacency, Origin};

/// The maximum number of nodes, and of broadcasts, in a trial.
const MAX_COUNT: u32 = 10_000_000;

const MILLISECOND: Duration = Duration::from_millis(1);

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
        let nodes = self.count("nodes")?.unwrap_or(25);
        let latency = self.quantity("latency", |text| Latency::parse(text, Some(Unit::Millis)))?;
        let latency = latency.unwrap_or(Latency::constant(MILLISECOND));
        // By default, a round is one hop.
        let hop = match latency.mean {
            Duration::ZERO => MILLISECOND,
            mean => mean,
        };
        Ok(Cell {
            strategy: self.strategy()?,
            nodes,
            topology: self.topology(nodes)?,
            latency,
            synchronized: self.choice("clocks", ["unsynchronized", "synchronized"])?
                == "synchronized",
            loss: self.fraction("loss")?,
            immune: self.fraction("immune")?,
            immune_hubs: self.fraction("immune-hubs")?,
            uplink: self.quantity("uplink", parse_rate)?,
            payload: (self.quantity("payload", parse_size)?)
                .map_or(0, |size| u32::try_from(size).unwrap_or(u32::MAX)),
            faults: self.faults()?,
            origin: self.origin(nodes)?,
            broadcasts: self.count("broadcasts")?.unwrap_or(1),
            every: self.duration("every")?.unwrap_or(10 * MILLISECOND),
            start: self.duration("start")?.unwrap_or_default(),
            until_reached_all: self.choice("until", ["quiescent", "reached-all"])? == "reached-all",
            idle: self.duration("idle")?,
            horizon: (self.duration("horizon")?).unwrap_or(Duration::from_secs(600)),
            round: self.duration("round")?.unwrap_or(hop),
            full: false,
            labels: Vec::new(),
            expect: Vec::new(),
        })
    }

    /// Checks that `cell` can run, and attributes an error to the value that causes it.
    pub(super) fn check(&self, cell: &Cell) -> Result<(), Diagnostic> {
        cell.check().map_err(|error| {
            let key = match error {
                // The diagnostic already points into the fault schedule.
                CellError::Faults(diagnostic) => return diagnostic,
                CellError::Strategy(_) | CellError::MessageStorm { .. } => "strategy",
                CellError::Topology(_) => "topology",
                CellError::ReactiveFault { .. } => "faults",
                CellError::TooLarge(_) => "broadcasts",
                CellError::HorizonTooLong(_) => "horizon",
            };
            self.error(key, error.to_string())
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
        (self.loader.error(value.span(), message)).with_suggestion(hint)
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

    /// Parses one of two keywords. The first is the default.
    fn choice(
        &self,
        key: &str,
        keywords @ [first, second]: [&'a str; 2],
    ) -> Result<&'a str, Diagnostic> {
        let value = self.get(key).unwrap_or(first);
        if !keywords.contains(&value) {
            let error = self.invalid(key, &format!("`{first}` or `{second}`"));
            return Err(error.with_suggestion(did_you_mean(value, keywords)));
        }
        Ok(value)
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
        let fraction = self.quantity(key, |text| parse_fraction(text, true))?;
        Ok(fraction.unwrap_or(0.0))
    }

    /// Returns the strategy with each `{name}` replaced by the value of that variable.
    fn strategy(&self) -> Result<String, Diagnostic> {
        let error = |message: &str| self.error("strategy", message);
        let mut rest = self.get("strategy").ok_or_else(|| {
            error("missing key `strategy`").with_help("add one, such as `strategy = \"flood\"`")
        })?;
        let mut strategy = String::new();
        while let Some((before, after)) = rest.split_once('{') {
            let (name, after) = after
                .split_once('}')
                .ok_or_else(|| error("unclosed `{` in the strategy"))?;
            let value = self
                .get(name)
                .ok_or_else(|| error(&format!("`{name}` is not defined under `vary`")))?;
            strategy.extend([before, value]);
            rest = after;
        }
        Ok(strategy + rest)
    }

    fn origin(&self, nodes: u32) -> Result<Origin, Diagnostic> {
        match self.get("origin").unwrap_or("n0") {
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
            digest: Seed(0).child(&text).0,
            neighbors: Arc::new(Adjacency::from(&graph)),
        })
    }

    fn faults(&self) -> Result<Option<(String, Arc<faults::ScheduleSpec>)>, Diagnostic> {
        let Some(name) = self.get("faults").filter(|&name| name != "none") else {
            return Ok(None);
        };
        let text = self.read("faults", name)?;
        let schedule = faults::parse(&self.loader.path(name).to_string_lossy(), &text)?;
        Ok(Some((name.to_owned(), Arc::new(schedule))))
    }

    /// Reads the file `name`, which is the value of `key`.
    fn read(&self, key: &str, name: &str) -> Result<String, Diagnostic> {
        let path = self.loader.path(name);
        let text = self.loader.read(&path);
        text.map_err(|error| self.error(key, format!("cannot read {}: {error}", path.display())))
    }
}
