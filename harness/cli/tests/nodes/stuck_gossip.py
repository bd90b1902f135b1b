#!/usr/bin/env python3
"""A broadcast node that sends its whole set. The argument selects why values get stuck.

- `no-timer` looks at the clock only after it has handled a message.
- `slow-timer` gossips to the next node of a ring every 5 s.
- `no-timer-ring` combines these two flaws.
- `leader` sends everything through n0.
- `leftovers` starts with values that nobody has sent.
"""

import json
import os
import select
import sys
import time

flaw = sys.argv[1]
values = set(range(1000, 1020)) if flaw == "leftovers" else set()
is_ring = flaw in ("slow-timer", "no-timer-ring")
interval = 0.5 if flaw == "leader" else 5
node = None
peers = []


def send(dest, body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def handle(message):
    global node, peers
    body = message["body"]
    if body["type"] == "gossip":
        values.update(body["values"])
        return

    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        node = body["node_id"]
        index = body["node_ids"].index(node)
        peers = body["node_ids"][index + 1 :] + body["node_ids"][:index]
        if is_ring:
            peers = peers[:1]
        elif flaw == "leader" and node != "n0":
            peers = ["n0"]
    elif body["type"] == "broadcast":
        values.add(body["message"])
    elif body["type"] == "read":
        reply["messages"] = sorted(values)
    send(message["src"], reply)


due = time.monotonic() + interval
partial_line = b""
while True:
    timeout = None if flaw.startswith("no-timer") else max(0, due - time.monotonic())
    if select.select([0], [], [], timeout)[0]:
        data = os.read(0, 65536)
        if not data:
            break
        *lines, partial_line = (partial_line + data).split(b"\n")
        for line in lines:
            handle(json.loads(line))

    if time.monotonic() >= due:
        due = time.monotonic() + interval
        for peer in peers:
            send(peer, {"type": "gossip", "values": sorted(values)})
