//! The lag of each send of a stored `kafka` run, which is how long polls took to return its
//! message.

use swelkie_checkers::{Nanos, logs};
use swelkie_store::archive::Archive;
use swelkie_workloads::registry::{self, Options};

use super::reader::read;

/// Returns the time until a poll first returned each send of a `kafka` run, with its operation
/// index. That is the upper end of its [lag](logs::lags).
///
/// Returns `None` for other workloads, or if the history is unreadable or truncated.
#[must_use]
pub fn lags(archive: &Archive) -> Option<Vec<(usize, Option<Nanos>)>> {
    let workload = registry::build(archive.report.spec.workload(), &Options::default()).ok()?;
    if !workload.schema().has_logs() {
        return None;
    }
    let history = read(&mut archive.history_file().ok()?, &*workload).ok()?;
    let lags = logs::lags(&history).into_iter();
    Some(
        lags.map(|(send, lag)| (send, lag.and_then(|lag| lag.at_most)))
            .collect(),
    )
}
