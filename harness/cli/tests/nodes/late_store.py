#!/usr/bin/env python3
"""A g-set for one node that stores an element directly after acknowledging it.

With the argument `dup`, it writes to a duplicate of stdout, as some runtimes do.
"""
import json
import os
import sys

stdout = os.dup(1) if "dup" in sys.argv else 1
log = open("log", "ab", buffering=0)
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "read":
        reply["value"] = [int(element) for element in open("log")]
    reply = {"src": message["dest"], "dest": message["src"], "body": reply}
    os.write(stdout, json.dumps(reply).encode() + b"\n")
    if body["type"] == "add":
        log.write(b"%d\n" % body["element"])
