//! Tells the user of a failed run about the messages that Swelkie did not deliver, although no
//! injected fault applied to them.

use swelkie_checkers::Validity;
use swelkie_engine::{FinishedRun, UndeliveredMessages, UndeliveredReason};
use swelkie_protocol::text::counted;
use swelkie_store::report::{Warning, WarningKind};

/// Returns one warning for each reason why messages were not delivered, unless the run is valid.
pub(crate) fn warnings(run: &FinishedRun, validity: Validity) -> Vec<Warning> {
    if validity == Validity::Valid {
        return Vec::new();
    }
    run.undelivered
        .iter()
        .map(|(reason, messages)| warning(reason, messages))
        .collect()
}

fn warning(reason: UndeliveredReason, messages: &UndeliveredMessages) -> Warning {
    let UndeliveredMessages {
        src,
        dest,
        period,
        body,
        ..
    } = messages;
    let (start, end) = (period.start(), period.end());
    let count = counted(messages.count, "message", "messages");
    let dropped = |cause: &str| {
        format!(
            "Swelkie dropped {count} because {cause}. At {end}, {dest} did not get this from {src}"
        )
    };

    let (subject, text) = match reason {
        UndeliveredReason::AwaitingInit => (
            "awaiting-init",
            format!(
                "Swelkie held back {count} because the recipient had not answered init. From {start} \
                 to {end}, {dest} did not get this from {src}"
            ),
        ),
        UndeliveredReason::NotRunning => ("not-running", dropped("the recipient was not running")),
        UndeliveredReason::NoAdapter => (
            "no-adapter",
            dropped("the recipient is a server without an adapter"),
        ),
        UndeliveredReason::NotAwaited => (
            "not-awaited",
            dropped("the client had timed out or already had a reply"),
        ),
    };
    Warning::new(
        WarningKind::UndeliveredMessages,
        format!("{text}: `{body}`"),
    )
    .about(subject)
}
