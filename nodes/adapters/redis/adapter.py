#!/usr/bin/env python3
"""A g-set node that starts Redis and Sentinel, and forwards requests to the master with redis-py.

The argument is Redis's `appendfsync` setting, and defaults to `always`.
"""

import json
import os
import socket
import subprocess
import sys
import threading
import time

import redis

APPENDFSYNC = sys.argv[1] if len(sys.argv) > 1 else "always"
TIMEOUT = 1.0  # Seconds to wait for a response.


def start(config_file, settings, *flags):
    # Sentinel records each failover in these files, so a restart must keep them.
    if not os.path.exists(config_file):
        with open(config_file, "w") as config:
            config.write("\n".join(["protected-mode no", *settings, ""]))
        os.sync()

    command = ["redis-server", config_file, *flags]
    server = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr)
    # If the server crashes, so does this node.
    threading.Thread(target=lambda: os._exit(server.wait() or 1), daemon=True).start()


def start_servers(name, names):
    first_master, *replicas = map(socket.gethostbyname, names)

    settings = ["appendonly yes", f"appendfsync {APPENDFSYNC}", "repl-diskless-sync-delay 0"]
    if name != names[0]:
        settings.append(f"replicaof {first_master} 6379")
    start("redis.conf", settings)

    start("sentinel.conf", [
        f"sentinel monitor main {first_master} 6379 {len(names) // 2 + 1}",
        "sentinel down-after-milliseconds main 1000",
        "sentinel failover-timeout main 3000",
        # Sentinel would discover the replicas by itself, but only after ten seconds.
        *(f"sentinel known-replica main {replica} 6379" for replica in replicas),
    ], "--sentinel")


def wait_for_cluster(peer_count):
    """Wait until Sentinel has discovered its peers, and the master answers."""
    while True:
        try:
            if len(sentinel.sentinels[0].sentinel_sentinels("main")) >= peer_count:
                return master.ping()
        except redis.RedisError:
            pass
        time.sleep(0.1)


def execute(body):
    if body["type"] == "add":
        master.sadd("set", body["element"])
        return {"type": "add_ok"}
    return {"type": "read_ok", "value": sorted(map(int, master.smembers("set")))}


def reply(request, body):
    body["in_reply_to"] = request["body"]["msg_id"]
    line = json.dumps({"src": request["dest"], "dest": request["src"], "body": body}) + "\n"
    with stdout_lock:
        print(line, end="", flush=True)


def serve(request):
    try:
        reply(request, execute(request["body"]))
    except redis.RedisError as error:
        # The request may still take effect. Error 13 says so.
        reply(request, {"type": "error", "code": 13, "text": str(error)})


stdout_lock = threading.Lock()
options = {"socket_timeout": TIMEOUT, "socket_connect_timeout": TIMEOUT, "retry": None}
sentinel = redis.Sentinel([("127.0.0.1", 26379)], sentinel_kwargs=options, **options)
master = sentinel.master_for("main")

init = json.loads(sys.stdin.readline())
start_servers(init["body"]["node_id"], init["body"]["node_ids"])
wait_for_cluster(len(init["body"]["node_ids"]) - 1)
reply(init, {"type": "init_ok"})
for line in sys.stdin:
    threading.Thread(target=serve, args=[json.loads(line)], daemon=True).start()
