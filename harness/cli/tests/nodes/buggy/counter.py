#!/usr/bin/env python3
"""A grow-only counter that sends its per-node counts to all peers every 100 ms.

With the argument `wrong-merge`, it keeps the state with the larger sum instead of taking the
maximum for each node.
"""
import json, os, sys, threading, time

bug = sys.argv[1] if len(sys.argv) > 1 else None
lock, data_dir = threading.Lock(), os.open(".", os.O_RDONLY)
node_id, nodes = None, []
counts = json.load(open("counts")) if os.path.exists("counts") else {}


def send(dest, **body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def store():
    with open("counts.new", "w") as file:
        json.dump(counts, file)
        file.flush()
        os.fsync(file.fileno())
    os.rename("counts.new", "counts")
    os.fsync(data_dir)


def gossip():
    while True:
        time.sleep(0.1)
        with lock:
            for node in nodes:
                if node != node_id:
                    send(node, type="counts", counts=counts)


for line in sys.stdin:
    message = json.loads(line)
    src, body = message["src"], message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id")}
    with lock:
        if body["type"] == "init":
            node_id, nodes = body["node_id"], body["node_ids"]
            threading.Thread(target=gossip, daemon=True).start()
        elif body["type"] == "add":
            counts[node_id] = counts.get(node_id, 0) + body["delta"]
            store()
        elif body["type"] == "read":
            reply["value"] = sum(counts.values())
        elif body["type"] == "counts":
            remote = body["counts"]
            if bug == "wrong-merge":
                counts = max(counts, remote, key=lambda state: sum(state.values()))
            else:
                counts = {node: max(counts.get(node, 0), remote.get(node, 0)) for node in counts | remote}
            continue
        send(src, **reply)
