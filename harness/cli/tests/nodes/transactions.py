#!/usr/bin/env python3
"""A transactional store of lists or registers. The argument selects the implementation:

  memory       keeps the database in this process, which is correct only in a cluster of one
  cas          stores the database as one lin-kv value and replaces it with compare-and-set
  blind-write  like cas, but overwrites the value without checking for concurrent changes
"""
import json
import sys
from collections import deque

MODE = sys.argv[1]
node, next_id, deferred, db = None, 0, deque(), {}


def send(dest, **body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def receive():
    line = sys.stdin.readline()
    if not line:
        sys.exit(0)
    return json.loads(line)


def call(dest, **body):
    """Sends a request and waits for the reply, deferring all other messages."""
    global next_id
    next_id += 1
    send(dest, msg_id=next_id, **body)
    while True:
        message = receive()
        if message["body"].get("in_reply_to") == next_id:
            return message["body"]
        deferred.append(message)


def run(db, txn):
    results = []
    for f, key, value in txn:
        name = str(key)
        if f == "r":
            value = db.get(name)
        elif f == "append":
            db[name] = db.get(name, []) + [value]
        else:
            db[name] = value
        results.append([f, key, value])
    return results


def transact(txn):
    if MODE == "memory":
        return run(db, txn)
    read = call("lin-kv", type="read", key="root")
    before = read.get("value")
    after = dict(before or {})
    results = run(after, txn)
    if MODE == "blind-write":
        call("lin-kv", type="write", key="root", value=after)
        return results
    put = call("lin-kv", type="cas", key="root", create_if_not_exists=True,
               **{"from": before, "to": after})
    return results if put["type"] == "cas_ok" else None


while True:
    message = deferred.popleft() if deferred else receive()
    src, body = message["src"], message["body"]
    if body["type"] == "init":
        node = body["node_id"]
        send(src, type="init_ok", in_reply_to=body["msg_id"])
    elif body["type"] == "txn":
        txn = transact(body["txn"])
        if txn is None:
            send(src, type="error", code=30, text="transaction conflict", in_reply_to=body["msg_id"])
        else:
            send(src, type="txn_ok", txn=txn, in_reply_to=body["msg_id"])
