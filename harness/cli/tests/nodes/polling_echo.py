#!/usr/bin/env python3
"""An echo node that waits for its input as its argument says.

  blocks  blocks in `select`          deaf     stops reading after its third line
  polls   calls `select` in a loop    ignores  keeps reading, but ignores all after its third line
  clock   also watches the clock for 5 ms between two calls
"""
import itertools, json, select, sys, time

mode = sys.argv[1]
stdin = open(0, "rb", buffering=0)

for count in itertools.count(1):
    while not select.select([stdin], [], [], 0 if mode in ("polls", "clock") else None)[0]:
        end = time.monotonic() + 0.005
        while mode == "clock" and time.monotonic() < end:
            pass
    line = stdin.readline()
    if not line:
        break
    if mode == "ignores" and count > 3:
        continue

    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if "echo" in body:
        reply["echo"] = body["echo"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
    if mode == "deaf" and count == 3:
        time.sleep(1e6)
