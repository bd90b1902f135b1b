#!/usr/bin/env python3
"""A counter that only ever reads 0. After its third add, n1 does not release the lock for adds."""
import itertools, json, sys, threading

lock = threading.Lock()
adds = itertools.count(1)


def handle(message):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "read":
        reply["value"] = 0
    if body["type"] == "add":
        lock.acquire()
        if message["dest"] != "n1" or next(adds) != 3:
            lock.release()
    sys.stdout.write(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}) + "\n")
    sys.stdout.flush()


for line in sys.stdin:
    threading.Thread(target=handle, args=[json.loads(line)], daemon=True).start()
