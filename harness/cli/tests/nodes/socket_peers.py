#!/usr/bin/env python3
"""An echo node that uses its sockets as the first argument says, and logs what it observes."""

import errno
import json
import os
import shutil
import select
import socket
import subprocess
import sys
import threading
import time

PORT = 7000
# Several windows of data.
PAYLOAD = bytes(range(256)) * 4096


def log(*values):
    print(*values, file=sys.stderr, flush=True)


def outcome(function, *arguments):
    """Returns the result of a call, or the name of its error."""
    try:
        return function(*arguments)
    except socket.gaierror:
        return "unknown host"
    except OSError as error:
        return errno.errorcode[error.errno]


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def serve(listener):
    """Reads the first connection to its end, and answers whether it carried the payload."""
    connection, (peer, _) = listener.accept()
    received = connection.recv(len(PAYLOAD) + 1, socket.MSG_WAITALL)
    connection.sendall(f"{peer} {received == PAYLOAD}".encode())
    connection.close()


def connect_to_n0():
    while True:
        try:
            return socket.create_connection(("n0", PORT))
        except ConnectionRefusedError:
            time.sleep(0.1)


def describe():
    name = socket.gethostname()
    log(name, socket.gethostbyname(name), socket.gethostbyaddr("10.0.0.100")[0])
    log(socket.if_nameindex())
    probe = socket.socket(type=socket.SOCK_DGRAM)
    probe.connect(("192.0.2.1", 9))
    log("own address", probe.getsockname()[0])

    # Every node has the same port.
    listener = socket.create_server(("", PORT))
    for host in [name, "localhost"]:
        log(host, socket.create_connection((host, PORT)).getsockname()[0])
    listener.close()

    for process in ["self", os.getpid(), f"self/task/{os.getpid()}"]:
        assert open(f"/proc/{process}/net/route").read() == open("/proc/net/route").read()
        assert outcome(open, f"/proc/{process}/net/tcp") == "ENOENT"

    log("IPv6", outcome(socket.socket, socket.AF_INET6))
    log("outside", outcome(socket.create_connection, ("192.0.2.1", 80)))
    log("lookup", outcome(socket.gethostbyname, "db.example.com"))


def exchange():
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("", PORT))
    if socket.gethostname() == "n0":
        private = socket.create_server(("localhost", PORT + 1))
        serve(socket.create_server(("", PORT)))
        data, sender = udp.recvfrom(9)
        udp.sendto(data.upper(), sender)
        private.accept()

    connection = connect_to_n0()
    log("sent", connection.send(PAYLOAD))
    connection.shutdown(socket.SHUT_WR)
    log(connection.recv(99, socket.MSG_WAITALL).decode())
    log("localhost of n0", outcome(socket.create_connection, ("n0", PORT + 1)))

    udp.sendto(b"ping", ("n0", PORT))
    log(udp.recvfrom(9))
    udp.connect(("n0", PORT + 1))
    udp.send(b"ping")
    log("closed UDP port", outcome(udp.recv, 9))


def hold():
    """Keeps a connection from n1 to n0 open, and logs how it ends."""
    if socket.gethostname() == "n0":
        listener = socket.create_server(("", PORT))
        # Unless the argument says so, n0 leaves a byte unread.
        connection = listener.accept()[0]
        connection.recv(2 if "read" in sys.argv else 1, socket.MSG_WAITALL)
        threading.Event().wait()

    connection = connect_to_n0()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option in [socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT]:
        connection.setsockopt(socket.IPPROTO_TCP, option, 1)
    connection.send(b"ab")
    log("ended with", outcome(connection.recv, 1))


def database():
    """Exits unless a local port accepts a connection. With `late`, opens the port after a failure."""
    address = ("localhost", 5432)
    if "late" in sys.argv:
        outcome(socket.create_connection, address)
        listener = socket.create_server(address)
    socket.create_connection(address)


def database_until_killed():
    """Tries to reach a database, and crashes after a restart."""
    outcome(database)
    os.mkdir("started")


def telemetry():
    outcome(socket.socket(type=socket.SOCK_DGRAM).sendto, b"started", ("203.0.113.7", 8125))


def telemetry_and_failed_assertion():
    telemetry()
    print('{"assert": "always", "name": "ids are unique", "ok": false}', file=sys.stderr, flush=True)


def telemetry_or_exit():
    if os.environ["SWELKIE_NODE"] == "n0":
        telemetry()
    else:
        time.sleep(1)
        sys.exit(1)


def greet():
    socket.socket(type=socket.SOCK_DGRAM).sendto(b"hello", ("n0", PORT))


def hang_on_restart():
    """Binds a UDP socket, and hangs after a restart. With `greet`, also sends a datagram."""
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("", PORT))
    if "greet" in sys.argv:
        greet()
    if outcome(os.mkdir, "started") == "EEXIST":
        threading.Event().wait()


def listen_on_the_host():
    """Opens one port twice, as two nodes that share a host do."""
    listener = socket.create_server(("127.0.0.1", 0))
    socket.create_server(listener.getsockname())


def usage():
    # The amount of memory differs between the runs of a test.
    ballast = b"x" * int(sys.argv[2])
    log(open("/proc/self/statm").read().split())
    log(open(f"/proc/{os.getpid()}/stat").read().split()[9:24])
    log([line for line in open("/proc/thread-self/status") if "kB" in line or "switches" in line])
    log("free GiB", shutil.disk_usage(".").free >> 30)
    del ballast


def abstract():
    # The name stays bound while the other nodes start.
    global listener
    listener = socket.socket(socket.AF_UNIX)
    listener.bind("\0" + sys.argv[2])


def full_unix_socket():
    """Makes small writes to a socket whose reader starts late."""
    sender, receiver = socket.socketpair()
    threading.Timer(2, receiver.recv, [1_000_000, socket.MSG_WAITALL]).start()
    start = time.monotonic()
    written = sum(os.write(sender.fileno(), bytes(4000)) for _ in range(250))
    log(written, round(time.monotonic() - start))


def namespaces():
    log(os.readlink("/proc/self/ns/pid"), os.readlink("/proc/self/ns/ipc"))


def raw():
    outcome(socket.socket, socket.AF_PACKET, socket.SOCK_RAW)


def ipv6():
    socket.socket(socket.AF_INET6)


def hang_after_ipv6():
    in_background(ipv6)
    threading.Event().wait()


def list_sockets():
    """Opens the socket through which `ss` asks the kernel for its sockets."""
    netlink_sock_diag = 4
    outcome(socket.socket, socket.AF_NETLINK, socket.SOCK_RAW, netlink_sock_diag)


def wait_for_n0():
    """Waits for a port that n0 never opens. With `localhost`, n0 opens it only to itself."""
    global listener
    if socket.gethostname() != "n0":
        connect_to_n0()
    elif "localhost" in sys.argv:
        listener = socket.create_server(("localhost", PORT))


def tolerate_ipv6_and_hang():
    outcome(ipv6)
    threading.Event().wait()


def retry_ipv6():
    socket.create_server(("", PORT)).close()
    while outcome(ipv6):
        log("still no IPv6")
        time.sleep(1)


def poll_crashing_server():
    server = subprocess.Popen(["sh", "-c", "sleep 0.1; exit 3"])
    while server.poll() is None:
        outcome(socket.create_connection, ("localhost", PORT))
        time.sleep(0.03)
    sys.exit(server.returncode)


def force_buffer():
    so_rcvbufforce = 33
    sock = socket.socket(type=socket.SOCK_DGRAM)
    sock.setsockopt(socket.SOL_SOCKET, so_rcvbufforce, 8 << 20)
    assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF) == 16 << 20


def connect_to_crashed_server():
    with subprocess.Popen(["false"]):
        time.sleep(0.1)
        socket.create_connection(("127.0.0.1", 5432))


def database_beside_helpers():
    subprocess.Popen(["sleep", "100"])
    subprocess.run(["false"])
    subprocess.run(["bash", "-c", "(sleep 0.01; cat < /dev/tcp/127.0.0.1/5432) | grep ready"], check=True)


def close_during_receive():
    server = socket.create_server(("127.0.0.1", 0))
    sender = socket.create_connection(server.getsockname())
    receiver, _ = server.accept()
    duplicate = receiver.dup()
    reader = threading.Thread(target=receiver.recv, args=[1])
    reader.start()
    time.sleep(0.1)
    receiver.close()
    sender.send(b"x")
    reader.join()
    assert select.select([duplicate], [], [], 0)[0] == []


def crash_after_ipv6():
    outcome(ipv6)
    socket.socket()
    sys.exit(1)


mode = globals()[sys.argv[1]]
if mode in (exchange, hold):
    in_background(mode)
else:
    mode()

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    # As a set, the node forgets every element.
    if body["type"] == "read":
        body["value"] = []
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"))
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
