#!/usr/bin/env python3
"""A lin-kv node on PySyncObj. The argument is the number of log entries between snapshots."""

import base64, json, os, pickle, select, sys
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated
from pysyncobj.node import Node
from pysyncobj.transport import Transport

def send(dest, body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)

def check(kind, name, **fields):
    print(json.dumps({"assert": kind, "name": name, **fields}), file=sys.stderr, flush=True)

class StdioTransport(Transport):
    def send(self, node, message):
        # The type stays readable, so that faults can react to it.
        data = base64.b64encode(pickle.dumps(message)).decode()
        send(node.id, {"type": message["type"], "data": data})
        return True

class Store(SyncObj):
    def __init__(self, peers, transport):
        conf = SyncObjConf(autoTick=False, logCompactionMinEntries=int(sys.argv[1]))
        super().__init__(Node(me), peers, conf, transport=transport)
        self.values = {}

    @replicated
    def apply(self, request):
        index = self.raftLastApplied + 1
        check("agree", "same entry applied at an index", key=index, value=request)

        kind, key = request["type"], request["key"]
        if kind != "write" and key not in self.values:
            return {"type": "error", "code": 20}  # key-does-not-exist
        if kind == "read":
            return {"type": "read_ok", "value": self.values[key]}
        if kind == "cas" and self.values[key] != request["from"]:
            return {"type": "error", "code": 22}  # precondition-failed
        self.values[key] = request["to" if kind == "cas" else "value"]
        return {"type": f"{kind}_ok"}

def submit(client, request):
    def reply(result, failure):
        if failure != FAIL_REASON.SUCCESS:
            result = {"type": "error", "code": 13}  # The request may still take effect.
        send(client, {**result, "in_reply_to": request["msg_id"]})

    store.apply({**request, "client": client}, callback=reply)

def check_growth(name, was, now):
    if now != was:
        check("always", f"{name} never decreases", ok=now > was, details={"was": was, "now": now})

def check_invariants(was, now):
    term, commit = now["raft_term"], now["commit_idx"]
    check_growth("commit index", was["commit_idx"], commit)
    if now["leader"] != Node(me):
        return
    if was["leader"] != Node(me) or was["raft_term"] != term:
        check("agree", "one leader per term", key=term, value=me)
        return

    for field in (f"match_idx_server_{peer.id}" for peer in peers):
        check_growth("match index", was[field], now[field])
    if commit > was["commit_idx"]:
        [(_, _, entry_term)] = store._SyncObj__getEntries(commit, 1)
        check("always", "leader commits only in its own term", ok=entry_term == term)

# The unbuffered stream reads nothing beyond the first line.
init = json.loads(sys.stdin.buffer.raw.readline())
me = init["body"]["node_id"]
peers = [Node(name) for name in init["body"]["node_ids"] if name != me]
transport = StdioTransport(None, None, None)
store = Store(peers, transport)
for peer in peers:
    transport._onNodeConnected(peer)
send(init["src"], {"type": "init_ok", "in_reply_to": init["body"]["msg_id"]})

# Like the library's own thread: wait up to 50 ms, handle all input, and tick.
partial_line = b""
while True:
    status = store.getStatus()
    if select.select([sys.stdin], [], [], 0.05)[0]:
        chunk = os.read(sys.stdin.fileno(), 65536)
        if not chunk:
            break
        *lines, partial_line = (partial_line + chunk).split(b"\n")
        for message in map(json.loads, lines):
            src, body = message["src"], message["body"]
            if Node(src) in peers:
                decoded = pickle.loads(base64.b64decode(body["data"]))
                transport._onMessageReceived(Node(src), decoded)
            else:
                submit(src, body)
    store.doTick()
    check_invariants(status, store.getStatus())
