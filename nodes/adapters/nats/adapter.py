#!/usr/bin/env python3
"""g-set on a JetStream stream of NATS, with the async client nats-py.

Each element is a message with its own subject, so one request can list all elements.
"""

import nats

from runtime import TEMPORARILY_UNAVAILABLE, Adapter, RPCError, log


async def log_error(error):
    log(repr(error))


async def connect(host):
    options = {"allow_reconnect": False, "max_reconnect_attempts": 1, "reconnect_time_wait": 0}
    return await nats.connect(f"nats://{host}:4222", error_cb=log_error, **options)


adapter = Adapter(connect)


@adapter.on("init")
async def init(client, body):
    stream = {"name": "set", "subjects": ["set.*", "barrier"], "num_replicas": len(body["node_ids"])}
    await client.jetstream(timeout=1).add_stream(**stream)


@adapter.on("add")
async def add(client, body):
    await client.jetstream(timeout=1).publish(f"set.{body['element']}")


@adapter.on("read")
async def read(client, body):
    # A stream's information can be stale. It is current if it includes a message from just now.
    jetstream = client.jetstream(timeout=1)
    barrier = await jetstream.publish("barrier")
    state = (await jetstream.stream_info("set", subjects_filter="set.*")).state
    if state.last_seq < barrier.seq:
        raise RPCError(TEMPORARILY_UNAVAILABLE, "the server is behind")
    return {"value": sorted(int(subject.removeprefix("set.")) for subject in state.subjects or {})}


adapter.run()
