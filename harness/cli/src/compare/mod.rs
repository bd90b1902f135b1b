//! `swelkie compare`: runs several nodes on one workload, as a suite with one test per node. Each
//! of these programs or built-in nodes is called a contender.

mod confirm;
mod dry_run;
mod networks;
mod survey;
mod template;
mod vary;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt::Display;
use std::path::PathBuf;

use anyhow::{Result, anyhow};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use itertools::Itertools as _;
use swelkie::internal::{Plan, ValueLabels};
use swelkie::suite::{
    self, Extent, Ranking, RankingKind, RankingMetric, Rules, Seeds, Setting, SuiteFile, SuiteKind,
    TestCase, describe_network,
};
use swelkie::{ExitStatus, Harness, Keep, NodePath, Registry, RunSpec, UsageError};
use swelkie_report::shell::quote;
use swelkie_report::summary::safe;
use swelkie_spec::Key;
use swelkie_store::output::{OutputFile, OutputKind};
use swelkie_store::report::WarningKind;

use self::networks::NetworkFlags;
use self::template::Template;
use crate::arguments::TestArguments;
use crate::error::{bail_usage, usage_error};
use crate::flags::{OUTPUT, TARGET, TestFlags, hide_defaults, list_only};
use crate::progress::SuiteProgress;
use crate::reporter::Reporter;
use crate::runner::{Runner, Suite, plan_test};
use crate::suite::project;
use crate::{lists, output, print, terminal};

/// The name of a comparison that has no suite.
pub(crate) const NAME: &str = "compare";

/// The built-in suite whose defaults define the workload.
const SCOREBOARD: &str = "scoreboard";

/// The default number of runs in simulation. One run cannot show whether a difference is chance.
const SIMULATED_RUNS: usize = 3;

/// The options that built-in nodes do not accept.
const PROGRAM_OPTIONS: [Key; 7] = [
    Key::Server,
    Key::InitialData,
    Key::Env,
    Key::Cwd,
    Key::Home,
    Key::Wrap,
    Key::Args,
];

/// Returns the text at the end of `swelkie compare --help`.
pub(crate) fn examples() -> String {
    let (scoreboard, _) = suite::find_builtin(SCOREBOARD).expect("the suite is built in");
    format!(
        "\
Examples:
  swelkie compare glomers/3d --sim --bin ./my-node --vary flush=110,140,170,200 -- {{flush}}
  swelkie compare --all --sort median
  swelkie compare --sim --topology total --builtin sample:fanout=7 --bin ./my-node
  swelkie compare --sim --contender 'low=./node.py 0.63' --contender 'high=./node.py 0.9'
  swelkie compare --sim --bin ./my-node --vary fanout=2,4,8 --vary wait=50,100 -- {{fanout}} {{wait}}
  swelkie compare --builtin hub-acked --builtin flood-retry --node-count 5,25 --loss 0%,20%
  swelkie compare --builtin flood-retry --builtin sample --nemesis partition,kill --stress-count 20

To tune your node for a challenge, name the challenge. Its test supplies the conditions and the
limits, and the winner must also pass its other tests and twelve fresh seeds.

To compare on several networks, give --node-count, --topology, --latency, --loss or --rate a list.

If you name no suite, every contender gets the workload below, which has no limits. To change it,
pass any option that `swelkie test --help` lists, such as --time-limit 5.

{scoreboard}
Exit status: 0 every run is valid, 1 a contender lost a value, missed a limit or failed, 2 unknown
or incomplete, 254 usage error, 255 internal error, 130 or 143 interrupted. Once --vary has a
confirmed winner, the lost values and missed limits of the other contenders do not count. With
--all, lost values do not count if a strategy does not promise to survive the faults of that run."
    )
}

fn scoreboard_defaults() -> RunSpec {
    SuiteFile::builtin(SCOREBOARD)
        .expect("the suite is built in")
        .defaults
}

/// Returns the options for which the built-in [`SCOREBOARD`] suite has its own defaults.
fn overridden_keys() -> Vec<Key> {
    let defaults = scoreboard_defaults();
    Key::ALL
        .iter()
        .copied()
        .filter(|&key| defaults.is_set(key))
        .collect()
}

/// The arguments of `swelkie compare`.
#[derive(Args, Clone, Debug)]
#[command(
    mut_args(hide_defaults(overridden_keys())),
    mut_args(list_only(&[
        Key::Bin, Key::Builtin, Key::Sim, Key::NodeCount, Key::Topology, Key::Latency,
        Key::Loss, Key::Nemesis, Key::Faults, Key::Seed, Key::Assert,
    ])),
    mut_arg(Key::Bin.name(), |argument| argument.help("Add this program to the comparison, to run on all nodes (repeatable)")),
    mut_arg(Key::Builtin.name(), |argument| argument.help("Add a built-in node, such as flood or flood-retry:retry=50ms (repeatable; see `swelkie list nodes`)")),
    mut_arg(Key::Assert.name(), |argument| argument.help("Name the cheapest contender that meets this limit, such as 'broadcast.propagation.time-to-all.max < 600ms' (repeatable)")),
    mut_arg("quiet", |argument| argument.help("Hide progress")),
    mut_arg("test_count", |argument| argument.help("Run each contender N times, with different seeds [default: 3, or 1 if --vary has limits to meet or a contender is not simulated]")),
)]
pub(crate) struct CompareArguments {
    /// A challenge such as glomers/3d, or a suite file. Its first test with limits supplies the
    /// conditions and the limits
    #[arg(value_name = "SUITE")]
    suite: Option<PathBuf>,
    /// Take the conditions and the limits from this test of the suite
    #[arg(long, value_name = "TEST", requires = "suite")]
    only: Option<String>,
    /// Compare every gossip strategy, and show what each is good for
    #[arg(long, help_heading = TARGET)]
    all: bool,
    /// Add a program and its arguments to the comparison, optionally under a name, as in
    /// 'mine=./node.py 0.63' (repeatable)
    #[arg(long, help_heading = TARGET, value_name = "[NAME=]COMMAND", value_parser = parse_contender)]
    contender: Vec<NamedCommand>,
    /// Compare each of these values of a parameter. A program gets the value in place of {NAME} in
    /// its arguments or in --env. Repeat the flag to compare all combinations
    #[arg(long, help_heading = TARGET, value_name = "NAME=A,B,…", conflicts_with = "all")]
    #[arg(value_parser = vary::parse_parameter)]
    vary: Vec<vary::Parameter>,
    /// Run built-in nodes as real processes instead of simulating them
    #[arg(long, help_heading = TARGET, conflicts_with = Key::Sim.name())]
    live: bool,
    #[command(flatten)]
    test: TestArguments,
    #[command(flatten)]
    networks: NetworkFlags,
    /// Sort the table by msgs (messages), median or max (latency), bytes, or lost (lost values). With
    /// bytes, the choice counts the bytes as the cost, in place of the messages
    #[arg(long, help_heading = OUTPUT, value_name = "METRIC", default_value = "msgs")]
    #[arg(value_parser = metric_parser(), hide_possible_values = true)]
    sort: RankingMetric,
    /// Also write the table to this file as CSV
    #[arg(long, help_heading = OUTPUT, value_name = "FILE")]
    csv: Option<PathBuf>,
}

fn metric_parser() -> impl TypedValueParser<Value = RankingMetric> {
    PossibleValuesParser::new(RankingMetric::ALL.map(RankingMetric::key))
        .map(|key| RankingMetric::from_key(&key).expect("clap accepts only the listed keys"))
}

/// The value of a `--contender`.
#[derive(Clone, Debug)]
struct NamedCommand {
    name: String,
    program: String,
    arguments: Vec<String>,
    /// `true` if the text before `=` has a space but no path, so that it may be meant as a name.
    may_have_spaced_name: bool,
}

fn parse_contender(text: &str) -> Result<NamedCommand, &'static str> {
    // The text before `=` is a name only if it has no space, slash or quote. Otherwise the `=` is
    // part of a path or of an argument.
    let is_name = |name: &str| !name.is_empty() && !name.contains([' ', '/', '\'', '"']);
    let (name, command) = match text.split_once('=') {
        Some((name, command)) if is_name(name) => (name, command),
        _ => (text.trim(), text),
    };

    let mut words = shlex::split(command)
        .ok_or("a quote is not closed")?
        .into_iter();
    Ok(NamedCommand {
        name: name.to_owned(),
        program: words.next().ok_or("expected a program and its arguments")?,
        arguments: words.collect(),
        may_have_spaced_name: text
            .split_once('=')
            .is_some_and(|(start, _)| start.contains(' ') && !start.contains('/')),
    })
}

/// A node to compare.
struct Contender {
    /// The value of its `--builtin` or `--bin`, or the name of its `--contender`, with its settings.
    name: String,
    spec: RunSpec,
    origin: Origin,
    /// The values that `--vary` has chosen.
    settings: Vec<Setting>,
    /// The name without those values, if there are any.
    varied_node: Option<String>,
}

impl Contender {
    fn new(name: String, spec: RunSpec, origin: Origin) -> Contender {
        Contender {
            name,
            spec,
            origin,
            settings: Vec::new(),
            varied_node: None,
        }
    }
}

/// The planned runs of a comparison.
struct Comparison {
    /// One test for each contender.
    suite: Suite,
    /// The suite that the user has named.
    template: Option<Template>,
    /// The options that override those of that suite.
    flags: TestFlags,
}

/// The flag that a contender comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Origin {
    Builtin,
    Bin,
    Contender,
}

/// Runs every node and prints the ranking. Returns the exit status.
pub(crate) fn run(arguments: &CompareArguments, harness: &Harness) -> Result<ExitStatus> {
    Reporter::run(&arguments.test.runner, "compare", |reporter| {
        run_and_report(arguments, harness, reporter)
    })
}

fn run_and_report(
    arguments: &CompareArguments,
    harness: &Harness,
    reporter: &mut Reporter,
) -> Result<ExitStatus> {
    let flags = &arguments.test.runner;
    let comparison = arguments.plan(harness)?;
    comparison.check_confirmation()?;
    let suite = &comparison.suite;
    let rules = arguments.rules(&comparison);
    if flags.dry_run {
        print(&comparison.describe_plan(rules)?)?;
        return Ok(ExitStatus::Success);
    }
    let csv = match &arguments.csv {
        Some(path) => {
            let file = output::named("--csv", path, OutputKind::Comparison)?;
            Some(file.keeping_copies(suite.store()))
        }
        None => None,
    };

    let mut runner = Runner::new(suite, flags, harness, reporter)?;
    runner.keep_reports = true;
    let progress = SuiteProgress::comparison(&suite.title, &suite.tests, flags.quiet);
    let runs = runner.run(SuiteKind::Comparison(rules), progress)?;
    let extent = match flags.shard {
        Some(_) => Extent::Shard(comparison.command(harness)),
        None => Extent::Whole(comparison.command(harness)),
    };
    let mut ranking = Ranking::new(runner.results(&runs), rules, extent);
    comparison.confirm(&mut ranking, &mut runner, flags);

    // The table is printed even if the file cannot be written.
    let csv_result = match csv {
        Some(file) => write_csv(&ranking, &file),
        None => Ok(()),
    };
    runner.publish_ranking(&ranking, suite.page_store())?;
    crate::stale::warn_if_outdated(suite.specs());
    let status = runner.finish(&ranking.results)?;
    csv_result?;
    Ok(status)
}

/// Writes `ranking` to `file`, unless an unfinished comparison would replace an earlier one.
fn write_csv(ranking: &Ranking, file: &OutputFile) -> Result<()> {
    if ranking.results.exit_status.is_interrupted() && file.has_earlier_output() {
        terminal::note(&format!(
            "{} still has the earlier comparison, because this one did not finish",
            quote(file.path())
        ));
        return Ok(());
    }

    let mut csv = Vec::new();
    ranking.csv(&mut csv)?;
    file.write(csv).map_err(usage_error)
}

impl Comparison {
    /// Returns the command line of this process, with the seed if that was not given.
    fn command(&self, harness: &Harness) -> String {
        let mut words: Vec<String> = std::env::args_os().skip(1).map(quote).collect();
        if self.flags.spec.seed.is_none() {
            let end = std::env::args_os()
                .skip(1)
                .take_while(|word| word != "--")
                .count();
            words.insert(end, format!("--seed {}", self.suite.tests[0].spec.seed().0));
        }
        format!("{} {}", harness.program_name(), words.join(" "))
    }
}

impl CompareArguments {
    fn rules(&self, comparison: &Comparison) -> Rules {
        let kind = if self.all {
            RankingKind::Survey
        } else {
            RankingKind::Comparison
        };
        let tests = &comparison.suite.tests;
        let mut rules = Rules::new(self.sort, kind, tests, self.suite.is_some());

        // The last of the further tests is the compared one.
        rules.has_other_tests &= comparison.further_tests(&tests[0], 0, 1).len() > 1;
        rules.is_run_count_given =
            self.test.test_count.is_some() || self.test.flags.stress.seeds(0).is_some();
        rules
    }

    /// Plans a test for each contender and network.
    fn plan(&self, harness: &Harness) -> Result<Comparison> {
        if let (Some(_), Some((key, _))) = (&self.suite, self.networks.lists().next()) {
            bail_usage!(
                "{key} has several values, but the conditions of a suite or a challenge are fixed\n\
                 help: pass one value, or leave out the suite and set your limits with --assert"
            );
        }
        let template = match &self.suite {
            Some(path) => Some(Template::load(path, self.only.as_ref())?),
            None => None,
        };
        let mut flags = self.test.flags.clone();
        if template.as_ref().is_some_and(Template::is_builtin) && !self.names_contenders() {
            flags.spec = flags.spec.or(&project::node(&flags.spec)?);
        }

        let given = flags.spec.clone();
        let mut tests: Vec<TestCase> = Vec::new();
        let mut names = Vec::new();
        for network in self.networks.apply(&given) {
            let (network, spec) = network?;
            flags.spec = spec;
            let mut shared = self.shared_spec(template.as_ref(), &flags);
            // All networks get the seed of the first, which may have been chosen at random.
            shared.seed = tests.first().map_or(shared.seed, |first| first.spec.seed);
            tests.extend(self.plan_network(&shared, &network, harness, &mut names)?);
        }
        check_distinct(&names)?;

        let name = template.as_ref().map_or(NAME, Template::name);
        Ok(Comparison {
            suite: Suite::new(name, tests, &self.test.runner),
            template,
            flags,
        })
    }

    /// Plans a test for each contender. The `shared` options include the conditions of `network`.
    /// Adds what each contender means on this network to `names`.
    fn plan_network(
        &self,
        shared: &RunSpec,
        network: &[Setting],
        harness: &Harness,
        names: &mut Vec<Names>,
    ) -> Result<Vec<TestCase>> {
        let mut base_spec = self.test.runner.with_seed(shared)?;
        let seed = base_spec.seed().0;
        // Run to the end even after a violation, so that every node is measured over the same load.
        base_spec.run_to_end = Some(true);
        let contenders = self.contenders(&base_spec, harness);
        if contenders.is_empty() {
            bail_usage!(
                "nothing to compare\n\
                 help: pass --all, or any number of --bin, --contender and --builtin options (built-in nodes for broadcast: {})",
                lists::nodes_for("broadcast", &harness.registry)
            );
        }

        let contenders = vary::expand(&contenders, &self.vary, &harness.registry)?;

        let is_named = |name: &&String| {
            let mut namesakes = contenders.iter().filter(|each| each.name == **name);
            namesakes.any(|each| each.origin == Origin::Contender)
        };
        if let Some(name) = contenders
            .iter()
            .map(|each| &each.name)
            .duplicates()
            .find(is_named)
        {
            bail_usage!(
                "two contenders are called `{}`\nhelp: name each, as in --contender 'NAME=COMMAND'",
                name.escape_debug()
            );
        }

        // Every contender gets the same seeds, so a single live contender lowers the default to one
        // run for all of them.
        let is_simulated = contenders.iter().all(|contender| contender.spec.sim());
        // One run tells which settings are worth confirming. A merge of shards confirms none.
        let is_tuning = !self.vary.is_empty()
            && !shared.assertions().is_empty()
            && self.test.runner.shard.is_none();
        let default_runs = if is_simulated && !is_tuning {
            SIMULATED_RUNS
        } else {
            1
        };
        let seeds = self
            .test
            .sweep_seeds(seed, default_runs)
            .unwrap_or(Seeds::List(vec![seed]));
        vary::check_run_count(
            &contenders,
            seeds.count().unwrap_or(1),
            self.networks.count(),
        )?;

        let mut tests = Vec::new();
        let mut plans = Vec::new();
        names.resize_with(contenders.len(), Names::default);
        for (contender, names) in contenders.iter().zip(names) {
            let Contender { name, spec, .. } = contender;

            // By default, keep only the records of failed runs. Those of many valid runs would fill
            // the disk.
            let mut test_spec = spec.clone();
            test_spec.keep.get_or_insert(Keep::Failed);

            // Treat the default topology as if the user had named it, because it is a condition of
            // the comparison. A node that follows named topologies then gets `among=neighbors`,
            // unless it sets `among` itself. If the user has named a topology, planning does this
            // instead, unless that topology is the complete graph.
            if let Some(node) = &spec.builtin
                && spec.topology().is_some()
                && !spec.is_set(Key::Topology)
            {
                test_spec.builtin = Some(harness.registry.for_named_topology(node));
            }

            let (mut test, plan) = match plan_test(name, test_spec, seeds.clone(), harness) {
                Err(UsageError::InvalidValue {
                    key: Key::Bin,
                    error,
                    ..
                }) if is_named(&name) => {
                    return Err(self.explain_unusable_program(contender, &error));
                }
                Err(
                    UsageError::NoProgram { key: Key::Bin, .. }
                    | UsageError::UnknownNode { key: Key::Bin, .. },
                ) => bail_usage!(
                    "--bin {}: in a comparison, each --bin is one contender, and runs on all nodes\n\
                     help: to give a contender a name, use --contender 'NAME=COMMAND'\n\
                     help: to mix programs in one cluster, use `swelkie test`",
                    name.escape_debug()
                ),
                result => result?,
            };
            test.settings.clone_from(&contender.settings);
            test.varied_node.clone_from(&contender.varied_node);
            names.given.clone_from(name);
            names
                .planned
                .push(plan.spec().builtin.as_ref().unwrap_or(name).clone());
            if !network.is_empty() {
                test.name = format!("{name} ({})", describe_network(network));
                test.contender = Some(name.clone());
                test.network = network.to_vec();
            } else if let Some(node) = &plan.spec().builtin {
                // Take the name from the plan, so that it shows any parameter that planning has
                // added, such as `among=neighbors`.
                test.name.clone_from(node);
            }
            tests.push(test);
            plans.push(plan);
        }
        check_same_workload(&contenders, &plans)?;
        check_effect(network, &plans)?;
        Ok(tests)
    }

    /// Returns the error for a `--contender` whose program cannot be run, for the given `reason`.
    fn explain_unusable_program(
        &self,
        contender: &Contender,
        reason: &dyn Display,
    ) -> anyhow::Error {
        let given = contender.varied_node.as_ref().unwrap_or(&contender.name);
        let mut commands = self.contender.iter();
        let name = contender.name.escape_debug();
        if commands.any(|each| each.name == *given && each.may_have_spaced_name) {
            return usage_error(anyhow!(
                "--contender {name}: a name cannot contain spaces\n\
                 help: use hyphens, as in --contender 'my-node=./node'\n\
                 help: if all of it is the command, check its program: {reason}"
            ));
        }
        usage_error(anyhow!("--contender {name}: {reason}"))
    }

    /// Returns `true` if the command line names a node to compare.
    fn names_contenders(&self) -> bool {
        let flags = &self.test.flags;
        self.all
            || !self.contender.is_empty()
            || !flags.builtins.is_empty()
            || flags.spec.has_programs()
    }

    /// Returns the options that all contenders share.
    fn shared_spec(&self, template: Option<&Template>, flags: &TestFlags) -> RunSpec {
        let Some(template) = template else {
            let mut defaults = scoreboard_defaults();
            if flags.spec.recovery_frequent == Some(true) {
                defaults.recovery_fixed = None;
            }
            return flags.spec.or(&defaults);
        };

        let mut spec = template.spec(flags);
        // The suite's own node takes part only if the user has named no other.
        if self.names_contenders() {
            spec.bin.clone_from(&flags.spec.bin);
        }
        // A `--contender` is a whole command, to which the suite's arguments do not belong.
        if !self.contender.is_empty() {
            spec.args.clone_from(&flags.spec.args);
        }
        if self.live {
            spec.sim = None;
        }
        spec
    }

    /// Returns the strategies of `--all`, then the built-in nodes, then the programs.
    fn contenders(&self, shared: &RunSpec, harness: &Harness) -> Vec<Contender> {
        // A suite's own node is a contender only if the command line names none.
        let own_builtin = if self.names_contenders() {
            None
        } else {
            shared.builtin.clone()
        };

        let mut names = Vec::new();
        if self.all {
            names = self.survey_strategies(shared, harness);
        }
        names.extend(self.test.flags.builtins.iter().cloned().chain(own_builtin));
        let builtins = names
            .into_iter()
            .map(|name| self.builtin(name, shared, &harness.registry));

        let programs = shared.bin().iter().map(|program| {
            let name = program.to_argument().to_string_lossy().into_owned();
            let spec = RunSpec {
                bin: Some(vec![program.clone()]),
                builtin: None,
                ..shared.clone()
            };
            Contender::new(name, spec, Origin::Bin)
        });
        let commands = self.contender.iter().map(|command| {
            let own = command.arguments.iter().map(OsString::from);
            let spec = RunSpec {
                bin: Some(vec![NodePath::new(&command.program)]),
                builtin: None,
                args: Some(own.chain(shared.args().to_vec()).collect()),
                ..shared.clone()
            };
            Contender::new(command.name.clone(), spec, Origin::Contender)
        });
        builtins.chain(programs).chain(commands).collect()
    }

    fn builtin(&self, name: String, shared: &RunSpec, registry: &Registry) -> Contender {
        let mut spec = RunSpec {
            builtin: Some(name.clone()),
            bin: None,
            ..shared.clone()
        };
        // If programs are among the contenders too, or a suite was written for one, the options for
        // programs apply only to them.
        if !shared.bin().is_empty() || !self.contender.is_empty() || self.suite.is_some() {
            unset_program_options(&mut spec);
        }
        let needs_processes = registry.find(&name).is_some_and(|entry| entry.process_only);
        if !self.live && !needs_processes {
            spec.sim = Some(true);
        }
        Contender::new(name, spec, Origin::Builtin)
    }
}

fn unset_program_options(spec: &mut RunSpec) {
    for key in PROGRAM_OPTIONS {
        spec.unset(key);
    }
}

/// The names of one contender.
#[derive(Default)]
struct Names {
    /// The name that the user has given.
    given: String,
    /// The name on each network, with the parameters that planning has added.
    planned: Vec<String>,
}

/// Checks that no two contenders are the same on every network.
fn check_distinct(contenders: &[Names]) -> Result<()> {
    let mut seen: BTreeMap<&[String], &String> = BTreeMap::new();
    for Names { given, planned } in contenders {
        let Some(first) = seen.insert(planned, given) else {
            continue;
        };
        let name = planned[0].escape_debug();
        if first == given {
            bail_usage!("two contenders are called `{name}`\nhelp: remove one of them");
        }
        bail_usage!(
            "`{}` and `{}` are the same contender, because on a topology both mean `{name}`\n\
             help: remove one of them, or add `among=others` to let one choose from all nodes",
            first.escape_debug(),
            given.escape_debug()
        );
    }
    Ok(())
}

/// Checks that all `contenders`, of which there is at least one, get the same workload.
///
/// A built-in node may define its own hierarchy of teams. With `--sensitivities`, that changes
/// which nodes each value is meant for.
fn check_same_workload(contenders: &[Contender], plans: &[Plan]) -> Result<()> {
    let expected = plans[0].labels();
    for (contender, plan) in contenders.iter().zip(plans) {
        if plan.labels() != expected {
            bail_usage!(
                "cannot compare {} and {}, because their workloads differ:\n  {}\n  {}\n\
                 help: give both nodes the same hierarchy, or omit --sensitivities",
                contenders[0].name,
                contender.name,
                describe(expected),
                describe(plan.labels()),
            );
        }
    }
    Ok(())
}

/// Checks that each condition of `network` applies to at least one of `plans`. The results would
/// otherwise be labeled with a condition that they did not test.
fn check_effect(network: &[Setting], plans: &[Plan]) -> Result<()> {
    for Setting { parameter, .. } in network {
        let objections = plans.iter().map(|plan| {
            let mut warnings = plan.warnings().iter();
            warnings.find(|each| {
                each.kind == WarningKind::Option && each.subject.as_ref() == Some(parameter)
            })
        });
        if let Some([first, ..]) = objections.collect::<Option<Vec<_>>>().as_deref() {
            bail_usage!("{}\nhelp: leave out the list", safe(&first.text));
        }
    }
    Ok(())
}

fn describe(labels: Option<&ValueLabels>) -> String {
    labels.map(ToString::to_string).unwrap_or_default()
}
