#!/usr/bin/env python3
"""A single-node g-set with a log. Its argument names its reaction to a disk error.

  exit, abort   stops
  refuse        replies to `init` with an error
  wait          repeats a write until it succeeds
  ignore        carries on, and acknowledges the element
  segfault      crashes in its error handling
  crash-later   waits, and crashes for another reason 8 s after its start
  descriptors   syncs through other descriptors after a second, and logs the results as JSON

With `calls`, it instead tries every call that writes, and logs the results as JSON on `add`.
"""
import ctypes
import errno
import json
import os
import signal
import sys
import time

MODE = sys.argv[1]
STARTED = time.monotonic()
DATA = b"0123456789"
RWF_DSYNC = 2


def on_error():
    if MODE == "exit":
        sys.stdout.write('{"src":')
        sys.exit(1)
    if MODE == "abort":
        os.abort()
    if MODE == "segfault":
        signal.raise_signal(signal.SIGSEGV)
    if MODE == "descriptors" and descriptors:
        time.sleep(1)
        try_descriptors()
    time.sleep(0.1)


def try_sync(fd):
    try:
        os.fsync(fd)
        return "ok"
    except OSError as error:
        return errno.errorcode[error.errno]


def try_descriptors():
    os.close(descriptors["reopened"])
    assert os.open("log", os.O_WRONLY) == descriptors["reopened"]
    results = {name: [try_sync(fd), try_sync(fd)] for name, fd in descriptors.items()}
    print(json.dumps(results), file=sys.stderr, flush=True)
    descriptors.clear()


def store(record):
    data = json.dumps(record).encode() + b"\n"
    while data:
        try:
            data = data[os.write(log, data) :]
        except OSError:
            if MODE == "refuse":
                raise
            on_error()
    try:
        os.fsync(log)
    except OSError:
        on_error()


def recover():
    lines = open("log", "rb").read().split(b"\0")[0].split(b"\n")[:-1]
    os.ftruncate(log, sum(len(line) + 1 for line in lines))
    return [element for line in lines for element in json.loads(line)]


def pipe_with_data():
    reader, writer = os.pipe()
    os.write(writer, DATA)
    return reader


def call_libc(name, *arguments):
    """Calls a function of the C library. Some builds of Python lack the newer ones in `os`."""
    result = getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments)
    if result < 0:
        raise OSError(ctypes.get_errno(), name)
    return result


def try_calls():
    source = os.open("source", os.O_RDONLY)
    buffers = [DATA[:3], b"", DATA[3:]]
    vector = (ctypes.c_void_p * 2)(ctypes.cast(DATA, ctypes.c_void_p), len(DATA))
    start = ctypes.c_long(0)
    plenty = ctypes.c_size_t(1 << 30)
    calls = {
        "write": lambda fd: os.write(fd, DATA),
        "pwrite": lambda fd: os.pwrite(fd, DATA, 0),
        "writev": lambda fd: os.writev(fd, buffers),
        "pwritev": lambda fd: os.pwritev(fd, buffers, 0),
        "pwritev2": lambda fd: call_libc("pwritev2", fd, vector, 1, start, RWF_DSYNC),
        "sendfile": lambda fd: os.sendfile(fd, source, 0, 1 << 30),
        "copy_file_range": lambda fd: call_libc("copy_file_range", source, None, fd, None, plenty, 0),
        "splice": lambda fd: call_libc("splice", pipe_with_data(), None, fd, None, ctypes.c_size_t(len(DATA)), 0),
    }
    results = {}
    for name, call in calls.items():
        try:
            written = call(os.open(name, os.O_WRONLY | os.O_CREAT))
            results[name] = "short" if 0 < written < len(DATA) else "complete"
        except OSError as error:
            written = 0
            results[name] = errno.errorcode[error.errno]
        assert open(name, "rb").read() == DATA[:written], name
    print(json.dumps(results), file=sys.stderr, flush=True)


log = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
elements = recover()
if MODE == "calls":
    with open("source", "wb") as file:
        file.write(DATA)
if MODE == "descriptors":
    descriptors = {
        "same": log,
        "duplicate": os.dup(log),
        "separate": os.open("log", os.O_RDONLY),
        "reopened": os.open("log", os.O_WRONLY),
    }

for line in sys.stdin:
    assert MODE != "crash-later" or time.monotonic() < STARTED + 8
    msg = json.loads(line)
    body = msg["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        try:
            store([])
        except OSError:
            reply.update(type="error", code=13)
    elif body["type"] == "add":
        if MODE == "calls" and not elements:
            try_calls()
        elif MODE != "calls":
            store([body["element"]])
        elements.append(body["element"])
    elif body["type"] == "read":
        reply["value"] = elements
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
