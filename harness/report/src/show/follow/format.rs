//! Formats times and dropped messages for the output of `swelkie show --follow-value`.

use swelkie_analysis::propagation::DropGroup;
use swelkie_checkers::Nanos;
use swelkie_protocol::Time;
use swelkie_protocol::text::counted;

use crate::summary::safe;

pub(super) fn format_time(time: Nanos) -> String {
    Time(time).to_string()
}

/// Describes a group of drops, such as
/// `3 messages dropped: partition by partition-1, the first from n0, 1.310 s to 2.410 s`.
pub(super) fn describe_drops(dropped: &DropGroup) -> String {
    let messages = counted(dropped.count, "message", "messages");
    let reason = match &dropped.fault {
        Some(fault) => format!("{} by {}", dropped.reason.as_str(), safe(fault)),
        None => dropped.reason.as_str().to_owned(),
    };
    let which = if dropped.count > 1 { "the first " } else { "" };
    let sender = safe(dropped.from.as_str());

    // Compare the times after formatting, because different times may round to the same text.
    let first = format_time(dropped.times_ns[0]);
    let last = format_time(dropped.last_ns);
    let when = if first == last {
        format!("at {first}")
    } else {
        format!("{first} to {last}")
    };
    format!("{messages} dropped: {reason}, {which}from {sender}, {when}")
}
