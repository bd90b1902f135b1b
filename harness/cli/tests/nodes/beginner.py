#!/usr/bin/env python3
"""A broadcast node with a typical beginner's bug. The argument selects the bug:

  keys   returns JSON object keys, which are strings, as values
  waits  blocks client requests while it waits for a peer's reply
  polls  polls lin-kv forever instead of replying
  crash  raises an exception on the first broadcast
  typo   misspells the field `messages`
  deaf   ignores everything on n0 once it has two values
"""
import json, sys

bug = sys.argv[1]
node_id, peers, seen, deferred, next_id = None, [], {}, [], 0


def send(dest, body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def blocking_rpc(dest, body):
    """Sends a request and waits for the reply. Handles peer messages, but defers clients."""
    global next_id
    next_id += 1
    send(dest, {**body, "msg_id": next_id})
    while True:
        message = json.loads(sys.stdin.readline())
        if message["body"].get("in_reply_to") == next_id:
            return
        deferred.append(message) if message["src"][0] == "c" else handle(message)


def handle(message):
    global node_id, peers
    src, body = message["src"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    if bug == "deaf":
        is_deaf = node_id == "n0" and len(seen) >= 2
        print("ignoring" if is_deaf else "handling", body["type"], file=sys.stderr)
        if is_deaf:
            return
    if body["type"] == "init":
        node_id, peers = body["node_id"], [node for node in body["node_ids"] if node != body["node_id"]]
    elif body["type"] == "broadcast":
        seen[body["message"]] = True
        while bug == "polls":
            blocking_rpc("lin-kv", {"type": "read", "key": "answer"})
        if bug == "crash":
            seen[node_id]["x"]
        for node in peers:
            if bug == "waits":
                blocking_rpc(node, {"type": "gossip", "seen": seen})
            else:
                send(node, {"type": "gossip", "seen": seen})
    elif body["type"] == "gossip":
        seen.update(body["seen"])
    elif body["type"] == "read":
        values = list(seen if bug == "keys" else {int(key) for key in seen})
        reply["mesages" if bug == "typo" else "messages"] = values
    if "msg_id" in body:
        send(src, reply)


while line := deferred.pop(0) if deferred else sys.stdin.readline():
    handle(line if isinstance(line, dict) else json.loads(line))
