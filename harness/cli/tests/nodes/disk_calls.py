#!/usr/bin/env python3
"""An echo node that first times calls on files, in its data directory and in a temporary one.

It logs the durations in milliseconds to stderr as JSON, along with how often a thread that wakes up
every millisecond ran during a sync.
"""
import json
import mmap
import os
import sys
import tempfile
import threading
import time


def time_calls(directory):
    durations = {}

    def timed(name, call, *arguments):
        start = time.monotonic()
        result = call(*arguments)
        durations[name] = (time.monotonic() - start) * 1000
        return result

    a, b, c = (os.path.join(directory, name) for name in "abc")
    fd = timed("create", os.open, a, os.O_RDWR | os.O_CREAT)
    timed("write", os.write, fd, b"x")
    timed("writev", os.writev, fd, [b"x", b"y"])
    timed("pwrite", os.pwrite, fd, b"x", 1)
    timed("open", os.open, a, os.O_RDWR | os.O_CREAT)
    timed("read", os.pread, fd, 1, 0)
    timed("O_TRUNC", os.open, a, os.O_RDWR | os.O_TRUNC)
    timed("truncate", os.truncate, a, 5)
    timed("ftruncate", os.ftruncate, fd, 9)
    timed("fallocate", os.posix_fallocate, fd, 0, 99)
    timed("fsync", os.fsync, fd)
    timed("fdatasync", os.fdatasync, fd)
    timed("msync", mmap.mmap(fd, 0).flush)
    timed("O_SYNC", os.write, os.open(a, os.O_WRONLY | os.O_SYNC), b"x")
    timed("link", os.link, a, b)
    timed("symlink", os.symlink, a, c)
    timed("rename", os.rename, b, c)
    timed("unlink", os.unlink, c)
    timed("mkdir", os.mkdir, b)
    timed("rmdir", os.rmdir, b)
    return durations


def tick():
    while "ticks" not in log:
        time.sleep(0.001)
        ticks.append(None)


with tempfile.TemporaryDirectory() as outside:
    log, ticks = {"inside": time_calls("."), "outside": time_calls(outside)}, []
threading.Thread(target=tick).start()
os.fsync(os.open(".", os.O_RDONLY))
log["ticks"] = len(ticks)
print(json.dumps(log), file=sys.stderr, flush=True)

for line in sys.stdin:
    msg = json.loads(line)
    body = msg["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        reply["echo"] = body["echo"]
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
