#!/usr/bin/env python3
"""A store for every workload, served by the last node, that is correct until it stalls.

While it is stalled, it answers with error 11. The other nodes always do. Options:

  --out FROM TO    stall between these times, in seconds since the start; may be repeated
  --restart        stall forever after a restart, which a file in the data directory reveals
  --only WORD      stall only the requests of this type, or those that write (`writes`)
  --key KEY        stall only the requests for this key; may be repeated
  --silent         ignore requests instead of rejecting them
  --code CODE      reject with this error instead
  --padding BYTES  add this many bytes to each rejection
  --missing CODE   report a missing key with this error instead of 20
  --forget TIME    lose all data at this time
  --forget-on-add TIME  lose all data at the first `add` after this time
  --counter        serve a counter instead of a set
"""
import argparse
import collections
import itertools
import json
import os
import sys
import time

parser = argparse.ArgumentParser()
parser.add_argument("--out", nargs=2, type=float, action="append", default=[])
parser.add_argument("--restart", action="store_true")
parser.add_argument("--only")
parser.add_argument("--key", type=int, action="append", default=[])
parser.add_argument("--silent", action="store_true")
parser.add_argument("--code", type=int, default=11)
parser.add_argument("--padding", type=int, default=0)
parser.add_argument("--missing", type=int, default=20)
parser.add_argument("--counter", action="store_true")
parser.add_argument("--forget", type=float, default=float("inf"))
parser.add_argument("--forget-on-add", type=float, default=float("inf"))
options = parser.parse_args()

start = time.monotonic()
has_restarted = options.restart and os.path.exists("started")
if options.restart:
    open("started", "w").close()


class Store:
    def __init__(self):
        self.elements = []
        self.total = 0
        self.registers = {}
        self.logs = collections.defaultdict(list)
        self.ids = itertools.count()

    def handle(self, body):
        kind = body["type"]
        key = body.get("key")
        if kind == "echo":
            return {"echo": body["echo"]}
        elif kind == "generate":
            return {"id": next(self.ids)}
        elif kind == "add" and "element" in body:
            self.elements.append(body["element"])
        elif kind == "add":
            self.total += body["delta"]
        elif kind == "write":
            self.registers[key] = body["value"]
        elif kind == "read" and key is None:
            return {"value": self.total if options.counter else self.elements}
        elif kind in ("read", "cas") and key not in self.registers:
            return {"type": "error", "code": options.missing}
        elif kind == "cas":
            if self.registers[key] != body["from"]:
                return {"type": "error", "code": 22}
            self.registers[key] = body["to"]
        elif kind == "read":
            return {"value": self.registers[key]}
        elif kind == "txn":
            return {"txn": [self.execute(*step) for step in body["txn"]]}
        elif kind == "send":
            self.logs[key].append(body["msg"])
            return {"offset": len(self.logs[key]) - 1}
        elif kind == "poll":
            offsets = body["offsets"]
            logs = {key: list(enumerate(self.logs[key]))[first:] for key, first in offsets.items()}
            return {"msgs": logs}
        elif kind == "list_committed_offsets":
            return {"offsets": {}}
        return {}

    def execute(self, action, key, value):
        if action == "r":
            return [action, key, list(self.logs[key])]
        self.logs[key].append(value)
        return [action, key, value]


def is_stalled(body, now):
    steps = body.get("txn", [])
    keys = [body.get("key")] + [key for _, key, _ in steps]
    writes = body["type"] in ("add", "write", "cas", "send") or any(step[0] != "r" for step in steps)
    if options.key and set(options.key).isdisjoint(keys):
        return False
    if options.only and options.only != body["type"] and not (options.only == "writes" and writes):
        return False
    return has_restarted or any(first <= now < last for first, last in options.out)


store, leader = Store(), None
for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    now = time.monotonic() - start
    if now >= options.forget:
        store, options.forget = Store(), float("inf")
    if now >= options.forget_on_add and body["type"] == "add":
        store, options.forget_on_add = Store(), float("inf")

    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        leader = body["node_ids"][-1]
    elif request["dest"] != leader:
        reply.update(type="error", code=11, text="not the leader")
    elif not is_stalled(body, now):
        reply.update(store.handle(body))
    elif options.silent:
        continue
    else:
        reply.update(type="error", code=options.code, text="no \x1b[31mquorum" + " " * options.padding)
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": reply}), flush=True)
