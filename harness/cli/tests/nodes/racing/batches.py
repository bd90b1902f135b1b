#!/usr/bin/env python3
"""A broadcast server whose timer sends new values to all other nodes. It never resends them.

The optional argument names a mistake: `clears` empties the queue after sending a copy of it, and
`reads-chunks` expects one message from each read of stdin.
"""

import json
import os
import sys
import threading
import time

mistake = sys.argv[1] if len(sys.argv) > 1 else None
state_lock, stdout_lock = threading.Lock(), threading.Lock()
values, queue = set(), []


def send(src, dest, body):
    with stdout_lock:
        os.write(1, json.dumps({"src": src, "dest": dest, "body": body}).encode() + b"\n")


def send_batches(node, peers):
    while True:
        time.sleep(0.5)
        with state_lock:
            batch = list(queue)
        for peer in peers if batch else []:
            send(node, peer, {"type": "gossip", "values": batch})
        with state_lock:
            del queue[: None if mistake == "clears" else len(batch)]


chunks = iter(lambda: os.read(0, 65536), b"")
for text in chunks if mistake == "reads-chunks" else sys.stdin:
    message = json.loads(text)
    node, body = message["dest"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    with state_lock:
        if body["type"] == "init":
            peers = [peer for peer in body["node_ids"] if peer != node]
            threading.Thread(target=send_batches, args=(node, peers), daemon=True).start()
        elif body["type"] == "broadcast":
            values.add(body["message"])
            queue.append(body["message"])
        elif body["type"] == "gossip":
            values.update(body["values"])
        elif body["type"] == "read":
            reply["messages"] = list(values)
    if "msg_id" in body:
        send(node, message["src"], reply)
