#!/usr/bin/env python3
"""A broadcast node for a cluster of one, which omits its first value from its tenth read."""
import json
import sys

values = []
reads = 0
for line in sys.stdin:
    message = json.loads(line)
    request = message["body"]
    reply = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
    if request["type"] == "broadcast":
        values.append(request["message"])
    elif request["type"] == "read":
        reads += 1
        reply["messages"] = values[1:] if reads == 10 else values
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
