#!/usr/bin/env python3
"""A kafka node that reserves an offset in lin-kv, and then writes the message there.

With the argument `stuck`, it never looks again at an offset that was reserved but still empty.
"""
import json
import sys

backlog = []
messages = {}
next_id = 0


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def call(**body):
    global next_id
    next_id += 1
    send("lin-kv", msg_id=next_id, **body)
    for line in sys.stdin:
        message = json.loads(line)
        if message["src"] == "lin-kv":
            return message["body"]
        backlog.append(message)
    sys.exit()


def read(key, default=None):
    return call(type="read", key=key).get("value", default)


def update(key, change):
    while True:
        old = read(key, -1)
        swap = {"from": old, "to": change(old), "create_if_not_exists": True}
        if call(type="cas", key=key, **swap)["type"] == "cas_ok":
            return swap["to"]


def poll(log, start):
    for offset in range(start, read(f"end {log}", -1) + 1):
        key = f"message {log} {offset}"
        if key not in messages or (messages[key] is None and sys.argv[1:] != ["stuck"]):
            messages[key] = read(key)
        if messages[key] is None:
            return
        yield [offset, messages[key]]


def handle(body):
    if body["type"] == "send":
        offset = update(f"end {body['key']}", lambda end: end + 1)
        call(type="write", key=f"message {body['key']} {offset}", value=body["msg"])
        return {"offset": offset}
    if body["type"] == "poll":
        return {"msgs": {log: list(poll(log, start)) for log, start in body["offsets"].items()}}
    if body["type"] == "commit_offsets":
        for log, offset in body["offsets"].items():
            update(f"committed {log}", lambda old: max(old, offset))
    if body["type"] == "list_committed_offsets":
        offsets = {log: read(f"committed {log}") for log in body["keys"]}
        return {"offsets": {log: each for log, each in offsets.items() if each is not None}}
    return {}


for line in sys.stdin:
    backlog.append(json.loads(line))
    while backlog:
        request = backlog.pop(0)
        me, body = request["dest"], request["body"]
        send(request["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **handle(body))
