#!/usr/bin/env python3
"""A single-node g-set that stores its elements in the way that its argument names.

`sqlite`, `replace`, `mmap` and `remap` are correct. `no-dir-sync` does not sync its rename, `in-place`
empties its file before it writes, and `ack-first` replies before it stores.
"""
import json
import mmap
import os
import sys

MODE = sys.argv[1]


def sync_directory():
    directory = os.open(".", os.O_RDONLY)
    os.fsync(directory)
    os.close(directory)


# A killed incarnation may have left unsynced elements, which a read must not return.
os.sync()
if MODE == "sqlite":
    import sqlite3

    db = sqlite3.connect("state.db", isolation_level=None)
    db.execute("PRAGMA journal_mode=WAL")
    db.execute("PRAGMA synchronous=FULL")
    db.execute("PRAGMA wal_autocheckpoint=8")
    db.execute("CREATE TABLE IF NOT EXISTS elements (element, padding)")
    assert db.execute("PRAGMA integrity_check").fetchall() == [("ok",)]
    elements = [row[0] for row in db.execute("SELECT element FROM elements")]
elif MODE == "mmap":
    fd = os.open("state", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, 1 << 16)
    mapping = mmap.mmap(fd, 0)
    elements = json.loads(mapping[:].rstrip(b"\0") or "[]")
elif MODE == "remap":
    fd = os.open("state", os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, 1 << 20)
    elements = json.loads(os.pread(fd, 1 << 16, 0).rstrip(b"\0") or "[]")
else:
    elements = json.loads(open("state").read() or "[]") if os.path.exists("state") else []


def store():
    text = json.dumps(elements).encode()
    if MODE == "sqlite":
        db.execute("INSERT INTO elements VALUES (?, zeroblob(700))", elements[-1:])
    elif MODE == "mmap":
        mapping[: len(text)] = text
        mapping.flush()
    elif MODE == "remap":
        # The file is large, and is no longer mapped when it is synced.
        with mmap.mmap(fd, 0) as temporary:
            temporary[: len(text)] = text
        os.fsync(fd)
    else:
        with open("state" if MODE == "in-place" else "state.tmp", "wb", buffering=0) as file:
            file.write(text)
            os.fsync(file.fileno())
        if MODE != "in-place":
            os.rename("state.tmp", "state")
        if MODE != "no-dir-sync":
            sync_directory()


for line in sys.stdin:
    msg = json.loads(line)
    body = msg["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        elements.append(body["element"])
        if MODE != "ack-first":
            store()
    elif body["type"] == "read":
        reply["value"] = elements
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
    if body["type"] == "add" and MODE == "ack-first":
        store()
