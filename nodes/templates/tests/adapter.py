#!/usr/bin/env python3
"""An adapter without a server, for check.py. Its connections are numbered from 1."""

import itertools
import threading

from runtime import Adapter, RPCError

numbers = itertools.count(1)
first_closed = threading.Event()


class Connection:
    def __init__(self, host):
        self.number = next(numbers)
        if self.number == 3:
            raise ConnectionRefusedError(host)

    def close(self):
        first_closed.set()


adapter = Adapter(Connection)


@adapter.on("init")
def init(connection, body):
    assert connection.number > 1
    first_closed.wait()


@adapter.action("identify")
async def identify(connection, body):
    return {"number": connection.number}


@adapter.on("reject")
def reject(connection, body):
    raise RPCError(body["code"], "rejected")


@adapter.on("throw")
def throw(connection, body):
    raise TimeoutError("too slow")


@adapter.on("hang")
def hang(connection, body):
    threading.Event().wait()


adapter.run()
