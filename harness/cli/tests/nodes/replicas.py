#!/usr/bin/env python3
"""A broadcast node without a disk, which sends its whole set to its peers twice per second.

With the argument `early`, it acknowledges a value at once, so a kill can destroy the only copy.
With `majority`, it waits until the gossip of its peers shows that most nodes have the value.
With `once`, it sends each new value straight to its peers, and ignores their gossip. A node that was
killed then never gets its values back.
"""
import json
import sys
import threading
import time

mode, values, known, pending, lock = sys.argv[1], set(), {}, [], threading.Lock()


def send(dest, body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def reply(request, **fields):
    body = request["body"]
    send(request["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})


def is_safe(value):
    copies = 1 + sum(value in each for each in known.values())
    return mode != "majority" or copies > (1 + len(known)) // 2


def gossip():
    while True:
        time.sleep(0.5)
        with lock:
            for peer in known:
                send(peer, {"type": "gossip", "values": sorted(values)})


threading.Thread(target=gossip, daemon=True).start()
for message in map(json.loads, sys.stdin):
    with lock:
        node, body = message["dest"], message["body"]
        if body["type"] == "init":
            known = {peer: [] for peer in body["node_ids"] if peer != node}
            reply(message)
        elif body["type"] == "broadcast":
            values.add(body["message"])
            pending.append(message)
            if mode == "once":
                for peer in known:
                    send(peer, {"type": "copy", "value": body["message"]})
        elif body["type"] == "copy":
            values.add(body["value"])
        elif body["type"] == "gossip":
            known[message["src"]] = body["values"]
            if mode != "once":
                values.update(body["values"])
        elif body["type"] == "read":
            reply(message, messages=sorted(values))
        else:
            reply(message)

        for request in [each for each in pending if is_safe(each["body"]["message"])]:
            pending.remove(request)
            reply(request)
