#!/usr/bin/env python3
"""g-counter on one Redis server, with the default settings of redis-py.

By default, redis-py sends a command again if its connection breaks, so an add can count twice. The
argument `no-retry` turns that off.
"""

import sys

import redis

from runtime import Adapter

OPTIONS = {"retry": None} if sys.argv[1:] == ["no-retry"] else {}

adapter = Adapter(lambda host: redis.Redis(host, **OPTIONS))


@adapter.on("init")
def init(client, body):
    client.ping()


@adapter.on("add")
def add(client, body):
    client.incrby("counter", body["delta"])


@adapter.on("read")
def read(client, body):
    return {"value": int(client.get("counter") or 0)}


adapter.run()
