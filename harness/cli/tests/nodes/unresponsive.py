#!/usr/bin/env python3
"""An echo node that pings its peers on a timer. After three requests, n0 stops answering clients.

The first argument selects n0's behavior from then on:
  responds  answers pings              recovers  answers pings, and clients again after 8 s
  ignores   discards its input         stops     answers pings for 2 s, then stops reading
  panics    loses its worker thread    forwards  drops one request and has n1 answer the others
With the second argument `untagged`, pongs have no `in_reply_to`; with `sparse`, most are also omitted.
With `follower`, n0 never answers a client.
With `wrapped`, pings and pongs are untagged and share one type, as when a node wraps a Raft library.
"""
import itertools, json, sys, threading, time

mode, tagged = sys.argv[1], not {"untagged", "sparse", "wrapped"} & set(sys.argv)
lock, ids, started = threading.Lock(), itertools.count(1), time.monotonic()


def send(dest, **body):
    if "wrapped" in sys.argv and body["type"] in ("ping", "pong"):
        body = {"type": "peer", "payload": body}
    with lock:
        print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


def work():
    requests = 0
    for message in map(json.loads, sys.stdin):
        src, body, age = message["src"], message["body"], time.monotonic() - started
        body = body.get("payload", body)
        requests += body["type"] == "echo"
        failing = node_id == "n0" and (requests > 3 or "follower" in sys.argv) and not (mode == "recovers" and age > 8)
        if node_id == "n0" and body["type"] == "echo" and "follower" not in sys.argv:
            send("n1", type="note", msg_id=next(ids))
        if failing and mode == "panics":
            raise ValueError("worker \x07died")
        if failing and mode == "stops" and age > 2:
            return
        if failing and mode == "ignores":
            continue
        if body["type"] == "ping" and ("sparse" not in sys.argv or body["msg_id"] % 4 == 0):
            send(src, type="pong", **({"in_reply_to": body["msg_id"]} if tagged else {}))
        elif body["type"] == "echo" and not failing:
            send(body.get("client", src), type="echo_ok", echo=body["echo"], in_reply_to=body["msg_id"])
        elif body["type"] == "echo" and mode == "forwards" and requests > 4:
            send("n1", client=src, **body)


init = json.loads(sys.stdin.readline())
node_id = init["dest"]
send(init["src"], type="init_ok", in_reply_to=init["body"]["msg_id"])
threading.Thread(target=work, daemon=True).start()
while True:
    time.sleep(0.04)
    for peer in init["body"]["node_ids"]:
        if peer != node_id:
            send(peer, type="ping", msg_id=next(ids))
