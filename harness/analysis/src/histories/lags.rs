//! The lag of each send of a stored `kafka` run, which is how long polls took to return its
//! message.

use swelkie_checkers::{Nanos, logs};
use swelkie_store::archive::Archive;
use swelkie_workloads::registry::{self, Options};

use super::reader::read;

/// Returns the [lag](logs::lags) of each send of a `kafka` run, with its operation index.
///
/// Returns `None` for other workloads, or if the history is unreadable or truncated.
#[must_use]
pub fn lags(archive: &Archive) -> Option<Vec<(usize, Option<Nanos>)>> {
    let workload = registry::build(archive.report.spec.workload(), &Options::default()).ok()?;
    if !workload.schema().has_logs() {
        return None;
    }
    let history = read(&mut archive.history_file().ok()?, &*workload).ok()?;
    Some(logs::lags(&history))
}
