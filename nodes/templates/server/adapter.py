#!/usr/bin/env python3
"""Translates the requests of a workload for one server. See `swelkie list workloads lin-kv`.

Handlers may block. Raise `RPCError` if a request certainly had no effect. Any other exception means
that the outcome is unknown, and replaces the connection.
"""

import json
import socket

from runtime import KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, Adapter, RPCError


def connect(host):
    """Return a connection of your server's client library, with a timeout and without retries."""
    return socket.create_connection((host, 7000), timeout=adapter.rpc_timeout / 2)


def query(connection, statement, *parameters):
    connection.sendall(json.dumps([statement, parameters]).encode() + b"\n")
    return json.loads(connection.makefile().readline())


adapter = Adapter(connect)


@adapter.on("init")
def init(connection, body):
    """Every adapter retries this until it succeeds. Then the test starts."""
    query(connection, "create table if not exists kv (key primary key, value)")


@adapter.on("read")
def read(connection, body):
    rows = query(connection, "select value from kv where key = ?", body["key"])["rows"]
    if not rows:
        raise RPCError(KEY_DOES_NOT_EXIST, "no such key")
    return {"value": rows[0][0]}


@adapter.on("write")
def write(connection, body):
    query(connection, "replace into kv values (?, ?)", body["key"], body["value"])


@adapter.on("cas")
def cas(connection, body):
    read(connection, body)  # A missing key has its own error.
    update = "update kv set value = ? where key = ? and value = ?"
    if not query(connection, update, body["to"], body["key"], body["from"])["changed"]:
        raise RPCError(PRECONDITION_FAILED, "the key has another value")


@adapter.action("compact")
def compact(connection, body):
    """Actions are optional. The fault kind `operator` requests them."""
    query(connection, "vacuum")


adapter.run()
