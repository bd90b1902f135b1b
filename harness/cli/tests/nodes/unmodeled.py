#!/usr/bin/env python3
"""An echo node that uses a kernel feature that the simulator does not model.

  require NUMBER   exits at startup if that system call is not implemented
  fatal HOW        exits without futex_waitv, after it has written to `stdout` or run a `helper`
  probe WHEN       tries futex_waitv, falls back, and crashes for another reason on `init`, on
                   `echo`, or on a `restart` before it reads anything
  crash            crashes at startup
  tcp OPTION       passes each request in two parts through a loopback connection to itself
  peers            passes each request through a loopback connection to n0
  date             logs the time in seconds since 1970
"""
import ctypes
import errno
import json
import os
import socket
import sys
import threading
import time

FUTEX_WAITV = 449
mode, argument = (sys.argv[1:] + [None])[:2]
libc = ctypes.CDLL(None, use_errno=True)


def is_implemented(number):
    return libc.syscall(number, 0, 0, 0, 0, 0) >= 0 or ctypes.get_errno() != errno.ENOSYS


def serve(listener):
    def answer(connection):
        while connection.recv(1) and connection.recv(1):
            connection.send(b"!")

    while True:
        threading.Thread(target=answer, args=listener.accept()[:1], daemon=True).start()


def listen():
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=serve, args=[listener], daemon=True).start()
    return listener.getsockname()[1]


def connect(port):
    connection = socket.create_connection(("127.0.0.1", port))
    if argument != "TCP_NAGLE":
        connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, argument or "TCP_NODELAY"), 1)
    return connection


connection = None
port_file = os.path.join(os.environ["SWELKIE_SHARED"], "port")
if mode == "require":
    assert is_implemented(int(argument))
elif mode == "fatal":
    if not is_implemented(FUTEX_WAITV):
        if argument == "stdout":
            print("fatal: no futex_waitv", flush=True)
        else:
            os.system("echo fatal | cat >&2")
        sys.exit(1)
elif mode == "probe":
    is_implemented(FUTEX_WAITV)
    assert argument != "restart" or not os.path.exists("started")
    open("started", "w").close()
elif mode == "crash":
    sys.exit(1)
elif mode == "tcp":
    connection = connect(listen())
elif mode == "date":
    print(int(time.time()), file=sys.stderr, flush=True)

for line in sys.stdin:
    msg = json.loads(line)
    body = msg["body"]
    assert (mode, argument) != ("probe", body["type"])
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if mode == "peers" and body.get("node_id") == "n0":
        with open(port_file, "w") as file:
            print(listen(), file=file)
    if body["type"] == "echo":
        reply["echo"] = body["echo"]
        if mode == "peers" and not connection:
            connection = connect(int(open(port_file).read()))
        if connection:
            connection.send(b"a")
            time.sleep(0.001)
            connection.send(b"b")
            connection.recv(1)
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
