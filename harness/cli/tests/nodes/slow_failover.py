#!/usr/bin/env python3
"""Echoes only while it hears the heartbeats of n0, or has given up on n0 after five seconds."""

import json
import sys
import threading
import time

HEARTBEAT, SUSPICION, FAILOVER = 0.1, 0.3, 5


def send(dest, **body):
    sys.stdout.write(json.dumps({"src": me, "dest": dest, "body": body}) + "\n")
    sys.stdout.flush()


def beat(peers):
    while True:
        for peer in peers:
            send(peer, type="heartbeat")
        time.sleep(HEARTBEAT)


last_heard = time.monotonic()
for line in sys.stdin:
    message = json.loads(line)
    sender, body, me = message["src"], message["body"], message["dest"]
    if body["type"] == "init":
        send(sender, type="init_ok", in_reply_to=body["msg_id"])
        if me == "n0":
            threading.Thread(target=beat, args=[body["node_ids"][1:]], daemon=True).start()
    elif body["type"] == "heartbeat":
        last_heard = time.monotonic()
    elif me != "n0" and SUSPICION < time.monotonic() - last_heard < FAILOVER:
        send(sender, type="error", code=11, in_reply_to=body["msg_id"])
    else:
        send(sender, type="echo_ok", echo=body["echo"], in_reply_to=body["msg_id"])
