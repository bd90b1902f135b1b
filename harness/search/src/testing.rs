//! Plans runs for unit tests, which have neither nodes nor drivers. The tests that execute runs are
//! in the crates `swelkie` and `swelkie-cli`.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use swelkie_engine::services;
use swelkie_faults::{Nemesis, Participants, RandomOptions, ResolvedFaults, Schedule};
use swelkie_spec::{Key, RunSpec, UsageError};
use swelkie_store::report::Report;
use swelkie_store::store::Scratch;
use swelkie_store::{RunError, Watcher};

use crate::runner::{Rules, Runner};

/// A specification without roles, and its faults.
pub(crate) struct Plan {
    spec: RunSpec,
    faults: ResolvedFaults,
}

impl Plan {
    /// Checks each option of `spec` on its own, and resolves the scheduled and the random faults.
    pub(crate) fn new(spec: &RunSpec) -> Result<Plan, UsageError> {
        for &key in Key::ALL {
            spec.check_option(key)
                .map_err(|error| UsageError::invalid_value(key, error.text, error.reason))?;
        }

        let cluster = Participants {
            nodes: Vec::from_iter(spec.nodes().iter().map(|name| name.as_str().into())),
            services: Vec::from_iter(services::all().iter().map(|each| each.name().into())),
            time_limit: spec.time_limit(),
        };
        let random = RandomOptions {
            nemesis: Nemesis::new(spec.nemesis().to_vec(), spec.nemesis_interval())
                .map_err(|error| UsageError::unresolved(Key::Nemesis, error))?,
            operation_gap: spec.rate().max_interval(),
            prefer_crash_points: spec.simulates_programs(),
        };
        let schedule = spec.read_schedule()?;
        let seed = spec.seed().child("faults");
        let plan =
            swelkie_faults::resolve_with(&schedule, &random, &cluster, &BTreeMap::new(), seed)
                .map_err(UsageError::Schedule)?;

        for fault in &plan.schedule.faults {
            let is_supported = spec.simulates_programs() || !fault.requires_simulation();
            assert!(is_supported, "{fault:?}");
        }
        Ok(Plan {
            spec: spec.clone(),
            faults: ResolvedFaults { plan, cluster },
        })
    }

    pub(crate) fn spec(&self) -> &RunSpec {
        &self.spec
    }

    pub(crate) fn schedule(&self) -> &Schedule {
        &self.faults.plan.schedule
    }

    pub(crate) fn schedule_toml(&self) -> String {
        self.faults.to_toml("", |_| None)
    }
}

/// A runner that can only plan.
pub(crate) struct Planner;

impl Runner for Planner {
    fn plan(&self, spec: &RunSpec) -> Result<(RunSpec, ResolvedFaults), UsageError> {
        let Plan { spec, faults } = Plan::new(spec)?;
        Ok((spec, faults))
    }

    fn run(&self, _: &RunSpec, _: Rules, _: &mut dyn Watcher) -> Result<Report, RunError> {
        unreachable!("the test executes a run")
    }

    fn store(&self, _: &RunSpec, _: &Report) -> Result<Report, RunError> {
        unreachable!("the test stores a run")
    }

    fn present(&self, _: &RunSpec, _: &mut Report) -> io::Result<()> {
        unreachable!("the test stores a run")
    }

    fn save_unconfirmed(&self, _: &RunSpec) -> io::Result<crate::UnconfirmedRun> {
        unreachable!("the test has a failure")
    }

    fn scratch(&self, _: &RunSpec) -> io::Result<Scratch> {
        unreachable!("the test executes a run")
    }

    fn regression_test(&self, _: &str, _: &str, _: &RunSpec, _: &Path) -> String {
        unreachable!("the test has a finding")
    }
}
