#!/usr/bin/env python3
"""A kafka server in which n0 has the logs, and the other nodes forward their requests to n0.

With the argument `retries`, they forward a request again after 500 ms without a reply, so that a
message can be appended twice. Otherwise, they give up, which is correct.
"""
import json
import os
import select
import sys

logs, forwarded, unanswered, buffer = {}, [], set(), b""


def send(dest, body):
    print(json.dumps({"src": node, "dest": dest, "body": body}), flush=True)


def forward(number):
    send("n0", {**forwarded[number]["body"], "msg_id": number})


def serve(request):
    """Executes a request, and returns the fields of its reply."""
    if request["type"] == "send":
        log = logs.setdefault(request["key"], [])
        log.append([len(log), request["msg"]])
        return {"offset": len(log) - 1}
    if request["type"] == "poll":
        starts = request["offsets"].items()
        return {"msgs": {key: logs.get(key, [])[start:] for key, start in starts}}
    return {"offsets": {}}


while True:
    if not select.select([0], [], [], 0.5 if unanswered else None)[0]:
        number = unanswered.pop()
        if sys.argv[1] == "retries":
            forward(number)
        else:
            forwarded[number] = None
        continue
    if not (data := os.read(0, 65536)):
        break

    *lines, buffer = (buffer + data).split(b"\n")
    for message in map(json.loads, lines):
        node, body = message["dest"], message["body"]
        if "in_reply_to" in body:
            unanswered.discard(body["in_reply_to"])
            if request := forwarded[body["in_reply_to"]]:
                send(request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})
        elif node == "n0" or body["type"] == "init":
            reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
            send(message["src"], reply | serve(body))
        else:
            unanswered.add(len(forwarded))
            forwarded.append(message)
            forward(len(forwarded) - 1)
