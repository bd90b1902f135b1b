#!/usr/bin/env python3
"""A correct counter or set. A read asks all peers, and asks again every 20 ms until all have answered."""
import itertools
import json
import os
import select
import sys
import time

WORKLOAD = sys.argv[1]
RETRY_SECONDS = 0.02
added = {}  # The deltas or elements that each node has accepted.
reads = {}  # Each unanswered read and the peers that it waits for, by the id of its questions.


def send(dest, body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def reply(request, **fields):
    body = request["body"]
    send(request["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})


def handle(message):
    global node_id, peers
    body = message["body"]
    if body["type"] == "init":
        node_id = body["node_id"]
        peers = [peer for peer in body["node_ids"] if peer != node_id]
        added[node_id] = []
        reply(message)
    elif body["type"] == "add":
        added[node_id].append(body.get("delta", body.get("element")))
        reply(message)
    elif body["type"] == "read":
        reads[next(ids)] = (message, set(peers))
    elif body["type"] == "get":
        reply(message, added=added[node_id])
    elif body["type"] == "get_ok" and body["in_reply_to"] in reads:
        added[message["src"]] = max(body["added"], added.get(message["src"], []), key=len)
        request, missing = reads[body["in_reply_to"]]
        missing.discard(message["src"])
        if not missing:
            del reads[body["in_reply_to"]]
            values = sum(added.values(), [])
            reply(request, value=values if WORKLOAD == "g-set" else sum(values))


ids = itertools.count()
partial_line = b""
next_retry = 0
while True:
    wait = next_retry - time.monotonic()
    if wait <= 0:
        # The clients of older reads have timed out.
        for msg_id in list(reads)[-2:]:
            for peer in peers:
                send(peer, {"type": "get", "msg_id": msg_id})
        next_retry = time.monotonic() + RETRY_SECONDS
    elif select.select([0], [], [], wait)[0]:
        data = os.read(0, 1 << 16)
        if not data:
            break
        *lines, partial_line = (partial_line + data).split(b"\n")
        for line in lines:
            handle(json.loads(line))
