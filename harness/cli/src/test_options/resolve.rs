//! Converts [`TestOptions`] into the options of a run: applies the defaults, and checks the
//! constraints that involve several options.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::PathBuf;

use anyhow::{Context as _, Result, anyhow};
use swelkie_engine::{EngineOptions, Recovery};
use swelkie_network::{Latency, LatencyShape, node_names};
use swelkie_protocol::Seed;
use swelkie_protocol::units::Unit;
use swelkie_workloads::KeyConfig;
use swelkie_workloads::registry::TransactionOptions;

use super::TestOptions;
use super::setting::{value, values};
use crate::arguments::{DuplicateRule, TraceRule};
use crate::error::{bail_usage, usage_error};
use crate::lists;
use crate::values::isolation_levels;
use swelkie::InputFile;
use swelkie::options::{Binary, Keep, LabelChoice, Options, Target, TraceFormat};
use swelkie::plan::Plan;
use swelkie::suite::{Expectation, Seeds, TestCase};

impl TestOptions {
    /// Returns the options of a single run with `seed`, without a reproduce command.
    ///
    /// # Errors
    /// Returns an error if required options are missing or options contradict each other.
    pub(crate) fn resolve(&self, seed: u64) -> Result<Options> {
        let nodes = self.node_names()?;
        let target = self.target(&nodes)?;
        let workload = self.workload()?;
        let default = Options::new(&workload, target);
        let models = match self.consistency_models {
            Some(_) => isolation_levels(&values(&self.consistency_models), &workload)
                .map_err(usage_error)?,
            None => default.transactions.models.clone(),
        };
        Ok(Options {
            sim: is_set(self.sim),
            nodes,
            nodes_file: value(&self.nodes_file).map(|list| list.file),
            time_limit: value(&self.time_limit).unwrap_or(default.time_limit),
            rate: value(&self.rate).unwrap_or(default.rate),
            concurrency: value(&self.concurrency),
            client: value(&self.client),
            latency: self.node_latency(default.latency)?,
            client_latency: value(&self.client_latency).unwrap_or(default.client_latency),
            topology: value(&self.topology).unwrap_or(default.topology),
            labels: LabelChoice {
                priorities: values(&self.priorities),
                sensitivities: values(&self.sensitivities),
                team_size: value(&self.team_size),
                branching: value(&self.branching),
            },
            keys: KeyConfig {
                count: value(&self.key_count).unwrap_or(default.keys.count),
                max_writes: value(&self.max_writes_per_key)
                    .map_or(default.keys.max_writes, |n| n as u64),
            },
            transactions: TransactionOptions {
                max_length: value(&self.max_txn_length).unwrap_or(default.transactions.max_length),
                models,
            },
            unique_values: is_set(self.unique_values),
            no_cas: is_set(self.no_cas),
            nemesis: values(&self.nemesis),
            nemesis_interval: value(&self.nemesis_interval).unwrap_or(default.nemesis_interval),
            faults: value(&self.faults).map(InputFile::shared),
            explore: is_set(self.explore),
            disk_latency: value(&self.disk_latency),
            start_date: value(&self.start_date),
            seed: Seed(seed),
            init_timeout: value(&self.init_timeout).unwrap_or(default.init_timeout),
            rpc_timeout: value(&self.rpc_timeout),
            recovery: Recovery {
                timeout: value(&self.recovery).unwrap_or(default.recovery.timeout),
                fixed: is_set(self.recovery_fixed),
            },
            agreement: value(&self.agreement),
            availability: value(&self.availability),
            assertions: values(&self.assert),
            checker: value(&self.checker),
            checker_timeout: value(&self.checker_timeout).unwrap_or(default.checker_timeout),
            strict: is_set(self.strict),
            allow_duplicates: self.duplicates == Some(DuplicateRule::Allow),
            engine: EngineOptions {
                wipe: is_set(self.wipe),
                storm_limit: value(&self.storm_limit)
                    .map_or(default.engine.storm_limit, |n| n as u64),
                spawn_limit: value(&self.spawn_limit).unwrap_or(default.engine.spawn_limit),
                ..default.engine
            },
            store: value(&self.store).unwrap_or(default.store),
            no_store: is_set(self.no_store),
            report: !is_set(self.no_report),
            keep: self.keep.map_or(default.keep, Keep::from),
            journal_messages: !is_set(self.no_messages),
            journal_limit: value(&self.journal_limit).unwrap_or(default.journal_limit),
            line_limit: value(&self.line_limit).map_or(default.line_limit, |limit| {
                usize::try_from(limit).unwrap_or(usize::MAX)
            }),
            queue_limit: value(&self.queue_limit).unwrap_or(default.queue_limit),
            trace: self.trace.map(|rule| match rule {
                TraceRule::Flame => TraceFormat::Flame,
            }),
            log_stderr: is_set(self.log_stderr),
            log_net_send: is_set(self.log_net_send),
            log_net_recv: is_set(self.log_net_recv),
            ..default
        })
    }

    /// Returns a test for the runner, and the plan of its first run.
    ///
    /// `program` is the name under which Swelkie was started.
    ///
    /// # Errors
    /// Returns an error if the options cannot be resolved or the first run cannot be planned.
    pub(crate) fn to_test(
        &self,
        name: &str,
        seeds: Seeds,
        program: &OsStr,
    ) -> Result<(TestCase, Plan)> {
        let first_seed = seeds.get(0).unwrap_or_default();
        let mut options = self.resolve(first_seed)?;
        let reproduce = self.command_with_stored_inputs(program, &options);
        options.command = reproduce(first_seed);
        options.keep = self.keep.map_or(Keep::Failed, Keep::from);
        let plan = options.plan()?;
        let test = TestCase {
            seeds,
            reproduce,
            repeat: self.repeat.map_or(1, u32::from),
            expect: self
                .expect
                .as_ref()
                .map(Expectation::from)
                .unwrap_or_default(),
            budget: value(&self.budget),
            ..TestCase::new(name, options)
        };
        Ok((test, plan))
    }

    /// Returns the seeds, starting at `first`, that `--stress-count` or `--stress-duration` select.
    pub(crate) fn stress_seeds(&self, first: u64) -> Option<Seeds> {
        let count = value(&self.stress_count).map(|count| count as u64);
        let duration = value(&self.stress_duration);
        (count.is_some() || duration.is_some()).then_some(Seeds::Consecutive {
            first,
            count,
            duration,
        })
    }

    /// Returns the name of the workload, or a placeholder for reports if there is none.
    pub(crate) fn workload_name(&self) -> String {
        self.workload().unwrap_or_else(|_| "swelkie".to_owned())
    }

    /// Returns the name of the node under test, or a placeholder for reports if there is none.
    pub(crate) fn target_name(&self) -> String {
        let program = values(&self.bin).into_iter().next();
        let program = program.map(|program| program.path.display().to_string());
        let builtin = values(&self.builtin).pop();
        builtin.or(program).unwrap_or_else(|| "nothing".to_owned())
    }

    fn node_names(&self) -> Result<Vec<String>> {
        let mut names = value(&self.nodes_file).map_or_else(Vec::new, |list| list.names);
        names.extend(values(&self.nodes));
        match (names.is_empty(), value(&self.node_count)) {
            (true, count) => Ok(node_names(count.unwrap_or(Options::DEFAULT_NODE_COUNT))),
            (false, None) => Ok(names),
            (false, Some(_)) => bail_usage!("--nodes cannot be used with --node-count"),
        }
    }

    fn workload(&self) -> Result<String> {
        let implied = self.client.as_ref().map(|_| "none".to_owned());
        value(&self.workload).or(implied).ok_or_else(|| {
            usage_error(anyhow!(
                "no workload specified; pass -w with one of {}\n\
                 help: `swelkie list workloads` describes them; Maelstrom's default is lin-kv",
                lists::workload_names()
            ))
        })
    }

    fn target(&self, nodes: &[String]) -> Result<Target> {
        // As with other options, the last `--builtin` wins.
        match (values(&self.builtin).last(), values(&self.bin).as_slice()) {
            (Some(_), [_, ..]) => bail_usage!(
                "--bin cannot be used with --builtin\n\
                 help: to mix nodes, start the built-in node as a program: --bin n0=swelkie … -- node flood"
            ),
            (None, []) => Err(self.nothing_to_test()),
            (Some(spec), []) => self.builtin(spec),
            (None, _) => self.binary(nodes).map(Target::Binary),
        }
    }

    fn nothing_to_test(&self) -> anyhow::Error {
        // Every node can run without operations.
        let workload = value(&self.workload).filter(|name| name != "none");
        let workload = workload.unwrap_or_else(|| "broadcast".to_owned());
        let examples = lists::example_nodes_for(&workload);
        usage_error(anyhow!(
            "nothing to test\nhelp: pass your program with --bin ./my-node, or a built-in node with --builtin ({examples})"
        ))
    }

    fn builtin(&self, spec: &str) -> Result<Target> {
        let for_programs = [
            ("--env", !values(&self.env).is_empty()),
            ("--cwd", self.cwd.is_some()),
            ("--home", is_set(self.home)),
            ("--wrap", self.wrap.is_some()),
            ("node arguments", !values(&self.args).is_empty()),
        ];
        if let Some((flag, _)) = for_programs.iter().find(|flag| flag.1) {
            bail_usage!(
                "{flag} cannot be used with --builtin, which takes its parameters in its spec (see `swelkie list nodes`)\n\
                 help: start the built-in node as a program: --bin swelkie -- node {spec}"
            );
        }
        Ok(Target::Builtin(spec.to_owned()))
    }

    fn binary(&self, nodes: &[String]) -> Result<Binary> {
        let mut programs = BTreeMap::new();
        let mut default_program: Option<PathBuf> = None;
        for program in &values(&self.bin) {
            let path = program.path.clone();
            let earlier = match &program.node {
                Some(node) => programs.insert(node.clone(), path),
                None => default_program.replace(path),
            };
            if let Some(earlier) = earlier {
                let scope = program.node.as_deref().unwrap_or("all nodes");
                bail_usage!(
                    "--bin specifies two programs for {scope}: {} and {}\n\
                     help: use NODE=PATH to set the program of one node",
                    earlier.display(),
                    program.path.display()
                );
            }
        }
        check_program_nodes(&programs, nodes)?;
        if let (None, Some(node)) = (
            &default_program,
            nodes.iter().find(|node| !programs.contains_key(*node)),
        ) {
            bail_usage!(
                "no program for node {node}\n\
                 help: pass --bin {node}=PATH for this node, or --bin PATH for all remaining nodes"
            );
        }
        let program = default_program.or_else(|| programs.values().next().cloned());
        Ok(Binary {
            program: program.unwrap_or_default(),
            programs,
            args: values(&self.args),
            env: values(&self.env),
            cwd: value(&self.cwd),
            home: is_set(self.home),
            wrap: value(&self.wrap).unwrap_or_default(),
        })
    }
}

/// Checks that each per-node program, such as `--bin n7=./old`, names an existing node.
fn check_program_nodes(programs: &BTreeMap<String, PathBuf>, nodes: &[String]) -> Result<()> {
    let Some((node, path)) = programs.iter().find(|(node, _)| !nodes.contains(node)) else {
        return Ok(());
    };
    let name = swelkie_protocol::text::excerpt(node.as_bytes(), 40);
    let path = path.display();
    let listed: Vec<&str> = nodes.iter().take(8).map(String::as_str).collect();
    let ellipsis = if nodes.len() > listed.len() {
        ", …"
    } else {
        ""
    };
    bail_usage!(
        "--bin {name}={path}: unknown node `{name}` (expected one of: {}{ellipsis})\n\
         help: if this is a file name, write ./{name}={path}",
        listed.join(", ")
    )
}

impl TestOptions {
    /// Combines `--latency`, `--latency-dist` and the parameters of the distribution.
    fn node_latency(&self, default: Latency) -> Result<Latency> {
        let mean = value(&self.latency).unwrap_or(default.mean);
        let distribution = value(&self.latency_dist);
        let text = distribution
            .as_deref()
            .map_or(default.shape.name(), str::trim);
        // Rewrite `normal(sd=20ms)` as `normal sd=20ms`.
        let normalized: String = match text.strip_suffix(')').and_then(|open| open.split_once('('))
        {
            Some((name, options)) => format!("{name} {}", options.replace(',', " ")),
            None => text.to_owned(),
        };
        let mut shape = LatencyShape::parse(&normalized, mean, Some(Unit::Millis))
            .with_context(|| format!("--latency-dist {text}"))
            .map_err(usage_error)?;
        let name = shape.name();
        let misplaced = |flag: &str, shapes: &str| {
            bail_usage!("{flag} applies only to {shapes} latency, but --latency-dist is {name}")
        };
        if let Some(given) = value(&self.latency_sd) {
            match &mut shape {
                LatencyShape::Normal { sd } | LatencyShape::LogNormal { sd } => *sd = given,
                _ => return misplaced("--latency-sd", "normal and lognormal"),
            }
        }
        if let Some(given) = value(&self.latency_alpha) {
            match &mut shape {
                LatencyShape::Pareto { alpha } => *alpha = given,
                _ => return misplaced("--latency-alpha", "pareto"),
            }
        }
        Ok(Latency { mean, shape })
    }
}

fn is_set(switch: Option<bool>) -> bool {
    switch == Some(true)
}
