#!/usr/bin/env python3
"""A broadcast or g-set node that keeps its values in memory and never sends them to its peers.

It is correct in a cluster of one, until it is killed.
"""
import json
import sys

values, field = [], "value"
for line in sys.stdin:
    msg = json.loads(line)
    body = msg["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        values.append(body["element"])
    elif body["type"] == "topology":
        field = "messages"  # Only the broadcast workload sends a topology.
    elif body["type"] == "broadcast":
        values.append(body["message"])
    elif body["type"] == "read":
        reply[field] = values
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
