#!/usr/bin/env python3
"""An echo node that misbehaves in the way that its first argument selects.

Apart from that misbehavior, it replies correctly to `init` and `echo`.
"""
import json
import os
import signal
import subprocess
import sys
import time

mode = sys.argv[1]
node_id = "?"
peers = []
echoes = 0
out = sys.stdout.buffer


def write_raw(data):
    out.write(data)
    out.flush()


def send(dest, body, src=None):
    message = {"src": src or node_id, "dest": dest, "body": body}
    write_raw(json.dumps(message).encode() + b"\n")


def reply(request, body):
    body["in_reply_to"] = request["body"]["msg_id"]
    send(request["src"], body)


def misbehave(msg):
    """Runs before the reply to each echo request. Returns True to suppress the reply."""
    global echoes
    echoes += 1
    body = msg["body"]
    first = echoes == 1
    if mode in ("crash", "long-crash") and echoes == 2:
        print("Traceback: \x1b[31mboom\x1b[0m\x1b]0;title\n", file=sys.stderr)
        # Imitates Go, which dumps every goroutine after some fatal errors.
        for number in range(20_000 if mode == "long-crash" else 100):
            print(f"goroutine {number} [running]:\nmain.f()\n\t/srv/a.go:1\n", file=sys.stderr)
        sys.stderr.flush()
        os._exit(3)
    elif mode == "exit-zero" and echoes == 2:
        os._exit(0)
    elif mode == "segfault" and echoes == 2:
        os.kill(os.getpid(), signal.SIGSEGV)
    elif mode == "text" and first:
        write_raw(b"debug: got an echo\n")
    elif mode == "blank" and first:
        write_raw(b"\n")
    elif mode == "incomplete-line" and echoes == 2:
        write_raw(b'{"src": "n0", "de')
        os._exit(0)
    elif mode == "no-newline" and echoes > 1:
        response = {"type": "echo_ok", "echo": body["echo"], "in_reply_to": body["msg_id"]}
        write_raw(json.dumps({"src": node_id, "dest": msg["src"], "body": response}).encode())
        return True
    elif mode == "two-objects":
        encoded = json.dumps({"src": node_id, "dest": msg["src"], "body": {"type": "x"}})
        write_raw(encoded.encode() * 2 + b"\n")
    elif mode == "invalid-utf8" and first:
        write_raw(b'{"src": "n0", "dest": "c1", "body": {"a": "\xff\xfe"}}\n')
    elif mode == "nul" and first:
        write_raw(b'{"src": "n0",\x00 "dest": "c1", "body": {}}\n')
    elif mode == "long-line" and first:
        for _ in range(100):
            write_raw(b"x" * 1_000_000)
        write_raw(b"\n")
    elif mode == "deep" and first:
        write_raw(b'{"src":"n0","dest":"c1","body":{"type":"echo_ok","echo":' + b"[" * 200_000 + b"]" * 200_000
            + b',"in_reply_to":' + str(body["msg_id"]).encode() + b"}}\n")
    elif mode == "unknown-destination" and first:
        send("n99\x1b[31m", {"type": "hello"})
    elif mode == "forged-src" and first:
        send(peers[0], {"type": "hello"}, src=peers[-1])
    elif mode == "twice":
        reply(msg, {"type": "echo_ok", "echo": body["echo"]})
    elif mode == "wrong-client":
        send("c0", {"type": "echo_ok", "echo": body["echo"], "in_reply_to": body["msg_id"]})
        return True
    elif mode == "wrong-type":
        reply(msg, {"type": "ehco_ok", "echo": body["echo"]})
        return True
    elif mode == "missing-field":
        reply(msg, {"type": "echo_ok"})
        return True
    elif mode == "no-reply-to":
        send(msg["src"], {"type": "echo_ok", "echo": body["echo"]})
        return True
    elif mode == "wrong-echo":
        reply(msg, {"type": "echo_ok", "echo": "something else"})
        return True
    elif mode == "hang" and echoes == 2:
        time.sleep(3600)
    elif mode == "close-stdout" and echoes == 2:
        os.close(1)
        time.sleep(3600)
    elif mode == "child-holds-pipe" and echoes == 2:
        subprocess.Popen(["sleep", "3600"])
        os._exit(1)
    elif mode == "setsid-child" and first:
        subprocess.Popen(["sleep", "3600"], start_new_session=True)
    elif mode == "stderr-flood" and first:
        sys.stderr.write("noise " * 1_000_000)
        sys.stderr.flush()
    elif mode == "flood-peers":
        body = {"pad": "x" * 100_000}
        line = json.dumps({"src": node_id, "dest": peers[0], "body": body}).encode() + b"\n"
        while True:
            write_raw(line)
    elif mode == "slow-reader":
        time.sleep(0.05)
    return False


if mode == "exit-at-once":
    print("no such option: --frobnicate", file=sys.stderr)
    sys.exit(7)
if mode == "ignore-sigterm":
    signal.signal(signal.SIGTERM, signal.SIG_IGN)

for line in sys.stdin.buffer:
    msg = json.loads(line)
    body = msg["body"]
    if body.get("type") == "init":
        node_id = body["node_id"]
        peers = [peer for peer in body["node_ids"] if peer != node_id] or [node_id]
        if mode == "ignore-init":
            print("waiting for nothing", file=sys.stderr, flush=True)
            continue
        if mode == "no-newline-after-init":
            write_raw(b'{"src": "n0", "dest": "c0", "body": {"type": "init_ok", "in_reply_to": 1}}')
            continue
        if mode == "wrong-init":
            reply(msg, {"type": "hello_ok"})
            continue
        if mode == "unrelated-init":
            send(msg["src"], {"type": "init_ok"})
            continue
        if mode == "dict-init":
            write_raw(f"{dict(src=node_id, dest='c0', body=dict(type='init_ok', in_reply_to=1))}\n".encode())
            continue
        if mode == "error-init":
            reply(msg, {"type": "error", "code": 13, "text": "no disk"})
            continue
        if mode == "init-twice":
            reply(msg, {"type": "init_ok"})
        reply(msg, {"type": "init_ok"})
    elif body.get("type") == "echo":
        if not misbehave(msg):
            reply(msg, {"type": "echo_ok", "echo": body["echo"]})

if mode == "ignore-sigterm":
    while True:
        time.sleep(3600)
