#!/usr/bin/env python3
"""A g-set that replicates each element before it acknowledges it, as long as its peers are up.

Its log has checksums. The argument names its reaction to a record that is damaged.

  exit, abort, segfault    stops
  hang-init, refuse-init   ignores `init`, or replies with an error
  hang, refuse             ignores all other requests, or replies with errors
  trust                    uses the record anyway
  drop                     forgets it and all later records
  poison                   sends it to its peers, which cannot parse it
  repair                   gets the elements from its peers
"""
import json
import os
import signal
import sys
import zlib

MODE = sys.argv[1]


def send(dest, body):
    print(json.dumps({"src": name, "dest": dest, "body": body}), flush=True)


def store(element):
    if element not in elements:
        record = b"%d" % element
        os.write(log, b"%s %08x\n" % (record, zlib.crc32(record)))
        os.fsync(log)
        elements.add(element)


log = os.open("log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
elements = set()
is_damaged = False
for line in open("log", "rb"):
    record = line[:-10]
    if line[-9:] != b"%08x\n" % zlib.crc32(record) and MODE != "trust":
        is_damaged = True
        break
    elements.add(int(record))

if is_damaged:
    print("bad checksum \x07", file=sys.stderr, flush=True)
    if MODE == "exit":
        sys.exit(1)
    if MODE == "abort":
        os.abort()
    if MODE == "segfault":
        signal.raise_signal(signal.SIGSEGV)
reaction = MODE if is_damaged else None

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    kind = body["type"]
    name = message["dest"]
    reply = {"type": kind + "_ok", "in_reply_to": body.get("msg_id")}
    phase = "-init" if kind == "init" else ""

    if reaction == "hang" + phase:
        continue
    if kind == "copy":
        for element in body["elements"]:
            store(int(element))
        continue
    if kind == "fetch":
        send(message["src"], {"type": "copy", "elements": sorted(elements)})
        continue

    if reaction == "refuse" + phase:
        reply.update(type="error", code=11)
    elif kind == "init":
        peers = [peer for peer in body["node_ids"] if peer != name]
        for peer in peers:
            if reaction == "poison":
                send(peer, {"type": "copy", "elements": ["garbage"]})
            elif reaction != "drop":
                send(peer, {"type": "fetch"})
    elif kind == "add":
        store(body["element"])
        for peer in peers:
            send(peer, {"type": "copy", "elements": [body["element"]]})
    elif kind == "read":
        reply["value"] = sorted(elements)
    send(message["src"], reply)
