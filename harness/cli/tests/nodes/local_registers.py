#!/usr/bin/env python3
"""Registers in memory, which a node neither replicates nor stores."""
import json, sys

values = {}
for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "write":
        values[body["key"]] = body["value"]
    elif body["type"] == "read" and body["key"] in values:
        reply["value"] = values[body["key"]]
    elif body["type"] == "read":
        reply.update(type="error", code=20)
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": reply}), flush=True)
