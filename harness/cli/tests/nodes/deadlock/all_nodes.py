#!/usr/bin/env python3
"""A g-set in which every node fails to release the lock for adds after its second add."""
import itertools, json, sys, threading

lock, stdout_lock = threading.Lock(), threading.Lock()
adds = itertools.count(1)
elements, peers = [], []


def send(src, dest, body):
    with stdout_lock:
        print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def handle(message):
    node, body = message["dest"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "read":
        reply["value"] = list(elements)
    if body["type"] == "add":
        lock.acquire()
        elements.append(body["element"])
        for peer in peers:
            send(node, peer, {"type": "replicate", "element": body["element"]})
        if next(adds) != 2:
            lock.release()
    send(node, message["src"], reply)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        peers = [peer for peer in body["node_ids"] if peer != body["node_id"]]
    if body["type"] == "replicate":
        elements.append(body["element"])
    else:
        threading.Thread(target=handle, args=[message], daemon=True).start()
