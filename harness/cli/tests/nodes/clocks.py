#!/usr/bin/env python3
"""A node that logs its wall clock and its monotonic clock after each sleep of one second."""
import json
import sys
import time

message = json.loads(input())
reply = {"type": "init_ok", "in_reply_to": message["body"]["msg_id"]}
print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
while True:
    print(time.time(), time.monotonic(), file=sys.stderr, flush=True)
    time.sleep(1)
