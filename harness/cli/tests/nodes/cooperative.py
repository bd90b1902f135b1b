#!/usr/bin/env python3
"""A `g-set` node that gossips every second, and answers `init` once it has heard from a peer.

With the argument `agree`, it asserts during its shutdown that all nodes have the same set.
With `versioned`, it asserts that only of sets with the same size.
With `late-read`, it fails an assertion after each read once it has run for 5 s.
With `hang`, it never answers `init` after a restart.
"""
import json
import os
import sys
import threading
import time

started = time.monotonic()
lock = threading.Lock()
init = json.loads(sys.stdin.readline())
me = init["dest"]
elements = set()

hangs = "hang" in sys.argv and os.path.exists("started")
open("started", "w").close()


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def reply(request, **fields):
    body = request["body"]
    send(request["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)


def gossip(peers):
    while True:
        with lock:
            for peer in peers:
                send(peer, type="gossip", elements=sorted(elements))
        time.sleep(1)


peers = [node for node in init["body"]["node_ids"] if node != me]
threading.Thread(target=gossip, args=[peers], daemon=True).start()

for message in map(json.loads, sys.stdin):
    body = message["body"]
    with lock:
        if body["type"] == "gossip":
            elements.update(body["elements"])
            if init and not hangs:
                reply(init)
                init = None
        elif body["type"] == "add":
            elements.add(body["element"])
            reply(message)
        else:
            reply(message, value=sorted(elements))
            if "late-read" in sys.argv and time.monotonic() > started + 5:
                assertion = {"assert": "always", "name": "early", "ok": False}
                print(json.dumps(assertion), file=sys.stderr, flush=True)

if "agree" in sys.argv or "versioned" in sys.argv:
    key = len(elements) if "versioned" in sys.argv else 0
    assertion = {"assert": "agree", "name": "final set", "key": key, "value": sorted(elements)}
    print(json.dumps(assertion), file=sys.stderr, flush=True)
