//! Tests of what the stack tells the engine. The conformance program covers local traffic.

use std::time::Duration;

use rustix::event::PollFlags;
use swelkie_protocol::socket::{ConnectionError, Protocol, Timeouts, WINDOW};

use super::*;

const PEER: Address = Address { node: 1, port: 80 };

fn stack(index: usize) -> Stack {
    Stack::new(NetworkSettings {
        index,
        name: "n0".into(),
        nodes: ["n0".into(), "n1".into()].into(),
        port_seed: 0,
        unread_limit: u64::MAX,
    })
}

/// Returns a socket that is connecting to [`PEER`].
fn connecting(stack: &mut Stack) -> (SocketId, ConnectionId) {
    let socket = stack.open(Kind::Tcp);
    assert_eq!(
        stack.connect_stream(socket, PEER.into()),
        Err(Errno::INPROGRESS)
    );
    match stack.take_commands()[..] {
        [Command::Connect { id, to: PEER, .. }] => (socket, id),
        ref commands => panic!("{commands:?}"),
    }
}

fn connected(stack: &mut Stack) -> (SocketId, ConnectionId) {
    let (socket, id) = connecting(stack);
    stack.handle(Event::Connected { id });
    (socket, id)
}

fn data(id: ConnectionId) -> Event {
    let data = b"abc".to_vec().into();
    Event::Data { id, data }
}

#[test]
fn pending_connect_is_not_writable_and_reports_its_error_once() {
    let mut stack = stack(0);
    let (socket, id) = connecting(&mut stack);
    assert_eq!(stack.poll(socket), PollFlags::empty());
    assert_eq!(
        stack.connect_stream(socket, PEER.into()),
        Err(Errno::ALREADY)
    );

    let error = ConnectionError::TimedOut;
    stack.handle(Event::Failed { id, error });
    assert!(stack.poll(socket).contains(PollFlags::OUT | PollFlags::ERR));
    assert_eq!(
        stack.connect_stream(socket, PEER.into()),
        Err(Errno::TIMEDOUT)
    );
    assert_eq!(
        stack.connect_stream(socket, PEER.into()),
        Err(Errno::INPROGRESS)
    );
}

#[test]
fn sender_blocks_until_it_has_credit() {
    let mut stack = stack(0);
    let (socket, id) = connected(&mut stack);
    assert_eq!(stack.check_send(socket), Ok(WINDOW));
    stack.send(socket, vec![0; WINDOW]);
    assert_eq!(stack.check_send(socket), Err(Errno::AGAIN));
    assert_eq!(stack.poll(socket), PollFlags::empty());

    let len = WINDOW / 2;
    stack.handle(Event::Credit { id, len });
    assert_eq!(stack.check_send(socket), Ok(len));
    assert_eq!(stack.poll(socket), PollFlags::OUT);
}

#[test]
fn closing_resets_only_if_data_is_unread() {
    let mut stack = stack(0);
    let (socket, id) = connected(&mut stack);
    stack.handle(data(id));
    stack.consume(socket, 3);
    stack.close(socket);
    let expected = [Command::Consumed { id, len: 3 }, Command::Close { id }];
    assert_eq!(stack.take_commands(), expected);

    let (socket, id) = connected(&mut stack);
    stack.handle(data(id));
    stack.close(socket);
    assert_eq!(stack.take_commands(), [Command::Abort { id }]);
}

#[test]
fn data_after_a_full_shutdown_resets() {
    let mut stack = stack(0);
    let (socket, id) = connected(&mut stack);
    stack.shutdown(socket, true, true).unwrap();
    stack.handle(data(id));
    let expected = [Command::Shutdown { id }, Command::Abort { id }];
    assert_eq!(stack.take_commands(), expected);
}

#[test]
fn incoming_connection_inherits_timeouts_and_ends_with_its_listener() {
    let mut stack = stack(0);
    let listener = stack.open(Kind::Tcp);
    let option = OptionName(libc::IPPROTO_TCP, libc::TCP_USER_TIMEOUT);
    stack
        .set_option(listener, option, &500_i32.to_ne_bytes())
        .unwrap();
    stack.listen(listener).unwrap();
    stack.take_commands();

    let id = ConnectionId::Incoming(1);
    let port = stack[listener].local.port();
    stack.handle(Event::Incoming {
        id,
        port,
        from: PEER,
    });
    stack.close(listener);

    let timeouts = Timeouts {
        keepalive: None,
        user_timeout: Some(Duration::from_millis(500)),
    };
    let unlisten = Command::Unlisten {
        protocol: Protocol::Tcp,
        port,
        is_loopback: false,
    };
    let expected = [
        Command::SetTimeouts { id, timeouts },
        unlisten,
        Command::Abort { id },
    ];
    assert_eq!(stack.take_commands(), expected);
}

#[test]
fn broadcast_needs_permission_and_reaches_every_node() {
    let mut stack = stack(0);
    let socket = stack.open(Kind::Udp);
    stack.bind(socket, "0.0.0.0:80".parse().unwrap()).unwrap();
    stack.take_commands();
    let all = "10.255.255.255:80".parse().ok();
    assert_eq!(
        stack.send_datagram(socket, all, vec![7]),
        Err(Errno::ACCESS)
    );

    let enabled = 1_i32.to_ne_bytes();
    stack
        .set_option(socket, OptionName::BROADCAST, &enabled)
        .unwrap();
    stack.send_datagram(socket, all, vec![7]).unwrap();
    let commands = stack.take_commands();
    assert!(matches!(
        commands[..],
        [Command::SendDatagram { to: PEER, .. }]
    ));
    assert_eq!(stack[socket].unread_len(), 1);
}

#[test]
fn client_program_reaches_no_node() {
    let mut stack = stack(2);
    let socket = stack.open(Kind::Tcp);
    let address = PEER.into();
    assert_eq!(
        stack.connect_stream(socket, address),
        Err(Errno::NETUNREACH)
    );

    let protocol = Protocol::Tcp;
    assert_eq!(
        stack.take_commands(),
        [Command::Unreachable { protocol, address }]
    );
}
