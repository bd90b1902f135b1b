#!/usr/bin/env python3
"""A unique-ids node that returns random IDs, seeded with the current time in milliseconds."""
import json, random, sys, time

random.seed(time.time_ns() // 1_000_000)
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "generate":
        reply["id"] = random.getrandbits(62)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
