#!/usr/bin/env python3
"""A unique-ids node that builds IDs from its name, its incarnation and a counter.

The optional argument selects a bug: `duplicate-id` omits the incarnation, and `trusted-clock`
resets the counter whenever the wall-clock second changes.
"""
import json, os, sys, time

bug = sys.argv[1] if len(sys.argv) > 1 else None
incarnation, count, second = len(os.listdir(".")), 0, 0
os.mkdir(f"incarnation-{incarnation}")
os.fsync(os.open(".", os.O_RDONLY))

for line in sys.stdin:
    message = json.loads(line)
    node_id, body = message["dest"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "generate":
        if bug == "trusted-clock" and second != int(time.time()):
            second, count = int(time.time()), 0
        count += 1
        reply["id"] = f"{node_id}-{count}" if bug == "duplicate-id" else f"{node_id}-{incarnation}-{second}-{count}"
    print(json.dumps({"src": node_id, "dest": message["src"], "body": reply}), flush=True)
