#!/usr/bin/env python3
"""A `lin-kv` node that stores each write, and copies it to n2, which never passes it on.

Every request also causes heartbeats and a routine log line. With the argument `udp`, the
heartbeats use a socket.
"""
import json, os, socket, sys

data = {}
udp = socket.socket(type=socket.SOCK_DGRAM) if "udp" in sys.argv else None


def send(dest, **body):
    print(json.dumps({"src": message["dest"], "dest": dest, "body": body}), flush=True)


def store():
    try:
        os.remove("missing")
    except FileNotFoundError:
        print("storing", file=sys.stderr)
    with open("data.tmp", "w") as file:
        file.truncate()
        print(data, file=file, flush=True)
        os.fsync(file.fileno())
    os.rename("data.tmp", "data")
    print("stored", file=sys.stderr)


for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        print("warning: \a replication is off", file=sys.stderr)
        print("not JSON", flush=True)
    elif body["type"] == "write":
        data[body["key"]] = body["value"]
        store()
        if body["key"] == 9:
            send("n2", type="rare")
        send("n2", type="copy", key=body["key"])
    elif body["type"] == "copy":
        send(message["src"], type="ignored")

    if "msg_id" in body:
        print(f"request {count}", file=sys.stderr)
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], value=data.get(body.get("key")))
        for _ in range(4):
            if udp:
                udp.sendto(b"heartbeat", ("n2", 7000))
            else:
                send("n2", type="heartbeat", round=count)
