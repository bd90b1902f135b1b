#!/usr/bin/env python3
"""A broadcast node that sends all its values every 500 ms: sluggish.py DESIGN MILLISECONDS

  late   shows gossip only after that time, and answers reads meanwhile
  store  is busy for that time, logs "storing", and only then stores the gossip
"""
import json
import os
import select
import sys
import time

design, delay = sys.argv[1], int(sys.argv[2]) / 1000
file = open("values", "a+", buffering=1)
file.seek(0)
visible_from = {int(line): 0.0 for line in file}
peers, tick, rest = [], time.monotonic() + 0.5, b""


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def visible():
    return [value for value, due in visible_from.items() if due <= time.monotonic()]


def learn(values, wait=0.0):
    for value in values:
        visible_from[value] = time.monotonic() + wait
        print(value, file=file)


while True:
    if time.monotonic() >= tick:
        tick += 0.5
        for peer in peers:
            send(peer, type="gossip", values=visible())
    if not select.select([0], [], [], max(0, tick - time.monotonic()) + 1e-6)[0]:
        continue
    data = os.read(0, 1 << 16)
    if not data:
        break
    *lines, rest = (rest + data).split(b"\n")
    for message in map(json.loads, lines):
        body, reply = message["body"], {}
        if body["type"] == "gossip":
            new = [value for value in body["values"] if value not in visible_from]
            if new and design == "store":
                time.sleep(delay)
                print("storing", file=sys.stderr, flush=True)
            learn(new, delay if design == "late" else 0)
            continue
        if body["type"] == "init":
            me = body["node_id"]
            peers = [peer for peer in body["node_ids"] if peer != me]
        elif body["type"] == "broadcast":
            learn([body["message"]])
        elif body["type"] == "read":
            reply = {"messages": visible()}
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **reply)
