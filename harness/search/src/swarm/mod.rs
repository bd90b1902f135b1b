//! Chooses the options and the faults of each run of a hunt at random, from the run's seed (swarm
//! testing: Groce et al., ISSTA 2012).
//!
//! Most runs come from a table. Its rows are *patterns*, which define the clients' load and the
//! main faults of a run, and *backgrounds*, which add further faults. The faults of a row are
//! described as *series* of similar faults.
//!
//! ```text
//!   seed ───────────────┐ ┌─► a few kinds of fault ──────────► RunSpec, with `--nemesis`
//!   profile ────────────┼─┤
//!   the user's RunSpec ─┘ └─► one pattern, some backgrounds ─► RunSpec, with a fault schedule
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `table` | the rows, as data |
//! | `pattern` | their columns |
//! | `load` | turns a load into the length of the run, its clients and its latency |
//! | `generator` | turns series into faults |
//!
//! Drawing a run is a pure function, so a seed means the same run for any `--jobs` and `--shard`.
//! Each row has its own random streams, so adding or removing a row changes only the runs that have
//! it. All times are in seconds, and most are derived from the node's [time
//! scale](Profile::time_scale).
//!
//! A correct node must pass every run. Conditions that outlast the final heal (latency and disk
//! latency) therefore stay far below the time scale, link faults spare clients other than adapters,
//! clock rates stay within 5%, no fault wipes a disk, and only one node is corrupted.

mod generator;
mod load;
mod pattern;
mod random;
mod table;
#[cfg(test)]
mod tests;

use std::time::Duration;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use swelkie_checkers::availability::Availability;
use swelkie_engine::Rate;
use swelkie_faults::format::{Document, FaultTable, Selection};
use swelkie_faults::{Change, FaultKind, Request, ScheduleSpec};
use swelkie_network::{LatencyShape, node_names};
use swelkie_protocol::units::HumanDuration;
use swelkie_protocol::{Rng, Seed, Unsynced};
use swelkie_spec::{Concurrency, Key, LatencyDistribution, RunSpec};
use swelkie_workloads::Keys;

use self::generator::{ALL_NODES, Cluster, Faults, MAX_CLOCK_STEP, RunContext};
use self::load::Extent;
use self::pattern::{Load, Pattern, System};
use self::random::{log_uniform, pick, pick_weighted, round_time};
use self::table::{BACKGROUNDS, BUSY, CONTENTION, PATTERNS};
use super::profile::{BACKLOG_OPERATIONS, FailedRun, Profile};

/// The options whose defaults a hunt replaces.
pub const DRAWN_OPTIONS: [Key; 16] = [
    Key::NodeCount,
    Key::TimeLimit,
    Key::Rate,
    Key::Concurrency,
    Key::StickyClients,
    Key::RpcTimeout,
    Key::KeyCount,
    Key::MaxWritesPerKey,
    Key::MaxTxnLength,
    Key::Latency,
    Key::LatencyDist,
    Key::ClientLatency,
    Key::NemesisInterval,
    Key::DiskLatency,
    Key::Recovery,
    Key::Agreement,
];

/// Returns `true` if a hunt injects this kind of fault only when `--nemesis` names it.
fn is_opt_in(kind: FaultKind) -> bool {
    match kind {
        FaultKind::Stop
        | FaultKind::Latency
        | FaultKind::Bandwidth
        | FaultKind::DiskError
        | FaultKind::Corrupt => true,
        FaultKind::Partition
        | FaultKind::OneWay
        | FaultKind::Hold
        | FaultKind::Loss
        | FaultKind::Duplicate
        | FaultKind::Reorder
        | FaultKind::Reset
        | FaultKind::Slow
        | FaultKind::Kill
        | FaultKind::Pause
        | FaultKind::Restart
        | FaultKind::Power
        | FaultKind::Clock
        | FaultKind::Operator => false,
    }
}

/// The kinds of fault that each get a run with only that kind, unless `--nemesis` names others. A
/// hunt of a real server completes so few runs that a random choice could miss one of these kinds.
const BASIC_KINDS: [FaultKind; 3] = [FaultKind::Kill, FaultKind::Partition, FaultKind::Pause];

/// The usual number of nodes, which is the smallest that tolerates a failure.
const SMALL_CLUSTER: usize = 3;
const LARGE_CLUSTER: usize = 5;
/// Cluster sizes whose quorums are special cases. Every tenth seed uses one of them, in turn.
const UNUSUAL_CLUSTERS: [usize; 3] = [4, 7, 2];

/// The probability that faults last until the time limit, in a workload that has final reads. This
/// helps to find bugs, because an operation after the last fault could repair the damage before the
/// final reads see it.
const LATE_FAULTS_CHANCE: f64 = 0.6;
/// The probability that a run of simulated programs also preempts their threads (`--explore`).
const EXPLORE_CHANCE: f64 = 0.1;

/// The name of the runs whose faults are those of `--nemesis`, instead of a pattern's.
const RANDOM: &str = "random";
/// The name of the run in which all nodes lose power.
const BLACKOUT: &str = "blackout";
/// The name that disables all patterns at once. Only the random runs remain, which is the baseline
/// for measuring the patterns.
const ALL_PATTERNS: &str = "patterns";
/// One seed in this many gets a run with plain `--nemesis` faults instead of a pattern. Whatever is
/// changed in the table, a hunt therefore still finds the bugs that `--nemesis` finds easily.
const RANDOM_PERIOD: u64 = 5;
/// The maximum number of kinds of fault in a random run. Each kind is active for half of the run,
/// so with more kinds the cluster would hardly work.
const MAX_RANDOM_KINDS: usize = 4;

/// A stage of a hunt. The simple stages come first, so that the first failure is easy to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// One run without faults.
    FaultFree,
    /// The profiling run that has failed, if any.
    Profiling,
    /// One run with random faults of a single kind.
    Single(FaultKind),
    /// One run in which all nodes lose power at once, if they store data.
    Blackout,
    /// Any number of runs, each with its own configuration.
    Swarm,
}

impl Stage {
    /// Returns the name of the stage in the results table.
    pub(super) fn name(self) -> String {
        match self {
            Stage::FaultFree => "fault-free".to_owned(),
            Stage::Profiling => "profiling".to_owned(),
            Stage::Single(kind) => format!("only {kind}"),
            Stage::Blackout => BLACKOUT.to_owned(),
            Stage::Swarm => "swarm".to_owned(),
        }
    }
}

/// One drawn run.
pub(super) struct Draw {
    /// The user's options, completed with the drawn options, the faults and the seed.
    pub spec: RunSpec,
    /// The enabled kinds of fault on nodes and on the links between them.
    pub kinds: Vec<FaultKind>,
    /// `true` if the run has a fault between nodes and services.
    pub has_service_fault: bool,
    /// The name of the run's pattern, for display.
    pub pattern: &'static str,
    /// The names of the backgrounds that have added faults, for display.
    pub backgrounds: Vec<&'static str>,
}

/// The inputs that all runs of a hunt are drawn from.
#[derive(Clone, Copy)]
pub(super) struct Swarm<'a> {
    /// The user's options, which every run keeps. `sim` must be set.
    pub given: &'a RunSpec,
    pub profile: &'a Profile,
    /// The names of the rows that are switched off.
    pub disabled: &'a [String],
}

impl<'a> Swarm<'a> {
    /// Returns the stages that apply to the user's options.
    pub(super) fn stages(self) -> Vec<Stage> {
        let node_count = self.nodes(SMALL_CLUSTER).len();
        let mut stages = vec![Stage::FaultFree, Stage::Profiling];
        for &kind in self.given.nemesis.as_deref().unwrap_or(&BASIC_KINDS) {
            if self.is_available(kind, node_count) {
                stages.push(Stage::Single(kind));
            }
        }
        if self.is_available(FaultKind::Power, node_count) && self.given.faults.is_none() {
            stages.push(Stage::Blackout);
        }
        stages.push(Stage::Swarm);
        stages
    }

    /// Returns `true` if the nodes have the data that a [`Stage::Blackout`] tests.
    pub(super) fn needs_blackout(self) -> bool {
        self.has_disk()
    }

    /// Draws the run with `seed`.
    pub(super) fn draw(self, stage: Stage, seed: u64) -> Draw {
        let seed = Seed(seed);
        match (stage, &self.profile.failed_run) {
            (Stage::Profiling, Some(failed)) => self.repeat(failed),
            // Profiling has already passed without faults under a light load, so use a heavy load
            // here.
            (Stage::FaultFree, None)
                if self.profile.is_valid && self.allows_load(&CONTENTION.load) =>
            {
                self.draw_pattern(&CONTENTION, stage, seed)
            }
            (Stage::FaultFree | Stage::Profiling, _) => self.draw_fault_free(seed),
            (Stage::Single(kind), _) => self.draw_random(Some(kind), seed),
            (Stage::Blackout, _) => self.draw_blackout(seed),
            (Stage::Swarm, _) => self.draw_swarm(seed),
        }
    }

    /// Draws a run of a pattern, or else one with random faults.
    fn draw_swarm(self, seed: Seed) -> Draw {
        let is_random = seed.0.is_multiple_of(RANDOM_PERIOD) && self.is_enabled(RANDOM);
        if !is_random && let Some(pattern) = self.choose_pattern(seed) {
            let draw = self.draw_pattern(pattern, Stage::Swarm, seed);
            // If `--nemesis` limits the kinds of fault, the pattern may have none of them. Fall
            // back to a random run in that case.
            let has_faults = draw.spec.faults.is_some() || !draw.kinds.is_empty();
            if has_faults || self.given.nemesis.is_none() {
                return draw;
            }
        }
        self.draw_random(None, seed)
    }

    /// Chooses one of the patterns that apply, by weighted rendezvous hashing: each pattern draws
    /// an exponential time at the rate of its weight, and the earliest wins. With this method,
    /// adding a pattern changes only the seeds that the new pattern wins. A single draw from all
    /// weights would also move seeds between the other patterns.
    fn choose_pattern(self, seed: Seed) -> Option<&'static Pattern> {
        let nodes = self.nodes(self.unusual_size(seed).unwrap_or(SMALL_CLUSTER));
        let cluster = self.cluster(seed, &nodes, None);
        let system = self.system();

        let times = PATTERNS
            .iter()
            .filter(|pattern| pattern.weight(system) > 0.0 && self.applies(pattern, cluster))
            .map(|pattern| {
                let uniform: f64 = seed.child(pattern.name).fork("choice").random();
                (-libm::log(uniform) / pattern.weight(system), pattern)
            });
        let earliest = times.min_by(|(first, _), (second, _)| first.total_cmp(second));
        earliest.map(|(_, pattern)| pattern)
    }

    fn applies(self, pattern: &Pattern, cluster: Cluster) -> bool {
        let is_enabled = self.is_enabled(pattern.name) && self.is_enabled(ALL_PATTERNS);
        if !is_enabled || !self.allows_load(&pattern.load) {
            return false;
        }
        // Use a pattern without faults only for transactions. For other workloads, the first
        // fault-free run is enough.
        if pattern.series.is_empty() {
            return self.hints().has_transactions && self.given.nemesis.is_none();
        }

        // A focused pattern times its faults precisely, so it does not apply if the user has set a
        // schedule or the time between faults.
        let has_own_times = self.given.faults.is_none() && self.gap().is_none();
        let mut required = pattern.series.iter().filter(|series| series.chance >= 1.0);
        !pattern.is_focused
            || (has_own_times && required.all(|series| cluster.allows(series, true)))
    }

    fn is_enabled(self, row: &str) -> bool {
        !self.disabled.iter().any(|name| name == row)
    }

    fn system(self) -> System {
        // Assume a leader if there are no clients. Profiling cannot detect a failover without them,
        // and most such systems have a leader.
        if self.profile.has_failover || !self.given.has_operations() {
            System::Leader
        } else if self.hints().orders_operations {
            System::Leaderless
        } else if self.profile.has_local_operations() {
            System::Local
        } else {
            System::Unordered
        }
    }

    fn draw_pattern(self, pattern: &Pattern, stage: Stage, seed: Seed) -> Draw {
        let rng = &mut seed.child(pattern.name).fork("load");
        let extent = self.draw_extent(&pattern.load, rng);
        let (nodes, spares) = match stage {
            Stage::Swarm => self.draw_nodes(pattern, seed, rng),
            _ => (self.nodes(SMALL_CLUSTER), None),
        };
        let mut run = RunContext {
            cluster: self.cluster(seed, &nodes, spares),
            scale: self.scale(),
            time_limit: extent.time_limit,
            end: extent.time_limit - (4.0 * self.scale()).min(extent.time_limit / 3.0),
        };

        // Faults usually end a little before the time limit. Keep that quiet time if the pattern is
        // focused on one scenario and the cluster has a leader, because there may be no leader for
        // as long as such faults last.
        let needs_quiet_time = pattern.is_focused && self.profile.has_failover;
        let is_late = rng.random_bool(LATE_FAULTS_CHANCE) && stage == Stage::Swarm;
        if is_late && self.given.has_final_reads() && !needs_quiet_time {
            run.end = run.time_limit;
        }

        let mut faults = Faults::default();
        run.add_row(pattern.name, pattern.series, &mut faults);
        let mut backgrounds = Vec::new();
        if stage == Stage::Swarm && !pattern.series.is_empty() {
            for row in BACKGROUNDS.iter().filter(|row| self.is_enabled(row.name)) {
                let chance = row.chances[usize::from(pattern.is_focused)];
                if seed.child(row.name).fork("choice").random_bool(chance) {
                    let known = faults.tables.len();
                    run.add_row(row.name, row.series, &mut faults);
                    if faults.tables.len() > known {
                        backgrounds.push(row.name);
                    }
                }
            }
        }

        let mut drawn = self.base_options(&extent, &faults);
        drawn.node_count = Some(nodes.len());
        self.vary_options(&mut drawn, &pattern.load, &extent, rng);
        let mut draw = self.finish(drawn, faults, pattern.name, seed);
        draw.spec.spares = spares.or(draw.spec.spares);
        draw.backgrounds = backgrounds;
        draw
    }

    /// Draws an ordinary run with `--nemesis`. It has the one kind of fault in `only`, or else a
    /// few random kinds.
    fn draw_random(self, only: Option<FaultKind>, seed: Seed) -> Draw {
        // The stages with a single kind all have the same seed. Derive the stream from the kind
        // too, so that they get different loads.
        let rng = &mut seed.child(RANDOM).fork(only.map_or("any", FaultKind::name));
        let extent = self.draw_extent(&BUSY, rng);

        let mut faults = Faults::default();
        let mut nodes = self.nodes(SMALL_CLUSTER);
        if let Some(kind) = only {
            faults.kinds.insert(kind);
        } else {
            nodes = self.draw_size(&BUSY, seed, rng);
            let mut available = FaultKind::ALL.to_vec();
            available.retain(|&kind| self.is_available(kind, nodes.len()));

            let count = rng.random_range(1..=MAX_RANDOM_KINDS);
            faults.kinds.extend(available.sample(rng, count));
        }

        let mut drawn = self.base_options(&extent, &faults);
        drawn.node_count = Some(nodes.len());
        self.vary_options(&mut drawn, &BUSY, &extent, rng);
        self.finish(drawn, faults, RANDOM, seed)
    }

    /// Draws a run with a light load, and without faults.
    fn draw_fault_free(self, seed: Seed) -> Draw {
        // Make a live run shorter. Profiling is based on this run, and the search cannot start
        // until profiling is done.
        let scales = if self.given.sim() { 50.0 } else { 50.0 / 3.0 };
        let extent = self.simple_extent(scales * self.operation_scale(), 60.0);
        self.draw_simple(&extent, Faults::default(), "simple", seed)
    }

    /// Draws a run in which all nodes lose power at once, about halfway through. This exposes a
    /// write that is acknowledged before it is synced. A smaller failure can hide that bug: a kill
    /// leaves the unsynced data intact, and after a power failure of only some nodes, the others
    /// may still have the write.
    fn draw_blackout(self, seed: Seed) -> Draw {
        let extent = self.simple_extent(20.0 * self.pace(), 200.0);
        let at = round_time(0.6 * extent.time_limit);
        let mut faults = Faults::default();
        faults.kinds.insert(FaultKind::Power);
        faults.tables.push(FaultTable {
            duration: Some(HumanDuration(round_time(0.5 * self.scale())).into()),
            // Lose all unsynced writes. If some survived by chance, a node that never syncs could
            // pass.
            unsynced: Some(Unsynced::Lost),
            ..FaultTable::new(FaultKind::Power, at, Selection::targets([ALL_NODES]))
        });
        self.draw_simple(&extent, faults, BLACKOUT, seed)
    }

    /// Completes a run of the usual cluster, in which nothing else varies.
    fn draw_simple(self, extent: &Extent, faults: Faults, name: &'static str, seed: Seed) -> Draw {
        let mut drawn = self.base_options(extent, &faults);
        drawn.node_count = Some(self.nodes(SMALL_CLUSTER).len());
        self.finish(drawn, faults, name, seed)
    }

    /// Returns the `failed` profiling run as a run of the hunt, with the usual time to recover.
    fn repeat(self, failed: &FailedRun) -> Draw {
        let extent = Extent {
            time_limit: failed.spec.time_limit().as_secs_f64(),
            ..self.simple_extent(self.operation_scale(), 60.0)
        };
        let recovery = round_time(self.recovery(&extent, &Faults::default()));
        let repeated = RunSpec {
            recovery: Some(self.given.recovery.unwrap_or(recovery)),
            ..failed.spec.clone()
        };
        Draw {
            spec: RunSpec {
                nemesis: None,
                nemesis_interval: None,
                ..repeated.or(self.given)
            },
            kinds: failed.kinds.clone(),
            has_service_fault: false,
            pattern: "profiling",
            backgrounds: Vec::new(),
        }
    }

    /// Completes the user's options with the `drawn` options and the `faults`.
    fn finish(self, mut drawn: RunSpec, faults: Faults, pattern: &'static str, seed: Seed) -> Draw {
        if self.profile.overrides_latency {
            drawn.latency = None;
            drawn.latency_dist = None;
        }
        let mut spec = self.given.or(&drawn);
        spec.drop_unused(|key| !self.given.is_set(key));
        spec.seed = Some(seed);

        // The drawn faults replace the user's `--nemesis`. If there is only one node, leave the
        // kinds that need a second node in the option, so that the run warns about them.
        let is_single_node = spec.nodes().len() == 1;
        spec.nemesis_interval = None;
        if let Some(named) = &mut spec.nemesis {
            named.retain(|kind| is_single_node && !kind.targets_processes());
        }

        let kinds = Vec::from_iter(faults.kinds);
        // A run can have only one schedule. If the user has given one, keep it, and pass the kinds
        // of the pattern's faults as `--nemesis` instead.
        let is_random = faults.tables.is_empty() || self.given.faults.is_some();
        if is_random && !kinds.is_empty() {
            spec.nemesis = Some(kinds.clone());
            spec.nemesis_interval = Some(self.draw_interval(&kinds, seed));
        } else if !faults.tables.is_empty() {
            let document = Document {
                fault: faults.tables,
                ..Document::default()
            };
            let schedule = ScheduleSpec::new(document);
            spec.faults = Some(
                schedule
                    .expect("each kind is drawn with its own keys")
                    .into(),
            );
        }
        Draw {
            spec,
            kinds,
            has_service_fault: faults.has_service_fault,
            pattern,
            backgrounds: Vec::new(),
        }
    }

    /// Draws the `--nemesis-interval` for these `kinds`, unless the user has set it.
    fn draw_interval(self, kinds: &[FaultKind], seed: Seed) -> Duration {
        // Faults must outlast the nodes' timeouts, so use the geometric mean of the two scales
        // between which those timeouts lie. The time scale alone may be too long, because it
        // includes the time that slow operations spend in queues.
        let scale = (self.message_scale() * self.scale()).sqrt();
        let rng = &mut seed.child("interval").fork(kinds[0].name());
        round_time(self.gap().unwrap_or(scale * log_uniform(rng, &(1.0..4.0))))
    }

    /// Returns the node's time scale.
    fn scale(self) -> f64 {
        self.stretch(self.profile.time_scale)
    }

    /// Returns the node's [message scale](Profile::message_scale).
    fn message_scale(self) -> f64 {
        self.stretch(self.profile.message_scale)
    }

    /// Returns the node's [operation scale](Profile::operation_scale).
    fn operation_scale(self) -> f64 {
        self.stretch(self.profile.operation_scale())
    }

    /// Returns `scale` in seconds, or more if the user has set a high latency.
    fn stretch(self, scale: Duration) -> f64 {
        let latency = self.given.latency.unwrap_or_default();
        let latency = latency.max(self.profile.scheduled_latency);
        scale.max(latency * 4).as_secs_f64()
    }

    /// Returns the *pace*, which is the unit in which the length of a run is drawn.
    ///
    /// A length in time scales would fix the number of faults that fit into a run. A length in
    /// operation scales would roughly fix the number of heartbeats, and hence the cost of the run.
    /// As a compromise, the pace is the geometric mean of the two scales.
    fn pace(self) -> f64 {
        (self.scale() * self.operation_scale()).sqrt()
    }

    /// Returns the time between faults, if the user chose it.
    fn gap(self) -> Option<f64> {
        self.given
            .nemesis_interval
            .as_ref()
            .map(Duration::as_secs_f64)
    }

    /// Returns the names of the user's nodes, or else of `default_count` members and the spares.
    fn nodes(self, default_count: usize) -> Vec<String> {
        let named = self.given.named_nodes();
        if named.is_empty() {
            let spares = self.given.spares.unwrap_or(0);
            node_names(
                self.given
                    .node_count
                    .unwrap_or(default_count.saturating_add(spares)),
            )
        } else {
            named
        }
    }

    /// Returns `true` if the user's options allow faults of this `kind`.
    fn allows(self, kind: FaultKind) -> bool {
        let is_wanted = match &self.given.nemesis {
            Some(named) => named.contains(&kind),
            None => !is_opt_in(kind),
        };
        is_wanted && (self.given.simulates_programs() || !kind.requires_simulation())
    }

    /// Returns `true` if faults of this `kind` may strike the nodes or the links between them.
    fn is_available(self, kind: FaultKind, node_count: usize) -> bool {
        // If the user has named the kind, draw it even if it cannot have an effect. The hunt can
        // then report that it had none.
        let is_named = self.given.nemesis.is_some();
        let uses_only_tcp = self.profile.has_connections && !self.profile.has_datagrams;
        let suits_nodes = match kind {
            // TCP hides duplicates from the nodes.
            FaultKind::Duplicate if uses_only_tcp => is_named,
            FaultKind::Duplicate | FaultKind::Reorder => is_named || !self.given.fifo(),
            FaultKind::Reset => is_named || self.profile.has_connections,
            FaultKind::Operator => !self.profile.actions.is_empty(),
            _ => true,
        };
        self.allows(kind) && suits_nodes && (node_count > 1 || kind.targets_processes())
    }

    /// Returns `true` if the nodes use a simulated disk.
    fn has_disk(self) -> bool {
        self.given.simulates_programs() && !self.profile.is_diskless
    }

    /// Returns the cluster of `nodes`, with the drawn number of `spares` or else the user's.
    fn cluster<'c>(self, seed: Seed, nodes: &'c [String], spares: Option<usize>) -> Cluster<'c>
    where
        'a: 'c,
    {
        Cluster {
            swarm: self,
            seed,
            nodes,
            spares: spares.or(self.given.spares).unwrap_or(0).min(nodes.len()),
        }
    }

    /// Returns the unusual cluster size that `seed` gets regardless of its pattern, or `None` if
    /// the pattern chooses the size.
    fn unusual_size(self, Seed(seed): Seed) -> Option<usize> {
        let size = UNUSUAL_CLUSTERS[(seed / 10) as usize % UNUSUAL_CLUSTERS.len()];
        let is_allowed = !self.may_name_nodes() && size >= self.min_size();
        (seed % 10 == 9 && is_allowed).then_some(size)
    }

    /// Returns the smallest number of nodes that may be drawn.
    fn min_size(self) -> usize {
        // Some tests need three nodes. A corrupted node is repaired by a quorum of the others, and
        // a cluster of two has no majority once one node fails.
        let needs_three = self.given.nemesis().contains(&FaultKind::Corrupt)
            || self.given.availability().contains(&Availability::Majority);
        if needs_three { SMALL_CLUSTER } else { 1 }
    }

    /// Draws the names of the nodes, and the number of spares among them if the user has set none.
    fn draw_nodes(
        self,
        pattern: &Pattern,
        seed: Seed,
        rng: &mut Rng,
    ) -> (Vec<String>, Option<usize>) {
        // If the pattern changes the membership, use a large cluster with spares, so that there are
        // nodes to add and to remove.
        let changes = Vec::from_iter(self.profile.actions.iter().filter_map(Request::change));
        let has_changes = pattern.series.iter().any(|series| series.change.is_some());
        let may_add_spares = !self.may_name_nodes() && self.given.spares.unwrap_or(0) == 0;
        if has_changes && !changes.is_empty() && may_add_spares {
            let nodes = self.nodes(LARGE_CLUSTER);
            let most = nodes
                .len()
                .saturating_sub(SMALL_CLUSTER)
                .max((nodes.len() - 1) / 2);
            let spares = pick(rng, &[most, most, most.div_ceil(2)]);
            return (
                nodes,
                (spares > 0 && changes.contains(&Change::Add)).then_some(spares),
            );
        }

        (self.draw_size(&pattern.load, seed, rng), None)
    }

    /// Draws the names of the nodes, without adding any spares.
    fn draw_size(self, load: &Load, seed: Seed, rng: &mut Rng) -> Vec<String> {
        if self.may_name_nodes() {
            return self.nodes(SMALL_CLUSTER);
        }
        let usual = pick_weighted(rng, load.nodes).max(self.min_size());
        self.nodes(self.unusual_size(seed).unwrap_or(usual))
    }

    /// Returns `true` if the user's schedule, topology or roles may refer to particular nodes. The
    /// hunt must then not vary the number of nodes.
    fn may_name_nodes(self) -> bool {
        self.given.faults.is_some() || self.given.topology.is_some() || self.given.names_nodes()
    }

    /// Returns the shortest time for recovery that any run allows.
    pub(super) fn min_recovery(self) -> f64 {
        (20.0 * self.scale()).max(10.0)
    }

    /// Returns the time that a correct node may need to recover from the `faults`.
    fn recovery(self, extent: &Extent, faults: &Faults) -> f64 {
        let scale = self.scale();
        let mut recovery = (50.0 * self.pace()).max(self.min_recovery());
        // Retries with exponential backoff can pause for about as long as the faults have lasted.
        recovery += 2.0 * extent.time_limit;

        // Allow several times the recovery time that profiling measured after one partition. Under
        // other faults, a value may need several retries, or one on each of several hops. A node
        // that sends batches of a limited size needs more time for a larger backlog.
        let backlogs = extent.rate * extent.time_limit / BACKLOG_OPERATIONS;
        recovery += (5.0 + 3.0 * backlogs) * self.profile.recovery_time.as_secs_f64();

        if faults.kinds.contains(&FaultKind::Clock) {
            // Allow for clock steps. A retry that is due at a wall-clock time is late if the clock
            // has stepped back, and the steps of a pattern and of a background can add up.
            recovery += 2.0 * MAX_CLOCK_STEP * scale;
        }
        recovery
    }

    /// Returns the options that follow from the load, in every stage.
    fn base_options(self, extent: &Extent, faults: &Faults) -> RunSpec {
        let mut options = RunSpec {
            time_limit: Some(round_time(extent.time_limit)),
            rate: Some(Rate::PerSecond(extent.rate)),
            latency: Some(round_time(extent.latency)),
            latency_dist: Some(LatencyDistribution::Exact(LatencyShape::Exponential)),
            rpc_timeout: self.rpc_timeout(),
            recovery: Some(round_time(self.recovery(extent, faults))),
            // Require only a short period of agreement, because nodes that have converged rarely
            // diverge again.
            agreement: Some(round_time((3.0 * self.scale()).max(0.5))),
            sticky_clients: self.prefers_sticky_clients().then_some(true),
            ..RunSpec::default()
        };
        let properties = self.given.workload_properties();
        if properties.search.keys == Keys::PerClientGroup {
            // More clients mean more keys. With many keys, a lost write is likely to be read before
            // it is overwritten.
            options.concurrency = Some(Concurrency::PerNode(16));
        }
        if properties.is_linearizable {
            // Give every write a unique value. A read then identifies the write that it saw, which
            // lets the checker handle histories of any length.
            options.unique_values = Some(true);
        }
        options
    }

    /// Returns `true` if clients should stick to a node that serves them. That is the case if the
    /// nodes refuse many requests, unless the user measures the results with `--assert` or an
    /// availability fraction.
    fn prefers_sticky_clients(self) -> bool {
        self.profile.rejects_requests && !self.given.has_limits()
    }

    /// Draws the options of the clients, the shape of the latency, the disk latency and
    /// `--explore`. Simple runs leave these fixed.
    fn vary_options(self, options: &mut RunSpec, load: &Load, extent: &Extent, rng: &mut Rng) {
        self.vary_clients(options, load, extent, rng);

        // Prefer varying latencies, with which a fault can strike when only some nodes have
        // received a message.
        let shapes = [
            (LatencyShape::Exponential, 3.0),
            (LatencyShape::Constant, 1.0),
        ];
        options.latency_dist = Some(LatencyDistribution::Exact(pick_weighted(rng, &shapes)));

        if self.given.simulates_programs() {
            options.disk_latency = Some(self.draw_disk_latency(extent, rng));
            if rng.random_bool(EXPLORE_CHANCE) {
                options.explore = Some(true);
            }
        }
    }

    /// Draws a latency that lets a node keep up even if it syncs several times per operation.
    fn draw_disk_latency(self, extent: &Extent, rng: &mut Rng) -> Duration {
        const SYNCS_PER_MESSAGE_SCALE: f64 = 30.0;
        /// The largest fraction of the time between two operations that one sync may take.
        const MAX_FRACTION_OF_OPERATION: f64 = 0.1;

        // Keep a server's disk fast. It may sync hundreds of times as it starts, and
        // `--init-timeout` does not grow with the time scale.
        let mut scale = self.message_scale();
        if self.profile.uses_sockets {
            scale = scale.min(Profile::DEFAULT_TIME_SCALE.as_secs_f64());
        }
        let limit_for_timers = scale / SYNCS_PER_MESSAGE_SCALE;
        let limit_for_load = MAX_FRACTION_OF_OPERATION / extent.rate;
        round_time(limit_for_timers.min(limit_for_load) * log_uniform(rng, &(0.1..1.0)))
    }
}
