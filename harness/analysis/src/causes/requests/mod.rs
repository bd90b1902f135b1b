//! Analyzes requests between nodes and to services.
//!
//! One pass over the journal feeds three trackers. `blocked` finds nodes that wait for a reply,
//! `services` follows the contents of the services, and `links` records which messages between
//! nodes were dropped.

mod blocked;
pub(super) mod links;
mod message;
pub(super) mod services;

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use swelkie_checkers::{Anomaly, AnomalyKind, History, Nanos, Verdict};
use swelkie_engine::LoggedPanic;
use swelkie_engine::{DropReason, Omitted};
use swelkie_store::journal::{self, Observer, SentMessage, Stamp};
use swelkie_store::report::Cause;

use blocked::{PendingRequest, WaitTracker};
use links::{LinkLog, LinkPosition};
use message::RpcMessage;
use services::{ServiceLog, ServiceMessage, ServiceTracker};

/// The findings of the request analysis.
#[derive(Clone, Debug, Default)]
pub struct RequestAnalysis {
    /// For each node, its earliest unanswered request since its last reply to a client.
    blocked: BTreeMap<String, PendingRequest>,
    pub(super) services: ServiceLog,
    pub(super) links: LinkLog,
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
        let anomalies = &verdict.anomalies;
        let mut kinds = anomalies.iter().map(|anomaly| &anomaly.kind);
        let needs_services = kinds.clone().any(AnomalyKind::may_follow_lost_update);
        let needs_links = kinds.any(|kind| *kind == AnomalyKind::WrongSum);
        if !needs_services && !anomalies.iter().any(blocked::can_explain) {
            return Ok(RequestAnalysis::default());
        }

        let mut reader = RequestReader {
            is_node,
            is_service,
            is_incomplete: false,
            waits: WaitTracker::default(),
            services: needs_services.then(ServiceTracker::default),
            links: needs_links.then(LinkLog::default),
        };
        journal::read(open()?, &mut reader)?;
        // An incomplete journal proves nothing.
        if reader.is_incomplete {
            return Ok(RequestAnalysis::default());
        }

        Ok(RequestAnalysis {
            blocked: reader.waits.finish(),
            services: reader
                .services
                .map(ServiceTracker::finish)
                .unwrap_or_default(),
            links: reader.links.unwrap_or_default(),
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
}

struct RequestReader<'a> {
    is_node: &'a dyn Fn(&str) -> bool,
    is_service: &'a dyn Fn(&str) -> bool,
    is_incomplete: bool,
    waits: WaitTracker,
    /// This tracker and `links` grow with the journal, so each exists only if an anomaly needs it.
    services: Option<ServiceTracker>,
    links: Option<LinkLog>,
}

/// What each tracker keeps of a message that is in flight.
#[derive(Default)]
struct InFlight {
    rpc: Option<RpcMessage>,
    service: Option<ServiceMessage>,
    link: Option<LinkPosition>,
}

impl RequestReader<'_> {
    fn is_server(&self, name: &str) -> bool {
        (self.is_node)(name) || (self.is_service)(name)
    }
}

impl Observer for RequestReader<'_> {
    type Message = InFlight;

    fn on_send(&mut self, at: Stamp, sent: &SentMessage) -> Option<Self::Message> {
        // Give up if a request to a service has a `src` other than its actual sender, because the
        // service's reply could not be matched with that request.
        let is_for_service = (self.is_service)(&sent.dest);
        self.is_incomplete |= is_for_service && sent.claimed_src.is_some();

        if !self.is_server(&sent.src) {
            if RpcMessage::parse(sent, is_for_service).is_some_and(|request| request.kind == "init")
            {
                self.waits.on_start(&sent.dest);
            }
            return None;
        }
        // Any message from a node to a client counts as a reply.
        if !self.is_server(&sent.dest) {
            self.waits.on_reply_to_client(&sent.src);
            return None;
        }

        let mut message = InFlight {
            rpc: RpcMessage::parse(sent, is_for_service),
            ..InFlight::default()
        };
        if let Some(rpc) = &message.rpc {
            if !rpc.is_reply {
                self.waits.on_request_sent(at.time, rpc);
            }
            if let Some(services) = &mut self.services
                && (self.is_service)(&rpc.server)
            {
                message.service = services.on_send(at.time, rpc);
            }
        }
        // Ignore socket data. TCP resends a dropped segment by itself, so such a drop loses
        // nothing.
        if let Some(links) = &mut self.links
            && !sent.is_segment
            && (self.is_node)(&sent.src)
            && (self.is_node)(&sent.dest)
        {
            message.link = Some(links.on_send(at.time, &sent.src, &sent.dest));
        }
        Some(message)
    }

    fn on_deliver(&mut self, at: Stamp, message: &mut Self::Message) {
        // Take the records out of the message. Once one copy has arrived, the drop of a duplicate
        // must not count.
        if let Some(rpc) = message.rpc.take()
            && rpc.is_reply
        {
            self.waits.on_reply_delivered(&rpc.request);
        }
        if let (Some(links), Some(position)) = (&mut self.links, message.link.take()) {
            links.set_fault(position, None);
        }

        if let (Some(services), Some(message)) = (&mut self.services, &message.service) {
            services.on_deliver(at.time, message);
        }
    }

    fn on_drop(
        &mut self,
        _: Stamp,
        message: &mut Self::Message,
        _: DropReason,
        fault: Option<&str>,
    ) {
        if let Some(rpc) = &message.rpc {
            self.waits.on_drop(&rpc.request, fault);
        }
        if let (Some(links), Some(position)) = (&mut self.links, message.link) {
            links.set_fault(position, fault);
        }
    }

    fn on_omit(&mut self, _: Nanos, _: Omitted) {
        self.is_incomplete = true;
    }

    fn is_done(&self) -> bool {
        self.is_incomplete
    }
}
