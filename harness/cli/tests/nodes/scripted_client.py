#!/usr/bin/env python3
"""A client that runs the Python statements in $SCRIPT, and logs every message that it reads."""
import itertools, json, os, sys, time

msg_ids = itertools.count(1)

def receive():
    line = sys.stdin.readline() or sys.exit()
    print(line, end="", file=sys.stderr, flush=True)
    return json.loads(line)["body"]

def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

def rpc(kind, dest="n0", **body):
    send(dest, type=kind, msg_id=next(msg_ids), **body)
    return receive()

def start():
    send("c0", type="init_ok", in_reply_to=1)

def start_final_phase():
    send("c0", type="final_ok", in_reply_to=2)

me = receive()["node_id"]
exec(os.environ["SCRIPT"])
