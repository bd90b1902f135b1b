#!/usr/bin/env python3
"""Ignores the topology, and passes values through n0 in batches. It stores its values, but not the
queue of those that it has yet to send."""
import json
import os
import select
import sys
import time

INTERVAL = 0.2
log = open("log", "a", buffering=1)
values = {int(line) for line in open("log")}
node, peers, queue = None, [], {}


def send(dest, **body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def handle(src, body):
    global node, peers
    if body["type"] == "ack":
        return queue.pop((src, body["message"]), None)
    if body["type"] == "init":
        node = body["node_id"]
        peers = body["node_ids"][1:] if node == "n0" else ["n0"]
    elif "message" in body and body["message"] not in values:
        values.add(body["message"])
        print(body["message"], file=log)
        queue.update({(peer, body["message"]): True for peer in peers if peer != src})
    if body["type"] == "gossip":
        return send(src, type="ack", message=body["message"])
    reply = {"messages": sorted(values)} if body["type"] == "read" else {}
    send(src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **reply)


buffer, due = b"", time.monotonic() + INTERVAL
while True:
    if select.select([0], [], [], max(0, due - time.monotonic()))[0]:
        buffer += os.read(0, 1 << 16) or sys.exit(0)
        *lines, buffer = buffer.split(b"\n")
        for message in map(json.loads, lines):
            handle(message["src"], message["body"])
    if due <= time.monotonic():
        due += INTERVAL
        for peer, value in queue:
            send(peer, type="gossip", message=value)
