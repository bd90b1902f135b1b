#!/usr/bin/env python3
"""Logs in the memory of one node; an argument names what is wrong with them."""
import json
import sys

flaw = sys.argv[1] if len(sys.argv) > 1 else None
logs, committed, me = {}, {}, None
listings = 0


def answer(body):
    global listings
    kind = body["type"]
    if kind == "init":
        return {"type": "init_ok"}
    if kind == "send":
        log = logs.setdefault(body["key"], [])
        log.append(body["msg"])
        offset = len(log) - 1
        if flaw == "loses" and offset % 7 == 6:
            log[offset] = None
        if flaw == "loses-last" and offset == 15:
            log.pop()
        if flaw == "repeats" and offset % 5 == 4:
            log.append(body["msg"])
        return {"type": "send_ok", "offset": offset}
    if kind == "poll":
        msgs = {}
        for key, start in body["offsets"].items():
            if flaw == "reports-zero":
                assert start <= len(logs.get(key, [])), "polled past the end"
            entries = [[at, msg] for at, msg in enumerate(logs.get(key, [])) if at >= start and msg is not None]
            if flaw == "skips" and len(entries) > 2:
                del entries[1]
            if flaw == "turns" and len(entries) > 2:
                entries.reverse()
            msgs[key] = entries[:1] if flaw == "one-by-one" else entries
            if flaw == "null-lists":
                msgs[key] = entries or None
        return {"type": "poll_ok", "msgs": msgs}
    if kind == "commit_offsets":
        if flaw == "never-commits":
            return {"type": "error", "code": 11, "text": "not now"}
        committed.update(body["offsets"])
        if flaw == "commits-unacknowledged":
            return {"type": "error", "code": 13}
        return {"type": "commit_ok" if flaw == "misnames-commit" else "commit_offsets_ok"}
    if kind == "list_committed_offsets":
        listings += 1
        if flaw == "never-lists" or (flaw == "rarely-lists" and listings % 3):
            return {"type": "error", "code": 20}
        offsets = {k: committed[k] + (flaw == "reports-next") for k in body["keys"] if k in committed}
        default = {"reports-zero": 0, "reports-seven": 7}.get(flaw)
        if default is not None:
            offsets = {k: offsets.get(k, default) for k in body["keys"]}
        return {"type": "list_committed_offsets_ok", "offsets": offsets}


for line in sys.stdin:
    request = json.loads(line)
    if request["body"]["type"] == "init":
        me = request["body"]["node_id"]
    body = answer(request["body"])
    body["in_reply_to"] = request["body"]["msg_id"]
    print(json.dumps({"src": me, "dest": request["src"], "body": body}), flush=True)
