#!/usr/bin/env python3
"""A durable broadcast node that sends each value from a client to all peers until they acknowledge.

The argument selects a bug:

  give-up          stops after five attempts
  volatile-outbox  does not resume sending after a restart
  reused-numbers   numbers its values from 0 again after a restart, so peers skip them as duplicates
  number-first     stores that it has seen a number, and stores the value only afterwards
"""
import json
import os
import select
import sys
import time

BUG = sys.argv[1]
INTERVAL = 0.2
log = open("log", "ab", buffering=0)
records = [json.loads(line) for line in open("log")]
node, peers, outbox = None, [], {}


def stored(kind):
    return [record[1] for record in records if record[0] == kind]


def store(*new):
    records.extend(new)
    log.write("".join(json.dumps(record) + "\n" for record in new).encode())
    os.fsync(log.fileno())


def send(dest, **body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def enqueue(number, value):
    for peer in peers:
        outbox[peer, number] = {"value": value, "attempts": 0, "due": 0}


def handle(src, body):
    global node, peers, next_number
    if body["type"] == "gossip":
        if [src, body["id"]] not in stored("seen"):
            new = [["seen", [src, body["id"]]], ["value", body["value"]]]
            if BUG == "number-first":
                store(new.pop(0))
                print("stored the number", file=sys.stderr, flush=True)
            store(*new)
        return send(src, type="ack", id=body["id"])
    if body["type"] == "ack":
        return outbox.pop((src, body["id"]), None)
    reply = {}
    if body["type"] == "init":
        node = body["node_id"]
        peers = [peer for peer in body["node_ids"] if peer != node]
        for number, value in stored("own") if BUG != "volatile-outbox" else []:
            enqueue(number, value)
    elif body["type"] == "broadcast":
        store(["own", [next_number, body["message"]]], ["value", body["message"]])
        enqueue(next_number, body["message"])
        next_number += 1
    elif body["type"] == "read":
        reply["messages"] = stored("value")
    send(src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **reply)


next_number = 0 if BUG == "reused-numbers" else len(stored("own"))
buffer = b""
while True:
    due = min((entry["due"] for entry in outbox.values()), default=None)
    if select.select([0], [], [], due and max(0, due - time.monotonic()))[0]:
        buffer += os.read(0, 1 << 16) or sys.exit(0)
        *lines, buffer = buffer.split(b"\n")
        for message in map(json.loads, lines):
            handle(message["src"], message["body"])
    for (peer, number), entry in list(outbox.items()):
        if entry["due"] <= time.monotonic():
            send(peer, type="gossip", id=number, value=entry["value"])
            entry.update(attempts=entry["attempts"] + 1, due=time.monotonic() + INTERVAL)
            if BUG == "give-up" and entry["attempts"] == 5:
                del outbox[peer, number]
