#!/usr/bin/env python3
"""A broadcast node that resends unacknowledged values to its neighbors every 100 ms.

The optional argument selects a bug: no-retry, dropped-batch, ack-before-store or ack-before-fsync.
"""
import json, os, sys, threading, time

bug = sys.argv[1] if len(sys.argv) > 1 else None
lock, data_dir = threading.Lock(), os.open(".", os.O_RDONLY)
node_id, unacked = None, {}
seen = set(json.load(open("seen"))) if os.path.exists("seen") else set()


def send(dest, **body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def store():
    with open("seen.new", "w") as file:
        json.dump(sorted(seen), file)
        file.flush()
        if bug != "ack-before-fsync":
            os.fsync(file.fileno())
    os.rename("seen.new", "seen")
    if bug != "ack-before-fsync":
        os.fsync(data_dir)


def learn(messages):
    new = set(messages) - seen
    seen.update(new)
    for peer in unacked:
        unacked[peer] |= new
    if new and bug != "ack-before-store":
        store()


def gossip():
    while True:
        time.sleep(0.1)
        with lock:
            if bug == "ack-before-store":
                store()
            for peer, messages in unacked.items():
                if messages:
                    send(peer, type="gossip", messages=sorted(messages))
                if bug == "no-retry":
                    messages.clear()


threading.Thread(target=gossip, daemon=True).start()
for line in sys.stdin:
    message = json.loads(line)
    src, body = message["src"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    with lock:
        match body["type"]:
            case "init":
                node_id = body["node_id"]
            case "topology":
                unacked = {peer: set(seen) for peer in body["topology"][node_id]}
            case "broadcast":
                learn([body["message"]])
            case "read":
                reply["messages"] = sorted(seen)
            case "gossip":
                learn(body["messages"])
                reply["messages"] = body["messages"]
            case "gossip_ok":
                # Values that arrived while the batch was in flight are still unacknowledged.
                unacked[src] -= unacked[src] if bug == "dropped-batch" else set(body["messages"])
                continue
        send(src, **reply)
