#!/usr/bin/env python3
"""A g-set node that starts a NATS server and stores the set in a JetStream stream, with nats-py.

Each element is a message with its own subject, so one request can list all elements.
"""

import asyncio
import json
import os
import subprocess
import sys
import threading

import nats

TIMEOUT = 1.0  # Seconds to wait for a response.
SUBJECTS = ["set.*", "barrier"]
UNAVAILABLE = (nats.errors.Error, asyncio.TimeoutError)


def start_server(name, names):
    server = subprocess.Popen([
        "nats-server", "--name", name, "--jetstream", "--store_dir", ".",
        "--cluster_name", "test", "--cluster", "nats://0.0.0.0:6222",
        "--routes", ",".join(f"nats://{peer}:6222" for peer in names if peer != name),
    ], stdin=subprocess.DEVNULL, stdout=sys.stderr)
    # If the server crashes, so does this node.
    threading.Thread(target=lambda: os._exit(server.wait() or 1), daemon=True).start()


async def ignore(error):
    pass


async def connect(replica_count):
    client = await nats.connect(
        "nats://127.0.0.1:4222", reconnect_time_wait=0.1, max_reconnect_attempts=-1, error_cb=ignore
    )
    jetstream = client.jetstream(timeout=TIMEOUT)

    # Creating the stream again after a restart would hide its loss.
    while os.environ["SWELKIE_INCARNATION"] == "0":
        try:
            await jetstream.add_stream(name="set", subjects=SUBJECTS, num_replicas=replica_count)
            break
        except UNAVAILABLE:
            await asyncio.sleep(0.1)
    return jetstream


async def execute(jetstream, body):
    if body["type"] == "add":
        await jetstream.publish(f"set.{body['element']}")
        return {"type": "add_ok"}

    # A stream's information can be stale. It is current if it includes a message from just now.
    barrier = await jetstream.publish("barrier")
    info = await jetstream.stream_info("set", subjects_filter="set.*")
    if info.state.last_seq < barrier.seq:
        return {"type": "error", "code": 11, "text": "the server is behind"}
    elements = [int(subject.removeprefix("set.")) for subject in info.state.subjects or {}]
    return {"type": "read_ok", "value": sorted(elements)}


def reply(request, body):
    body["in_reply_to"] = request["body"]["msg_id"]
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": body}), flush=True)


async def serve(jetstream, request):
    try:
        reply(request, await execute(jetstream, request["body"]))
    except UNAVAILABLE as error:
        # The request may still take effect. Error 13 says so.
        reply(request, {"type": "error", "code": 13, "text": str(error)})


async def main():
    stdin = asyncio.StreamReader()
    protocol = asyncio.StreamReaderProtocol(stdin)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)

    init = json.loads(await stdin.readline())
    start_server(init["body"]["node_id"], init["body"]["node_ids"])
    jetstream = await connect(len(init["body"]["node_ids"]))
    reply(init, {"type": "init_ok"})

    async with asyncio.TaskGroup() as requests:
        async for line in stdin:
            requests.create_task(serve(jetstream, json.loads(line)))


asyncio.run(main())
