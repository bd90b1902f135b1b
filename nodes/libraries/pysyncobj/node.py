#!/usr/bin/env python3
"""A lin-kv node on PySyncObj.

Usage: node.py ENTRIES [journal] [membership]. ENTRIES is the number of log entries between
snapshots. `journal` keeps the log on disk, and `membership` offers to add and remove nodes.
"""

import base64, json, os, pickle, random, select, sys
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated
from pysyncobj.node import Node
from pysyncobj.transport import Transport

_, snapshot_distance, *features = sys.argv
actions = ["add-node", "remove-node"] if "membership" in features else []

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
        conf = SyncObjConf(autoTick=False, logCompactionMinEntries=int(snapshot_distance))
        conf.dynamicMembershipChange = "membership" in features
        if "journal" in features:
            conf.journalFile, conf.fullDumpFile, conf.useFork = "journal", "snapshot", False
        super().__init__(Node(me), peers, conf, transport=transport)
        self.values = {}
        if "journal" in features:
            # Unlike a TCP connection, a link can deliver the reply to a request of an earlier life.
            self._SyncObj__commandsLocalCounter = random.getrandbits(62)

    @replicated
    def barrier(self):
        pass

    @replicated
    def apply(self, request):
        index = self.getStatus()["last_applied"] + 1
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

def is_partner(name):
    return f"partner_node_status_server_{name}" in store.getStatus()

def change_membership(client, request):
    name, is_addition = request["node"], request["type"] == "add-node"

    def reply(_, failure):
        results = {
            FAIL_REASON.SUCCESS: {"type": request["type"] + "_ok"},
            FAIL_REASON.REQUEST_DENIED: {"type": "error", "code": 11},
        }
        result = results.get(failure, {"type": "error", "code": 13})
        send(client, {**result, "in_reply_to": request["msg_id"]})

    def propose(_, failure):
        is_member = name == me or is_partner(name)
        if failure != FAIL_REASON.SUCCESS or is_member == is_addition:
            reply(None, failure)
        elif is_addition:
            store.addNodeToCluster(Node(name), reply)
        elif name == me:
            reply(None, FAIL_REASON.REQUEST_DENIED)  # As in the library's admin tool.
        else:
            store.removeNodeFromCluster(Node(name), reply)

    # The library requires that the previous change is committed.
    store.barrier(callback=propose)

def connect():
    for peer in peers:
        transport._onNodeConnected(peer)

def receive(src, body):
    if body["type"] in actions:
        change_membership(src, body)
    elif Node(src) not in peers:
        submit(src, body)
    # A removed node keeps running, and must not disturb the elections.
    elif body["type"] != "request_vote" or is_partner(src):
        connect()
        transport._onMessageReceived(Node(src), pickle.loads(base64.b64decode(body["data"])))

def check_growth(name, was, now):
    if now != was:
        check("always", f"{name} never decreases", ok=now > was, details={"was": was, "now": now})

def check_invariants(was, now):
    if now["partner_nodes_count"] != was["partner_nodes_count"]:
        check("always", "no node is its own partner", ok=not is_partner(me))

    term, commit = now["raft_term"], now["commit_idx"]
    check_growth("commit index", was["commit_idx"], commit)
    if now["leader"] != Node(me):
        return
    if was["leader"] != Node(me) or was["raft_term"] != term:
        check("agree", "one leader per term", key=term, value=me)
        return

    for field in (f"match_idx_server_{peer.id}" for peer in peers):
        if field in was and field in now:
            check_growth("match index", was[field], now[field])
    if commit > was["commit_idx"]:
        [(_, _, entry_term)] = store._SyncObj__getEntries(commit, 1)
        check("always", "leader commits only in its own term", ok=entry_term == term)

# The unbuffered stream reads nothing beyond the first line.
init = json.loads(sys.stdin.buffer.raw.readline())
me = init["body"]["node_id"]
peers = [Node(name) for name in init["body"]["node_ids"] if name != me]
transport = StdioTransport(None, None, None)
members = init["body"].get("members", init["body"]["node_ids"])
store = Store([peer for peer in peers if peer.id in members], transport)
# Without connections, a spare starts no election until a member has contacted it.
if me in members:
    connect()
send(init["src"], {"type": "init_ok", "actions": actions, "in_reply_to": init["body"]["msg_id"]})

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
            receive(message["src"], message["body"])
    store.doTick()
    check_invariants(status, store.getStatus())
