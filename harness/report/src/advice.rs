//! Advice for the author of a node, by the cause of a failure.

use swelkie_analysis::check::MISSING_TIMER;
use swelkie_store::report::{Cause, Reason, Report};

/// Returns the likely bug behind `cause`, which belongs to `report`, and the usual fix.
///
/// Unlike [`Cause::text`], advice is not proved by the run's records, and wrong advice is worse
/// than none. Advice is therefore given only for evidence that usually points to one particular
/// bug.
#[must_use]
pub fn for_cause(report: &Report, cause: &Cause) -> Option<&'static str> {
    if report.has_heavy_traffic() {
        return None;
    }
    Some(match cause.reason? {
        Reason::NotRetried | Reason::TooLate if report.run.has_total_loss => {
            "links with a loss of 100% never deliver a message, however often it is sent. Lower \
             the loss, or use a partition, which heals."
        }
        Reason::NotRetried => {
            "dropped messages are resent too late, or never. Resend each value until it is \
             acknowledged, or let the nodes regularly ask each other for missing values."
        }
        Reason::SentWhenRead => MISSING_TIMER,
        Reason::TooLate => {
            "the values spread too slowly. Gossip more often, or pass a longer `--recovery` to \
             find out whether they arrive in the end."
        }
        Reason::Overwritten => {
            "read-modify-write is not atomic, so a concurrent write is lost. Use `cas`, and \
             start over if it fails."
        }
        Reason::StaleRead => {
            "`seq-kv` and `lww-kv` may return stale values. With `seq-kv`, write a new value \
             first; later reads by the same node then see all earlier writes. A `cas` from a \
             value to itself is not such a write, because it changes nothing."
        }
        Reason::FailedCas => {
            "a failed `cas` is taken for a success. Read again, and retry until it succeeds."
        }
        Reason::Rounded => {
            "ids pass through a float, as numbers do in JavaScript and in the replies of \
             Maelstrom's Go library. Return them as strings."
        }
        Reason::UnreadReply => {
            "the thread that reads stdin is blocked, so it cannot read the reply. Wait on \
             another thread, or continue in a callback."
        }
        _ => return None,
    })
}
