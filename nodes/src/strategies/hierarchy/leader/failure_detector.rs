//! Failure detection: retries, deadlines, suspicion and pings.

use swelkie_protocol::Time;

use super::link::PeerLink;
use super::{Config, Leader, Message, hierarchy};
use crate::strategy::{Context, Peer, Priority, Tag};

/// The maximum interval between pings to a suspected peer, as a multiple of `retry`.
const MAX_PING_BACKOFF: u32 = 4;

impl Leader {
    /// Records a message from `peer`. If the peer was suspected, sends it the rumors it missed.
    pub(super) fn mark_alive(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let link = self.links.entry(peer).or_default();
        link.mark_alive(cx.now(), cx.config().timeout);
        if self.suspected.remove(&peer) {
            link.next_ping = None;
            let missed = self.links[&peer].unacknowledged();
            self.send_reliably([(peer, missed)], cx);
            self.forward_known(cx);
        }
    }

    /// Suspects `peer`, and pings it until it replies.
    fn suspect(&mut self, peer: Peer, cx: &mut Context<Self>) {
        self.suspected.insert(peer);
        let (now, retry) = (cx.now(), cx.config().retry);
        let link = self.links.entry(peer).or_default();
        link.ping_interval = retry;
        link.next_ping = Some(now + retry);
        arm_timer(link, peer, now + retry, cx);
        cx.send(peer, Message::Ping);
        self.forward_known(cx);
    }

    /// Handles another node's list of suspects. If a suspect leads one of this node's units and has
    /// not sent anything recently, pings it and shortens its deadline to `retry`.
    pub(super) fn on_suspects(&mut self, suspected: &[Peer], cx: &mut Context<Self>) {
        let (me, now, hierarchy) = (cx.id(), cx.now(), hierarchy(cx));
        let Config { retry, timeout, .. } = *cx.config();
        for &peer in suspected.iter().filter(|&&peer| peer != me) {
            let mut levels = 1..=hierarchy.depth();
            let leads = levels.any(|level| self.leader(hierarchy.unit(me, level)) == peer);
            let link = self.links.entry(peer).or_default();
            let recently_seen = link
                .last_seen
                .is_some_and(|last_seen| now < last_seen + timeout);
            if leads && !recently_seen && !self.suspected.contains(&peer) {
                let grace_deadline = now + retry;
                link.deadline = Some(
                    link.deadline
                        .map_or(grace_deadline, |deadline| deadline.min(grace_deadline)),
                );
                arm_timer(link, peer, grace_deadline, cx);
                cx.send(peer, Message::Ping);
            }
        }
    }

    /// Handles an acknowledgment. If the peer must forward any of the rumors, schedules one ping
    /// after `watch` to check that it stayed up to do so.
    pub(super) fn on_ack(&mut self, peer: Peer, keys: &[u64], cx: &mut Context<Self>) {
        let me = cx.id();
        let team = hierarchy(cx).unit(me, 1);
        let is_forwarder = !(team.contains(peer) && self.leader(team) == me);
        let now = cx.now();
        let Config { timeout, watch, .. } = *cx.config();
        let link = self.links.entry(peer).or_default();
        let mut must_forward = false;
        for rumor in keys.iter().filter_map(|&key| cx.find(key)) {
            link.mark_acked(rumor);
            must_forward |= is_forwarder && cx.attributes(rumor).priority != Priority::Urgent;
        }
        link.mark_alive(now, timeout);
        if must_forward {
            link.next_ping = Some(now + watch);
            arm_timer(link, peer, now + watch, cx);
        }
    }

    /// Handles the timer of `peer`: pings it, suspects it or resends overdue rumors.
    pub(super) fn on_link_timer(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let now = cx.now();
        let Config { retry, timeout, .. } = *cx.config();
        let Some(link) = self.links.get_mut(&peer) else {
            return;
        };
        if link.timer_at.is_none_or(|due| now < due) {
            return;
        }
        link.timer_at = None;
        let suspected = self.suspected.contains(&peer);
        if link.next_ping.is_some_and(|due| due <= now) {
            cx.send(peer, Message::Ping);
            link.ping_interval = (link.ping_interval * 2).min(retry * MAX_PING_BACKOFF);
            link.next_ping = suspected.then(|| now + link.ping_interval);
            link.deadline.get_or_insert(now + timeout);
        }
        if !suspected {
            if link.deadline.is_some_and(|due| due <= now) {
                return self.suspect(peer, cx);
            }
            let overdue = link.overdue(now, retry);
            if !overdue.is_empty() {
                self.send_reliably([(peer, overdue)], cx);
            }
        }
        let link = self.links.entry(peer).or_default();
        if let Some(wake_at) = link.next_wakeup(suspected, retry) {
            arm_timer(link, peer, wake_at, cx);
        }
    }
}

/// Sets the timer of `peer` for `wake_at`, unless it is already set for that time or earlier.
pub(super) fn arm_timer(link: &mut PeerLink, peer: Peer, wake_at: Time, cx: &mut Context<Leader>) {
    if link.timer_at.is_none_or(|armed| wake_at < armed) {
        link.timer_at = Some(wake_at);
        cx.set_timer(wake_at.since(cx.now()), Tag(peer.0));
    }
}
