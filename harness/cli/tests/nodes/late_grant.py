#!/usr/bin/env python3
"""A register on n0, which forgets its last write when n1 grants a vote among many refusals."""
import json, os, sys, threading, time

me, values = os.environ["SWELKIE_NODE"], []


def send(dest, **body):
    os.write(1, (json.dumps({"src": me, "dest": dest, "body": body}) + "\n").encode())


def vote():
    for number in range(250):
        time.sleep(0.01)
        send("n0", type="vote", number=number, granted=int(number == 90))


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    if body["type"] == "init" and me == "n1":
        threading.Thread(target=vote, daemon=True).start()
    elif body["type"] == "vote" and body["granted"]:
        del values[1:]
    elif body["type"] == "write":
        values.append(body["value"])
    elif body["type"] == "read":
        reply["value"] = values[-1] if values else None
    if "msg_id" in body:
        send(message["src"], **reply)
