#!/usr/bin/env python3
"""A kafka server in which n0 has the logs, and the other nodes forward their requests to n0.

They forget to pass on the replies to the type of request that the argument names.
"""
import json
import sys

logs, committed, forwarded = {}, {}, []


def send(dest, body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def serve(request):
    """Executes a request, and returns the fields of its reply."""
    if request["type"] == "send":
        log = logs.setdefault(request["key"], [])
        log.append([len(log), request["msg"]])
        return {"offset": len(log) - 1}
    elif request["type"] == "poll":
        starts = request["offsets"].items()
        return {"msgs": {key: logs.get(key, [])[start:] for key, start in starts}}
    elif request["type"] == "commit_offsets":
        for key, offset in request["offsets"].items():
            committed[key] = max(offset, committed.get(key, 0))
    elif request["type"] == "list_committed_offsets":
        return {"offsets": {key: committed[key] for key in request["keys"] if key in committed}}
    return {}


for line in sys.stdin:
    message = json.loads(line)
    node, body = message["dest"], message["body"]
    if "in_reply_to" in body:
        request = forwarded[body["in_reply_to"]]
        if request["body"]["type"] != sys.argv[1]:
            send(request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})
    elif node == "n0" or body["type"] == "init":
        reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        send(message["src"], reply | serve(body))
    else:
        send("n0", {**body, "msg_id": len(forwarded)})
        forwarded.append(message)
