#!/usr/bin/env python3
"""A g-set on one node. With the argument `early`, it acknowledges an element before storing it."""
import json
import os
import sys

early = sys.argv[1:] == ["early"]
elements = [json.loads(line) for line in open("log")] if os.path.exists("log") else []
log = open("log", "ab", buffering=0)


def store(element):
    os.write(2, b"storing %d\n" % element)
    elements.append(element)
    log.write(b"%d\n" % element)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "read":
        reply["value"] = elements
    if body["type"] == "add" and not early:
        store(body["element"])
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
    if body["type"] == "add" and early:
        store(body["element"])
