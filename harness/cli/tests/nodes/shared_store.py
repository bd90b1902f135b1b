#!/usr/bin/env python3
"""A `lin-kv` and `kafka` store that every node serves from one shared file, apart from its flaws.

  --silent NODE    this node answers no operation
  --empty NODE     this node does not see the keys that were last written before it was first asked
  --poisoned NODE  this node rejects every operation once it has been idle for a second
  --leader NODE    the other nodes reject every operation
  --sharded        a `send` needs the node that owns its key, which never changes
  --unsure         changes of membership are answered with an indefinite error
"""
import argparse
import json
import os
import sys
import time

parser = argparse.ArgumentParser()
for name in ("--silent", "--empty", "--poisoned", "--leader"):
    parser.add_argument(name)
for name in ("--sharded", "--unsure"):
    parser.add_argument(name, action="store_true")
options = parser.parse_args()

node = os.environ["SWELKIE_NODE"]
path = os.path.join(os.environ["SWELKIE_SHARED"], "store.json")
nodes, first_request, last_request, is_poisoned = [], None, None, False


def error(code):
    return {"type": "error", "code": code}


def execute(body, store):
    key = str(body.get("key"))
    value, written = store.get(key, (None, 0))
    if node == options.empty and written < first_request:
        value = None

    if body["type"] in ("read", "cas") and value is None:
        return error(20)
    elif body["type"] == "read":
        return {"value": value}
    elif body["type"] == "cas" and value != body["from"]:
        return error(22)
    elif body["type"] in ("cas", "write"):
        store[key] = (body.get("to", body.get("value")), time.time())
        return {}
    elif body["type"] == "send":
        log = (value or []) + [body["msg"]]
        store[key] = (log, time.time())
        return {"offset": len(log) - 1}
    elif body["type"] == "poll":
        logs = {key: list(enumerate(store.get(key, [[]])[0])) for key in body["offsets"]}
        return {"msgs": {key: logs[key][first:] for key, first in body["offsets"].items()}}
    elif body["type"] == "list_committed_offsets":
        return {"offsets": {}}
    elif body["type"] == "commit_offsets":
        return {}
    return error(10)


def handle(body):
    global nodes, first_request, last_request, is_poisoned
    if body["type"] == "init":
        nodes = body["node_ids"]
        return {}
    if body["type"] == "add-node":
        return error(13) if options.unsure else {}

    now = time.time()
    first_request = first_request or now
    is_poisoned |= node == options.poisoned and now - (last_request or now) > 1
    last_request = now
    if is_poisoned or options.leader not in (None, node):
        return error(11)

    store = json.load(open(path)) if os.path.exists(path) else {}
    reply = execute(body, store)
    with open(path, "w") as file:
        json.dump(store, file)
    return reply


def send(dest, body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if "in_reply_to" in body:
        send(body.pop("client"), body)
    elif options.sharded and body["type"] == "send" and message["src"] not in nodes:
        send(nodes[int(body["key"]) % len(nodes)], body | {"client": message["src"]})
    elif node != options.silent or body["type"] in ("init", "add-node"):
        reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]} | handle(body)
        send(message["src"], reply | {key: body[key] for key in body.keys() & {"client"}})
