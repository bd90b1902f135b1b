#!/usr/bin/env python3
"""A register on n0, which forgets its last write when n1 grants a vote among many refusals.

While there are votes, it answers a read at the next one. It creates a directory at two others.
"""
import json, os, sys, threading, time

me, values, readers = os.environ["SWELKIE_NODE"], [], []
started = time.monotonic()


def send(dest, **body):
    os.write(1, (json.dumps({"src": me, "dest": dest, "body": body}) + "\n").encode())


def vote():
    for number in range(260):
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
    elif body["type"] == "vote":
        if body["number"] in (230, 240):
            os.mkdir(str(body["number"]))
        while readers:
            reader, reply = readers.pop()
            send(reader, value=values[-1] if values else None, **reply)
    elif body["type"] == "write":
        values.append(body["value"])
        send("n1", type="copy", key=body["key"])
    elif body["type"] == "read" and me == "n0" and time.monotonic() - started < 2.55:
        readers.append((message["src"], reply))
        continue
    elif body["type"] == "read":
        reply["value"] = values[-1] if values else None
    if "msg_id" in body:
        send(message["src"], **reply)
