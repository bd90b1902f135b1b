//! Analyzes requests between nodes and to services.
//!
//! One pass over the journal feeds two trackers. `blocked` finds nodes that wait for a reply, and
//! `services` finds lost updates and stale reads.

mod blocked;
mod message;
mod services;

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use swelkie_checkers::{Anomaly, History, Nanos, Verdict};
use swelkie_engine::LoggedPanic;
use swelkie_engine::{DropReason, Omitted};
use swelkie_store::journal::{self, Observer, SentMessage, Stamp};
use swelkie_store::report::Cause;

use blocked::{PendingRequest, WaitTracker};
use message::RpcMessage;
use services::{ServiceFindings, ServiceTracker};

/// The findings of the request analysis.
#[derive(Clone, Debug, Default)]
pub struct RequestAnalysis {
    /// For each node, its earliest unanswered request since its last reply to a client.
    blocked: BTreeMap<String, PendingRequest>,
    services: ServiceFindings,
}

impl RequestAnalysis {
    /// Analyzes the journal that `open` returns.
    ///
    /// The result is empty if the journal is incomplete, or if `verdict` has no anomaly that the
    /// analysis could explain. In the latter case the journal is not opened.
    ///
    /// # Errors
    /// Returns an error if the journal cannot be opened or read.
    pub fn read<'a>(
        verdict: &Verdict,
        is_node: &dyn Fn(&str) -> bool,
        is_service: &dyn Fn(&str) -> bool,
        open: impl FnOnce() -> io::Result<Box<dyn BufRead + 'a>>,
    ) -> io::Result<RequestAnalysis> {
        let is_useful = verdict
            .anomalies
            .iter()
            .any(|anomaly| blocked::can_explain(anomaly) || anomaly.kind.may_follow_lost_update());
        if !is_useful {
            return Ok(RequestAnalysis::default());
        }

        let mut reader = RequestReader {
            is_node,
            is_service,
            is_incomplete: false,
            waits: WaitTracker::default(),
            services: ServiceTracker::default(),
        };
        journal::read(open()?, &mut reader)?;
        // An incomplete journal proves nothing.
        if reader.is_incomplete {
            return Ok(RequestAnalysis::default());
        }

        Ok(RequestAnalysis {
            blocked: reader.waits.finish(),
            services: reader.services.finish(),
        })
    }

    /// Explains unresponsive nodes by the replies that they wait for.
    pub(super) fn blocked_causes(
        &self,
        anomalies: &[Anomaly],
        history: &History,
        panics: &[Option<LoggedPanic>],
    ) -> Vec<Cause> {
        blocked::causes(&self.blocked, anomalies, history, panics)
    }

    /// Attributes wrong sums and lost writes to lost updates in a service, if there were any.
    pub(super) fn lost_update_cause(&self, anomalies: &[Anomaly]) -> Option<Cause> {
        self.services.lost_update_cause(anomalies)
    }

    /// Attributes wrong sums to stale values that a service returned during the final read.
    pub(super) fn stale_read_cause(
        &self,
        anomalies: &[Anomaly],
        history: &History,
    ) -> Option<Cause> {
        self.services.stale_read_cause(anomalies, history)
    }
}

struct RequestReader<'a> {
    is_node: &'a dyn Fn(&str) -> bool,
    is_service: &'a dyn Fn(&str) -> bool,
    is_incomplete: bool,
    waits: WaitTracker,
    services: ServiceTracker,
}

impl RequestReader<'_> {
    fn is_server(&self, name: &str) -> bool {
        (self.is_node)(name) || (self.is_service)(name)
    }
}

impl Observer for RequestReader<'_> {
    /// A request or a reply, which is taken when its first copy is delivered.
    type Message = Option<RpcMessage>;

    fn on_send(&mut self, at: Stamp, sent: &SentMessage) -> Option<Self::Message> {
        if !self.is_server(&sent.src) {
            if RpcMessage::parse(sent).is_some_and(|request| request.kind == "init") {
                self.services.on_start(&sent.dest);
            }
            return None;
        }
        // Any message from a node to a client counts as a reply.
        if !self.is_server(&sent.dest) {
            self.waits.on_reply_to_client(&sent.src);
            return None;
        }

        let message = RpcMessage::parse(sent)?;
        if message.is_reply {
            self.services.on_reply_sent(at.time, &message);
        } else {
            self.waits.on_request_sent(at.time, &message);
        }
        Some(Some(message))
    }

    fn on_deliver(&mut self, at: Stamp, message: &mut Self::Message) {
        let Some(message) = message.take() else {
            return;
        };
        if message.is_reply {
            self.waits.on_reply_delivered(&message.request);
            self.services.on_reply_delivered(message);
        } else if (self.is_service)(&message.server) {
            self.services.on_request_delivered(at.time, message);
        }
    }

    fn on_drop(
        &mut self,
        _: Stamp,
        message: &mut Self::Message,
        _: DropReason,
        fault: Option<&str>,
    ) {
        if let Some(message) = message {
            self.waits.on_drop(&message.request, fault);
        }
    }

    fn on_omit(&mut self, _: Nanos, _: Omitted) {
        self.is_incomplete = true;
    }

    fn is_done(&self) -> bool {
        self.is_incomplete
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write as _;

    use swelkie_checkers::Validity;

    use super::*;

    const INIT: &str = r#""type":"init""#;

    /// Analyzes requests to `lin-kv` that are answered at once. Each is a node, the fields of its
    /// request, and the fields of the reply. An [`INIT`] goes to the node instead.
    fn analyze(exchanges: &[(&str, String, String)]) -> RequestAnalysis {
        let mut journal = String::new();
        for (index, (node, request, reply)) in exchanges.iter().enumerate() {
            let (client, server) = match request.as_str() {
                INIT => ("c0", *node),
                _ => (*node, "lin-kv"),
            };
            let request = format!(r#"{{{request},"key":0,"msg_id":{index}}}"#);
            let reply = format!(r#"{{{reply},"in_reply_to":{index}}}"#);
            for (id, src, dest, body) in [
                (2 * index, client, server, request),
                (2 * index + 1, server, client, reply),
            ] {
                let route = format!(r#""src":"{src}","dest":"{dest}""#);
                let send = format!(r#""event":"send","id":{id},{route},"body":{body}"#);
                writeln!(journal, r#"{{"time":{id},{send}}}"#).unwrap();
                writeln!(journal, r#"{{"time":{id},"event":"deliver","id":{id}}}"#).unwrap();
            }
        }
        let mut verdict = Verdict::valid();
        verdict.add_anomaly(Validity::Invalid, Anomaly::new("wrong-sum", ""));
        let is_node = |name: &str| name.starts_with('n');
        let is_service = |name: &str| name == "lin-kv";
        let open = || Ok(Box::new(journal.as_bytes()) as Box<dyn BufRead>);
        RequestAnalysis::read(&verdict, &is_node, &is_service, open).unwrap()
    }

    fn read(node: &'static str, value: &str) -> (&'static str, String, String) {
        let reply = format!(r#""type":"read_ok","value":{value}"#);
        (node, r#""type":"read""#.to_owned(), reply)
    }

    fn write(node: &'static str, value: &str) -> (&'static str, String, String) {
        let request = format!(r#""type":"write","value":{value}"#);
        (node, request, r#""type":"write_ok""#.to_owned())
    }

    #[test]
    fn only_an_unread_value_is_a_lost_update() {
        for (between, is_lost) in [("[1,3]", true), ("[1,2]", false), ("[1, 2]", false)] {
            let analysis = analyze(&[
                write("n0", "[1,2]"),
                read("n1", "[1,2]"),
                write("n0", between),
                write("n1", "[1,2,4]"),
            ]);
            assert_eq!(
                !analysis.services.lost_updates.is_empty(),
                is_lost,
                "{between}"
            );
        }
    }

    #[test]
    fn write_does_not_depend_on_a_read_that_an_earlier_request_has_used() {
        let cas = r#""type":"cas","from":1,"to":2"#;
        let used_by_cas = ("n1", cas.to_owned(), r#""type":"cas_ok""#.to_owned());
        let restart = ("n1", INIT.to_owned(), r#""type":"init_ok""#.to_owned());
        for between in [used_by_cas, restart] {
            let analysis = analyze(&[
                write("n0", "1"),
                read("n1", "1"),
                between.clone(),
                write("n0", "3"),
                write("n1", "0"),
            ]);
            assert!(analysis.services.lost_updates.is_empty(), "{between:?}");
        }
    }

    #[test]
    fn only_another_value_is_a_stale_read() {
        for (returned, is_stale) in [("[1]", true), ("[1, 2]", false)] {
            let analysis = analyze(&[write("n0", "[1,2]"), read("n1", returned)]);
            assert_eq!(
                !analysis.services.stale_reads.is_empty(),
                is_stale,
                "{returned}"
            );
        }
    }
}
