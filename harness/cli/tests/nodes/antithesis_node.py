"""An echo node that uses every kind of assertion in the `antithesis` package.

With the argument `buggy`, its invariants fail.
"""
import json, sys

from antithesis import lifecycle
from antithesis.assertions import always, always_or_unreachable, reachable, sometimes, unreachable

is_buggy = "buggy" in sys.argv
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        lifecycle.setup_complete({})
        reachable("initialized", {})
    elif body["type"] == "echo":
        reply["echo"] = body["echo"]
        always(not is_buggy, "not buggy", {"answer": 42})
        sometimes(body["echo"] is None, "null echo", {})
    else:
        always(True, "unknown request is harmless", {})
        reachable("unknown request", {})
    if is_buggy:
        always_or_unreachable(False, "bug is harmless", {})
        unreachable("bug", {})
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
