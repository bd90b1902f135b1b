//! The names of all figures that a run can have, so that an assertion on one that does not
//! exist is refused before a node starts, and a file's numbers get their units back.

use swelkie_checkers::availability;
use swelkie_checkers::catalogue::{Catalogue, Quantity};
use swelkie_workloads::Workload;

use crate::propagation;

/// The names of all figures that a run of this workload can have.
#[must_use]
pub fn catalogue(workload: &dyn Workload) -> Catalogue {
    let mut catalogue = Catalogue::default();
    workload.figures(&mut catalogue);
    availability::names(&mut catalogue);
    names(&mut catalogue);
    if workload.spreads() {
        for (name, zero) in propagation::names(workload.name()) {
            catalogue.add(Quantity::from(zero), name);
        }
    }
    catalogue
}

/// The names of the figures that are set here.
fn names(catalogue: &mut Catalogue) {
    let per_side = ["msgs", "bytes"];
    for side in ["clients", "servers"] {
        catalogue.add_all(Quantity::Count, &format!("net.{side}"), &per_side);
    }
    for span in ["net.servers", "net.until-recovery"] {
        catalogue.add_all(Quantity::Number, span, &["msgs-per-op", "bytes-per-op"]);
    }
    let counts = [
        "all.msgs",
        "servers.delivered",
        "duplicates",
        "in-flight-at-end",
        "dropped",
        "dropped.*",
    ];
    catalogue.add_all(Quantity::Count, "net", &counts);
    catalogue.add_all(
        Quantity::Duration,
        "harness.lateness",
        &["p50", "p99", "max"],
    );
    catalogue.add_all(Quantity::Duration, "time", &["start-up", "recovery"]);
    catalogue.add(Quantity::Count, "recovery.rounds");
    catalogue.add_all(Quantity::Count, "nodes", &["restarts", "crashed"]);
}
