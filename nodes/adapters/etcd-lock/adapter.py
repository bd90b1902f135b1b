#!/usr/bin/env python3
"""g-set in a shared file that an etcd lock guards, as in Jepsen's analysis of etcd 3.4.3.

The lock has a lease, which the adapter keeps alive. That is not enough: a lease can expire while its
holder still works. The server is ../etcd/server.sh.
"""

import base64
import json
import os
import threading
import time
import urllib.request
from pathlib import Path

from runtime import Adapter

SET_FILE = Path(os.environ["SWELKIE_SHARED"], "set")
# All times are in seconds.
LEASE_TTL = 2
KEEP_ALIVE_PERIOD = 0.5
CRITICAL_SECTION = 1
HTTP_TIMEOUT = 4


def call(host, method, **request):
    url = f"http://{host}:2379/v3/{method}"
    with urllib.request.urlopen(url, json.dumps(request).encode(), timeout=HTTP_TIMEOUT) as response:
        return json.load(response)


def encode(text):
    return base64.b64encode(text.encode()).decode()


def read_elements():
    return json.loads(SET_FILE.read_text()) if SET_FILE.exists() else []


def hold_lease(host, lease, released):
    """Keep a lease alive until it is released, and then revoke it. After an error, it just expires."""
    while True:
        is_released = released.wait(KEEP_ALIVE_PERIOD)
        try:
            call(host, "lease/revoke" if is_released else "lease/keepalive", ID=lease)
        except OSError:
            pass
        if is_released:
            return


# Each request has its own connection.
adapter = Adapter(lambda host: host)


@adapter.on("init")
def init(host, body):
    call(host, "kv/range", key=encode("any"))


@adapter.on("read")
def read(host, body):
    return {"value": read_elements()}


@adapter.on("add")
def add(host, body):
    lease = call(host, "lease/grant", TTL=LEASE_TTL)["ID"]
    released = threading.Event()
    threading.Thread(target=hold_lease, args=[host, lease, released], daemon=True).start()
    try:
        call(host, "lock/lock", name=encode("lock"), lease=lease)
        elements = read_elements()
        time.sleep(CRITICAL_SECTION)

        # Readers take no lock, so the file is replaced atomically.
        draft = SET_FILE.with_suffix(f".{body['element']}")
        draft.write_text(json.dumps([*elements, body["element"]]))
        draft.replace(SET_FILE)
    finally:
        released.set()


adapter.run()
