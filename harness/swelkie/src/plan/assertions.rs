//! The assertions on metrics.

use swelkie_checkers::assertion::Assertion;
use swelkie_spec::{Key, RunSpec};
use swelkie_store::metric_catalog;
use swelkie_workloads::Workload;

use crate::error::UsageError;

/// Parses the assertions, and checks that `workload` has their metrics.
pub(super) fn parse(spec: &RunSpec, workload: &dyn Workload) -> Result<Vec<Assertion>, UsageError> {
    let catalog = metric_catalog(workload);
    let mut assertions = Vec::new();
    for text in spec.assertions() {
        let assertion: Assertion = text
            .parse()
            .map_err(|error| UsageError::invalid(Key::Assert, error))?;
        assertion
            .verify(&catalog)
            .map_err(|error| UsageError::invalid(Key::Assert, error))?;
        assertions.push(assertion);
    }
    Ok(assertions)
}

/// Returns `true` if an assertion is about the traffic between nodes.
pub(super) fn limit_traffic(assertions: &[Assertion]) -> bool {
    assertions
        .iter()
        .any(|assertion| assertion.name().starts_with("net.servers."))
}
