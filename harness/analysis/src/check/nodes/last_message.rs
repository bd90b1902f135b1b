//! Describes what had been delivered to a node when it crashed, or when one of its threads died.
//!
//! These texts contain times and messages, which differ between two occurrences of the same bug.
//! They must therefore stay out of the texts by which failures are grouped.

use std::fmt::Write as _;

use swelkie_engine::{Crash, DeliveredMessage, FinishedRun, ThreadDeath};
use swelkie_protocol::text::{excerpt, short};

/// The length at which the last message is truncated, so that it fits on one line.
const MAX_QUOTED_MESSAGE: usize = 80;

/// Says when `node` logged the `death` of a thread, and quotes the last message before that.
pub(crate) fn describe_thread_death(run: &FinishedRun, node: usize, death: &ThreadDeath) -> String {
    let mut text = format!("{} logged an error at {}", run.nodes[node], death.time);
    // Name the place of the error, because the node's stderr may show several errors.
    if let Some(Crash::Location { error, file, line }) = &death.report.crash {
        let _ = write!(text, " ({} in {}:{line})", short(error), short(file));
    }
    text.push('.');

    if let Some(message) = &death.last_message {
        text.push('\n');
        text.push_str(&describe(run, message, "by then"));
    }
    text
}

/// Quotes the last `message` that was delivered to a node. `moment` completes the words "The last
/// message delivered".
///
/// The text does not blame the message. A timer may have caused the failure, and the node may not
/// have read the message yet.
pub(crate) fn describe(run: &FinishedRun, message: &DeliveredMessage, moment: &str) -> String {
    // Name the type, because many JSON libraries put it at the end, where the quotation is cut.
    let verb_phrase = match message.body.header() {
        Ok(header) if !header.kind.is_empty() => format!("was `{}`", short(&*header.kind)),
        _ => "came".to_owned(),
    };
    format!(
        "The last message delivered {moment} {verb_phrase} from {} at {}. That need not be the \
         cause.\n  {}",
        run.directory.name(message.src),
        message.time,
        excerpt(message.body.as_bytes(), MAX_QUOTED_MESSAGE),
    )
}
