#!/usr/bin/env python3
"""A broadcast node that resends each value after one second.

Receivers do not deduplicate, so their reads return each value twice.
"""
import json
import sys
import threading

node_id = None
peers = []
messages = []


def send(dest, body):
    sys.stdout.write(json.dumps({"src": node_id, "dest": dest, "body": body}) + "\n")
    sys.stdout.flush()


def replicate(message):
    for peer in peers:
        send(peer, {"type": "replicate", "message": message})


for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    if body["type"] == "init":
        node_id = body["node_id"]
        peers = [node for node in body["node_ids"] if node != node_id]
    elif body["type"] == "read":
        reply["messages"] = messages
    elif body["type"] == "replicate":
        messages.append(body["message"])
        continue
    elif body["type"] == "broadcast":
        messages.append(body["message"])
        replicate(body["message"])
        threading.Timer(1, replicate, [body["message"]]).start()
    send(request["src"], reply)
