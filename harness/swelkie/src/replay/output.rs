//! Checks whether a node that is fed its recorded input writes the same messages as it did in the
//! stored run.

use serde::Deserialize;
use serde_json::Value;

use super::input::SentOutput;

/// Checks the lines that a node writes against the messages that it sent in a run, in order.
#[derive(Clone, Debug)]
pub struct OutputMatcher {
    recorded: Vec<SentOutput>,
    matched: usize,
    /// The first message that does not match.
    unexpected: Option<Message>,
}

/// The first output that differs from the recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutputDifference {
    /// The recorded message, or `None` if the node sent no more messages in the run.
    pub recorded: Option<SentOutput>,
    /// The message that the node has written instead, or `None` if it has written no more.
    pub written: Option<Message>,
}

/// A message that a node has written to stdout.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Message {
    /// The recipient.
    pub dest: String,
    /// The body.
    pub body: Value,
}

impl OutputMatcher {
    /// Creates a matcher that expects the `recorded` messages.
    #[must_use]
    pub fn new(recorded: Vec<SentOutput>) -> OutputMatcher {
        OutputMatcher {
            recorded,
            matched: 0,
            unexpected: None,
        }
    }

    /// Checks the next line of stdout. Lines that are not messages are ignored, as in a run.
    pub fn observe(&mut self, line: &[u8]) {
        if self.unexpected.is_some() {
            return;
        }
        let Ok(message) = serde_json::from_slice::<Message>(line) else {
            return;
        };

        match self.recorded.get(self.matched) {
            Some(recorded) if is_same(recorded, &message) => self.matched += 1,
            _ => self.unexpected = Some(message),
        }
    }

    /// Returns the number of messages before the first difference.
    #[must_use]
    pub fn matched(&self) -> usize {
        self.matched
    }

    /// Returns the first difference, assuming that the node has written all of its output.
    #[must_use]
    pub fn difference(&self) -> Option<OutputDifference> {
        let recorded = self.recorded.get(self.matched).cloned();
        let written = self.unexpected.clone();
        if recorded.is_none() && written.is_none() {
            return None;
        }
        Some(OutputDifference { recorded, written })
    }
}

/// Compares bodies as JSON values, because many runtimes order the keys differently in each run.
fn is_same(recorded: &SentOutput, written: &Message) -> bool {
    if recorded.dest != written.dest {
        return false;
    }
    match &recorded.body {
        Some(body) => serde_json::from_str::<Value>(body).is_ok_and(|body| body == written.body),
        // The body was not recorded, because the journal had reached its size limit. Accept any
        // body.
        None => true,
    }
}

#[cfg(test)]
mod tests {
    use swelkie_protocol::Time;

    use super::*;

    fn matcher() -> OutputMatcher {
        let recorded = SentOutput {
            time: Time(1),
            dest: "c1".to_owned(),
            body: Some(r#"{"a":1,"b":2}"#.to_owned()),
        };
        OutputMatcher::new(vec![recorded])
    }

    #[test]
    fn key_order_and_other_lines_do_not_matter() {
        let mut matcher = matcher();
        matcher.observe(b"starting\n");
        matcher.observe(br#"{"src":"n0","dest":"c1","body":{"b":2, "a":1}}"#);
        assert_eq!(matcher.difference(), None);
    }

    #[test]
    fn missing_and_surplus_messages_differ() {
        let mut matcher = matcher();
        assert_eq!(matcher.difference().unwrap().written, None);

        matcher.observe(br#"{"dest":"c1","body":{"a":1,"b":2}}"#);
        matcher.observe(br#"{"dest":"c2","body":{}}"#);
        let difference = matcher.difference().unwrap();
        assert_eq!(difference.recorded, None);
        assert_eq!(difference.written.unwrap().dest, "c2");
    }
}
