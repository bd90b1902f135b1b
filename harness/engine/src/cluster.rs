//! The system under test: the nodes, the network between them, and the faults on both.

use swelkie_network::Endpoint;
use swelkie_protocol::Time;

use crate::context::Context;
use crate::lifecycle::Fleet;
use crate::messaging::Packet;
use crate::nemesis::{DiskPoint, Nemesis, Network, Target};
use crate::sockets::Transport;
use crate::stage::Stage;

/// The nodes, the network and the nemesis. The clients get only a shared reference to the cluster,
/// so they cannot change it directly.
pub(crate) struct Cluster {
    pub fleet: Fleet,
    pub network: Network,
    pub transport: Transport,
    pub nemesis: Nemesis,
    /// The latest time at which the harness itself was found to have been suspended or stalled.
    pub last_suspension: Option<Time>,
}

impl Cluster {
    /// Splits the cluster into the nemesis and what it acts on.
    fn split(&mut self) -> (&mut Nemesis, Target<'_>) {
        let target = Target {
            fleet: &mut self.fleet,
            network: &mut self.network,
        };
        (&mut self.nemesis, target)
    }

    /// Executes the step of the schedule that is due.
    pub(crate) fn step_nemesis(&mut self, now: Time, cx: &mut Context) {
        let (nemesis, mut target) = self.split();
        nemesis.step(now, &mut target, cx);
    }

    /// Ends all faults, except for permanent kills.
    pub(crate) fn heal(&mut self, now: Time, cx: &mut Context) {
        let (nemesis, mut target) = self.split();
        nemesis.heal(now, &mut target, cx);
    }

    /// Shows the nemesis a message that is being sent in `stage`.
    #[inline]
    pub(crate) fn observe_send(&mut self, now: Time, packet: &Packet, stage: Stage, cx: &Context) {
        if self.nemesis.watches_sends() {
            let (nemesis, mut target) = self.split();
            nemesis.observe_send(now, packet, stage, &mut target, &cx.directory);
        }
    }

    /// Shows the nemesis a message that is being handed to its recipient.
    pub(crate) fn observe_delivery(&mut self, now: Time, packet: &Packet, cx: &Context) {
        let (nemesis, mut target) = self.split();
        nemesis.observe_delivery(now, packet, &mut target, &cx.directory);
    }

    /// Shows the nemesis a line that `node` wrote to stderr.
    pub(crate) fn observe_log(&mut self, now: Time, node: usize, line: &[u8], cx: &Context) {
        let (nemesis, mut target) = self.split();
        nemesis.observe_log(now, node, line, &mut target, &cx.directory);
    }

    /// Shows the nemesis a crash point that `node` has reached: a disk call, or a send with
    /// unsynced changes, at which a fault can be triggered.
    pub(crate) fn observe_crash_point(
        &mut self,
        now: Time,
        node: usize,
        point: DiskPoint,
        cx: &Context,
    ) {
        let (nemesis, mut target) = self.split();
        nemesis.observe_crash_point(now, node, point, &mut target, &cx.directory);
    }

    /// Returns `true` if a fault, or a suspension of the harness, may have affected a request to
    /// `node` since `since`.
    pub(crate) fn was_disturbed_since(&self, node: usize, since: Time) -> bool {
        self.fleet.was_affected_since(node, since)
            || self
                .nemesis
                .affected_links_since(node, since, &self.network)
            || self.last_suspension.is_some_and(|time| time >= since)
    }

    /// Returns `true` if a message between the two endpoints is in flight, in either direction.
    pub(crate) fn has_message_between(&self, ends: [Endpoint; 2]) -> bool {
        self.network
            .queued()
            .any(|packet| ends.contains(&packet.src) && ends.contains(&packet.dest))
    }

    /// Returns the number of messages that are in flight, or queued for a node that is paused or
    /// starting.
    pub(crate) fn messages_in_flight(&self) -> u64 {
        let segments = self
            .network
            .packets()
            .filter_map(|each| each.payload.segment());
        let bookkeeping = segments.filter(|each| each.is_bookkeeping()).count() as u64;
        self.network.in_flight().messages - bookkeeping + self.fleet.queued_messages()
    }

    /// Returns the total size of the messages that [`Cluster::messages_in_flight`] counts, in bytes.
    pub(crate) fn bytes_in_flight(&self) -> u64 {
        self.network.in_flight().bytes + self.fleet.queued_bytes()
    }
}
