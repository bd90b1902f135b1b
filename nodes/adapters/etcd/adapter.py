#!/usr/bin/env python3
"""A lin-kv node that starts an etcd server and forwards requests to its HTTP API.

With the argument `serializable`, etcd answers reads from its local state, which may be stale.
"""

import base64
import http.client
import json
import os
import subprocess
import sys
import threading
import time

SERIALIZABLE = sys.argv[1:] == ["serializable"]
TIMEOUT = 1.0  # Seconds to wait for etcd's response.
UNAVAILABLE = (OSError, http.client.HTTPException)


def start_etcd(name, names):
    server = subprocess.Popen([
        "etcd", "--name", name, "--data-dir", "etcd",
        "--listen-peer-urls", "http://0.0.0.0:2380",
        "--initial-advertise-peer-urls", f"http://{name}:2380",
        "--initial-cluster", ",".join(f"{peer}=http://{peer}:2380" for peer in names),
    ], stdin=subprocess.DEVNULL, stdout=sys.stderr)
    # If etcd crashes, so does this node.
    threading.Thread(target=lambda: os._exit(server.wait() or 1), daemon=True).start()

    while True:
        try:
            return call("range", {"key": encode("ready")})
        except UNAVAILABLE:
            time.sleep(0.1)


def encode(value):
    return base64.b64encode(json.dumps(value).encode()).decode()


def call(method, request):
    connection = http.client.HTTPConnection("127.0.0.1", 2379, timeout=TIMEOUT)
    try:
        connection.request("POST", f"/v3/kv/{method}", json.dumps(request).encode())
        response = connection.getresponse()
        if response.status != 200:
            raise http.client.HTTPException(response.read().decode())
        return json.load(response)
    finally:
        connection.close()


def execute(body):
    key = encode(body["key"])
    if body["type"] == "write":
        call("put", {"key": key, "value": encode(body["value"])})
        return {"type": "write_ok"}

    if body["type"] == "read":
        found = call("range", {"key": key, "serializable": SERIALIZABLE}).get("kvs")
        if not found:
            return {"type": "error", "code": 20}
        return {"type": "read_ok", "value": json.loads(base64.b64decode(found[0]["value"]))}

    result = call("txn", {
        "compare": [{"key": key, "target": "VALUE", "value": encode(body["from"])}],
        "success": [{"request_put": {"key": key, "value": encode(body["to"])}}],
        "failure": [{"request_range": {"key": key}}],
    })
    if result.get("succeeded"):
        return {"type": "cas_ok"}
    exists = "kvs" in result["responses"][0]["response_range"]
    return {"type": "error", "code": 22 if exists else 20}


def reply(request, body):
    body["in_reply_to"] = request["body"]["msg_id"]
    line = json.dumps({"src": request["dest"], "dest": request["src"], "body": body}) + "\n"
    os.write(1, line.encode())  # One call per line, so that the lines of two threads cannot mix.


def serve(request):
    try:
        reply(request, execute(request["body"]))
    except UNAVAILABLE as error:
        # The request may still take effect. Error 13 says so.
        reply(request, {"type": "error", "code": 13, "text": str(error)})


init = json.loads(sys.stdin.readline())
start_etcd(init["body"]["node_id"], init["body"]["node_ids"])
reply(init, {"type": "init_ok"})
for line in sys.stdin:
    threading.Thread(target=serve, args=[json.loads(line)], daemon=True).start()
