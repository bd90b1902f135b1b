#!/usr/bin/env python3
"""A correct single-node lin-kv store, except that `errors.py TYPE CODE` rejects every TYPE request."""
import json
import sys

rejected, code = sys.argv[1], int(sys.argv[2])
store = {}


def handle(request):
    kind, key = request["type"], request.get("key")
    if kind == rejected:
        return {"type": "error", "code": code}
    if kind in ("read", "cas") and key not in store:
        return {"type": "error", "code": 20}
    if kind == "cas" and store[key] != request["from"]:
        return {"type": "error", "code": 22}
    if kind == "read":
        return {"type": "read_ok", "value": store[key]}
    if kind in ("write", "cas"):
        store[key] = request["value" if kind == "write" else "to"]
    return {"type": kind + "_ok"}


for line in sys.stdin:
    message = json.loads(line)
    body = {**handle(message["body"]), "in_reply_to": message["body"]["msg_id"]}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)
