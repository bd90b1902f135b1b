#!/usr/bin/env python3
"""g-counter on one copy of the web service."""

import json
import urllib.request

from runtime import Adapter

adapter = Adapter(lambda host: f"http://{host}:8000")


def call(url, body=None):
    data = body and json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=0.8 * adapter.rpc_timeout) as response:
        return json.load(response)


@adapter.on("init")
def init(service, body):
    call(f"{service}/health")


@adapter.on("add")
def add(service, body):
    call(f"{service}/likes", {"delta": body["delta"]})


@adapter.on("read")
def read(service, body):
    return call(f"{service}/likes")


adapter.run()
