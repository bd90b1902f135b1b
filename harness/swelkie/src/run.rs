//! Carries out a plan: driver, journal, verdict, report.
//!
//! ```text
//!   plan ─► engine ◄─► driver (live | sim)
//!             │ journal, at least every 100 ms ─► store
//!             ▼
//!          outcome ─► judge ─► report ─► results.json
//! ```

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fmt;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use swelkie_checkers::Verdict;
use swelkie_drivers::live;
use swelkie_drivers::programs::{Hooks, NodeSettings, ProgramSettings, resolve_argument};
use swelkie_drivers::sim::{Limits, Simulation};
use swelkie_drivers::trace::Trace;
use swelkie_drivers::traced;
use swelkie_engine::{Ended, Engine, FaultRecord, FinishedRun, Input, Progress, services};
use swelkie_network::faults::to_toml;
use swelkie_nodes::registry;
use swelkie_protocol::text::{excerpt, short};
use swelkie_protocol::units::exact_duration;
use swelkie_protocol::{NodeId, Time};
use swelkie_report::render;
use swelkie_store::archive::Archive;
use swelkie_store::causes::requests::Requests;
use swelkie_store::judge::{self, Copies, JournalFacts, judge};
use swelkie_store::propagation::{Follow, Propagation, Question};
use swelkie_store::report::{Report, RunInfo, Traced, VirtualTime};
use swelkie_store::store::{RunPath, Store};

use crate::netlog::NetLog;
use crate::options::{Keep, Options, Target, UsageError};
use crate::plan::{Nodes, Plan};

/// Watches a run; called at least every 100 ms while it goes.
pub trait Watcher {
    /// How the run stands.
    fn progress(&mut self, progress: &Progress) {
        let _ = progress;
    }

    /// A signal number if the run is to end now, as if that signal had interrupted it:
    /// its results are written, no node survives. For a caller whose time is up.
    fn stop(&mut self) -> Option<i32> {
        None
    }

    /// The next whole lines of `messages.jsonl`, whether they are kept or not.
    fn messages(&mut self, lines: &[u8]) {
        let _ = lines;
    }

    /// A line for people: a message sent or received (`--log-net-…`), a line a node
    /// wrote to stderr (`--log-stderr`). The text is already made safe to show.
    fn line(&mut self, now: Time, line: &str) {
        let _ = (now, line);
    }
}

/// Watches nothing.
impl Watcher for () {}

/// Why there is no report.
#[derive(Debug)]
pub enum RunError {
    /// What the user wrote is wrong. Exit status 254.
    Usage(UsageError),
    /// We failed: the disk is full, processes cannot be made. Exit status 255.
    Failed(io::Error),
}

impl fmt::Display for RunError {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self {
            RunError::Usage(err) => err.fmt(f),
            RunError::Failed(err) => write!(f, "swelkie failed: {err}"),
        }
    }
}

impl std::error::Error for RunError {}

impl From<io::Error> for RunError {
    fn from(err: io::Error) -> RunError {
        RunError::Failed(err)
    }
}

impl Options {
    /// Plans and runs.
    ///
    /// # Errors
    /// If what was asked for is wrong, or the harness fails. A broken promise is no
    /// error: it is in the report.
    pub fn run(&self) -> Result<Report, RunError> {
        self.plan().map_err(RunError::Usage)?.run(&mut ())
    }
}

impl Plan {
    /// Runs to the end, whatever the nodes do.
    ///
    /// # Errors
    /// If the harness itself fails; what was recorded until then is on disk.
    #[expect(
        clippy::disallowed_methods,
        reason = "a run is where the clock is read"
    )]
    pub fn run(self, watcher: &mut dyn Watcher) -> Result<Report, RunError> {
        let (started, clock) = (SystemTime::now(), Instant::now());
        let options = self.options;
        let place = RunPath {
            root: options.store.clone(),
            workload: options.workload.clone(),
            name: RunPath::name(started, options.seed.0),
        };
        let store = match options.keep {
            _ if options.no_store => Store::none(),
            // Nodes in this process need no directory meanwhile.
            Keep::Failed | Keep::None if matches!(self.nodes, Nodes::InProcess(_)) => {
                Store::held(place)
            }
            _ => Store::create(&place)?,
        };
        options.stored_inputs().try_for_each(|input| input.save())?;
        store.write_faults(&self.schedule_toml)?;
        let run = RunInfo {
            command: options.command.clone(),
            started: humantime::format_rfc3339_seconds(started).to_string(),
            directory: store.directory().map(ToOwned::to_owned),
            swelkie: env!("CARGO_PKG_VERSION").to_owned(),
            host: host(),
            ..RunInfo::default()
        };
        let begun = Report::begun(self.summary, run);
        store.write_results(&begun)?;
        let mut recorder = Recorder::new(store, watcher, &options);
        let mut engine = Engine::new(self.config);
        let driven = match self.nodes {
            Nodes::InProcess(spec) => simulate(&mut engine, &options, &spec, &mut recorder)
                .map(|()| DriverReport::default()),
            Nodes::Processes(nodes) => {
                let mut faults = self.resolution.schedule.faults.iter();
                let power_fails = faults.any(|fault| fault.action.cuts_power());
                live(&mut engine, &options, nodes, power_fails, &mut recorder)
            }
        };
        let (mut store, torn) = recorder.finish(&mut engine);
        let driven = driven?;
        let outcome = engine.into_outcome();
        let (traced, untraced) = put_together(driven.trace, &outcome, &store);
        let mut judgement = judge(&outcome, &self.demands, |verdict| JournalFacts {
            panics: driven.panics,
            ..spread(&outcome, verdict, &options, &store)
        });
        for anomaly in &mut judgement.verdict.anomalies {
            if anomaly.kind == judge::SIMULATOR_LIMIT
                && let Some(command) = live_command(&begun.run.command)
            {
                anomaly.text += &format!("\nhelp: run the test live:\n$ {command}");
            }
        }
        let kept = options.keep.keeps(judgement.exit_status);
        store.settle(kept)?;
        let happened = |fault: usize| describe(&outcome.faults[fault]);
        let (schedule, network) = (&self.resolution.schedule, &self.resolution.network);
        let faults = to_toml(schedule, network, &self.cluster, &self.header, happened);
        // The verdict stands, whatever the disk takes of it.
        let unwritten = store.write_faults(&faults).err().map(|err| err.to_string());
        let missing = [
            cut_short(&outcome, &options),
            elsewhere(&outcome, &options),
            torn,
            unwritten,
        ];
        let missing = missing
            .into_iter()
            .flatten()
            .chain(driven.warnings)
            .collect();
        let mut report = Report {
            validity: judgement.verdict.validity,
            headline: judgement.headline,
            exit_status: judgement.exit_status,
            anomalies: judgement.verdict.anomalies,
            causes: judgement.causes,
            carried: judgement.carried,
            offences: judgement.offences,
            warnings: [self.warnings, judgement.warnings, untraced, missing].concat(),
            figures: judgement.verdict.figures,
            faults: outcome.faults.clone(),
            milestones: outcome.milestones,
            links: judge::links(&outcome),
            run: RunInfo {
                wall_s: clock.elapsed().as_secs_f64(),
                report: (store.directory().filter(|_| options.report && kept))
                    .map(|directory| directory.join(render::REPORT)),
                directory: store.directory().map(ToOwned::to_owned),
                dropped: !kept && store.directory().is_some(),
                trace: traced,
                virtual_time: driven.time,
                ..begun.run
            },
            ..begun
        };
        if let Err(err) = store.write_results(&report) {
            report.warnings.push(err.to_string());
        }
        // What has no records is not drawn.
        if let Some(directory) = store.directory().filter(|_| kept) {
            let archive = Archive::new(directory.to_owned(), report.clone());
            report.run.not_drawn = render::after_run(&archive, options.report);
            if !report.run.not_drawn.is_empty() {
                report.run.report = report.run.report.filter(|page| page.is_file());
                if let Err(err) = store.write_results(&report) {
                    report.warnings.push(err.to_string());
                }
            }
        }
        Ok(report)
    }
}

/// Returns `command` without the flags and random faults that require simulation.
fn live_command(command: &str) -> Option<String> {
    let mut words = shlex::split(command)?.into_iter();
    let mut live = vec![words.next()?];
    while let Some(word) = words.next() {
        let (flag, value) = word.split_once('=').unzip();
        match flag.unwrap_or(&word) {
            "--sim" | "--explore" => {}
            "--nemesis" => {
                let kinds = value.map(str::to_owned).or_else(|| words.next())?;
                let kinds: Vec<&str> = kinds
                    .split(',')
                    .filter(|kind| !["power", "clock"].contains(kind))
                    .collect();
                if !kinds.is_empty() {
                    live.extend(["--nemesis".to_owned(), kinds.join(",")]);
                }
            }
            "--" => live.extend([word].into_iter().chain(words.by_ref())),
            _ => live.push(word),
        }
    }
    shlex::try_join(live.iter().map(String::as_str)).ok()
}

/// Says so if there were as many operations as a run may have before its time was over.
fn cut_short(outcome: &FinishedRun, options: &Options) -> Option<String> {
    let milestones = &outcome.milestones;
    let lasted = milestones.limit - milestones.zero?;
    (lasted < options.time_limit).then(|| {
        format!(
            "no more operations were invoked after {}: the run keeps all of them in memory, {} at most",
            exact_duration(lasted),
            options.engine.most_operations
        )
    })
}

/// Says so if a node could not start, and was told of something that is here and not where it runs.
fn elsewhere(outcome: &FinishedRun, options: &Options) -> Option<String> {
    let Target::Binary(node) = &options.target else {
        return None;
    };
    let failed = matches!(outcome.ended, Ended::StartFailed { .. }) && node.cwd.is_none();
    let is_here = |argument: &&OsString| {
        let path = Path::new(argument);
        path.is_relative()
            && path.exists()
            && resolve_argument(argument, Path::new("")) == **argument
    };
    let argument = node.args.iter().find(is_here).filter(|_| failed)?;
    Some(format!(
        "`{}` is here, but nodes run in directories of their own: write its full path, or --cwd .",
        short(argument.as_bytes())
    ))
}

/// What became of the nodes' traces, or a warning why nothing did: the verdict stands
/// without them.
fn put_together(
    trace: Option<Trace>,
    outcome: &FinishedRun,
    store: &Store,
) -> (Option<Traced>, Vec<String>) {
    let (Some(trace), Some(directory)) = (trace, store.directory()) else {
        return (None, Vec::new());
    };
    match trace.finish(&outcome.nodes, directory) {
        Ok(traced) => (Some(traced), Vec::new()),
        Err(error) => (None, vec![format!("there is no trace: {error}")]),
    }
}

/// Runs the nodes in this process, in virtual time.
fn simulate(
    engine: &mut Engine,
    options: &Options,
    spec: &str,
    recorder: &mut Recorder,
) -> io::Result<()> {
    let names = options.nodes.iter().map(|name| NodeId::from(name.as_str()));
    let names: Vec<NodeId> = names.collect();
    let mut make = |_node: usize| registry::build(spec).expect("the plan has built it once");
    let limits = Limits {
        queue_bytes: options.queue_limit,
        ..Limits::default()
    };
    let simulation = Simulation::new(engine, &mut make, options.seed, &names, limits);
    simulation.run(&mut |engine, now| {
        if !recorder.tick_rarely(engine, now) {
            return;
        }
        // Without room for its records there is no point in going on: its seed repeats it.
        if recorder.store.torn().is_some() {
            engine.handle(now, Input::Interrupt { signal: 0 });
        }
    });
    match recorder.store.torn() {
        Some(err) => Err(io::Error::new(err.kind(), err.to_string())),
        None => Ok(()),
    }
}

/// What a driver knows of a run, and the engine does not.
#[derive(Default)]
struct DriverReport {
    trace: Option<Trace>,
    time: Option<VirtualTime>,
    panics: Vec<Option<String>>,
    warnings: Vec<String>,
}

/// Runs the nodes as processes.
fn live(
    engine: &mut Engine,
    options: &Options,
    nodes: Vec<NodeSettings>,
    power_fails: bool,
    recorder: &mut Recorder,
) -> io::Result<DriverReport> {
    let (directory, scratch) = match recorder.store.directory() {
        Some(directory) => (directory.to_owned(), None),
        // Nodes need a place to work in even if nothing is to be kept.
        None => {
            let scratch = tempfile::Builder::new().prefix("swelkie-").tempdir()?;
            (scratch.path().to_owned(), Some(scratch))
        }
    };
    let names: Vec<String> = options.nodes.clone();
    let trace = options
        .trace
        .map(|format| Trace::begin(format, &directory))
        .transpose()?;
    let settings = ProgramSettings {
        temporary: scratch.is_some(),
        trace: trace.clone(),
        explore: options.explore,
        calls: options.calls,
        power_fails,
        line_limit: options.line_limit,
        queue_limit: options.queue_limit,
        ..ProgramSettings::new(nodes, directory, options.seed)
    };
    let mut stderr = |node: usize, line: &[u8]| {
        eprintln!("{}: {}", names[node], excerpt(line, 2000));
    };
    let hooks = Hooks {
        tick: &mut |engine: &mut Engine, now| {
            // Virtual time makes many steps in a moment.
            if options.sim {
                recorder.tick_rarely(engine, now);
            } else {
                recorder.tick(engine, now);
            }
            Ok(())
        },
        stderr: options.log_stderr.then_some(&mut stderr),
    };
    if options.sim {
        let report = traced::run(engine, &settings, hooks).map_err(io::Error::other)?;
        return Ok(DriverReport {
            trace: None,
            time: Some(report.time),
            panics: report.panics,
            warnings: report.warnings,
        });
    }
    let report = live::run(engine, &settings, hooks).map_err(io::Error::other)?;
    Ok(DriverReport {
        trace,
        time: None,
        panics: report.panics,
        warnings: report.unlogged.into_iter().collect(),
    })
}

/// What the journal of messages says of elements and where they went.
fn spread(
    outcome: &FinishedRun,
    verdict: &Verdict,
    options: &Options,
    store: &Store,
) -> JournalFacts {
    /// A journal of this size is read in half a second.
    const LIMIT: u64 = 256 << 20;
    if store.torn().is_some() {
        return JournalFacts::default();
    }
    let mut spread = JournalFacts {
        storm: storm(outcome, store),
        ..JournalFacts::default()
    };
    let told = outcome.milestones.zero.is_some() && options.journal_messages;
    if !told || options.no_store {
        return spread;
    }
    let services: Vec<&str> = services::all()
        .iter()
        .map(|service| service.name())
        .collect();
    let names: BTreeSet<&str> = outcome.nodes.iter().map(NodeId::as_str).collect();
    let is_node = |name: &str| names.contains(name);
    let is_service = |name: &str| services.contains(&name);
    let requests = Requests::read(verdict, &is_node, &is_service, || store.messages());
    // What cannot be read is said below, or explains nothing.
    spread.requests = requests.unwrap_or_default();
    if !outcome.workload.spreads() {
        return spread;
    }
    let question = Question {
        history: &outcome.history,
        services: &services,
        builtin: matches!(options.target, Target::Builtin(_)),
        follow: Follow::Astray(verdict),
        limit: LIMIT,
    };
    match Propagation::read(&question, &|| store.messages()) {
        Ok(propagation) => spread.propagation = Some(propagation),
        Err(err) => {
            let text = format!("how messages spread is not known: messages.jsonl: {err}");
            spread.warnings.push(text);
        }
    }
    spread
}

/// What the journal of messages says of a storm.
fn storm(outcome: &FinishedRun, store: &Store) -> Option<Copies> {
    let Ended::Storm(sighting) = &outcome.ended else {
        return None;
    };
    let journal = store.messages().ok()?;
    let names: BTreeSet<&str> = outcome.nodes.iter().map(NodeId::as_str).collect();
    let copies = Copies::read(journal, &sighting.body, &|name| names.contains(name)).ok()?;
    (copies.total > 0).then_some(copies)
}

/// What came of a fault, as a comment in `faults.toml`.
fn describe(fault: &FaultRecord) -> Option<String> {
    let Some(began) = fault.began else {
        return Some("did not begin: the run ended before".to_owned());
    };
    let what = if fault.on_links { "messages" } else { "nodes" };
    let mut text = format!(
        "began at {began} of the run, touched {} {what}",
        fault.touched
    );
    for note in &fault.notes {
        text.push_str("; ");
        text.push_str(note);
    }
    Some(text)
}

fn host() -> String {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    format!(
        "{} {}, {cores} cores",
        std::env::consts::OS,
        std::env::consts::ARCH
    )
}

/// Empties the journal into the store and tells the watcher, at least every 100 ms.
struct Recorder<'a> {
    store: Store,
    watcher: &'a mut dyn Watcher,
    netlog: NetLog,
    last: Instant,
    /// Since when the store is torn.
    torn: Option<Time>,
}

impl<'a> Recorder<'a> {
    const INTERVAL: Duration = Duration::from_millis(100);

    #[expect(clippy::disallowed_methods, reason = "paces the disk and the screen")]
    fn new(store: Store, watcher: &'a mut dyn Watcher, options: &Options) -> Recorder<'a> {
        Recorder {
            store,
            watcher,
            netlog: NetLog::new(options.log_net_send, options.log_net_recv),
            last: Instant::now(),
            torn: None,
        }
    }

    /// For a driver that ticks by events, which may take a microsecond or, with thousands
    /// of nodes, ten thousand. Says whether something was done.
    fn tick_rarely(&mut self, engine: &mut Engine, now: Time) -> bool {
        let due = engine.journal().is_full() || self.last.elapsed() >= Self::INTERVAL;
        if due {
            self.tick(engine, now);
        }
        due
    }

    #[expect(clippy::disallowed_methods, reason = "paces the disk and the screen")]
    fn tick(&mut self, engine: &mut Engine, now: Time) {
        self.flush(engine, now);
        if self.last.elapsed() >= Self::INTERVAL {
            self.watcher.progress(&engine.progress(now));
            self.last = Instant::now();
            if let Some(signal) = self.watcher.stop().filter(|_| !engine.is_finished()) {
                engine.handle(now, Input::Interrupt { signal });
            }
        }
    }

    fn flush(&mut self, engine: &mut Engine, now: Time) {
        let Recorder {
            watcher, netlog, ..
        } = self;
        self.store.flush(now, engine.journal(), &mut |messages| {
            watcher.messages(messages);
            if netlog.is_on() {
                netlog.read(messages, &mut |time, line| watcher.line(time, line));
            }
        });
        if self.store.torn().is_some() {
            self.torn.get_or_insert(now);
        }
    }

    /// The store, and what it lacks.
    fn finish(mut self, engine: &mut Engine) -> (Store, Option<String>) {
        self.flush(engine, engine.ended_at());
        let lacks = self.store.torn().zip(self.torn).map(|(err, since)| {
            format!("the records of this run end at {since}, the verdict is about all of it: {err}")
        });
        (self.store, lacks)
    }
}
