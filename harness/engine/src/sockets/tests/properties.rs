//! The guarantees of a stream under arbitrary loss, duplication, reordering and delay.

use proptest::prelude::*;
use proptest::sample::Index;

use super::*;

#[derive(Clone, Debug)]
enum Step {
    Write(usize, usize),
    Consume(usize),
    Deliver(Index),
    Lose(Index),
    Duplicate(Index),
    Wait(Duration),
}

/// A way in which a node loses its end of the connection.
#[derive(Clone, Copy, Debug)]
enum Ending {
    Close,
    Abort,
    Kill,
    PowerCycle,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let len = prop_oneof![20 => 1..50_usize, 1 => Just(WINDOW / 3)];
    let step = prop_oneof![
        3 => (0..2_usize, len).prop_map(|(node, len)| Step::Write(node, len)),
        1 => (0..2_usize).prop_map(Step::Consume),
        8 => any::<Index>().prop_map(Step::Deliver),
        2 => any::<Index>().prop_map(Step::Lose),
        2 => any::<Index>().prop_map(Step::Duplicate),
        2 => (0..600_u64).prop_map(|millis| Step::Wait(Duration::from_millis(millis))),
    ];
    prop::collection::vec(step, 0..80)
}

fn ending() -> impl Strategy<Value = Ending> {
    prop::sample::select(
        &[
            Ending::Close,
            Ending::Abort,
            Ending::Kill,
            Ending::PowerCycle,
        ][..],
    )
}

impl World {
    fn take_segment(&mut self, index: &Index) -> Option<Segment> {
        let count = self.in_flight.len();
        self.in_flight.remove(index.index(count.max(1)))
    }

    fn perform(&mut self, steps: &[Step]) {
        for step in steps {
            self.perform_step(step);
            self.check_streams();
        }
    }

    fn perform_step(&mut self, step: &Step) {
        match step {
            Step::Write(node, len) => self.write(*node, *len),
            Step::Consume(node) => self.consume(*node),
            Step::Deliver(index) => {
                if let Some(segment) = self.take_segment(index) {
                    self.deliver(segment);
                }
            }
            Step::Lose(index) => {
                if let Some(segment) = self.take_segment(index) {
                    self.lose(&segment);
                }
            }
            Step::Duplicate(index) => {
                if let Some(segment) = self.take_segment(index) {
                    self.in_flight.extend([segment.clone(), segment]);
                }
            }
            Step::Wait(duration) => {
                let end = self.now + *duration;
                while self.fire_timer(end) {}
            }
        }
    }

    fn end(&mut self, node: usize, ending: Ending) {
        match ending {
            Ending::Close => self.close(node),
            Ending::Abort => self.abort(node),
            Ending::Kill => self.kill(node),
            Ending::PowerCycle => {
                self.power_off(node);
                self.transport.power_on(node);
            }
        }
    }

    fn check_streams(&self) {
        for (reader, writer) in [(CLIENT, SERVER), (SERVER, CLIENT)] {
            let reader = &self.peers[reader];
            let writer = &self.peers[writer];
            assert!(writer.written.starts_with(&reader.received));
            assert!(!reader.has_eof || reader.received.len() == writer.written.len());
            assert!(reader.unconsumed <= WINDOW && writer.credit <= WINDOW);
        }
    }
}

proptest! {
    #[test]
    fn streams_are_complete_a_second_after_healing(seed: u64, steps in steps()) {
        let mut world = World::connecting(seed);
        world.perform(&steps);
        world.command(CLIENT, |id| Command::Shutdown { id });
        let has_shut_down = world.peers[CLIENT].was_established;

        world.run_secs(1);
        prop_assert!(world.is_in_sync());
        prop_assert!(world.peers.iter().all(|peer| peer.was_established && peer.id.is_some()));
        prop_assert_eq!(world.peers[SERVER].has_eof, has_shut_down);

        world.close(CLIENT);
        world.close(SERVER);
        world.run_secs(1);
        world.assert_nothing_is_left();
    }

    #[test]
    fn writer_learns_that_its_peer_is_gone(
        seed: u64,
        before in steps(),
        victim in 0..2_usize,
        ending in ending(),
        after in steps(),
    ) {
        let mut world = World::connecting(seed);
        world.run(Duration::ZERO);
        world.perform(&before);
        world.end(victim, ending);
        world.perform(&after);

        let survivor = 1 - victim;
        world.run_secs(1);
        world.write(survivor, 1);
        world.run_secs(2);
        world.write(survivor, 1);
        world.run_secs(2);

        world.check_streams();
        prop_assert_eq!(world.peers[survivor].error(), Some(ConnectionError::Reset));
        world.assert_nothing_is_left();
    }

    #[test]
    fn interrupted_handshake_corrupts_nothing(
        seed: u64,
        before in steps(),
        len in 0..12_usize,
        ending in ending(),
        after in steps(),
    ) {
        let mut world = World::connecting(seed);
        world.perform(&before[..len.min(before.len())]);
        world.end(CLIENT, ending);
        world.perform(&after);
        world.run_secs(1);

        world.check_streams();
        prop_assert!(world.peers[CLIENT].was_established || !world.peers[SERVER].was_established);
    }
}
