#!/usr/bin/env python3
"""Forwards a new value to each other neighbor with the probability in its argument."""
import json, random, sys

share, values = float(sys.argv[1]), set()

def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

for line in sys.stdin:
    message = json.loads(line)
    me, src, body = message["dest"], message["src"], message["body"]
    if body["type"] == "topology":
        neighbors = body["topology"][me]
    if body["type"] == "broadcast" and body["message"] not in values:
        values.add(body["message"])
        for neighbor in neighbors:
            if neighbor != src and random.random() < share:
                send(neighbor, type="broadcast", message=body["message"])
    if "msg_id" in body:
        read = {"messages": list(values)} if body["type"] == "read" else {}
        send(src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **read)
