#!/usr/bin/env python3
"""A node with one habit that works under Maelstrom. The first argument names the habit."""
import json, sys, time

habit = sys.argv[1]
me, nodes, init = None, [], None
values, logs, stored = [], {}, None


def send(dest, body, src=None):
    line = json.dumps({"src": src or me, "dest": dest, "body": body})
    if habit == "repeats-fields":
        line = line.replace('"type": ', '"type": "error", "type": ')
    if habit == "trailing-nul":
        line += "\0"
    print(line, flush=True)


def reply(request, **fields):
    body = request["body"]
    send(request["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})


def finish_init():
    global init
    if init:
        reply(init)
    init = None
    if habit == "loads-after-init":
        send("lin-kv", {"type": "cas", "from": 0, "to": 0, "create_if_not_exists": True, "in_reply_to": 7})


def on_init():
    leader = nodes[-1]
    if habit in ("greets-itself", "greets-leader"):
        send(me if habit == "greets-itself" else leader, {"type": "hello", "at": time.time()})
    elif habit == "awaits-leader" and me == leader:
        for node in nodes:
            send(node, {"type": "welcome"})
    elif habit == "ignores-init" and me == leader:
        send("lin-kv", {"type": "read"})
    elif habit != "awaits-leader":
        finish_init()


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    kind = body["type"]
    assert '": ' not in line and line.count('"type"') == 1, line

    if kind == "init":
        me, nodes, init = body["node_id"], body["node_ids"], message
        on_init()
    elif kind == "hello":
        send(message["src"], {"type": "welcome", "at": body["at"]})
    elif kind == "welcome":
        assert time.time() - body.get("at", time.time()) < 0.5, "the greeting timed out"
        finish_init()
    elif message["src"] == "lin-kv":
        stored = body["in_reply_to"] is None
        if habit == "acknowledges-everything":
            send("lin-kv", {"type": "ack", "in_reply_to": 1})
    elif habit == "forwards-to-service":
        send("lin-kv", body, src=message["src"])
    elif kind == "topology":
        reply(message)
    elif kind == "echo":
        assert stored or habit != "loads-after-init", "the service has not replied"
        if habit == "acknowledges-everything":
            send("lin-kv", {"type": "delete", "msg_id": 1})
        reply(message, echo=body["echo"])
    elif kind == "generate":
        # The third request times out, so that its client is replaced.
        if body["msg_id"] != 3:
            reply(message, id=f"{me}-{body['msg_id']}")
    elif kind == "copy":
        values.append(body["message"])
    elif kind == "broadcast":
        for node in nodes:
            send(node, {"type": "copy", "message": body["message"]})
        reply(message)
    elif kind == "read":
        reply(message, messages=values)
    elif kind == "send":
        log = logs.setdefault(body["key"], [])
        log.append([len(log), body["msg"]])
        reply(message, offset=len(log) - 1)
    elif kind == "poll":
        starts = {} if habit == "ignores-offsets" else body["offsets"]
        reply(message, msgs={key: log[starts.get(key, 0):][:5] for key, log in logs.items()})
    elif kind == "list_committed_offsets":
        reply(message, offsets={})
    elif kind == "commit_offsets":
        reply(message)

if init:
    reply(init)
