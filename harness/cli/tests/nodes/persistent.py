#!/usr/bin/env python3
"""A single-node broadcast server that persists values in its working directory.

Each incarnation logs its working directory, arguments and environment to stderr. With the argument
`sync` or `O_SYNC`, its writes also survive a power failure. With `once`, it opens the file with
O_SYNC only at startup, which does not make later writes durable.
"""
import json
import os
import sys

LOG_FILE = "values.jsonl"
FLAGS = os.O_SYNC if "O_SYNC" in sys.argv else 0
if "once" in sys.argv:
    os.close(os.open(LOG_FILE, os.O_CREAT | os.O_SYNC))
messages = []
if os.path.exists(LOG_FILE):
    with open(LOG_FILE) as log:
        messages = [json.loads(line) for line in log]
names = ["SWELKIE_DATA", "SWELKIE_SEED", "HOME", "COLOR"]
startup = {"cwd": os.getcwd(), "found": len(messages), "args": sys.argv[1:]}
startup.update((name, os.environ.get(name)) for name in names)
print(json.dumps(startup), file=sys.stderr, flush=True)

for line in sys.stdin:
    msg = json.loads(line)
    body = msg["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "broadcast":
        messages.append(body["message"])
        with open(LOG_FILE, "a", opener=lambda name, flags: os.open(name, flags | FLAGS)) as log:
            print(json.dumps(body["message"]), file=log)
            if "sync" in sys.argv:
                log.flush()
                os.fsync(log.fileno())
    elif body["type"] == "read":
        reply["messages"] = messages
    print(json.dumps({"src": msg["dest"], "dest": msg["src"], "body": reply}), flush=True)
