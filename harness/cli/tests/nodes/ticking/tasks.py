#!/usr/bin/env python3
"""An echo node that sends its current time and a random number to a random peer every 100 ms."""
import asyncio
import json
import random
import sys
import time

node_id, peers = None, []


def send(dest, body):
    print(json.dumps({"src": node_id, "dest": dest, "body": body}), flush=True)


async def tick():
    while True:
        await asyncio.sleep(0.1)
        send(random.choice(peers), {"type": "tick", "time": time.time(), "random": random.random()})


async def main():
    global node_id, peers
    reader = asyncio.StreamReader()
    protocol = asyncio.StreamReaderProtocol(reader)
    await asyncio.get_running_loop().connect_read_pipe(lambda: protocol, sys.stdin)
    tasks = []
    while line := await reader.readline():
        message = json.loads(line)
        body = message["body"]
        if body["type"] == "init":
            node_id, peers = body["node_id"], body["node_ids"]
            tasks.append(asyncio.create_task(tick()))
        if "msg_id" in body:
            reply = {**body, "type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
            send(message["src"], reply)


asyncio.run(main())
