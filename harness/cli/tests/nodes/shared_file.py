#!/usr/bin/env python3
"""An echo node that writes to the file that its argument names, which its peers also use."""

import json
import os
import sys

# Like SQLite, check that the path still leads to the file that was opened.
with open(sys.argv[1], "a") as file:
    opened = os.fstat(file.fileno())
    file.write("data")
assert os.path.samestat(opened, os.stat(sys.argv[1]))

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    body.update(type=body["type"] + "_ok", in_reply_to=body.pop("msg_id"))
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
