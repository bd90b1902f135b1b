#!/usr/bin/env python3
"""An echo node that first inspects its host, and logs what it finds.

  shell          everything that a process inherits from a shell
  random         random bytes, times and names from sources that the seed must determine
  limits         fails unless resource limits can be changed, and are enforced and inherited
  files DIR…     which of the directories already have a PID file, before it creates one in each
  drop-root      fails unless another user can write to $TMPDIR
  unread         fills connections that are never accepted
  read-much      makes many small reads
  semaphore      fails if its System V key is taken
  need NAME      fails without this variable, and puts the length of its value into each reply
"""
import ctypes
import errno
import json
import os
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import time

libc = ctypes.CDLL(None)


def log(*values):
    print(*values, file=sys.stderr, flush=True)


def shell():
    # The size of the environment decides the addresses on the stack.
    log(sorted((name, len(value)) for name, value in os.environb.items()))
    log([resource.getrlimit(number) for number in range(16)], open("/proc/self/limits").read())
    log("umask", oct(os.umask(0)), "nice", os.getpriority(os.PRIO_PROCESS, 0))
    log("modes", [oct(os.stat(path).st_mode) for path in [".", "..", os.environ["TMPDIR"]]])
    log(signal.getsignal(signal.SIGUSR1), signal.pthread_sigmask(signal.SIG_BLOCK, []))


def random():
    device = os.open("urandom", os.O_RDONLY, dir_fd=os.open("/dev", os.O_RDONLY))
    buffers = [bytearray(4), bytearray(4)]
    assert os.readv(device, buffers) == 8
    log(buffers, os.pread(device, 8, 0))
    assert os.preadv(device, buffers, 0) == 8
    log(buffers)

    # The seconds of `time` are the tenth word of `struct timex`.
    clock_state = (ctypes.c_long * 26)()
    assert libc.adjtimex(clock_state) == 0 and abs(clock_state[9] - time.time()) < 2
    log(list(clock_state))

    server, client = (socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(2))
    server.bind("")
    client.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
    client.sendto(b"ping", server.getsockname())
    _, sender = server.recvfrom(4)
    server.sendto(b"pong", sender)
    log(server.getsockname(), sender, client.recv(4))


def limits():
    resource.setrlimit(resource.RLIMIT_NOFILE, (20, 30))
    os.nice(3)
    assert subprocess.check_output("ulimit -Sn; ulimit -Hn; nice", shell=True).split() == [b"20", b"30", b"3"]
    try:
        os.dup2(0, 20)
        sys.exit("the limit is not enforced")
    except OSError as error:
        assert error.errno == errno.EBADF

    resource.setrlimit(resource.RLIMIT_NOFILE, (100_000, 100_000))
    os.dup2(0, 20)


def files(*directories):
    paths = [os.path.join(os.path.expandvars(directory), "own-host-test.pid") for directory in directories]
    log("found", *(directory for directory, path in zip(directories, paths) if os.path.exists(path)))
    for path in paths:
        open(path, "w").close()
    log("sees", *sorted(set(os.listdir("/run")) - {"own-host-test.pid"}))


def drop_root():
    if os.getuid() == 0:
        os.setuid(65534)
    tempfile.mkdtemp(dir=os.environ["TMPDIR"])


def unread():
    server = socket.create_server(("127.0.0.1", 0))
    for _ in range(200):
        with socket.create_connection(server.getsockname()) as connection:
            connection.sendall(bytes(100_000))


def read_much():
    zeros = os.open("/dev/zero", os.O_RDONLY)
    for _ in range(200_000):
        os.read(zeros, 1)


def semaphore():
    create_exclusively = 0o3600
    assert libc.semget(0x5357, 1, create_exclusively) >= 0


def need(name):
    return os.environ[name]


mode, *arguments = sys.argv[1:]
seen = globals()[mode.replace("-", "_")](*arguments)
for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"), seen=seen and len(seen))
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)
