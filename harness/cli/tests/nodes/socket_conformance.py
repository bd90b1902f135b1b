#!/usr/bin/env python3
"""Exercises the socket calls, including their errors, and logs every result to stderr.

Linux and the simulator must produce the same log, so it contains no ports, times or buffer sizes.
Afterward, the program is an echo node. Without input, it just exits.

Usage: socket_conformance.py [SCENARIO...]
"""

import array
import contextlib
import ctypes
import errno
import fcntl
import json
import os
import select
import signal
import socket
import struct
import sys
import tempfile
import termios
import threading
import time
from socket import AF_INET, AF_UNIX, IPPROTO_TCP, SOCK_DGRAM, SOCK_STREAM, SOL_SOCKET

LOOPBACK = "127.0.0.1"
# More than the buffers of a connection hold.
LARGE = 12 << 20
# The seconds for which a call that should block is given the chance to return.
MOMENT = 0.03
EVENTS = ["IN", "OUT", "ERR", "HUP", "RDHUP"]
ALL_EVENTS = select.POLLIN | select.POLLOUT | select.POLLRDHUP

libc = ctypes.CDLL(None, use_errno=True)
scenarios = []


def scenario(function):
    scenarios.append(function)


def log(label, value):
    print(f"  {label}: {value}", file=sys.stderr)


def attempt(label, function, *arguments):
    """Logs the result of a call, or the name of its error."""
    try:
        log(label, repr(function(*arguments)))
    except OSError as error:
        log(label, errno.errorcode[error.errno])


def checked(result):
    """Raises the error of a libc function. Unlike Python's wrappers, these do not retry."""
    if result < 0:
        raise OSError(ctypes.get_errno(), "")
    return result


def event_names(mask):
    return [name for name in EVENTS if mask & getattr(select, "POLL" + name)]


def wait_for(sock, events):
    poller = select.poll()
    poller.register(sock, events)
    assert poller.poll(10_000), "the socket did not become ready"


def poll_events(sock):
    poller = select.poll()
    poller.register(sock, ALL_EVENTS)
    return event_names(sum(mask for _, mask in poller.poll(0)))


def epoll_events(epoll):
    return [event_names(mask) for _, mask in epoll.poll(0)]


def log_readiness(label, sock):
    """Logs what `poll`, `epoll` and `select` report."""
    with select.epoll() as epoll:
        epoll.register(sock, ALL_EVENTS)
        selected = [bool(ready) for ready in select.select([sock], [sock], [sock], 0)]
        log(label, (poll_events(sock), epoll_events(epoll), selected))


def pending_error(sock):
    return errno.errorcode.get(sock.getsockopt(SOL_SOCKET, socket.SO_ERROR))


def unread_bytes(sock):
    return struct.unpack("i", fcntl.ioctl(sock, termios.FIONREAD, bytes(4)))[0]


def set_timeout(sock, option, seconds):
    sock.setsockopt(SOL_SOCKET, option, struct.pack("ll", 0, int(seconds * 1e6)))


def bound(kind):
    sock = socket.socket(AF_INET, kind)
    sock.bind((LOOPBACK, 0))
    return sock


def listening():
    listener = bound(SOCK_STREAM)
    listener.listen()
    return listener


def tcp_pair():
    with listening() as listener:
        client = socket.create_connection(listener.getsockname())
        client.setsockopt(IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return client, listener.accept()[0]


def abort(sock):
    sock.setsockopt(SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    sock.close()


def fill(sock):
    """Sends until the socket is full. Returns the number of bytes."""
    total = 0
    with contextlib.suppress(BlockingIOError):
        while True:
            total += sock.send(bytes(1 << 16), socket.MSG_DONTWAIT)
    return total


def receive_exactly(sock, size):
    return sock.recv(size, socket.MSG_WAITALL)


@contextlib.contextmanager
def later(function, *arguments):
    """Calls `function` in another thread, once the body of the `with` has had time to block."""
    timer = threading.Timer(MOMENT, function, arguments)
    timer.start()
    yield
    timer.join()


@scenario
def unconnected_socket():
    sock = socket.socket()
    log("name", sock.getsockname())
    log("poll", poll_events(sock))
    attempt("peer", sock.getpeername)
    attempt("recv", sock.recv, 1)
    attempt("send", sock.send, b"x")
    attempt("shutdown", sock.shutdown, socket.SHUT_RDWR)
    attempt("accept", sock.accept)
    attempt("seek", os.lseek, sock.fileno(), 0, os.SEEK_SET)
    attempt("wrong protocol", socket.socket, AF_INET, SOCK_STREAM, socket.IPPROTO_UDP)
    attempt("short address", lambda: checked(libc.bind(sock.fileno(), b"\2\0", 2)))
    attempt("bad pointer", lambda: checked(libc.connect(sock.fileno(), ctypes.c_void_p(8), 16)))


@scenario
def binding():
    first = bound(SOCK_STREAM)
    address = first.getsockname()
    attempt("twice", first.bind, (LOOPBACK, 0))
    attempt("in use", socket.socket().bind, address)
    attempt("wildcard overlaps", socket.socket().bind, ("", address[1]))
    attempt("other loopback address", socket.socket().bind, ("127.0.0.2", address[1]))
    attempt("foreign address", socket.socket().bind, ("192.0.2.1", 0))
    first.close()
    attempt("after close", socket.socket().bind, address)

    for option in [socket.SO_REUSEADDR, socket.SO_REUSEPORT]:
        first, second = socket.socket(), socket.socket()
        first.setsockopt(SOL_SOCKET, option, 1)
        second.setsockopt(SOL_SOCKET, option, 1)
        first.bind((LOOPBACK, 0))
        attempt("shared bind", second.bind, first.getsockname())
        first.listen()
        attempt("shared listen", second.listen)


@scenario
def accepting():
    listener = listening()
    log_readiness("idle", listener)
    attempt("recv", listener.recv, 1)
    attempt("connect", listener.connect, listener.getsockname())
    listener.setblocking(False)
    attempt("empty backlog", listener.accept)

    client = socket.create_connection(listener.getsockname())
    client.send(b"early")
    wait_for(listener, select.POLLIN)
    log_readiness("pending", listener)
    server, address = listener.accept()
    log_readiness("accepted", listener)
    log("client address", address == client.getsockname())
    log("server address", server.getsockname() == client.getpeername())
    log("inherits O_NONBLOCK", not os.get_blocking(server.fileno()))
    attempt("early data", server.recv, 9)
    attempt("connect again", client.connect, listener.getsockname())
    attempt("listen", client.listen)

    unaccepted = socket.create_connection(listener.getsockname())
    wait_for(listener, select.POLLIN)
    listener.close()
    attempt("never accepted", unaccepted.recv, 1)

    listener = listening()
    with later(listener.shutdown, socket.SHUT_RDWR):
        attempt("shut down while blocked", listener.accept)


@scenario
def connecting():
    reserved = bound(SOCK_STREAM)
    address = reserved.getsockname()
    blocking = socket.socket()
    attempt("refused", blocking.connect, address)

    sock = socket.socket()
    sock.setblocking(False)
    attempt("nonblocking", sock.connect, address)
    wait_for(sock, select.POLLOUT)
    log_readiness("failed", sock)
    log("error", [pending_error(sock), pending_error(sock)])
    log_readiness("error taken", sock)
    attempt("after the failure", sock.connect, address)

    reserved.listen()
    attempt("blocking retry", blocking.connect, address)
    attempt("nonblocking retry", sock.connect, address)
    wait_for(sock, select.POLLOUT)
    log_readiness("established", sock)
    attempt("completion", sock.connect, address)
    attempt("after the completion", sock.connect, address)


@scenario
def stream_data():
    client, server = tcp_pair()
    attempt("empty", server.recv, 1, socket.MSG_DONTWAIT)
    attempt("empty send", client.send, b"")
    attempt("empty read", os.read, server.fileno(), 0)
    attempt("writev", os.writev, client.fileno(), [b"ab", b"", b"cd"])
    attempt("sendmsg", client.sendmsg, [b"ef", b"gh"])
    attempt("peek", server.recv, 8, socket.MSG_PEEK | socket.MSG_WAITALL)
    log("unread", unread_bytes(server))
    attempt("bad pointer", lambda: checked(libc.read(server.fileno(), ctypes.c_void_p(8), 1)))

    parts = [bytearray(1), bytearray(2)]
    log("readv", (os.readv(server.fileno(), parts), parts))
    attempt("recvfrom", server.recvfrom, 2)
    attempt("recvmsg", server.recvmsg, 9, 64)
    log_readiness("drained", server)


@scenario
def end_of_input():
    client, server = tcp_pair()
    client.send(b"last")
    client.shutdown(socket.SHUT_WR)
    wait_for(server, select.POLLRDHUP)
    log_readiness("half closed", server)
    log("reads", [server.recv(9), server.recv(9)])
    attempt("send after shutdown", client.send, b"x")
    attempt("other direction", server.send, b"reply")
    server.close()
    wait_for(client, select.POLLRDHUP)
    log_readiness("closed", client)
    log("reads", [client.recv(9), client.recv(9)])
    attempt("peer", client.getpeername)

    client, server = tcp_pair()
    with later(client.shutdown, socket.SHUT_RD):
        attempt("shut down while blocked", client.recv, 1)


@scenario
def resets():
    client, server = tcp_pair()
    abort(server)
    wait_for(client, 0)
    log_readiness("zero linger", client)
    attempt("recv", client.recv, 1)
    log_readiness("error taken", client)
    attempt("recv again", client.recv, 1)
    attempt("send", client.send, b"x")
    attempt("shutdown", client.shutdown, socket.SHUT_WR)

    client, server = tcp_pair()
    client.send(b"unread")
    wait_for(server, select.POLLIN)
    server.send(b"sent")
    server.close()
    wait_for(client, 0)
    attempt("data before the reset", client.recv, 9)
    attempt("closed with unread data", client.send, b"x")

    client, server = tcp_pair()
    server.close()
    wait_for(client, select.POLLIN)
    attempt("first send to a closed peer", client.send, b"x")
    wait_for(client, 0)
    attempt("recv", client.recv, 1)
    attempt("second send", client.send, b"x")

    client, server = tcp_pair()
    server.shutdown(socket.SHUT_RDWR)
    client.send(b"x")
    wait_for(client, 0)
    log("send to a peer that has shut down", pending_error(client))


@scenario
def sigpipe():
    client, _ = tcp_pair()
    client.shutdown(socket.SHUT_WR)
    signal.signal(signal.SIGPIPE, lambda *_: log("signal", "SIGPIPE"))
    attempt("MSG_NOSIGNAL", client.send, b"x", socket.MSG_NOSIGNAL)
    attempt("write", os.write, client.fileno(), b"x")
    signal.signal(signal.SIGPIPE, signal.SIG_IGN)


@scenario
def edge_triggered_epoll():
    client, server = tcp_pair()
    epoll = select.epoll()
    epoll.register(server, ALL_EVENTS | select.EPOLLET)
    log("registered", [epoll_events(epoll), epoll_events(epoll)])
    for size in [1, 2]:
        client.send(b"x")
        server.recv(size, socket.MSG_PEEK | socket.MSG_WAITALL)
        log("arrival", [epoll_events(epoll), epoll_events(epoll)])
    server.recv(1)
    log("partly read", epoll_events(epoll))
    server.recv(1)

    total = fill(server)
    log("full", poll_events(server))
    receive_exactly(client, total)
    log("writable again", [event_names(mask) for _, mask in epoll.poll(10)])
    with later(client.close):
        epoll.modify(server, select.EPOLLRDHUP | select.EPOLLET)
        log("closed", [event_names(mask) for _, mask in epoll.poll(10)])
    server.close()
    log("unregistered by close", epoll_events(epoll))


@scenario
def edge_after_connect():
    listener = socket.create_server((LOOPBACK, 0))
    client = socket.socket()
    client.setblocking(False)
    epoll = select.epoll()
    epoll.register(client, select.EPOLLOUT | select.EPOLLET)
    # A socket that is not connected counts as writable, so there is an edge to consume.
    epoll.poll(0)
    client.connect_ex(listener.getsockname())
    log("connected", [event_names(mask) for _, mask in epoll.poll(10)])


@scenario
def large_transfers():
    payload = bytes(range(256)) * (LARGE // 256)
    halves = [payload[:999], payload[999:]]
    file = tempfile.TemporaryFile(buffering=0)
    file.write(payload)
    for make_pair in [tcp_pair, socket.socketpair]:
        sender, receiver = make_pair()
        for name, send in [
            ("send", lambda: sender.send(payload)),
            ("sendmsg", lambda: sender.sendmsg(halves)),
            ("write", lambda: os.write(sender.fileno(), payload)),
            ("writev", lambda: os.writev(sender.fileno(), halves)),
            ("sendfile", lambda: os.sendfile(sender.fileno(), file.fileno(), 0, LARGE)),
        ]:
            received = []
            with later(lambda: received.append(receive_exactly(receiver, LARGE))):
                sent = send()
            log(f"{make_pair.__name__} {name}", (sent, received == [payload]))

        sender.send(b"a")
        with later(sender.send, b"b"):
            attempt("MSG_WAITALL", receiver.recvmsg, 2, 0, socket.MSG_WAITALL)
        sender.send(b"c")
        with later(sender.close):
            attempt("MSG_WAITALL at the end", receive_exactly, receiver, 2)

    sender, receiver = socket.socketpair(AF_UNIX, SOCK_DGRAM)
    os.write(sender.fileno(), bytes(10_000))
    log("large datagram", len(receiver.recv(20_000, socket.MSG_WAITALL)))


@scenario
def timeouts():
    listener = listening()
    set_timeout(listener, socket.SO_RCVTIMEO, MOMENT)
    attempt("accept", listener.accept)

    for make_pair in [tcp_pair, socket.socketpair]:
        sender, receiver = make_pair()
        set_timeout(receiver, socket.SO_RCVTIMEO, MOMENT)
        start = time.monotonic()
        attempt("recv", receiver.recv, 1)
        log("waited", time.monotonic() - start > MOMENT / 2)
        sender.send(b"a")
        wait_for(receiver, select.POLLIN)
        attempt("partial MSG_WAITALL", receive_exactly, receiver, 2)

        set_timeout(sender, socket.SO_SNDTIMEO, MOMENT)
        log("partial send", 0 < sender.send(bytes(LARGE)) < LARGE)
        attempt("send", lambda: [sender.send(bytes(LARGE)) for _ in range(99)])


@scenario
def signals():
    client, server = tcp_pair()
    buffer = ctypes.create_string_buffer(2)

    def receive(flags):
        return checked(libc.recv(server.fileno(), buffer, 2, flags))

    # The timer repeats, in case the first signal comes before the call.
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, MOMENT / 4, MOMENT / 4)
    attempt("interrupted", receive, 0)
    client.send(b"a")
    wait_for(server, select.POLLIN)
    attempt("interrupted after a part", receive, socket.MSG_WAITALL)

    signal.siginterrupt(signal.SIGALRM, False)
    with later(client.send, b"bc"):
        attempt("restarted", receive, 0)
    set_timeout(server, socket.SO_RCVTIMEO, 0.9)
    attempt("not restarted with a timeout", receive, 0)
    signal.setitimer(signal.ITIMER_REAL, 0)


@scenario
def shared_descriptors():
    client, server = tcp_pair()
    duplicate = server.dup()
    server.close()
    attempt("open through a duplicate", client.recv, 1, socket.MSG_DONTWAIT)
    fcntl.fcntl(duplicate, fcntl.F_SETFL, os.O_NONBLOCK)
    attempt("F_SETFL", os.read, duplicate.fileno(), 1)
    fcntl.fcntl(duplicate, fcntl.F_SETFL, 0)

    near, far = socket.socketpair()
    near.sendmsg([b"."], [(SOL_SOCKET, socket.SCM_RIGHTS, array.array("i", [duplicate.fileno()]))])
    duplicate.close()
    passed = socket.recv_fds(far, 1, 1)[1][0]

    child = os.fork()
    if child == 0:
        os.dup2(passed, 0)
        os.dup2(passed, 1)
        os.execvp("cat", ["cat"])
    os.close(passed)
    client.send(b"through cat")
    attempt("after exec", receive_exactly, client, 11)
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    attempt("after the exit", client.recv, 1)


@scenario
def ended_connection_in_flight():
    client, server = tcp_pair()
    client.send(b"unread")
    client.close()
    server.shutdown(socket.SHUT_WR)
    wait_for(server, select.POLLHUP)

    near, far = socket.socketpair()
    socket.send_fds(near, [b"."], [server.fileno()])
    server.close()
    # Before it assigns a port, the simulator looks for sockets that have been closed.
    listening().close()

    passed = socket.recv_fds(far, 1, 1)[1][0]
    attempt("read", os.read, passed, 100)
    os.close(passed)


@scenario
def file_transfers():
    client, server = tcp_pair()
    with tempfile.TemporaryFile() as file:
        file.write(b"0123456789")
        file.seek(6)
        attempt("sendfile at an offset", os.sendfile, client.fileno(), file.fileno(), 2, 3)
        attempt("sendfile to the end", os.sendfile, client.fileno(), file.fileno(), None, 99)
        log("position", os.lseek(file.fileno(), 0, os.SEEK_CUR))
    attempt("received", server.recv, 7, socket.MSG_PEEK | socket.MSG_WAITALL)

    reader, writer = os.pipe()
    attempt("empty pipe", os.splice, reader, server.fileno(), 9, None, None, os.SPLICE_F_NONBLOCK)
    attempt("splice to a pipe", os.splice, server.fileno(), writer, 99)
    attempt("splice from a pipe", os.splice, reader, server.fileno(), 99)
    with later(os.write, writer, b"!"):
        attempt("splice waits for the pipe", os.splice, reader, server.fileno(), 99)
    attempt("returned", receive_exactly, client, 8)


@scenario
def options():
    sock = socket.socket()
    for level, name, value in [
        (SOL_SOCKET, "SO_KEEPALIVE", 7),
        (SOL_SOCKET, "SO_RCVBUF", 10_000),
        (SOL_SOCKET, "SO_SNDBUF", 1),
        (SOL_SOCKET, "SO_TYPE", 2),
        (IPPROTO_TCP, "TCP_NODELAY", 1),
        (IPPROTO_TCP, "TCP_KEEPIDLE", 5),
        (IPPROTO_TCP, "TCP_USER_TIMEOUT", 300),
        (socket.IPPROTO_IP, "IP_TOS", 16),
    ]:
        attempt(f"set {name}", sock.setsockopt, level, getattr(socket, name), value)
        attempt(f"get {name}", sock.getsockopt, level, getattr(socket, name))
    attempt("out of range", sock.setsockopt, IPPROTO_TCP, socket.TCP_KEEPCNT, 0)
    attempt("too short", sock.setsockopt, SOL_SOCKET, socket.SO_REUSEADDR, b"\1")
    attempt("unknown", sock.getsockopt, SOL_SOCKET, 9999)
    attempt("IPv6", sock.setsockopt, socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)

    sock.bind((LOOPBACK, 0))
    sock.listen()
    for name in ["SO_DOMAIN", "SO_PROTOCOL", "SO_ACCEPTCONN"]:
        attempt(name, sock.getsockopt, SOL_SOCKET, getattr(socket, name))
    client = socket.create_connection(sock.getsockname())
    attempt("inherited", sock.accept()[0].getsockopt, IPPROTO_TCP, socket.TCP_KEEPIDLE)
    client.close()


@scenario
def datagrams():
    receiver = bound(SOCK_DGRAM)
    address = receiver.getsockname()
    sender = socket.socket(AF_INET, SOCK_DGRAM)
    log_readiness("idle", receiver)
    attempt("no recipient", sender.send, b"x")
    attempt("port 0", sender.sendto, b"x", (LOOPBACK, 0))
    attempt("too large", sender.sendto, bytes(65_508), address)
    attempt("listen", sender.listen)
    attempt("in use", socket.socket(AF_INET, SOCK_DGRAM).bind, address)

    for payload in [b"first", b"", b"third", b"fourth"]:
        sender.sendto(payload, address)
    attempt("peek", receiver.recv, 9, socket.MSG_PEEK)
    log("unread", unread_bytes(receiver))
    data, source = receiver.recvfrom(9)
    log("sender", (data, source == (LOOPBACK, sender.getsockname()[1]), sender.getsockname()[0]))
    attempt("empty", receiver.recv, 9)
    log("truncated", receiver.recvmsg(2)[:3])
    attempt("full length", receiver.recv_into, bytearray(2), 2, socket.MSG_TRUNC)
    log_readiness("drained", receiver)

    ip_pktinfo = 8
    receiver.setsockopt(socket.IPPROTO_IP, ip_pktinfo, 1)
    with later(sender.sendmsg, [b"a", b"b"], [], 0, address):
        log("IP_PKTINFO", receiver.recvmsg(9, 64)[:3])


@scenario
def connected_datagrams():
    sock, peer, stranger = bound(SOCK_DGRAM), bound(SOCK_DGRAM), bound(SOCK_DGRAM)
    sock.connect(peer.getsockname())
    stranger.sendto(b"stranger", sock.getsockname())
    peer.sendto(b"peer", sock.getsockname())
    attempt("filtered", sock.recv, 9)

    # Once it has another peer, the socket no longer receives, but its port stays reserved.
    peer.connect(stranger.getsockname())
    sock.send(b"x")
    wait_for(sock, 0)
    log("refused", poll_events(sock))
    attempt("recv", sock.recv, 1)
    log_readiness("error taken", sock)

    unspecified = bytes(16)
    attempt("disconnect", lambda: checked(libc.connect(sock.fileno(), unspecified, 16)))
    attempt("peer", sock.getpeername)
    with later(attempt, "shutdown", stranger.shutdown, socket.SHUT_RD):
        received = stranger.recv(1)
    log("shut down while blocked", received)


class MultiMessage(ctypes.Structure):
    """`struct mmsghdr`."""

    _fields_ = [
        ("name", ctypes.c_void_p),
        ("name_length", ctypes.c_size_t),
        ("iovecs", ctypes.c_void_p),
        ("iovec_count", ctypes.c_size_t),
        ("control", ctypes.c_void_p),
        ("control_length", ctypes.c_size_t),
        ("flags", ctypes.c_size_t),
        ("length", ctypes.c_uint),
    ]


def transfer_batch(function, sock, payloads, flags):
    """Calls `sendmmsg` or `recvmmsg` with one buffer per message. Returns what was transferred."""
    buffers = [ctypes.create_string_buffer(payload, len(payload)) for payload in payloads]
    iovecs = [(ctypes.c_size_t * 2)(ctypes.addressof(buffer), len(buffer)) for buffer in buffers]
    messages = (MultiMessage * len(payloads))()
    for message, iovec in zip(messages, iovecs):
        message.iovecs = ctypes.addressof(iovec)
        message.iovec_count = 1
    count = checked(function(sock.fileno(), messages, len(messages), flags, None))
    return [buffers[index].raw[: messages[index].length] for index in range(count)]


@scenario
def batches():
    msg_waitforone = 0x10000
    sender, receiver = bound(SOCK_DGRAM), bound(SOCK_DGRAM)
    sender.connect(receiver.getsockname())
    room = [bytes(9)] * 3
    attempt("empty", transfer_batch, libc.recvmmsg, receiver, room, socket.MSG_DONTWAIT)
    attempt("sendmmsg", transfer_batch, libc.sendmmsg, sender, [b"a", b"bc"], 0)
    with later(sender.send, b"def"):
        attempt("waits for all", transfer_batch, libc.recvmmsg, receiver, room, 0)
    with later(sender.send, b"g"):
        attempt("waits for one", transfer_batch, libc.recvmmsg, receiver, room, msg_waitforone)


@scenario
def write_to_peer_that_closed_with_unsent_data():
    sender, receiver = tcp_pair()
    sender.setblocking(False)
    with contextlib.suppress(BlockingIOError):
        while True:
            sender.send(bytes(1 << 16))
    sender.close()

    receiver.send(b"late")
    wait_for(receiver, select.POLLERR)
    attempt("read to the end", lambda: all(receiver.recv(1 << 16) for _ in range(LARGE)))


@scenario
def epoll_after_second_connect():
    server = bound(SOCK_STREAM)
    client = socket.socket()
    with select.epoll() as epoll:
        epoll.register(client, select.EPOLLIN)
        attempt("first", client.connect, server.getsockname())
        server.listen()
        attempt("second", client.connect, server.getsockname())
        peer, _ = server.accept()
        peer.send(b"a")
        wait_for(client, select.POLLIN)
        log("events", epoll_events(epoll))


@scenario
def edges_of_unread_arrivals():
    sender, receiver = tcp_pair()
    with select.epoll() as epoll:
        epoll.register(receiver, select.EPOLLIN | select.EPOLLET)
        log("every arrival", all(sender.send(b"a") and epoll.poll(10) for _ in range(300)))


@scenario
def credentials_of_tcp_peer():
    client, _ = tcp_pair()
    attempt("credentials", client.getsockopt, SOL_SOCKET, socket.SO_PEERCRED, 4)


@scenario
def abstract_names():
    name = b"\0conformance-%d" % os.getpid()
    listener = socket.socket(AF_UNIX)
    listener.bind(name)
    listener.listen()
    attempt("in use", socket.socket(AF_UNIX).bind, name)
    client = socket.socket(AF_UNIX)
    client.bind(name + b"-client")
    client.connect(name)
    log("names", (client.getpeername() == name, listener.accept()[1] == name + b"-client"))

    sock = socket.socket(AF_UNIX, SOCK_DGRAM)
    sock.bind(name + b"-datagrams")
    sock.sendto(b"a", sock.getsockname())
    sock.sendmsg([b"b"], [], socket.MSG_DONTWAIT, sock.getsockname())
    log("senders", {sock.recvfrom(1)[1], sock.recvmsg(1)[3]} == {name + b"-datagrams"})


@scenario
def loopback_interface():
    siocgifaddr = 0x8915
    sock = socket.socket()
    log("localhost", socket.gethostbyname("localhost"))
    log("listed", ((1, "lo") in socket.if_nameindex(), socket.if_nametoindex("lo")))
    log("address", socket.inet_ntoa(fcntl.ioctl(sock, siocgifaddr, b"lo".ljust(40, b"\0"))[20:24]))
    attempt("unknown", fcntl.ioctl, sock, siocgifaddr, b"missing".ljust(40, b"\0"))


for function in scenarios:
    if function.__name__ in sys.argv[1:] or not sys.argv[1:]:
        print(function.__name__, file=sys.stderr)
        function()

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"))
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
