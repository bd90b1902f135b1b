#!/usr/bin/env python3
"""A correct broadcast node that is slow in a way that its replies do not show. Arguments:

  boot SECONDS     take this long to start after a restart
  warm SECONDS     refuse reads for this long after a restart
  refuse SECONDS   let n2 refuse reads for this long after any gossip
  defer SECONDS    let n2 return a value only this long after it first got it
  dawdle SECONDS   let n2 take this long for each read
"""
import json
import os
import sys
import time

mode, seconds = sys.argv[1], float(sys.argv[2])
values = set()
ready_at = 0.0
visible_at = {}
if os.path.exists("values"):
    time.sleep(seconds if mode == "boot" else 0)
    ready_at = time.monotonic() + (seconds if mode == "warm" else 0)
    values.update(map(int, open("values")))
log = open("values", "a", buffering=1)


def send(dest: str, **body: object) -> None:
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    kind = body["type"]
    reply = {"type": f"{kind}_ok"}
    if kind == "init":
        me = body["node_id"]
        peers = [node for node in body["node_ids"] if node != me]
        for peer in peers if values else []:
            send(peer, type="sync")
    elif kind == "sync":
        send(message["src"], type="gossip", messages=sorted(values))
    elif kind == "broadcast":
        values.add(body["message"])
        print(body["message"], file=log)
        for peer in peers:
            send(peer, type="gossip", messages=sorted(values))
    elif kind == "gossip":
        values.update(body["messages"])
        print(*body["messages"], sep="\n", file=log)
        if mode == "refuse" and me == "n2":
            ready_at = time.monotonic() + seconds
        if mode == "defer" and me == "n2":
            visible_at = dict.fromkeys(body["messages"], time.monotonic() + seconds) | visible_at
    elif kind == "read" and time.monotonic() < ready_at:
        reply = {"type": "error", "code": 11}
    elif kind == "read":
        reply["messages"] = sorted(each for each in values if visible_at.get(each, 0) <= time.monotonic())
        time.sleep(seconds if mode == "dawdle" and me == "n2" else 0)
    if "msg_id" in body:
        send(message["src"], in_reply_to=body["msg_id"], **reply)
