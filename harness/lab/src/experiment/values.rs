//! What the values of an experiment's conditions mean: from one of each, a cell.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::cell::{Cell, CellTopology, Unfit, names};
use crate::{Neighbourhoods, Origin};
use swelkie_network::{Latency, faults};
use swelkie_protocol::units::{
    Unit, UnitError, parse_duration, parse_fraction, parse_rate, parse_size,
};
use swelkie_protocol::{Peer, Seed};
use swelkie_workloads::topology::{self, Topology, TopologyError};

use super::matrix::{Combination, filled};

/// A trial has no more nodes, and no more broadcasts.
const MOST: u32 = 10_000_000;

/// The cell of these values.
pub(crate) fn cell(values: &Combination, directory: &Path) -> Result<Cell, Unfit> {
    let get = |name: &str| values.get(name).map(|value| value.get_ref().as_str());
    let unfit = |name, why: &dyn Display| (name, format!("{name}: {why}"));
    let other = |name, expected: &str| {
        let text = get(name).unwrap_or_default().escape_debug();
        (name, format!("{name} is `{text}`: expected {expected}"))
    };
    let number = |name, usual: u32| match get(name) {
        None => Ok(usual),
        Some(text) => match text.parse::<u32>() {
            Ok(number) if (1..=MOST).contains(&number) => Ok(number),
            _ => Err(other(name, &format!("a whole number from 1 to {MOST}"))),
        },
    };
    let span = |name, usual: Duration| match get(name) {
        None => Ok(usual),
        Some(text) => parse_duration(text, Some(Unit::Millis)).map_err(|error| unfit(name, &error)),
    };
    let none = "there is no `strategy`: expected one such as \"flood\"";
    let strategy = get("strategy").map_or(Err(none.to_owned()), |text| filled(text, values));
    let strategy = strategy.map_err(|why| ("strategy", why))?;
    let latency = get("latency").unwrap_or("1ms");
    let latency =
        Latency::parse(latency, Some(Unit::Millis)).map_err(|error| unfit("latency", &error))?;
    let in_step = match get("clocks").unwrap_or("apart") {
        "apart" => false,
        "in-step" => true,
        _ => return Err(other("clocks", "`apart` or `in-step`")),
    };
    let share = |name| {
        let share = parse_fraction(get(name).unwrap_or("0"), true);
        share.map_err(|error| unfit(name, &error))
    };
    let quantity = |name, parse: fn(&str) -> Result<f64, UnitError>| {
        let quantity = get(name).map(parse).transpose();
        quantity.map_err(|error| unfit(name, &error))
    };
    let nodes = number("nodes", 25)?;
    let topology = graph(get("topology").unwrap_or("total"), nodes, directory);
    let topology = topology.map_err(|why| ("topology", why))?;
    let origin = match get("origin").unwrap_or("n0") {
        "random" => Origin::Random,
        text => match text.strip_prefix('n').unwrap_or(text).parse() {
            Ok(node) if node < nodes => Origin::Node(Peer(node)),
            _ => {
                return Err(other(
                    "origin",
                    &format!("`random`, or a node from n0 to n{}", nodes - 1),
                ));
            }
        },
    };
    let until_everybody = match get("until").unwrap_or("quiet") {
        "quiet" => false,
        "everybody" => true,
        _ => {
            return Err(other("until", "`quiet` or `everybody`"));
        }
    };
    let faults = match get("faults") {
        None | Some("none") => None,
        Some(name) => {
            let file = schedule(&directory.join(name)).map_err(|why| ("faults", why))?;
            Some((name.to_owned(), Arc::new(file)))
        }
    };
    Ok(Cell {
        strategy,
        nodes,
        topology,
        round: span("round", unit(latency))?,
        latency,
        in_step,
        loss: share("loss")?,
        immune: share("immune")?,
        immune_hubs: share("immune-hubs")?,
        uplink: quantity("uplink", parse_rate)?,
        payload: quantity("payload", |text| Ok(parse_size(text)? as f64))?.unwrap_or(0.0) as u32,
        faults,
        origin,
        broadcasts: number("broadcasts", 1)?,
        every: span("every", Duration::from_millis(10))?,
        start: span("start", Duration::ZERO)?,
        until_everybody,
        idle: get("idle")
            .map(|_| span("idle", Duration::ZERO))
            .transpose()?,
        horizon: span("horizon", Duration::from_secs(600))?,
        full: false,
        labels: Vec::new(),
        expect: Vec::new(),
    })
}

/// A shape, or the graph of a file, which `swelkie test --topology` reads as well.
fn graph(name: &str, nodes: u32, directory: &Path) -> Result<CellTopology, String> {
    if !topology::is_file(name) {
        let shape = name.parse().map(CellTopology::Shape);
        return shape.map_err(|error: TopologyError| format!("topology: {error}"));
    }
    let path = directory.join(name);
    let shown = path.display();
    let text = &std::fs::read_to_string(&path)
        .map_err(|error| format!("the topology {shown} cannot be read: {error}"))?;
    let graph = Topology::from_lists(text, &names(nodes))
        .map_err(|error| format!("the topology {shown} does not fit {nodes} nodes: {error}"))?;
    Ok(CellTopology::File {
        name: name.to_owned(),
        digest: Seed(0).child(text).0,
        neighbours: Arc::new(Neighbourhoods::from(&graph)),
    })
}

/// What a round is if nothing is said: one hop.
fn unit(latency: Latency) -> Duration {
    match latency.mean {
        Duration::ZERO => Duration::from_millis(1),
        mean => mean,
    }
}

fn schedule(path: &Path) -> Result<faults::File, String> {
    let shown = path.display();
    let text = &std::fs::read_to_string(path)
        .map_err(|error| format!("the fault schedule {shown} cannot be read: {error}"))?;
    faults::parse(&shown.to_string(), text)
        .map_err(|all| format!("this schedule has mistakes\n{all}"))
}
