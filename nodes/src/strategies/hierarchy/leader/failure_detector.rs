//! Detects failed peers for the `leader` strategy, through retries, deadlines and pings.
//!
//! A node *suspects* a peer that has missed its deadline for a reply. A *unit* is a group of nodes
//! at one level of the hierarchy, such as a team. Its leader is its first unsuspected member.

use super::{Config, Leader, Message, hierarchy};
use crate::strategy::{Context, Peer, Priority};

/// The maximum interval between pings to a suspected peer, as a multiple of `retry`.
const MAX_PING_BACKOFF: u32 = 4;

/// The level of the hierarchy whose units are teams.
const TEAM_LEVEL: u8 = 1;

impl Leader {
    /// Records a message from `peer`. If the peer was suspected, sends it the rumors it missed.
    pub(super) fn mark_alive(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let link = self.links.entry(peer).or_default();
        link.mark_alive(cx.now(), cx.config().timeout);
        if self.suspected.remove(&peer) {
            link.next_ping = None;
            let missed = link.unacknowledged();
            self.send_reliably(peer, &missed, cx);
            // The peer may now be a leader again, in which case it needs every rumor.
            self.forward_known(cx);
        }
    }

    /// Suspects `peer`, and pings it until it replies.
    fn suspect(&mut self, peer: Peer, cx: &mut Context<Self>) {
        self.suspected.insert(peer);
        cx.send(peer, Message::Ping);

        let retry = cx.config().retry;
        let next_ping = cx.now() + retry;
        let link = self.links.entry(peer).or_default();
        link.ping_interval = retry;
        link.next_ping = Some(next_ping);
        link.arm_timer(peer, next_ping, cx);

        // The peer may have been a leader, whose successor needs every rumor.
        self.forward_known(cx);
    }

    /// Handles another node's list of suspects. If a suspect leads one of this node's units and has
    /// not sent anything recently, pings it and shortens its deadline to `retry`.
    pub(super) fn on_suspects(&mut self, suspects: &[Peer], cx: &mut Context<Self>) {
        let now = cx.now();
        let Config { retry, timeout, .. } = *cx.config();

        for &peer in suspects {
            if peer == cx.id() || self.suspected.contains(&peer) || !self.is_own_leader(peer, cx) {
                continue;
            }
            let link = self.links.entry(peer).or_default();
            // A recent message from the peer outweighs another node's suspicion.
            if link.last_seen.is_some_and(|seen| now < seen + timeout) {
                continue;
            }

            let grace_deadline = now + retry;
            if link
                .deadline
                .is_none_or(|deadline| grace_deadline < deadline)
            {
                link.deadline = Some(grace_deadline);
            }
            link.arm_timer(peer, grace_deadline, cx);
            cx.send(peer, Message::Ping);
        }
    }

    /// Returns `true` if `peer` leads one of the units that this node belongs to.
    fn is_own_leader(&self, peer: Peer, cx: &Context<Self>) -> bool {
        let hierarchy = hierarchy(cx);
        (1..=hierarchy.depth()).any(|level| self.leader(hierarchy.unit(cx.id(), level)) == peer)
    }

    /// Handles an acknowledgment. If the peer must forward any of the rumors, schedules one ping
    /// after `watch` to check that it stayed up to do so.
    pub(super) fn on_ack(&mut self, peer: Peer, keys: &[u64], cx: &mut Context<Self>) {
        let now = cx.now();
        let Config { timeout, watch, .. } = *cx.config();

        // If the peer is a member of a team that this node leads, it has nobody to forward to.
        let team = hierarchy(cx).unit(cx.id(), TEAM_LEVEL);
        let is_own_follower = team.contains(peer) && self.leader(team) == cx.id();

        let link = self.links.entry(peer).or_default();
        let mut must_forward = false;
        for rumor in keys.iter().filter_map(|&key| cx.find(key)) {
            link.mark_acked(rumor);
            // The peer need not forward an urgent rumor, because its origin sends it to the whole
            // audience.
            if !is_own_follower && cx.attributes(rumor).priority != Priority::Urgent {
                must_forward = true;
            }
        }
        link.mark_alive(now, timeout);

        if must_forward {
            link.next_ping = Some(now + watch);
            link.arm_timer(peer, now + watch, cx);
        }
    }

    /// Handles the timer of `peer`: pings it, suspects it or resends overdue rumors.
    pub(super) fn on_link_timer(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let now = cx.now();
        let Config { retry, timeout, .. } = *cx.config();
        let Some(link) = self.links.get_mut(&peer) else {
            return;
        };

        // Timers cannot be canceled, so this one may have been replaced.
        if link.timer_at.is_none_or(|due| now < due) {
            return;
        }
        link.timer_at = None;

        let is_suspected = self.suspected.contains(&peer);
        if link.next_ping.is_some_and(|due| due <= now) {
            cx.send(peer, Message::Ping);
            link.deadline.get_or_insert(now + timeout);
            link.ping_interval = (link.ping_interval * 2).min(retry * MAX_PING_BACKOFF);
            // Only a suspected peer is pinged repeatedly.
            link.next_ping = is_suspected.then_some(now + link.ping_interval);
        }

        // A suspected peer gets no retries. `mark_alive` resends its rumors when it returns.
        if is_suspected {
            if let Some(next_ping) = link.next_ping {
                link.arm_timer(peer, next_ping, cx);
            }
        } else if link.deadline.is_some_and(|due| due <= now) {
            self.suspect(peer, cx);
        } else {
            self.resend_overdue(peer, cx);
        }
    }

    /// Resends the overdue rumors of a peer that is not suspected, and sets its timer again.
    fn resend_overdue(&mut self, peer: Peer, cx: &mut Context<Self>) {
        let retry = cx.config().retry;
        let overdue = self.links[&peer].overdue(cx.now(), retry);
        if !overdue.is_empty() {
            self.send_reliably(peer, &overdue, cx);
        }

        let link = self.links.entry(peer).or_default();
        if let Some(wake_at) = link.next_wakeup(retry) {
            link.arm_timer(peer, wake_at, cx);
        }
    }
}
