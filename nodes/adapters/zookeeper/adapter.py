#!/usr/bin/env python3
"""lin-kv on ZooKeeper, with one znode for each key."""

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, NoNodeError

from runtime import KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, TXN_CONFLICT, Adapter, RPCError

# Kazoo's blocking calls have no timeout, so the handlers wait for its asynchronous ones.
TIMEOUT = 2


class Client(KazooClient):
    def close(self):
        self.stop()  # Kazoo closes only a client that has stopped.
        super().close()


def connect(host):
    zookeeper = Client(f"{host}:2181", timeout=4)
    zookeeper.start(timeout=1)
    return zookeeper


def get(zookeeper, key):
    """Return the data and the metadata of a key."""
    try:
        # A follower answers from its own state, which is stale unless it syncs with the leader first.
        zookeeper.sync_async(f"/{key}").get(timeout=TIMEOUT)
        return zookeeper.get_async(f"/{key}").get(timeout=TIMEOUT)
    except NoNodeError:
        raise RPCError(KEY_DOES_NOT_EXIST, "no such key")


adapter = Adapter(connect)


@adapter.on("read")
def read(zookeeper, body):
    data, _ = get(zookeeper, body["key"])
    return {"value": int(data)}


@adapter.on("write")
def write(zookeeper, body):
    path, data = f"/{body['key']}", b"%d" % body["value"]
    try:
        zookeeper.set_async(path, data).get(timeout=TIMEOUT)
    except NoNodeError:
        zookeeper.create_async(path, data).get(timeout=TIMEOUT)


@adapter.on("cas")
def cas(zookeeper, body):
    data, metadata = get(zookeeper, body["key"])
    if int(data) != body["from"]:
        raise RPCError(PRECONDITION_FAILED, "another value")
    try:
        zookeeper.set_async(f"/{body['key']}", b"%d" % body["to"], metadata.version).get(timeout=TIMEOUT)
    except BadVersionError:
        raise RPCError(TXN_CONFLICT, "changed meanwhile")


adapter.run()
