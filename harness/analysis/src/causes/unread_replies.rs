//! Explains timeouts of a node that sent a request, but never read the reply from its stdin.

use swelkie_checkers::{Anomaly, AnomalyKind, CauseKind};
use swelkie_engine::UnreadReply;
use swelkie_protocol::text::short;
use swelkie_store::report::{Cause, Reason};

use super::Records;

/// Returns the cause of such timeouts. It leaves out the anomalies that one of the `known` causes
/// already explains.
pub(super) fn find(anomalies: &[Anomaly], records: &Records, known: &[Cause]) -> Option<Cause> {
    let mut cause = None;
    for (index, anomaly) in anomalies.iter().enumerate() {
        let Some((node, reply)) = unread_reply(anomaly, records) else {
            continue;
        };
        if known.iter().any(|cause| cause.anomalies.contains(&index)) {
            continue;
        }

        let cause = cause.get_or_insert_with(|| {
            // The whole text is kept, because its stacks show where the node waits.
            let text = format!(
                "{}\nA reply from {} lay unread in the stdin of {} from {} until at least {}",
                anomaly.text,
                short(reply.src.as_str()),
                records.history.nodes[node].name,
                reply.since,
                reply.until,
            );
            Cause::unexplained(anomaly.kind.clone(), 0, Vec::new())
                .explained_by(Reason::UnreadReply, text)
        });
        cause.anomalies.push(index);
        *cause.cases.entry(anomaly.kind.clone()).or_default() += 1;
    }
    cause
}

/// Returns the node of the first request that `anomaly` cites, and a reply that was still unread in
/// that node's stdin after the request. Only anomalies that last from their first request to the
/// end of the run are considered.
fn unread_reply<'a>(anomaly: &Anomaly, records: &Records<'a>) -> Option<(usize, &'a UnreadReply)> {
    if !matches!(
        anomaly.kind,
        AnomalyKind::Unresponsive | AnomalyKind::NoFinalRead | AnomalyKind::NeverSucceeded
    ) {
        return None;
    }
    let request = records.history.operation(*anomaly.operations.first()?);
    // After a panic, the thread that reads stdin may be dead rather than blocked.
    let has_panicked = matches!(records.panics.get(request.node), Some(Some(_)));
    if has_panicked || request.cause_kind() != Some(&CauseKind::Timeout) {
        return None;
    }

    let reply = records.unread_input.get(&request.node)?.reply.as_ref()?;
    (request.invoked <= reply.until.nanos()).then_some((request.node, reply))
}
