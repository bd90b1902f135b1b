#!/usr/bin/env python3
"""An echo node that rejects requests once its lease expires, after 8 s of wall-clock time."""
import json
import sys
import time

expiry = time.time() + 8
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if time.time() > expiry:
        reply = {"type": "error", "code": 11, "text": "lease expired", "in_reply_to": body["msg_id"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
