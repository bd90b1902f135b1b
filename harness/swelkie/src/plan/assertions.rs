//! Parses the conditions that `--assert` places on the metrics of a run.

use swelkie_checkers::assertion::Assertion;
use swelkie_checkers::catalog::Source;
use swelkie_spec::{Key, RunSpec, UsageError};
use swelkie_store::metric_catalog;
use swelkie_workloads::Workload;

/// Parses the assertions, and checks that `workload` has their metrics and that one run can
/// measure them all.
pub(super) fn parse(spec: &RunSpec, workload: &dyn Workload) -> Result<Vec<Assertion>, UsageError> {
    let catalog = metric_catalog(workload);
    let assertions = spec.assertions();
    for assertion in assertions {
        assertion
            .verify(&catalog)
            .map_err(|error| UsageError::invalid(Key::Assert, error))?;
        if spec.no_messages() && assertion.metric().source == Source::Paths {
            return Err(UsageError::LimitNeedsMessages(assertion.text().to_owned()));
        }
    }

    if spec.recovery().fixed
        && spec.has_final_reads()
        && let Some(limit) = assertions
            .iter()
            .find(|each| spec.needs_repeated_reads(each))
    {
        let other = match assertions.iter().find(|each| is_fixed_traffic_limit(each)) {
            Some(traffic) => traffic.to_string(),
            None => Key::RecoveryFixed.to_string(),
        };
        let limit = limit.to_string();
        return Err(UsageError::LimitNeedsReads { limit, other });
    }
    Ok(assertions.to_vec())
}

/// Returns `true` if `spec` sets a fixed limit on the messages that the nodes send. A limit that
/// refers to a baseline does not count, because its run has to be measured as the baseline was.
pub(crate) fn limits_traffic(spec: &RunSpec) -> bool {
    spec.assertions().iter().any(is_fixed_traffic_limit)
}

fn is_fixed_traffic_limit(assertion: &Assertion) -> bool {
    assertion.metric().source == Source::Traffic && !assertion.is_relative()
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
            Plan::new(&spec).unwrap().config.recovery.fixed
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
