#!/usr/bin/env python3
"""A counter for one client per node, which keeps its sum in lin-kv and never talks to its peers.

With the argument `reset`, it has a bug: `init` sets the sum to 0, also after a restart.
"""

import itertools
import json
import sys

msg_ids = itertools.count(1)


def send(src, dest, **body):
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def call(me, **body):
    send(me, "lin-kv", msg_id=next(msg_ids), key="sum", **body)
    return json.loads(sys.stdin.readline())["body"]


def read(me):
    return call(me, type="read").get("value", 0)


def add(me, delta):
    while True:
        old = read(me)
        change = {"from": old, "to": old + delta, "create_if_not_exists": True}
        if call(me, type="cas", **change)["type"] == "cas_ok":
            return


while line := sys.stdin.readline():
    request = json.loads(line)
    me, body = request["dest"], request["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init" and "reset" in sys.argv:
        call(me, type="write", value=0)
    elif body["type"] == "add":
        add(me, body["delta"])
    elif body["type"] == "read":
        reply["value"] = read(me)
    send(me, request["src"], **reply)
