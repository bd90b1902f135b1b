//! Warns if the nodes kept forwarding the same message to each other until the end of a run.

use swelkie_checkers::excuses::{Circumstance, CircumstanceKind};
use swelkie_engine::storm::REMEDY;
use swelkie_engine::{EndReason, FinishedRun};
use swelkie_protocol::text::{excerpt, grouped};
use swelkie_store::report::{Warning, WarningKind};

/// The number of characters of the message that the warning quotes.
const MAX_QUOTED_MESSAGE: usize = 120;

/// Returns a warning about a circulating message. The warning does not call it a bug, because a
/// token ring works like that on purpose.
pub(super) fn warning(run: &FinishedRun) -> Option<Warning> {
    // Do not warn if a storm of messages ended the run. Its anomaly already shows the message, and
    // gives the same advice.
    if matches!(run.end_reason, EndReason::Storm(_)) {
        return None;
    }
    let circulation = run.circulation.as_ref()?;

    let text = format!(
        "a message kept circulating: `{}` was delivered from {} to {} at \
         least {} times\n\
         It still arrived at {}, and the run ended at {}. The nodes passed it on whenever they \
         received it, without waiting for a timer. If you did not intend that, {REMEDY}.",
        excerpt(circulation.body.as_bytes(), MAX_QUOTED_MESSAGE),
        run.directory.name(circulation.src),
        run.directory.name(circulation.dest),
        grouped(circulation.deliveries),
        circulation.last_delivery,
        run.milestones.end,
    );
    Some(Warning::new(WarningKind::Circulation, text))
}

/// If `circumstance` says that the simulator throttled a node, and circulating messages kept that
/// node busy, returns the node's index. The throttling then does not mean that the node has a busy
/// loop of its own.
pub(super) fn kept_busy(run: &FinishedRun, circumstance: &Circumstance) -> Option<usize> {
    let node = circumstance.node?;
    let is_recipient = run.circulation.as_ref()?.recipients.contains(&node);
    (circumstance.kind == CircumstanceKind::Throttled && is_recipient).then_some(node)
}
