//! The table of the messages between nodes by type, which shows where the cost of a design goes.

use std::cmp::Reverse;

use swelkie_protocol::text::{excerpt, grouped};
use swelkie_protocol::units::percent;
use swelkie_store::report::Report;

use super::Detail;

/// The number of types in an abridged table, and the length at which a name is truncated.
const MAX_TYPES: usize = 8;
const MAX_NAME: usize = 40;

/// Returns a row of titles and a row for each type, starting with the most frequent. The table is
/// empty if no message between nodes had a type.
pub(crate) fn table(report: &Report, detail: Detail) -> Vec<Vec<String>> {
    let total_messages = report.metrics.count_of("net.servers.msgs");
    let total_bytes = report.metrics.count_of("net.servers.bytes");
    if report.message_types.is_empty() || total_messages == 0 {
        return Vec::new();
    }
    let row = |name: String, messages: u64, bytes: u64| {
        vec![
            name,
            grouped(messages),
            percent(messages as f64 / total_messages as f64),
            grouped(bytes),
            percent(bytes as f64 / total_bytes as f64),
        ]
    };

    let mut types = Vec::from_iter(&report.message_types);
    types.sort_by_key(|(_, volume)| Reverse(volume.messages));

    let titles = ["between nodes", "messages", "share", "bytes", "share"];
    let mut rows = vec![Vec::from(titles.map(String::from))];
    let (mut other_messages, mut other_bytes) = (total_messages, total_bytes);
    for (name, volume) in types.into_iter().take(detail.limit(MAX_TYPES)) {
        rows.push(row(excerpt(name, MAX_NAME), volume.messages, volume.bytes));
        other_messages = other_messages.saturating_sub(volume.messages);
        other_bytes = other_bytes.saturating_sub(volume.bytes);
    }
    if other_messages > 0 {
        rows.push(row("(other)".to_owned(), other_messages, other_bytes));
    }
    rows
}
