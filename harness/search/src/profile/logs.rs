//! Finds the lines that the nodes rarely log. Such a line often marks a change of state, such as an
//! election, so a hunt uses it to trigger faults.

use std::collections::BTreeMap;
use std::io::BufRead;

use itertools::Itertools as _;
use swelkie_engine::journal::{Activity, EventRecord, LoggedEvent};
use swelkie_protocol::Time;

/// The number of leading words by which lines are told apart. It is large because all lines of a
/// structured log start with the same few words.
const MAX_WORDS: usize = 14;
/// The maximum length of a word. A longer string of letters is treated as data, and ignored.
const MAX_WORD_LEN: usize = 32;
/// The largest number of times that a rare line is logged in the run that pauses each node.
const MAX_OCCURRENCES: usize = 30;

/// The times at which the nodes of one run logged each kind of line, by its regular expression.
#[derive(Debug, Default)]
pub(super) struct Logs(BTreeMap<String, Vec<Time>>);

impl Logs {
    /// Reads the lines that `nodes` logged before `end` from an event log. Restarted nodes are
    /// ignored, because their many lines would only mark the restart.
    pub(super) fn read(events: impl BufRead, nodes: &[String], end: Time) -> Logs {
        let mut logs = Logs::default();
        for line in events.split(b'\n').map_while(Result::ok) {
            if let Some(record) = EventRecord::parse(&line)
                && let LoggedEvent::Process(event) = record.event
                && let Activity::Log { text } = event.activity
                && record.time < end
                && event.incarnation == 0
                && nodes.contains(&event.node)
            {
                logs.add(&text, record.time);
            }
        }
        logs
    }

    /// Records a line without its numbers, IDs and punctuation. What remains needs no escaping.
    fn add(&mut self, line: &str, time: Time) {
        let regex = line
            .split(|c: char| !c.is_ascii_alphanumeric())
            .filter(|word| (2..=MAX_WORD_LEN).contains(&word.len()))
            .filter(|word| word.bytes().all(|byte| byte.is_ascii_alphabetic()))
            .take(MAX_WORDS)
            .join(".*");
        if !regex.is_empty() {
            self.0.entry(regex).or_default().push(time);
        }
    }

    /// Returns the regular expressions of the rare lines. A line is rare if this run logged it
    /// between two and `MAX_OCCURRENCES` times, at least once since `first_fault`, and at least as
    /// often as the fault-free `baseline` did.
    pub(super) fn rare(&self, first_fault: Time, baseline: &Logs) -> Vec<String> {
        let mut rare = Vec::new();
        for (regex, times) in &self.0 {
            let usual = baseline.0.get(regex).map_or(0, Vec::len);
            // Require two occurrences, because a line that appears only once may contain a random
            // word.
            let is_rare = (usual.max(2)..=MAX_OCCURRENCES).contains(&times.len());
            if is_rare && times.last() >= Some(&first_fault) {
                rare.push(regex.clone());
            }
        }
        rare
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_lines_exclude_startup_routine_and_data() {
        let mut logs = Logs::default();
        for node in 0..3 {
            logs.add("listening", Time(0));
            logs.add(
                &format!("[n{node}] became leader (term {node})"),
                Time(node),
            );
        }
        for time in 0..100 {
            logs.add(&format!("heartbeat {time}"), Time(time));
        }
        logs.add("token qzxv", Time(5));
        assert_eq!(
            logs.rare(Time(1), &Logs::default()),
            ["became.*leader.*term"]
        );
    }
}
