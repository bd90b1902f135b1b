//! The behavior that a program expects of Linux, one case at a time.

use swelkie_protocol::socket::{Keepalive, Timeouts};

use super::*;

fn at_secs(seconds: u64) -> Time {
    Time::ZERO + Duration::from_secs(seconds)
}

const KEEPALIVE: Keepalive = Keepalive {
    idle: Duration::from_secs(5),
    interval: Duration::from_secs(2),
    count: 3,
};

impl World {
    fn set_timeouts(&mut self, keepalive: Option<Keepalive>, user_timeout_secs: Option<u64>) {
        let timeouts = Timeouts {
            keepalive,
            user_timeout: user_timeout_secs.map(Duration::from_secs),
        };
        self.command(CLIENT, |id| Command::SetTimeouts { id, timeouts });
    }
}

#[test]
fn port_without_a_public_listener_refuses() {
    let mut world = World::new(1);
    let listen = Command::Listen {
        protocol: Protocol::Tcp,
        port: LISTENER.port,
        is_loopback: true,
    };
    world.execute(SERVER, listen);
    world.listen(LISTENER, Protocol::Udp);
    world.connect();
    world.run_secs(1);

    let refusal = (Time::ZERO, ConnectionError::Refused);
    assert_eq!(world.peers[CLIENT].failure, Some(refusal));
    world.assert_nothing_is_left();
}

#[test]
fn shared_port_stays_open_until_its_last_listener_closes() {
    for (closed, error) in [(1, None), (2, Some(ConnectionError::Refused))] {
        let mut world = World::new(1);
        world.listen(LISTENER, Protocol::Tcp);
        world.listen(LISTENER, Protocol::Tcp);
        for _ in 0..closed {
            let unlisten = Command::Unlisten {
                protocol: Protocol::Tcp,
                port: LISTENER.port,
                is_loopback: false,
            };
            world.execute(SERVER, unlisten);
        }
        world.connect();
        world.run_secs(1);
        assert_eq!(world.peers[CLIENT].error(), error);
    }
}

#[test]
fn server_sees_no_connection_whose_acceptance_is_lost() {
    let mut world = World::connecting(1);
    world.is_cut[SERVER] = true;
    world.run_secs(200);

    let timeout = (at_secs(127), ConnectionError::TimedOut);
    assert_eq!(world.peers[CLIENT].failure, Some(timeout));
    assert!(!world.peers[SERVER].was_established);
    world.assert_nothing_is_left();
}

#[test]
fn write_costs_one_segment_and_one_acknowledgment() {
    let mut world = World::connected();
    let before = world.transmitted;
    for _ in 0..100 {
        world.write(CLIENT, 100);
        world.run_secs(1);
    }
    assert_eq!(world.transmitted - before, 200);
}

#[test]
fn stalled_stream_retries_a_single_segment() {
    let mut world = World::connected();
    world.is_cut = [true; 2];
    let before = world.transmitted;
    for _ in 0..100 {
        world.write(CLIENT, 100);
        world.run(Duration::from_millis(100));
    }
    assert_eq!(world.transmitted - before, 21);
    assert!(world.peers[SERVER].received.is_empty());

    world.is_cut = [false; 2];
    world.run(Duration::from_millis(501));
    assert!(world.is_in_sync());
}

#[test]
fn some_reads_are_split_depending_on_the_seed() {
    let reads = [1, 1, 2].map(|seed| {
        let mut world = World::connecting(seed);
        world.run_secs(1);
        for _ in 0..400 {
            world.write(CLIENT, 10);
            world.run_secs(1);
        }
        assert!(world.is_in_sync());
        world.peers[SERVER].reads
    });
    assert!(reads.iter().all(|count| (410..450).contains(count)));
    assert!(reads[0] == reads[1] && reads[0] != reads[2], "{reads:?}");
}

#[test]
fn full_window_waits_for_the_reader_without_failing() {
    let mut world = World::connected();
    world.set_timeouts(Some(KEEPALIVE), None);
    world.write(CLIENT, WINDOW);
    world.run_secs(60);
    assert_eq!(world.peers[CLIENT].credit, 0);

    world.consume(SERVER);
    world.run_secs(1);
    assert_eq!(world.peers[CLIENT].credit, WINDOW);
    assert!(world.is_in_sync());
}

#[test]
fn user_timeout_ends_a_connection_whose_window_stays_closed() {
    let mut world = World::connected();
    world.set_timeouts(None, Some(3));
    world.write(CLIENT, WINDOW);
    world.run_secs(60);

    let timeout = (at_secs(3), ConnectionError::TimedOut);
    assert_eq!(world.peers[CLIENT].failure, Some(timeout));
    assert_eq!(world.peers[SERVER].error(), Some(ConnectionError::Reset));
}

#[test]
fn user_timeout_spares_a_slow_reader_and_an_open_window() {
    let mut world = World::connected();
    world.set_timeouts(None, Some(3));
    world.write(CLIENT, WINDOW);
    for _ in 0..10 {
        world.run_secs(2);
        world.command(SERVER, |id| Command::Consumed { id, len: 1000 });
    }
    assert_eq!(world.peers[CLIENT].credit, 0);

    world.consume(SERVER);
    world.run_secs(60);
    assert_eq!(world.peers[CLIENT].failure, None);
}

#[test]
fn blocked_writer_notices_a_restarted_peer() {
    let mut world = World::connected();
    world.write(CLIENT, WINDOW);
    world.run_secs(1);
    world.power_off(SERVER);
    world.run_secs(10);
    world.transport.power_on(SERVER);
    world.run_secs(1);
    assert_eq!(world.peers[CLIENT].error(), Some(ConnectionError::Reset));
}

#[test]
fn blocked_writer_notices_a_killed_peer() {
    let mut world = World::connected();
    world.write(CLIENT, WINDOW);
    world.run_secs(1);
    world.kill(SERVER);
    world.run_secs(1);
    world.write(CLIENT, 1);
    world.run_secs(1);
    assert_eq!(world.peers[CLIENT].error(), Some(ConnectionError::Reset));
}

#[test]
fn half_closed_connection_still_carries_the_reply() {
    let mut world = World::connected();
    world.write(CLIENT, 10);
    world.command(CLIENT, |id| Command::Shutdown { id });
    world.run_secs(1);
    world.write(SERVER, 20);
    world.close(SERVER);
    world.run_secs(1);

    assert!(world.is_in_sync());
    assert!(world.peers.iter().all(|peer| peer.has_eof));
    assert_eq!(world.peers[CLIENT].error(), None);
}

#[test]
fn data_precedes_the_reset_that_follows_it() {
    for seed in 0..50 {
        let mut world = World::connecting(seed);
        world.run_secs(1);
        world.write(CLIENT, 10);
        world.abort(CLIENT);
        world.run_secs(1);

        assert!(world.is_in_sync() && !world.peers[SERVER].has_eof);
        assert_eq!(world.peers[SERVER].error(), Some(ConnectionError::Reset));
        world.assert_nothing_is_left();
    }
}

#[test]
fn data_of_a_killed_process_outlives_it_but_not_its_machine() {
    for loses_power in [false, true] {
        let mut world = World::connected();
        world.is_cut = [true; 2];
        world.write(CLIENT, 10);
        world.kill(CLIENT);
        world.run_secs(5);
        if loses_power {
            world.power_off(CLIENT);
        }
        world.is_cut = [false; 2];
        world.run_secs(1);

        assert_eq!(world.is_in_sync(), !loses_power);
        assert_eq!(world.peers[SERVER].has_eof, !loses_power);
    }
}

#[test]
fn power_failure_is_silent_until_the_restart() {
    let mut world = World::connected();
    world.power_off(SERVER);
    world.write(CLIENT, 10);
    world.run_secs(30);
    assert!(!world.peers[CLIENT].has_eof && world.peers[CLIENT].failure.is_none());

    world.transport.power_on(SERVER);
    world.listen(LISTENER, Protocol::Tcp);
    world.run_secs(1);
    assert_eq!(world.peers[CLIENT].error(), Some(ConnectionError::Reset));
    world.assert_nothing_is_left();
}

#[test]
fn restarted_server_resets_a_connection_that_its_predecessor_answered() {
    for crash in [World::kill, World::power_off] {
        let mut world = World::connecting(1);
        let connect = world.in_flight.pop_front().unwrap();
        world.deliver(connect);

        crash(&mut world, SERVER);
        world.transport.power_on(SERVER);
        world.listen(LISTENER, Protocol::Tcp);
        world.run_secs(1);

        assert_eq!(world.peers[SERVER].id, None);
        assert_eq!(world.peers[CLIENT].error(), Some(ConnectionError::Reset));
        world.assert_nothing_is_left();
    }
}

#[test]
fn silence_ends_in_a_timeout_that_depends_on_the_options() {
    for (keepalive, user_timeout, written, expected) in [
        (None, None, 0, None),
        (None, Some(3), 0, None),
        (None, None, 1, Some(924)),
        (None, Some(3), 1, Some(3)),
        (Some(KEEPALIVE), None, 0, Some(5 + 3 * 2)),
        (Some(KEEPALIVE), Some(6), 0, Some(5 + 2)),
        (Some(KEEPALIVE), None, 1, Some(924)),
    ] {
        let mut world = World::connected();
        world.set_timeouts(keepalive, user_timeout);
        world.is_cut[SERVER] = true;
        world.write(CLIENT, written);
        world.run_secs(1000);

        let expected = expected.map(|seconds| (at_secs(seconds), ConnectionError::TimedOut));
        let case = (keepalive, user_timeout, written);
        assert_eq!(world.peers[CLIENT].failure, expected, "{case:?}");
    }
}

#[test]
fn answered_keepalive_keeps_an_idle_connection() {
    let mut world = World::connected();
    world.set_timeouts(Some(KEEPALIVE), None);
    world.run_secs(100);
    assert_eq!(world.peers[CLIENT].failure, None);
}

#[test]
fn datagram_is_delivered_or_refused() {
    let from = Address {
        node: CLIENT,
        port: 7,
    };
    let data = Bytes::from_static(b"ping");
    let send = Command::SendDatagram {
        port: from.port,
        to: LISTENER,
        data: data.clone(),
    };

    let mut world = World::new(1);
    world.listen(from, Protocol::Udp);
    world.execute(CLIENT, send.clone());
    world.run_secs(1);
    world.listen(LISTENER, Protocol::Udp);
    world.execute(CLIENT, send);
    world.run_secs(1);

    let refusal = Event::DatagramRefused {
        port: from.port,
        to: LISTENER,
    };
    let port = LISTENER.port;
    let delivery = Event::Datagram { port, from, data };
    assert_eq!(world.peers[CLIENT].datagram_events, [refusal]);
    assert_eq!(world.peers[SERVER].datagram_events, [delivery]);
}

#[test]
fn unprintable_bytes_are_shown_and_matched_in_hexadecimal() {
    let segment = Segment {
        from: LISTENER,
        to: LISTENER,
        content: Content::Datagram(Bytes::from_static(b"\"a\"\r\n\x1b[2J\xff")),
    };
    let expected = r#"{"type":"udp","src_port":80,"dest_port":80,"bytes":10,"text":"\"a\"\r\n.[2J.","hex":"2261220d0a1b5b324aff"}"#;
    assert_eq!(segment.describe().as_bytes(), expected);

    assert!(segment.starts_with_hex("22????0D"));
    assert!(!segment.starts_with_hex("61"));
    assert!(!segment.starts_with_hex(&"??".repeat(11)));
}
