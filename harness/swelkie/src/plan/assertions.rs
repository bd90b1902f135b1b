//! Checks the conditions that `--assert` places on the metrics of a run.

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::catalog::Source;
use swelkie_spec::{Key, RunSpec, UsageError};
use swelkie_store::metric_catalog;
use swelkie_workloads::Workload;

/// Checks that the assertions are well-formed, and that a run of `workload` measures their metrics.
pub(super) fn verify(spec: &RunSpec, workload: &dyn Workload) -> Result<(), UsageError> {
    let catalog = metric_catalog(workload);
    for assertion in spec.assertions() {
        assertion
            .verify(&catalog)
            .map_err(|error| UsageError::invalid(Key::Assert, error))?;
        check_measurable(spec, assertion)?;
    }
    Ok(())
}

/// Checks that a run of `spec` keeps the records from which the metric of `assertion` is measured.
pub(crate) fn check_measurable(spec: &RunSpec, assertion: &Assertion) -> Result<(), UsageError> {
    if spec.no_messages() && assertion.metric().source == Source::Paths {
        return Err(UsageError::LimitNeedsMessages(assertion.text().to_owned()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;

    #[test]
    fn limit_on_traffic_covers_the_whole_recovery_of_every_workload_that_has_one() {
        let waits = |workload: &str, node: &str, assertion: &str| {
            let spec = RunSpec {
                assert: Some(vec![assertion.into()]),
                ..RunSpec::builder(workload).builtin(node).build()
            };
            Plan::new(&spec).unwrap().config.recovery.is_fixed()
        };
        for (workload, node) in [
            ("broadcast", "flood"),
            ("kafka", "kafka"),
            ("queue", "queue"),
        ] {
            assert!(
                waits(workload, node, "net.servers.msgs-per-op < 5"),
                "{workload}"
            );
            assert!(waits(workload, node, "net.all.msgs < 800"), "{workload}");
            assert!(!waits(workload, node, "ops.count > 0"), "{workload}");
            let relative = "net.all.msgs <= 800 (baseline 800)";
            assert!(!waits(workload, node, relative), "{workload}");
        }
    }
}
