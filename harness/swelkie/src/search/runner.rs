//! Lets a search plan, execute and store runs, by implementing its `Runner` trait for `Harness`.

use std::io;
use std::path::Path;
use std::time::Duration;

use swelkie_drivers::scratch;
use swelkie_faults::ResolvedFaults;
use swelkie_report::render::{self, REPORT};
use swelkie_search::{Rules, Runner, UnconfirmedRun};
use swelkie_spec::{RunSpec, UsageError};
use swelkie_store::archive::Archive;
use swelkie_store::report::Report;
use swelkie_store::store::{self, Scratch, Store};
use swelkie_store::{RunError, Watcher};

use crate::harness::Harness;
use crate::inputs::StoredInputs;
use crate::plan::Plan;
use crate::run::render_html;
use crate::suite::regression_test;

/// The time for which a simulation waits for a seemingly lost write to appear, if the search has
/// asked for short waits. Such a simulation also shortens its wait for the cluster to serve
/// requests again after the faults, but never to less than this.
const SHORT_WAIT: Duration = Duration::from_secs(5);

#[doc(hidden)]
impl Runner for Harness {
    fn plan(&self, spec: &RunSpec) -> Result<(RunSpec, ResolvedFaults), UsageError> {
        let resolved = Plan::with_harness(spec, self)?.resolved;
        Ok((resolved.spec, resolved.faults))
    }

    fn run(
        &self,
        spec: &RunSpec,
        rules: Rules,
        watcher: &mut dyn Watcher,
    ) -> Result<Report, RunError> {
        self.build.check()?;
        let mut plan = Plan::with_harness(spec, self)?;
        let requirements = &mut plan.resolved.requirements;
        requirements.strictness = requirements.strictness.max(rules.strictness);

        let options = &mut plan.config.options;
        options.max_events = rules.max_events;
        if rules.is_shortened && spec.sim() {
            options.max_progress_wait = (spec.recovery().timeout / 2).max(SHORT_WAIT);
            options.max_loss_wait = SHORT_WAIT;
        }
        // Do not end at the first violation if the user has a checker. The checker examines only
        // complete runs, and may find another bug.
        options.ends_at_violation = rules.ends_at_violation && spec.checker.is_none();

        if rules.leaves_evidence {
            plan.resolved.leaves_evidence = true;
            plan.config.journal.events = true;
        }
        plan.run(watcher)
    }

    fn store(&self, spec: &RunSpec, trial: &Report) -> Result<Report, RunError> {
        Plan::with_harness(spec, self)?.adopt(trial)
    }

    fn present(&self, spec: &RunSpec, stored: &mut Report) -> io::Result<()> {
        let Some(directory) = stored.run.directory.clone() else {
            return Ok(());
        };
        store::relink(spec.store(), &directory)?;
        if !spec.no_report() {
            stored.run.report = Some(directory.join(REPORT));
            // Write `junit.xml` again, so that it links to the HTML report.
            stored.run.render_errors =
                render::junit(&Archive::new(directory.clone(), stored.clone()));
            Store::reopen(Some(directory)).write_results(stored)?;
            render_html(stored, self.interrupt);
        }
        Ok(())
    }

    fn save_unconfirmed(&self, spec: &RunSpec) -> io::Result<UnconfirmedRun> {
        let mut spec = spec.clone();
        // List the nodes, as a stored run does, so that reading `spec` back needs no file.
        if spec.nodes_file.is_some() {
            spec.set_nodes(spec.nodes());
        }

        let inputs = StoredInputs::new(&spec);
        inputs.save()?;
        Ok(UnconfirmedRun {
            command: self.format_command(&inputs.spec),
            spec: inputs.spec,
        })
    }

    fn scratch(&self, spec: &RunSpec) -> io::Result<Scratch> {
        if spec.sim() {
            scratch::create_in_memory()
        } else {
            scratch::create()
        }
    }

    fn regression_test(
        &self,
        cause: &str,
        example: &str,
        spec: &RunSpec,
        project: &Path,
    ) -> String {
        regression_test(cause, example, spec, project)
    }
}
