#!/usr/bin/env python3
"""A `kafka` node for a cluster of one, which deadlocks at the send with the number in its argument.

From then on it answers only polls, which need no lock.
"""
import json
import sys

logs = {}
sends = 0

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    sends += body["type"] == "send"
    if sends >= int(sys.argv[1]) and body["type"] != "poll":
        continue

    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "send":
        log = logs.setdefault(body["key"], [])
        reply["offset"] = len(log)
        log.append([len(log), body["msg"]])
    elif body["type"] == "poll":
        reply["msgs"] = {key: logs.get(key, [])[offset:] for key, offset in body["offsets"].items()}
    elif body["type"] == "list_committed_offsets":
        reply["offsets"] = {}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
