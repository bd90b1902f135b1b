#!/usr/bin/env python3
"""A node that answers with the request's `reply` field, after `delay` seconds."""
import json, sys, time

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    time.sleep(body.get("delay", 0))
    reply = body.get("reply", {"type": body["type"] + "_ok"})
    reply["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
