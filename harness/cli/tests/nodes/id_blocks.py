#!/usr/bin/env python3
"""A unique-ids node that claims a block of IDs in lin-kv before it replies to init.

It also writes to seq-kv, reads the value back, and requests a timestamp from lin-tso. It exits
if it receives anything other than the services' replies during initialization.
"""
import itertools
import json
import sys

node_id = None
requests = itertools.count(1)


def send(dest, body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def rpc(service, body):
    msg_id = next(requests)
    send(service, {**body, "msg_id": msg_id})
    msg = json.loads(sys.stdin.readline())
    if msg["src"] != service or msg["body"]["in_reply_to"] != msg_id:
        sys.exit("expected a reply from %s to request %d, got %s" % (service, msg_id, msg))
    return msg["body"]


def claim():
    """Claims an unused block and returns its index."""
    while True:
        current = rpc("lin-kv", {"type": "read", "key": "blocks"})
        blocks = current["value"] if current["type"] == "read_ok" else 0
        cas = {"type": "cas", "key": "blocks", "from": blocks, "to": blocks + 1, "create_if_not_exists": True}
        if rpc("lin-kv", cas)["type"] == "cas_ok":
            return blocks


init = json.loads(sys.stdin.readline())
node_id = init["body"]["node_id"]
ids = itertools.count(claim() * 1_000_000)
rpc("seq-kv", {"type": "write", "key": node_id, "value": "here"})
own_write = rpc("seq-kv", {"type": "read", "key": node_id})
if own_write.get("value") != "here":
    sys.exit("seq-kv did not return the node's own write: %s" % own_write)
rpc("lin-tso", {"type": "ts"})
send(init["src"], {"type": "init_ok", "in_reply_to": init["body"]["msg_id"]})

for line in sys.stdin:
    msg = json.loads(line)
    send(msg["src"], {"type": "generate_ok", "id": next(ids), "in_reply_to": msg["body"]["msg_id"]})
