#!/usr/bin/env python3
"""A broadcast node with a choice of designs and encodings: designs.py DESIGN ENCODING

  retry    forwards at once, and resends on a timer until the values are acknowledged
  backoff  like retry, but waits longer after each attempt
  batch    like retry, but sends only on the timer
  hub      like batch, but sends through n0
  sync     sends all values on the timer
  pull     tells its neighbors what it has, and they reply with the rest
  hybrid   forwards each value once as a plain number, and repairs as sync does

The node saves nothing, so only the last three designs get their values back after a restart.
"""
import itertools
import json
import os
import select
import sys
import time

TICK = 0.4
ENCODINGS = {
    "list": (list, list),
    "keys": (lambda items: {item: {} for item in items}, lambda data: map(int, data)),
    "ranges": (
        lambda items: list(
            zip((i for i in items if i - 1 not in items), (i for i in items if i + 1 not in items))
        ),
        lambda data: [i for first, last in data for i in range(first, last + 1)],
    ),
    "text": (lambda items: ",".join(map(str, items)), lambda data: json.loads(f"[{data}]")),
    "deltas": (lambda items: [b - a for a, b in zip([0] + items, items)], itertools.accumulate),
    "bitmap": (
        lambda items: hex(sum(1 << item for item in items)),
        lambda data: [i for i in range(4 * len(data)) if int(data, 16) >> i & 1],
    ),
}

design = sys.argv[1]
encode, decode = ENCODINGS[sys.argv[2]]
me = None
values = set()
# For each neighbor, the number of ticks for which each value has been unacknowledged.
queues = {}


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def learn(value, source):
    if value in values:
        return
    values.add(value)
    for peer in sorted(queues.keys() - {source}):
        queues[peer][value] = 0
        if design == "hybrid":
            send(peer, type="push", value=value)
        elif design in ("retry", "backoff"):
            send(peer, type="gossip", values=encode([value]))


def tick():
    for peer, queue in queues.items():
        due = [value for value, age in queue.items() if design != "backoff" or age & (age - 1) == 0]
        for value in queue:
            queue[value] += 1
        if design == "pull":
            send(peer, type="pull", have=encode(sorted(values)))
        elif design in ("sync", "hybrid"):
            send(peer, type="sync", values=encode(sorted(values)))
        elif due:
            send(peer, type="gossip", values=encode(sorted(due)))


def handle(source, body):
    kind = body["type"]
    if kind == "topology":
        peers = body["topology"][me]
        if design == "hub":
            peers = sorted(body["topology"])[1:] if me == "n0" else ["n0"]
        queues.update({peer: {} for peer in peers})
    elif kind == "broadcast":
        learn(body["message"], source)
    elif kind == "push":
        learn(body["value"], source)
    elif kind == "pull":
        send(source, type="sync", values=encode(sorted(values - set(decode(body["have"])))))
    elif kind == "ack":
        for value in decode(body["values"]):
            queues.get(source, {}).pop(value, None)
    elif kind in ("gossip", "sync"):
        for value in decode(body["values"]):
            learn(value, source)
        if kind == "gossip":
            send(source, type="ack", values=body["values"])

    if "msg_id" in body:
        result = {"messages": sorted(values)} if kind == "read" else {}
        send(source, type=kind + "_ok", in_reply_to=body["msg_id"], **result)


pending = b""
next_tick = time.monotonic() + TICK
while True:
    if select.select([0], [], [], max(0, next_tick - time.monotonic()))[0]:
        data = os.read(0, 1 << 16)
        if not data:
            break
        *lines, pending = (pending + data).split(b"\n")
        for message in map(json.loads, lines):
            me = message["dest"]
            handle(message["src"], message["body"])
    if time.monotonic() >= next_tick:
        tick()
        next_tick = time.monotonic() + TICK
