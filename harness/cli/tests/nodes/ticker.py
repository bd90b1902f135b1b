#!/usr/bin/env python3
"""Sends the oldest unsent value of its clients to all peers, at the interval in ms in its argument."""
import json, os, select, sys, time

interval = int(sys.argv[1]) / 1000
values, unsent, peers, buffer = set(), [], [], b""
due = time.monotonic() + interval

def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

while True:
    if not select.select([0], [], [], max(0, due - time.monotonic()))[0]:
        for peer in peers:
            send(peer, type="gossip", values=unsent[:1])
        unsent, due = unsent[1:], due + interval
        continue
    *lines, buffer = (buffer + (os.read(0, 65536) or sys.exit())).split(b"\n")
    for message in map(json.loads, lines):
        me, body = message["dest"], message["body"]
        values.update(body.get("values", []))
        if body["type"] == "topology":
            peers = body["topology"][me]
        if body["type"] == "broadcast":
            values.add(body["message"])
            unsent.append(body["message"])
        if "msg_id" in body:
            read = {"messages": list(values)} if body["type"] == "read" else {}
            send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **read)
