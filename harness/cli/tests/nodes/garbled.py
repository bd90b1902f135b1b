#!/usr/bin/env python3
"""A broadcast node for a cluster of one, whose replies go wrong as its argument says.

  quoted      serializes the body of `read_ok` twice
  misrouted   sends the replies to clients' operations to a name that does not exist
  unfinished  ends no reply to an operation with a newline
  chatty      logs each request to stdout, and answers no operation
  stale-id    logs to stdout, and answers `topology` with the `msg_id` of `init`
"""
import json, sys

mode = sys.argv[1]
values = []

for line in sys.stdin:
    request = json.loads(line)
    kind = request["body"]["type"]
    is_operation = kind in ("broadcast", "read")
    body = {"type": kind + "_ok", "in_reply_to": request["body"]["msg_id"]}
    reply = {"src": request["dest"], "dest": request["src"], "body": body}
    if kind == "broadcast":
        values.append(request["body"]["message"])
    elif kind == "read":
        body["messages"] = values

    if mode in ("chatty", "stale-id"):
        print("got", kind, flush=True)
    if mode == "quoted" and kind == "read":
        reply["body"] = json.dumps(body)
    elif mode == "misrouted" and is_operation:
        reply["dest"] = "client"
    elif mode == "chatty" and is_operation:
        continue
    elif mode == "stale-id":
        body["in_reply_to"] = 1
    end = "" if mode == "unfinished" and is_operation else "\n"
    print(json.dumps(reply), end=end, flush=True)
