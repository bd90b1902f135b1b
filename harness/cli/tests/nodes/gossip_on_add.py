#!/usr/bin/env python3
"""A g-set that sends its whole state after each add, and never otherwise.

A later add would repair the gossip that a partition dropped. With the argument `pull`, each read
also asks the other nodes for their state, but does not wait for it.
"""
import json
import sys

elements, peers = set(), []


def send(source, dest, **body):
    print(json.dumps({"src": source, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    request = json.loads(line)
    node, sender, body = request["dest"], request["src"], request["body"]
    if body["type"] == "init":
        peers = [peer for peer in body["node_ids"] if peer != node]
        send(node, sender, type="init_ok", in_reply_to=body["msg_id"])
    elif body["type"] == "add":
        elements.add(body["element"])
        for peer in peers:
            send(node, peer, type="state", elements=sorted(elements))
        send(node, sender, type="add_ok", in_reply_to=body["msg_id"])
    elif body["type"] == "read":
        send(node, sender, type="read_ok", in_reply_to=body["msg_id"], value=sorted(elements))
        for peer in peers if "pull" in sys.argv else []:
            send(node, peer, type="pull")
    elif body["type"] == "pull":
        send(node, sender, type="state", elements=sorted(elements))
    elif body["type"] == "state":
        elements.update(body["elements"])
