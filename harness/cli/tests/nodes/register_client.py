#!/usr/bin/env python3
"""A client that writes and reads a register on random nodes, without ever sleeping."""
import itertools, json, random, sys

msg_ids = itertools.count(1)

class FinalPhase(Exception):
    pass

def receive():
    line = sys.stdin.readline()
    return json.loads(line) if line else sys.exit()

def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

def acknowledge(message):
    body = message["body"]
    send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"])

def rpc(node, **body):
    send(node, msg_id=next(msg_ids), **body)
    message = receive()
    if message["body"]["type"] == "final":
        acknowledge(message)
        raise FinalPhase
    return message["body"]

init = receive()
me, nodes = init["body"]["node_id"], init["body"]["node_ids"]
random.seed(init["body"]["seed"])
acknowledge(init)
try:
    while True:
        rpc(random.choice(nodes), type="write", key=me, value=random.randrange(100))
        rpc(random.choice(nodes), type="read", key=me)
except FinalPhase:
    for node in nodes:
        rpc(node, type="read", key=me)
