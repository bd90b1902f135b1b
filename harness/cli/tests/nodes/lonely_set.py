#!/usr/bin/env python3
"""A g-set that never replicates, and that sends one datagram to an outside address.

  keep   returns the elements that it has acknowledged
  drop   returns no elements
  exit   returns no elements, and n0 exits once it has acknowledged one
"""
import contextlib
import json
import socket
import sys

MODE = sys.argv[1]

with contextlib.suppress(OSError):
    socket.socket(socket.AF_INET, socket.SOCK_DGRAM).sendto(b"up:1|c", ("203.0.113.7", 8125))

elements = []
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        elements.append(body["element"])
    elif body["type"] == "read":
        reply["value"] = elements if MODE == "keep" else []
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)

    if MODE == "exit" and message["dest"] == "n0" and elements:
        sys.exit(1)
