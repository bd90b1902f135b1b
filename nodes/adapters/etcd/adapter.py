#!/usr/bin/env python3
"""lin-kv and operator actions on etcd, through its HTTP API.

With the argument `serializable`, etcd answers reads from its local state, which may be stale.
"""

import base64
import http.client
import json
import random
import sys

from runtime import ABORT, KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, Adapter, RPCError

SERIALIZABLE = sys.argv[1:] == ["serializable"]


def connect(host):
    etcd = http.client.HTTPConnection(host, 2379, timeout=1)
    etcd.connect()
    return etcd


def call(etcd, method, **request):
    etcd.request("POST", f"/v3/{method}", json.dumps(request))
    response = json.load(etcd.getresponse())
    if "error" in response:
        raise http.client.HTTPException(response["error"])
    return response


def encode(value):
    return base64.b64encode(json.dumps(value).encode()).decode()


adapter = Adapter(connect)


@adapter.on("init")
def init(etcd, body):
    latest_revision(etcd)


@adapter.on("read")
def read(etcd, body):
    found = call(etcd, "kv/range", key=encode(body["key"]), serializable=SERIALIZABLE)
    if "kvs" not in found:
        raise RPCError(KEY_DOES_NOT_EXIST, "no such key")
    return {"value": json.loads(base64.b64decode(found["kvs"][0]["value"]))}


@adapter.on("write")
def write(etcd, body):
    call(etcd, "kv/put", key=encode(body["key"]), value=encode(body["value"]))


@adapter.on("cas")
def cas(etcd, body):
    key = encode(body["key"])
    compare = {"key": key, "target": "VALUE", "value": encode(body["from"])}
    put = {"request_put": {"key": key, "value": encode(body["to"])}}
    get = {"request_range": {"key": key}}
    result = call(etcd, "kv/txn", compare=[compare], success=[put], failure=[get])
    if not result.get("succeeded"):
        exists = "kvs" in result["responses"][0]["response_range"]
        raise RPCError(PRECONDITION_FAILED if exists else KEY_DOES_NOT_EXIST, "no match")


def latest_revision(etcd):
    """Wait until this member has applied everything that is committed, and return the revision."""
    return call(etcd, "kv/range", key=encode("any"))["header"]["revision"]


def member_ids(etcd):
    """Return the ID for each peer URL, from this member's own state."""
    members = call(etcd, "cluster/member/list")["members"]
    return {member["peerURLs"][0]: member["ID"] for member in members}


@adapter.action("add-node")
def add_node(etcd, body):
    url = f"http://{body['node']}:2380"
    if url not in member_ids(etcd):
        call(etcd, "cluster/member/add", peerURLs=[url])


@adapter.action("remove-node")
def remove_node(etcd, body):
    latest_revision(etcd)  # A stale list could lack a node that was just added.
    if member := member_ids(etcd).get(f"http://{body['node']}:2380"):
        call(etcd, "cluster/member/remove", ID=member)


@adapter.action("transfer-leadership")
def transfer_leadership(etcd, body):
    status = call(etcd, "maintenance/status")
    if status.get("leader") != status["header"]["member_id"]:
        raise RPCError(ABORT, "not the leader")
    followers = [member for member in member_ids(etcd).values() if member != status["leader"]]
    call(etcd, "maintenance/transfer-leadership", targetID=random.choice(followers))


@adapter.action("compact")
def compact(etcd, body):
    call(etcd, "kv/compaction", revision=latest_revision(etcd), physical=True)


adapter.run()
