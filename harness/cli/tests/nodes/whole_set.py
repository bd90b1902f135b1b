#!/usr/bin/env python3
"""A broadcast node that sends its whole set to its peers whenever a client adds a value.

With the argument `once`, it acknowledges the value at once and never sends the set again, so that
a lost value arrives only along with the next one. With `latest`, it sends only the new value, so a
lost value never arrives. With `majority` or `all`, it resends the set until each peer has it, and
acknowledges the value once that many nodes have it.

With the second argument `cold`, it refuses the first value that a client adds.
"""
import json
import os
import select
import sys

mode, values, known, pending, buffer = sys.argv[1], set(), {}, [], b""
is_cold = "cold" in sys.argv


def send(dest, body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def reply(request, **fields):
    body = request["body"]
    send(request["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})


def lagging_peers():
    return [peer for peer in known if values - known[peer]]


def share(shared):
    for peer in lagging_peers():
        send(peer, {"type": "share", "msg_id": 1, "values": sorted(shared)})


def is_replicated(value):
    copies, nodes = 1 + sum(value in each for each in known.values()), 1 + len(known)
    return copies >= {"majority": nodes // 2 + 1, "all": nodes}.get(mode, 1)


while True:
    must_resend = mode in ("majority", "all") and lagging_peers()
    if not select.select([0], [], [], 0.2 if must_resend else None)[0]:
        share(values)
        continue
    if not (data := os.read(0, 65536)):
        break

    *lines, buffer = (buffer + data).split(b"\n")
    for message in map(json.loads, lines):
        node, body = message["dest"], message["body"]
        if body["type"] == "init":
            known = {peer: set() for peer in body["node_ids"] if peer != node}
            reply(message)
        elif body["type"] == "broadcast" and is_cold:
            is_cold = False
            reply(message, type="error", code=11)
        elif body["type"] == "broadcast":
            values.add(body["message"])
            pending.append(message)
            share([body["message"]] if mode == "latest" else values)
        elif body["type"] == "share":
            values.update(body["values"])
            reply(message, values=body["values"])
        elif body["type"] == "share_ok":
            known[message["src"]].update(body["values"])
        elif body["type"] == "read":
            reply(message, messages=sorted(values))
        else:
            reply(message)

    for request in [each for each in pending if is_replicated(each["body"]["message"])]:
        pending.remove(request)
        reply(request)
