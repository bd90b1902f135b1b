#!/usr/bin/env python3
"""A correct `lin-kv` node that passes requests on to the service of that name.

Usage: grudging.py STRIDE DELAY. It serves one request in STRIDE, and refuses the others. A negative
STRIDE refuses one request in that many instead. It waits for DELAY seconds before it serves a
request.
"""
import json
import sys
import time

stride, delay = int(sys.argv[1]), float(sys.argv[2])
pending = {}
requests = 0

for line in sys.stdin:
    message = json.loads(line)
    node, dest, body = message["dest"], message["src"], message["body"]

    if body["type"] == "init":
        body = {"type": "init_ok", "in_reply_to": body["msg_id"]}
    elif dest == "lin-kv":
        dest, body["in_reply_to"] = pending.pop(body["in_reply_to"])
    else:
        requests += 1
        if (requests % stride == 0) == (stride > 0):
            time.sleep(delay)
            pending[requests] = dest, body["msg_id"]
            dest, body["msg_id"] = "lin-kv", requests
        else:
            body = {"type": "error", "code": 11, "in_reply_to": body["msg_id"]}

    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)
