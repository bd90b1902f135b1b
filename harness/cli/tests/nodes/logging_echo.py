#!/usr/bin/env python3
"""An echo node that logs before and after each reply, and from a timer.

With an argument, it fails at its fifth `echo` request:

  crash     logs a reason, reports more assertions than fit into a crash excerpt, and exits
  disagree  reports a second value for the key that it reported at `init`
  mismatch  returns the wrong text

With the argument `pieces`, it does not fail, but logs many short lines for each request, as Rust's
`dbg!` does.
"""

import json
import os
import sys
import threading
import time

FAILING_REQUEST = 5
TICK_SECONDS = 0.25


def log(text):
    # With PYTHONUNBUFFERED, `print` writes the newline separately, and a tick could come in between.
    sys.stderr.write(text + "\n")
    sys.stderr.flush()


def agree(key, value):
    log(json.dumps({"assert": "agree", "name": "entry", "key": key, "value": value}))


def tick():
    # The tracer does not intercept writes to a duplicate of stderr.
    duplicate = os.dup(sys.stderr.fileno())
    while True:
        time.sleep(TICK_SECONDS)
        os.write(duplicate, b"tick \x07\n")


def fail(failure, reply):
    if failure == "crash":
        held = json.dumps({"assert": "always", "name": "padding " * 20, "ok": True})
        log("\n".join(["fatal: the log has a gap"] + [held] * 1000))
        os._exit(1)
    elif failure == "disagree":
        agree(key=1, value="second")
    elif failure == "mismatch":
        reply["echo"] = "something else"


def main():
    failure = sys.argv[1] if len(sys.argv) > 1 else None
    threading.Thread(target=tick, daemon=True).start()

    for count, line in enumerate(sys.stdin):
        message = json.loads(line)
        body = message["body"]
        if failure == "pieces":
            for _ in range(1000):
                os.write(sys.stderr.fileno(), b".\n")
        log(f"handling {body['type']}")

        reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        if body["type"] == "init":
            agree(key=1, value="first")
            agree(key=2, value="unrelated")
        else:
            reply["echo"] = body["echo"]
        if count == FAILING_REQUEST:
            fail(failure, reply)

        envelope = {"src": message["dest"], "dest": message["src"], "body": reply}
        print(json.dumps(envelope), flush=True)
        log(f"answered {body['type']}")

    os.write(sys.stderr.fileno(), b"last line without a newline")


main()
