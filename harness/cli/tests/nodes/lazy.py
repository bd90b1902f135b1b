#!/usr/bin/env python3
"""A broadcast node that asks its peers for their values every two seconds.

With the first argument `1`, it is broken: it sends each odd value at once, and never asks.
"""
import json
import sys
import threading
import time

is_broken = sys.argv[1] == "1"
values = set()
peers = []
lock = threading.Lock()


def send(dest, **body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def pull():
    while not is_broken:
        time.sleep(2)
        with lock:
            for peer in peers:
                send(peer, type="pull")


threading.Thread(target=pull, daemon=True).start()

for line in sys.stdin:
    message = json.loads(line)
    node, sender, body = message["dest"], message["src"], message["body"]
    reply = {}

    with lock:
        if body["type"] == "init":
            peers = [peer for peer in body["node_ids"] if peer != node]
        elif body["type"] == "pull":
            send(sender, type="push", messages=list(values))
        elif body["type"] == "push":
            values.update(body["messages"])
        elif body["type"] == "read":
            reply["messages"] = list(values)
        elif body["type"] == "broadcast":
            values.add(body["message"])
            if is_broken and body["message"] % 2:
                for peer in peers:
                    send(peer, type="push", messages=[body["message"]])

        if "msg_id" in body:
            send(sender, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **reply)
