#!/usr/bin/env python3
"""g-set on Redis, with redis-py. Requests go to the master that this node's Sentinel names."""

import redis

from runtime import TEMPORARILY_UNAVAILABLE, Adapter, RPCError

OPTIONS = {"socket_timeout": 1, "socket_connect_timeout": 1, "retry": None}


def connect(host):
    return redis.Sentinel([(host, 26379)], sentinel_kwargs=OPTIONS, **OPTIONS).master_for("main")


adapter = Adapter(connect)


@adapter.on("init")
def init(master, body):
    with redis.Redis(body["node_id"], 26379, **OPTIONS) as sentinel:
        if len(sentinel.sentinel_sentinels("main")) < len(body["node_ids"]) - 1:
            raise RPCError(TEMPORARILY_UNAVAILABLE, "Sentinel has not discovered its peers")
    master.ping()


@adapter.on("add")
def add(master, body):
    master.sadd("set", body["element"])


@adapter.on("read")
def read(master, body):
    return {"value": sorted(map(int, master.smembers("set")))}


adapter.run()
