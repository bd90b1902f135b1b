#!/usr/bin/env python3
"""An echo node that reports assertions. Usage: asserting.py MODE [sdk]

With `sdk`, reports go to the Antithesis file, which is opened as the Go SDK opens it.
"""
import json, os, sys, time

mode, uses_sdk = sys.argv[1], "sdk" in sys.argv[2:]
if uses_sdk:
    path = os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"]
    sdk = os.open(path, os.O_RDWR | os.O_CREAT)
    os.ftruncate(sdk, 0)
    print(f'Assertion output will be sent to: "{path}"\n')


def report(kind, name, end="\n", **fields):
    if uses_sdk:
        record = dict(assert_type=kind, message=name, condition=fields["ok"])
        record.update(hit=True, must_hit=True)
        os.write(sdk, (json.dumps({"antithesis_assert": record}) + end).encode())
    else:
        sys.stderr.write(json.dumps({"assert": kind, "name": name, **fields}) + end)
        sys.stderr.flush()


def is_first_incarnation():
    marker = os.path.join(os.environ["SWELKIE_SHARED"], me)
    is_first = not os.path.exists(marker)
    open(marker, "w").close()
    return is_first


def start():
    if mode == "leaders":
        report("agree", "one leader per term", key=3, value=me, details={"votes": 1})
    elif mode == "amnesia":
        report("agree", "stable vote", key=me, value=is_first_incarnation())
    elif mode == "killed":
        report("always", "restarted", ok=not is_first_incarnation(), end="")
    elif mode == "crash":
        report("always", "healthy", ok=False, end="")
        os._exit(3)
    elif mode in ("large", "huge"):
        report("always", "small", ok=False, details="x" * (200_000 if mode == "large" else 9 << 20))
    elif mode == "two":
        report("always", "first", ok=False)
        report("always", "second: a/b", ok=False)
    elif mode == "coverage":
        report("always", "healthy", ok=True)
        report("sometimes", "is n0", ok=me == "n0")
        report("sometimes", "is n1", ok=me == "n1")
        report("sometimes", "is n9", ok=me == "n9")


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        me = body["node_id"]
        start()
    else:
        reply["echo"] = body["echo"]
    print(json.dumps({"src": me, "dest": message["src"], "body": reply}), flush=True)
    if mode == "timer" and body["type"] == "init":
        for tick in range(1, 9):
            time.sleep(0.1)
            if tick == 3:
                report("always", "on time", ok=False)
if mode == "shutdown":
    time.sleep(0.3)
    report("always", "clean shutdown", ok=False, end="")
