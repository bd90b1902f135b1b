#!/usr/bin/env python3
"""A correct generator of timestamp IDs, which waits if its clock has stepped back.

With the argument `reject`, it answers with error 11 instead of waiting.
"""
import json
import sys
import time

last = 0
for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "generate":
        if time.time_ns() <= last and "reject" in sys.argv:
            reply.update(type="error", code=11)
        else:
            while time.time_ns() <= last:
                time.sleep((last - time.time_ns()) / 1e9 + 0.001)
            last = time.time_ns()
            reply["id"] = f"{request['dest']}-{last}"
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": reply}), flush=True)
