#!/usr/bin/env python3
"""An echo node with a function that raises an exception. The argument says where it is called."""
import asyncio
import json
import os
import signal
import sys
import threading
import traceback


def look_up():
    raise KeyError("no such peer")


def in_thread(function=look_up):
    thread = threading.Thread(target=function)
    thread.start()
    thread.join()


async def in_task():
    async def work():
        look_up()

    asyncio.create_task(work())
    await asyncio.sleep(0.01)


def shut_down(*_):
    in_thread()
    sys.exit()


def store():
    os.write(os.open("state", os.O_WRONLY | os.O_CREAT), b"state")


def on_echo(mode):
    if mode == "thread":
        in_thread()
    elif mode == "task":
        asyncio.run(in_task())
    elif mode == "crash":
        shut_down()
    elif mode == "worker":
        # The worker dies at the first request, and the process exits at the second.
        if next(requests) == 2:
            os._exit(1)
        in_thread()
    elif mode == "disk":
        in_thread(store)
    else:
        try:
            look_up()
        except KeyError:
            traceback.print_exc()


requests = iter([1, 2])
signal.signal(signal.SIGTERM, shut_down)
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "echo":
        on_echo(sys.argv[1])
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        reply["echo"] = body["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
shut_down()
