#!/usr/bin/env python3
"""A correct broadcast node that accepts only every fourth value from its clients.

It refuses the other values. With the arguments `only N`, it refuses only the value N. With
`silently`, it does not reply to the values that it refuses.
"""
import json
import sys

values = set()
peers = []
offered = 0

for line in sys.stdin:
    message = json.loads(line)
    node, body = message["dest"], message["body"]
    reply = {"type": body["type"] + "_ok"}

    if body["type"] == "init":
        peers = [peer for peer in body["node_ids"] if peer != node]
    elif body["type"] == "gossip":
        values.add(body["message"])
        continue
    elif body["type"] == "read":
        reply["messages"] = list(values)
    elif body["type"] == "broadcast":
        offered += 1
        is_accepted = offered % 4 == 1
        if sys.argv[1:2] == ["only"]:
            is_accepted = body["message"] != int(sys.argv[2])
        if is_accepted:
            values.add(body["message"])
            for peer in peers:
                gossip = {"type": "gossip", "message": body["message"]}
                print(json.dumps({"src": node, "dest": peer, "body": gossip}))
        elif sys.argv[1:2] == ["silently"]:
            continue
        else:
            reply = {"type": "error", "code": 11}

    reply["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": node, "dest": message["src"], "body": reply}), flush=True)
