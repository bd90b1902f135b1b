#!/usr/bin/env python3
"""A counter in lin-kv. The argument selects its bug:

- `no-retry` acknowledges an add whether or not its cas succeeds.
- `no-fours` retries each cas, but ignores the adds of 4.
- `blocks` waits for its first reply from lin-kv on the thread that reads stdin.
- `gives-up` does the same, but only for 6 s.
- `sleeps` stops at the same point, but has asked for nothing.
"""
import itertools, json, sys, time

bug, callbacks, msg_ids = sys.argv[1], {}, itertools.count(1)


def send(dest, **body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def call(callback, **body):
    msg_id = next(msg_ids)
    callbacks[msg_id] = callback
    if bug != "sleeps":
        send("lin-kv", msg_id=msg_id, key="sum", **body)
    if bug in ("blocks", "sleeps"):
        time.sleep(3600)
    if bug == "gives-up":
        time.sleep(6)
        callbacks[msg_id] = lambda _: None
        callback({"type": "cas_ok"})


def handle(src, body):
    def reply(**fields):
        send(src, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)

    def after_read(result):
        value = result.get("value", 0)
        if body["type"] == "read":
            return reply(value=value)
        change = {"from": value, "to": value + body["delta"]}
        call(after_cas, type="cas", create_if_not_exists=True, **change)

    def after_cas(result):
        if result["type"] == "cas_ok" or bug == "no-retry":
            return reply()
        handle(src, body)

    if body["type"] == "init" or (bug == "no-fours" and body.get("delta") == 4):
        return reply()
    call(after_read, type="read")


for message in map(json.loads, sys.stdin):
    node_id, body = message["dest"], message["body"]
    if "in_reply_to" in body:
        callbacks.pop(body["in_reply_to"])(body)
    else:
        handle(message["src"], body)
