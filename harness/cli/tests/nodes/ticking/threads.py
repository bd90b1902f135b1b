#!/usr/bin/env python3
"""An echo node that sends its current time and a random number to a random peer every 100 ms."""
import json
import random
import sys
import threading
import time

lock = threading.Lock()
node_id, peers = None, []


def send(dest, body):
    with lock:
        print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def tick():
    while True:
        time.sleep(0.1)
        send(random.choice(peers), {"type": "tick", "time": time.time(), "random": random.random()})


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        node_id, peers = body["node_id"], body["node_ids"]
        threading.Thread(target=tick, daemon=True).start()
    if "msg_id" in body:
        reply = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        send(message["src"], reply)
