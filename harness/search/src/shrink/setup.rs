//! The inputs of a run in the form that shrinking edits.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use swelkie_checkers::AnomalyKind;
use swelkie_engine::{FaultRecord, Rate};
use swelkie_faults::{Fault, Participants, ResolvedFaults, ScheduledOperation};
use swelkie_network::Latency;
use swelkie_protocol::text::counted;
use swelkie_protocol::units::exact_duration;
use swelkie_spec::{InputFile, RunSpec, UsageError};
use swelkie_store::report::Report;

use crate::OptionalFault;
use crate::runner::Runner;
use crate::trial::Evidence;

/// A specification whose faults and latency are resolved.
#[derive(Clone)]
pub(crate) struct Setup {
    /// The options other than the faults and the latency.
    pub spec: RunSpec,
    pub faults: ResolvedFaults,
}

impl Setup {
    /// Validates `spec`, and resolves its faults.
    pub(crate) fn plan(spec: &RunSpec, runner: &dyn Runner) -> Result<Setup, UsageError> {
        let (original, faults) = runner.plan(spec)?;
        let is_generated = faults.plan.schedule.operations.is_empty();
        let mut spec = RunSpec {
            // Set these options explicitly, because shrinking may change them and its result must
            // state them.
            sim: Some(original.sim()),
            time_limit: Some(original.time_limit()),
            rate: is_generated.then(|| original.rate()),
            // Copy `fifo` from the schedule into the options, because shrinking may remove the
            // schedule.
            fifo: faults.plan.network.fifo.filter(|&is_fifo| is_fifo),
            // These are now part of the resolved faults.
            faults: None,
            nemesis: None,
            nemesis_interval: None,
            latency: None,
            latency_dist: None,
            loss: None,
            client_latency: None,
            ..original.clone()
        };
        spec.set_nodes(original.nodes());
        Ok(Setup { spec, faults })
    }

    /// Returns the specification of a trial, which is a run that tests this setup.
    ///
    /// The trial reads the very schedule file that would be saved for the user, so a failure that
    /// shrinking has seen is one that the file reproduces.
    pub(crate) fn trial_spec(&self) -> RunSpec {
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

    /// Returns the specification, with a schedule if it needs one.
    pub(super) fn complete_spec(&self) -> RunSpec {
        if self.needs_schedule() {
            return self.trial_spec();
        }

        // A setup without a schedule has no latency. Say so explicitly, because a simulation has
        // some latency by default.
        let mut spec = self.spec.clone();
        if spec.sim() {
            spec.latency = Some(Duration::ZERO);
        }
        spec
    }

    pub(super) fn scheduled_faults(&self) -> &[Fault] {
        &self.faults.plan.schedule.faults
    }

    pub(super) fn scheduled_faults_mut(&mut self) -> &mut Vec<Fault> {
        &mut self.faults.plan.schedule.faults
    }

    pub(super) fn fault_names(&self) -> BTreeSet<String> {
        let faults = self.scheduled_faults().iter();
        faults.map(|fault| fault.name.clone()).collect()
    }

    /// Returns the listed operations. If there are none, the workload generates them.
    pub(super) fn operations(&self) -> &[ScheduledOperation] {
        &self.faults.plan.schedule.operations
    }

    /// Returns the setup in which the clients invoke exactly these `operations`.
    pub(super) fn with_operations(&self, operations: Vec<ScheduledOperation>) -> Setup {
        let mut setup = self.clone();
        // An empty list would let the workload generate operations, so set the rate to zero in that
        // case.
        setup.spec.rate = operations.is_empty().then_some(Rate::PerSecond(0.0));
        setup.faults.plan.schedule.operations = operations;
        setup.faults.plan.schedule.operations_until = None;
        setup
    }

    /// Returns the latency between nodes.
    pub(super) fn latency(&self) -> Latency {
        self.faults.plan.network.latency.unwrap_or(Latency::ZERO)
    }

    pub(super) fn has_latency(&self) -> bool {
        let network = &self.faults.plan.network;
        nonzero_mean(network.latency).is_some() || nonzero_mean(network.client_latency).is_some()
    }

    /// Returns `true` if the setup has any faults or latency, or lists or ends its operations.
    fn needs_schedule(&self) -> bool {
        !self.scheduled_faults().is_empty()
            || !self.faults.plan.network.permanent.is_empty()
            || !self.operations().is_empty()
            || self.faults.plan.schedule.operations_until.is_some()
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
        let restricted = Setup {
            spec,
            faults: ResolvedFaults { plan, cluster },
        };

        if restricted.operations().is_empty() && !self.operations().is_empty() {
            return restricted.with_operations(Vec::new());
        }
        restricted
    }

    /// Numbers the nodes in their order, starting at `first`.
    pub(super) fn renumber_nodes(&mut self, first: usize) {
        let renamed = self.spec.renumber_nodes(first);
        let ResolvedFaults { plan, cluster } = &mut self.faults;
        for node in &mut cluster.nodes {
            *node = renamed[node.as_str()].as_str().into();
        }

        // The plan refers to nodes by their indices, except in a request to add or remove one.
        for fault in &mut plan.schedule.faults {
            if let Some(request) = &fault.scope.request
                && let Some(subject) = request.subject()
            {
                let request = request.with_subject(&renamed[subject]);
                fault.set_request(request, cluster);
            }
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
    pub(crate) setup: Setup,
    /// The report of the run, which is not stored.
    pub report: Report,
    /// The run that has confirmed the failure: this one, or the same with a longer wait.
    pub(crate) evidence: Option<Arc<Evidence>>,
}

impl FailingRun {
    /// Returns the setup without any `optional_fault`, or `None` if it has none.
    pub(crate) fn without(&self, optional_fault: OptionalFault) -> Option<Setup> {
        let all = self.setup.scheduled_faults();
        let mut kept = all.to_vec();
        kept.retain(|fault| {
            !optional_fault.includes(fault, &self.setup.spec, &self.setup.faults.cluster)
        });
        (kept.len() < all.len()).then(|| self.with_faults(kept))
    }

    /// Returns the setup of this run with only the given `faults`, which replace its own.
    ///
    /// If a fault was to start after a fault that is now removed, it starts by the clock instead,
    /// counting from the time at which the removed fault ended in this run. A fault that targets
    /// the nodes of a removed fault is removed too.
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

            // Pin an `operator` fault to the request that it made in this run. Without the other
            // faults, it would choose a different request at random.
            let mut records = self.records(fault);
            if let (Some(record), None) = (records.next(), records.last())
                && let Some(request) = record.scope.request.clone()
            {
                fault.set_request(request, &self.setup.faults.cluster);
            }
        }

        let mut reduced = self.setup.clone();
        reduced.faults.plan.schedule.faults = faults;
        reduced.faults.plan.schedule.remove_orphans();
        reduced
    }

    /// Returns `true` if the cause with this `key` is that the run has missed a limit of `--assert`,
    /// or the share of successful operations that `--availability` requires.
    pub(super) fn has_missed_limit(&self, key: &str) -> bool {
        let mut conditions = self.setup.spec.availability().iter();
        let requires_share = conditions.any(|condition| condition.fraction().is_some());

        let causes = self.report.causes.iter().filter(|cause| cause.matches(key));
        causes.flat_map(|cause| cause.cases.keys()).any(|kind| {
            *kind == AnomalyKind::Assertion || (*kind == AnomalyKind::Unavailable && requires_share)
        })
    }

    /// Returns the records of the activations of `fault`.
    ///
    /// Records are matched by name and not by index, because the run has sorted its schedule again.
    pub(super) fn records<'a>(&'a self, fault: &'a Fault) -> impl Iterator<Item = &'a FaultRecord> {
        let records = self.report.faults.iter();
        records.filter(|record| record.scheduled_name() == fault.name)
    }

    /// Returns the number of operations, including the final reads.
    pub(super) fn operation_count(&self) -> u64 {
        self.report.metrics.count_of("ops.count")
    }

    /// Returns the time after the start of operations at which `fault` first started.
    pub(super) fn start_of(&self, fault: &Fault) -> Option<Duration> {
        let start = self
            .records(fault)
            .filter_map(|record| record.start)
            .min()?;
        Some(start - self.report.milestones.zero?)
    }

    /// Returns the longest time for which `fault` was active, or `None` if it never ended.
    pub(super) fn duration_of(&self, fault: &Fault) -> Option<Duration> {
        self.records(fault)
            .filter_map(|record| Some(record.end? - record.start?))
            .max()
    }

    /// Returns the time after the start of operations at which the named fault last ended.
    fn end_of(&self, name: &str) -> Option<Duration> {
        let faults = self.setup.scheduled_faults();
        let fault = faults.iter().find(|fault| fault.name == name)?;
        let end = self.records(fault).filter_map(|record| record.end).max()?;
        Some(end - self.report.milestones.zero?)
    }
}

impl fmt::Debug for FailingRun {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "FailingRun({self})")
    }
}

impl fmt::Display for FailingRun {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match self.setup.scheduled_faults() {
            [] => f.write_str("no faults")?,
            [fault] => {
                f.write_str(&fault.summary)?;
                // A fault that the time limit cuts short is shown like one without a duration.
                let start = self.start_of(fault).unwrap_or(fault.at);
                let remaining = self.setup.spec.time_limit().saturating_sub(start);
                if let Some(duration) = fault.duration
                    && duration <= remaining
                {
                    write!(f, " for {}", exact_duration(duration))?;
                }
            }
            faults => write!(f, "{} faults", faults.len())?,
        }

        let nodes = self.setup.faults.cluster.nodes.len() as u64;
        let operations = self.operation_count();
        write!(f, ", {}", counted(nodes, "node", "nodes"))?;
        write!(f, ", {}", counted(operations, "operation", "operations"))?;

        let network = &self.setup.faults.plan.network;
        let is_default = self.setup.latency() == self.setup.spec.latency();
        if !is_default && let Some(mean) = nonzero_mean(network.latency) {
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

#[cfg(test)]
mod tests {
    use swelkie_store::report::RunInfo;

    use super::*;
    use crate::testing::Planner;

    fn size_of_pause(time_limit: Duration) -> String {
        let schedule = r#"fault = [{ kind = "pause", targets = ["n0"], at = "1s", for = "2s" }]"#;
        let spec = RunSpec {
            faults: Some(InputFile::from_text("faults.toml", schedule).into()),
            ..RunSpec::builder("echo").time_limit(time_limit).build()
        };
        let run = FailingRun {
            setup: Setup::plan(&spec, &Planner).unwrap(),
            report: Report::in_progress(spec, RunInfo::default()),
            evidence: None,
        };
        run.to_string()
    }

    /// Returns a setup whose options and schedule name each of its three nodes.
    fn setup_of(nodes @ [first, second, third]: [&str; 3]) -> Setup {
        let schedule = format!(
            "operation = [{{ at = '1s', node = '{first}', f = 'read' }}]
             fault = [
                {{ kind = 'hold', from = '{first}', to = '{second}' }},
                {{ kind = 'operator', request = {{ type = 'remove-node', node = '{third}' }} }},
             ]"
        );
        let options = serde_json::json!({
            "workload": "broadcast",
            "nodes": nodes,
            "role": [format!("storage={second},{third}")],
            "frontends": [first, "storage"],
            "bin": ["old", format!("{second}=new")],
        });
        let spec = RunSpec {
            faults: Some(InputFile::from_text("faults.toml", schedule).into()),
            ..serde_json::from_value(options).unwrap()
        };
        Setup::plan(&spec, &Planner).unwrap()
    }

    #[test]
    fn renumbered_nodes_keep_their_options_faults_and_operations() {
        let mut setup = setup_of(["n1", "n2", "n4"]);
        setup.renumber_nodes(0);
        let planned = Setup::plan(&setup.trial_spec(), &Planner).unwrap();

        let expected = setup_of(["n0", "n1", "n2"]);
        assert_eq!(planned.spec, expected.spec);
        assert_eq!(planned.schedule(), expected.schedule());
    }

    #[test]
    fn size_omits_a_duration_that_the_fault_did_not_last() {
        let whole = size_of_pause(Duration::from_secs(3));
        assert!(whole.starts_with("pause n0 for 2s, "), "{whole}");

        let cut_short = size_of_pause(Duration::from_secs(2));
        assert!(cut_short.starts_with("pause n0, "), "{cut_short}");
    }
}
