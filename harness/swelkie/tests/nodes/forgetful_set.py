#!/usr/bin/env python3
"""A single-node g-set that keeps its elements in memory, and is correct until it is killed."""
import json
import sys

elements = []
for line in sys.stdin:
    msg = json.loads(line)
    body = msg["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        elements.append(body["element"])
    elif body["type"] == "read":
        reply["value"] = elements
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
