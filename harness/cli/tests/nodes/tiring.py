#!/usr/bin/env python3
"""A broadcast node with a flaw that a short test does not reveal.

Usage: tiring.py FLAW. With `lose`, it keeps the values from 50 on to itself. With `crash`, it exits
when it gets one of them. With `slow`, it is correct, but waits before it accepts a value. With
`mute`, it ignores every odd value.
"""
import json
import sys
import time

flaw = sys.argv[1]
values = set()
peers = []

for line in sys.stdin:
    message = json.loads(line)
    node, body = message["dest"], message["body"]
    reply = {"type": body["type"] + "_ok"}

    if body["type"] == "init":
        peers = [peer for peer in body["node_ids"] if peer != node]
    elif body["type"] == "gossip":
        values.add(body["message"])
        continue
    elif body["type"] == "read":
        reply["messages"] = list(values)
    elif body["type"] == "broadcast":
        value = body["message"]
        if flaw == "crash" and value >= 50:
            sys.exit(1)
        if flaw == "mute" and value % 2 == 1:
            continue
        if flaw == "slow":
            time.sleep(0.25)
        values.add(value)
        if flaw != "lose" or value < 50:
            for peer in peers:
                gossip = {"type": "gossip", "message": value}
                print(json.dumps({"src": node, "dest": peer, "body": gossip}))

    reply["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": node, "dest": message["src"], "body": reply}), flush=True)
