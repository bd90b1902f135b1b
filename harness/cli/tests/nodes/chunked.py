#!/usr/bin/env python3
"""An echo node that writes each reply to stderr and stdout in chunks of the given size."""
import json, os, sys

size = int(sys.argv[1])
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body["msg_id"])
    reply = json.dumps({"src": message["dest"], "dest": message["src"], "body": body}).encode() + b"\n"
    for descriptor in (2, 1):
        for start in range(0, len(reply), size):
            os.write(descriptor, reply[start : start + size])
