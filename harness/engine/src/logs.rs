//! The output of nodes other than messages: stderr, and what the Antithesis SDKs write.

use swelkie_checkers::node_assertions::Origin;
use swelkie_protocol::Time;

use crate::{Engine, Input};

/// The start of the line that the Antithesis SDKs for Python and Java print on stdout.
pub(crate) const ANTITHESIS_BANNER: &[u8] = b"Assertion output will be sent to: \"";

impl Engine {
    /// Returns `true` if the driver must report every line of stderr as an
    /// [`Input::Log`]. Otherwise it may skip the lines that do not contain
    /// [`ASSERTION_MARKER`](crate::ASSERTION_MARKER).
    #[must_use]
    pub fn needs_all_logs(&self) -> bool {
        self.nemesis.has_log_triggers()
    }

    /// Evaluates the assertions in `input`, whichever incarnation or stage they are from.
    pub(crate) fn record_assertions(&mut self, time: Time, input: &Input) {
        let origin = |node: usize, incarnation| Origin {
            node: match node.checked_sub(self.config.nodes.len()) {
                Some(slot) => self.directory.name(self.clients.slot(slot).client).clone(),
                None => self.config.nodes[node].clone(),
            },
            incarnation,
            time,
        };
        match *input {
            Input::Log {
                node,
                incarnation,
                ref line,
            }
            | Input::AntithesisRecord {
                node,
                incarnation,
                ref line,
            } => {
                self.assertions.record(&origin(node, incarnation), line);
            }
            Input::AssertionsLost {
                node,
                incarnation,
                ref reason,
            } => {
                self.assertions
                    .record_loss(&origin(node, incarnation), reason);
            }
            _ => {}
        }
    }

    /// Returns `true` if a line of stdout is an Antithesis SDK's banner or the blank line after it.
    /// The SDK prints these only because the driver asks for its records.
    pub(crate) fn skip_banner(&mut self, node: usize, line: &[u8]) -> bool {
        let is_banner = line.starts_with(ANTITHESIS_BANNER);
        let after_banner = &mut self.fleet.node_mut(node).after_banner;
        let follows_banner = std::mem::replace(after_banner, is_banner);
        is_banner || (follows_banner && line.is_empty())
    }
}
