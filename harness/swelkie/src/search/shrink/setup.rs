//! The inputs of a run in the form that shrinking edits.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use swelkie_engine::FaultRecord;
use swelkie_faults::{Fault, Participants, Schedule};
use swelkie_network::Latency;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_spec::{InputFile, RunSpec};
use swelkie_store::report::Report;

use crate::plan::{Plan, ResolvedFaults};
use crate::search::Hazard;

/// A specification whose faults and latency are resolved.
#[derive(Clone)]
pub(in crate::search) struct Setup {
    /// The options other than the faults and the latency.
    pub spec: RunSpec,
    pub faults: ResolvedFaults,
}

impl Setup {
    pub(in crate::search) fn from_plan(plan: &Plan) -> Setup {
        let original = plan.spec();
        let mut spec = RunSpec {
            // Shrinking may change these, so they are always part of its result.
            sim: Some(original.sim()),
            time_limit: Some(original.time_limit()),
            rate: Some(original.rate()),
            // The user may have set this in the schedule, which shrinking can remove.
            fifo: plan.is_fifo().then_some(true),
            // These are now part of the resolved faults.
            faults: None,
            nemesis: None,
            nemesis_interval: None,
            latency: None,
            latency_dist: None,
            latency_sd: None,
            latency_alpha: None,
            client_latency: None,
            ..original.clone()
        };
        spec.set_nodes(original.nodes());
        Setup {
            spec,
            faults: plan.resolved.faults.clone(),
        }
    }

    /// Returns the specification of a trial.
    ///
    /// The trial reads the very schedule file that would be saved for the user, so a failure that
    /// shrinking has seen is one that the file reproduces.
    pub(in crate::search) fn trial_spec(&self) -> RunSpec {
        let file = InputFile::from_text("faults.toml", self.schedule());
        RunSpec {
            faults: Some(file.into()),
            ..self.spec.clone()
        }
    }

    /// Returns the faults and latency as a schedule file.
    pub(super) fn schedule(&self) -> String {
        self.faults.to_toml("", |_| None)
    }

    /// Returns the specification, with a schedule if there are any faults or latency.
    pub(super) fn complete_spec(&self) -> RunSpec {
        if self.needs_schedule() {
            self.trial_spec()
        } else {
            self.spec.clone()
        }
    }

    pub(super) fn scheduled_faults(&self) -> &[Fault] {
        &self.faults.plan.schedule.faults
    }

    pub(super) fn scheduled_faults_mut(&mut self) -> &mut [Fault] {
        &mut self.faults.plan.schedule.faults
    }

    pub(super) fn has_latency(&self) -> bool {
        let network = &self.faults.plan.network;
        nonzero_mean(network.latency).is_some() || nonzero_mean(network.client_latency).is_some()
    }

    /// Returns `true` if the setup has any faults or latency.
    fn needs_schedule(&self) -> bool {
        !self.scheduled_faults().is_empty()
            || !self.faults.plan.network.permanent.is_empty()
            || self.has_latency()
    }

    /// Returns the setup with other nodes or a shorter time limit, as set in `spec`, and with its
    /// faults adapted to them.
    pub(super) fn restricted_to(&self, spec: RunSpec) -> Setup {
        let cluster = Participants {
            nodes: spec
                .nodes()
                .iter()
                .map(|name| name.as_str().into())
                .collect(),
            services: self.faults.cluster.services.clone(),
            time_limit: spec.time_limit(),
        };
        let plan = self.faults.plan.restrict(&self.faults.cluster, &cluster);
        Setup {
            spec,
            faults: ResolvedFaults { plan, cluster },
        }
    }
}

fn nonzero_mean(latency: Option<Latency>) -> Option<Duration> {
    latency
        .map(|latency| latency.mean)
        .filter(|mean| !mean.is_zero())
}

/// A run that failed.
///
/// It is displayed as its size, such as `7 faults, 5 nodes, 200 operations, 10ms latency`.
#[derive(Clone)]
pub struct FailingRun {
    pub(in crate::search) setup: Setup,
    /// The report of the run. Its files have been discarded.
    pub report: Report,
}

impl FailingRun {
    /// Returns the setup without the faults of `hazard`, or `None` if it has no such fault.
    pub(in crate::search) fn without(&self, hazard: Hazard) -> Option<Setup> {
        let all = self.setup.scheduled_faults();
        let mut kept = all.to_vec();
        kept.retain(|fault| !hazard.includes(fault, &self.setup.faults.cluster));
        (kept.len() < all.len()).then(|| self.with_faults(kept))
    }

    /// Returns the setup with only some of its `faults`.
    ///
    /// A fault whose predecessor is missing waits for the time at which the predecessor ended in
    /// this run. A fault that targets the nodes of a missing fault is removed.
    pub(super) fn with_faults(&self, mut faults: Vec<Fault>) -> Setup {
        let kept: BTreeSet<String> = faults.iter().map(|fault| fault.name.clone()).collect();
        for fault in &mut faults {
            if let Some(predecessor) = &fault.reactive.after
                && !kept.contains(predecessor)
                && let Some(end) = self.end_of(predecessor)
            {
                fault.reactive.after = None;
                fault.at += end;
            }
        }

        let mut schedule = Schedule { faults };
        schedule.remove_orphans();
        let mut reduced = self.setup.clone();
        reduced.faults.plan.schedule = schedule;
        reduced
    }

    /// Returns the records of the activations of `fault`.
    ///
    /// The run has sorted its schedule again, so the indices in its records may differ.
    pub(super) fn records<'a>(&'a self, fault: &'a Fault) -> impl Iterator<Item = &'a FaultRecord> {
        let records = self.report.faults.iter();
        records.filter(|record| record.scheduled_name() == fault.name)
    }

    /// Returns the time after the start of operations at which the named fault last ended.
    fn end_of(&self, name: &str) -> Option<Duration> {
        let faults = self.setup.scheduled_faults();
        let fault = faults.iter().find(|fault| fault.name == name)?;
        let end = self.records(fault).filter_map(|record| record.end).max()?;
        Some(end - self.report.milestones.zero?)
    }
}

impl fmt::Display for FailingRun {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self.setup.scheduled_faults() {
            [] => f.write_str("no faults")?,
            [fault] => {
                f.write_str(&fault.summary)?;
                if let Some(duration) = fault.duration {
                    write!(f, " for {}", exact_duration(duration))?;
                }
            }
            faults => write!(f, "{} faults", faults.len())?,
        }

        let nodes = self.setup.faults.cluster.nodes.len() as u64;
        let operations = self.report.metrics.get("ops.count");
        let operations = operations.map_or(0, |count| count.as_f64() as u64);
        write!(f, ", {}", counted(nodes, "node", "nodes"))?;
        write!(f, ", {}", counted(operations, "operation", "operations"))?;

        let network = &self.setup.faults.plan.network;
        if let Some(mean) = nonzero_mean(network.latency) {
            write!(f, ", {} latency", exact_duration(mean))?;
        }
        if let Some(mean) = nonzero_mean(network.client_latency) {
            write!(f, ", {} client latency", exact_duration(mean))?;
        }
        for fault in &network.permanent {
            write!(f, ", {}", fault.summary)?;
        }
        Ok(())
    }
}
