//! Draws the configuration of each run of a hunt (swarm testing: Groce et al., ISSTA 2012).
//!
//! ```text
//!   seed ────────────┐
//!   profile ─────────┼─► draw ─► flags and a fault schedule for `swelkie test`
//!   the user's flags ┘
//! ```
//!
//! Drawing is a pure function, so a seed means the same run for any `--jobs` and `--shard`. All
//! times are in seconds, and are multiples of the node's [time scale](Profile::time_scale).
//!
//! A correct node must pass every run. Conditions that outlast the final heal (latency and disk
//! latency) therefore stay far below the time scale, link faults spare clients and services, clock
//! rates stay within 5%, and no fault wipes a disk.

mod mix;
mod schedule;
#[cfg(test)]
mod tests;

use std::time::Duration;

use anyhow::Result;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_engine::Rate;
use swelkie_faults::FaultKind::{self, Bandwidth, Clock, Kill, Latency, Partition, Stop};
use swelkie_network::node_names;
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{Rng, Seed};
use swelkie_workloads::registry as workloads;

use self::mix::Mix;
use self::schedule::{MAX_CLOCK_STEP, ScheduleBuilder};
use crate::test_options::{Setting, Syntax, TestOptions, value, values};
use swelkie::InputFile;
use swelkie::hunt::Profile;
use swelkie::options::Options;
use swelkie::shrink::two_digits;

/// The kinds of fault that a hunt injects only if `--nemesis` names them.
const OPT_IN_KINDS: [FaultKind; 3] = [Stop, Latency, Bandwidth];

/// A stage of a hunt. The simple stages come first, so that the first failure is easy to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// One run without faults.
    FaultFree,
    /// One run with a single fault.
    Single(FaultKind),
    /// Any number of runs, each with its own configuration.
    Swarm,
}

impl Stage {
    /// Returns the name of the stage in the results table.
    pub(super) fn name(self) -> String {
        match self {
            Stage::FaultFree => "fault-free".to_owned(),
            Stage::Single(kind) => format!("one {kind}"),
            Stage::Swarm => "swarm".to_owned(),
        }
    }
}

/// The configuration of one run.
pub(super) struct Configuration {
    /// The user's flags, completed with the drawn flags.
    pub options: TestOptions,
    /// The text of the file for `--faults`, or `None` if `options` already describe the faults.
    pub schedule: Option<String>,
    /// The enabled kinds of fault.
    pub kinds: Vec<FaultKind>,
}

impl Configuration {
    /// Returns the options of the run with `seed`, including its schedule.
    ///
    /// # Errors
    /// Returns an error if the user's flags are incomplete or contradict each other.
    pub(super) fn resolve(&self, seed: u64) -> Result<Options> {
        let mut options = self.options.resolve(seed)?;
        if let Some(schedule) = &self.schedule {
            options.faults = Some(InputFile::from_text("faults.toml", schedule));
        }
        Ok(options)
    }
}

/// The drawn parameters of a run, other than its faults.
struct Load {
    time_limit: f64,
    operations: f64,
    latency: f64,
}

/// Returns the stages that apply to the user's flags.
pub(super) fn stages(given: &TestOptions) -> Vec<Stage> {
    let kinds = available_kinds(given, nodes(given, 3).len());
    let single = [Kill, Partition].into_iter();
    let single = single.filter(|kind| kinds.contains(kind));
    let mut stages = vec![Stage::FaultFree];
    stages.extend(single.map(Stage::Single));
    stages.push(Stage::Swarm);
    stages
}

/// Draws the configuration of the run with `seed`. Flags that the user has `given` are kept.
pub(super) fn draw(
    stage: Stage,
    seed: u64,
    profile: &Profile,
    given: &TestOptions,
) -> Configuration {
    let rng = &mut Seed(seed).fork("swarm");
    let is_swarm = stage == Stage::Swarm;
    let scale = time_scale(profile, given);
    // Files and per-node programs may fit only one number of nodes.
    let names_nodes = given.faults.is_some()
        || given.topology.is_some()
        || values(&given.bin).iter().any(|bin| bin.node.is_some());
    let is_large = is_swarm && !names_nodes && rng.random_bool(0.15);
    let nodes = nodes(given, if is_large { 5 } else { 3 });
    let mix = match stage {
        Stage::FaultFree => Mix::default(),
        Stage::Single(kind) => Mix {
            series: vec![kind],
            ..Mix::default()
        },
        Stage::Swarm => {
            let available = available_kinds(given, nodes.len());
            Mix::draw(&available, !profile.rare_messages().is_empty(), rng)
        }
    };
    let kinds = mix.kinds();
    let mut load = draw_load(stage, &mix, scale, rng);
    if is_live(given) && stage == Stage::FaultFree {
        // The search waits for the profile, and real time is expensive.
        load.time_limit /= 3.0;
    }
    if let Some(limit) = value(&given.time_limit) {
        load.time_limit = limit.as_secs_f64();
    }
    let gap = value(&given.nemesis_interval).map(|interval| interval.as_secs_f64());
    let drawn = TestOptions {
        node_count: setting(nodes.len()),
        ..draw_flags(stage, &load, &mix, profile, given, rng)
    };
    let mut options = given.or(&drawn);
    options.nemesis_interval = None;
    // The kinds that need a second node stay in `--nemesis`, which warns about them.
    if let Some(named) = &mut options.nemesis {
        let is_on_links = |kind: FaultKind| !kind.targets_processes();
        named.retain(|name| {
            nodes.len() == 1 && FaultKind::parse(&name.value()).is_some_and(is_on_links)
        });
    }

    // A run has only one schedule file, so the user's file is combined with `--nemesis` instead.
    if given.faults.is_some() && !kinds.is_empty() {
        options.nemesis = kinds.iter().map(setting).collect();
        options.nemesis_interval = time(gap.unwrap_or_else(|| scale * log_uniform(rng, 1.0, 6.0)));
    }
    let schedule = (given.faults.is_none() && !kinds.is_empty()).then(|| {
        let has_disk = is_traced(given) && !profile.is_diskless;
        let builder = ScheduleBuilder::new(rng, profile, &nodes, scale, load.time_limit, has_disk);
        match stage {
            Stage::Single(kind) => builder.single(kind),
            _ => builder.random(&mix, gap),
        }
    });
    Configuration {
        options,
        schedule,
        kinds,
    }
}

/// Returns `true` if the nodes are simulated programs, whose disks and clocks can have faults.
fn is_traced(given: &TestOptions) -> bool {
    given.bin.is_some() && !is_live(given)
}

fn is_live(given: &TestOptions) -> bool {
    given.sim == Some(false)
}

/// Returns the names of the user's nodes, or else `default_count` names.
fn nodes(given: &TestOptions, default_count: usize) -> Vec<String> {
    let mut names = value(&given.nodes_file).map_or_else(Vec::new, |list| list.names);
    names.extend(values(&given.nodes));
    match names.is_empty() {
        true => node_names(value(&given.node_count).unwrap_or(default_count)),
        false => names,
    }
}

/// Returns the node's time scale in seconds, which a high `--latency` stretches.
fn time_scale(profile: &Profile, given: &TestOptions) -> f64 {
    let latency = value(&given.latency).unwrap_or_default();
    profile.time_scale.max(latency * 4).as_secs_f64()
}

/// Returns the kinds of fault that can be injected.
fn available_kinds(given: &TestOptions, node_count: usize) -> Vec<FaultKind> {
    let named = values(&given.nemesis);
    let is_available = |kind: &FaultKind| {
        let is_wanted = match given.nemesis {
            Some(_) => named.iter().any(|name| name == kind.name()),
            None => !OPT_IN_KINDS.contains(kind),
        };
        is_wanted
            && (is_traced(given) || !kind.requires_simulation())
            && (node_count > 1 || kind.targets_processes())
    };
    FaultKind::ALL.into_iter().filter(is_available).collect()
}

fn draw_load(stage: Stage, mix: &Mix, scale: f64, rng: &mut Rng) -> Load {
    let simple = |length: f64| Load {
        time_limit: length * scale,
        operations: 60.0,
        latency: scale / 20.0,
    };
    let (length, operations) = match stage {
        Stage::FaultFree => return simple(50.0),
        Stage::Single(_) => return simple(15.0),
        // A long outage lets retries run out and a large backlog build up.
        Stage::Swarm if mix.long_outage.is_some() => (
            log_uniform(rng, 40.0, 160.0),
            log_uniform(rng, 150.0, 800.0),
        ),
        Stage::Swarm => {
            let length = log_uniform(rng, 18.0, 50.0);
            (length, length * log_uniform(rng, 1.2, 8.0))
        }
    };
    Load {
        time_limit: length * scale,
        operations,
        latency: scale * log_uniform(rng, 0.002, 0.12),
    }
}

fn draw_flags(
    stage: Stage,
    load: &Load,
    mix: &Mix,
    profile: &Profile,
    given: &TestOptions,
    rng: &mut Rng,
) -> TestOptions {
    let scale = time_scale(profile, given);
    let rate = match value(&given.rate) {
        Some(Rate::PerSecond(rate)) => rate,
        _ => two_digits(load.operations / load.time_limit.max(scale)),
    };
    // Retries with exponential backoff can pause for about as long as the faults have lasted.
    let mut recovery = (50.0 * scale).max(10.0) + 2.0 * load.time_limit;
    // Under other faults, a value may need several retries, or one on each of several hops.
    recovery += 5.0 * profile.recovery_time.as_secs_f64();
    if mix.conditions.contains(&Clock) {
        // A retry that is due at a time of day is late if the clock has stepped back.
        recovery += MAX_CLOCK_STEP * scale;
    }
    let workload = workloads::build(&given.workload_name(), &workloads::Options::default());
    let slowdown = scale / Profile::DEFAULT_TIME_SCALE.as_secs_f64();
    let workload = workload.ok().filter(|_| slowdown > 1.0);
    let rpc_timeout = workload.map(|workload| workload.default_timeout().as_secs_f64() * slowdown);
    let mut flags = TestOptions {
        sim: Some(true),
        time_limit: time(load.time_limit),
        rate: setting(rate),
        latency: time(load.latency),
        latency_dist: setting("exponential"),
        rpc_timeout: rpc_timeout.and_then(time),
        recovery: time(recovery),
        // Nodes that have converged rarely diverge again.
        agreement: time((3.0 * scale).max(0.5)),
        ..TestOptions::default()
    };
    if given.workload_name() == "lin-kv" {
        // With many keys, a lost write is likely to be read before it is overwritten.
        flags.concurrency = setting("16n");
        flags.unique_values = Some(true);
    }
    if stage != Stage::Swarm {
        return flags;
    }
    flags.concurrency = (flags.concurrency).or(setting(pick(rng, &["1n", "4n", "8n"])));
    flags.latency_dist = setting(pick(rng, &["exponential", "exponential", "constant"]));
    if is_traced(given) {
        // A node that syncs several times per operation must keep up.
        let slowest = (scale / 30.0).min(0.1 / rate);
        flags.disk_latency = time(slowest * log_uniform(rng, 0.1, 1.0));
        flags.explore = rng.random_bool(0.1).then_some(true);
    }
    flags
}

/// Draws a number between `min` and `max` whose logarithm is uniformly distributed.
fn log_uniform(rng: &mut Rng, min: f64, max: f64) -> f64 {
    min * (max / min).powf(rng.random())
}

fn pick<T: Clone>(rng: &mut Rng, choices: &[T]) -> T {
    choices.choose(rng).expect("there is a choice").clone()
}

fn pick_weighted<T: Clone>(rng: &mut Rng, choices: &[(T, f64)]) -> T {
    let chosen = choices.choose_weighted(rng, |(_, weight)| *weight);
    chosen.expect("a weight is positive").0.clone()
}

/// Formats `seconds` in whole milliseconds or, below 10 ms, with two significant digits.
fn format_time(seconds: f64) -> String {
    let micros = match seconds < 0.01 {
        true => two_digits(seconds * 1e6).ceil(),
        false => (seconds * 1e3).round() * 1e3,
    };
    exact_duration(Duration::from_micros(micros as u64))
}

fn time<S: Syntax>(seconds: f64) -> Option<Setting<S>> {
    setting(format_time(seconds))
}

/// Returns the setting for `text`, or `None` (the default) if the option rejects that value.
fn setting<S: Syntax>(text: impl ToString) -> Option<Setting<S>> {
    Setting::parse(text.to_string()).ok()
}
