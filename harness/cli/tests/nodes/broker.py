#!/usr/bin/env python3
"""A queue on a single node, with the quirk that its argument names."""
import json, sys, time

quirk = sys.argv[1]
visible_at, dequeues = {}, 0

for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok"}
    if body["type"] == "enqueue":
        is_hidden = quirk == "hides" and body["item"] == 0
        visible_at[body["item"]] = time.monotonic() + (6 if is_hidden else 0)
    elif body["type"] == "dequeue":
        dequeues += 1
        if quirk == "slow":
            time.sleep(2)
        item = reply["item"] = next((item for item, at in visible_at.items() if at <= time.monotonic()), None)
        if quirk != "endless":
            visible_at.pop(item, None)
        if quirk == "redelivers" and dequeues == 1:
            visible_at[item] = time.monotonic() + 2
        if quirk == "flaky" and dequeues == 1:
            continue
        if quirk == "flaky" and dequeues == 2:
            reply = {"type": "error", "code": 13}
    reply["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
