#!/usr/bin/env python3
"""An echo node that polls for the first file of the run, which its child creates."""

import json
import os
import sys

if os.fork() == 0:
    os.mkdir("first")
    os._exit(0)

while True:
    os.sched_yield()
    try:
        found = os.lstat("first")
        break
    except FileNotFoundError:
        pass
assert os.path.samestat(found, os.fstat(os.open("first", os.O_RDONLY)))

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"))
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
