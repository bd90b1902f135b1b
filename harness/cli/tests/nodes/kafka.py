#!/usr/bin/env python3
"""A single-node, in-memory kafka server. The optional argument selects a bug or quirk."""
import json
import sys

behavior = sys.argv[1] if len(sys.argv) > 1 else None
logs, committed, node_id = {}, {}, None
commits_by_client = {}
commits = 0
listings = 0


def misread(entries, key, start):
    """Apply a mistake with offsets to the correct reply to a poll."""
    if behavior == "exclusive":
        return entries[1:]
    elif behavior == "omits-last":
        return entries[:-1]
    elif behavior == "hides-newest" and start > 0 and len(entries) == 1:
        return []
    elif behavior == "finds-nothing":
        return []
    elif behavior == "renumbers":
        return [[offset - start, msg] for offset, msg in entries]
    elif behavior == "swaps":
        return [[msg, offset] for offset, msg in entries]
    elif behavior == "ignores-start":
        return list(enumerate(logs.get(key, [])))
    elif behavior == "hides-committed":
        return [[offset, msg] for offset, msg in entries if offset > committed.get(key, -1)]
    return entries


def handle(body, client):
    global commits, listings, committed
    if behavior == "commits-per-client":
        committed = commits_by_client.setdefault(client, {})
    kind = body["type"]
    if kind == "init":
        return {"type": "init_ok"}
    if kind == "send":
        log = logs.setdefault(body["key"], [])
        log.append(body["msg"])
        offset = len(log) - 1
        if behavior == "loses" and offset % 7 == 6:
            log[offset] = None
        if behavior == "loses-last" and offset == 15:
            log.pop()
        if behavior == "duplicates" and offset % 5 == 4:
            log.append(body["msg"])
        wrong_offsets = {"returns-length": offset + 1, "returns-zero": 0, "doubles": 2 * offset}
        return {"type": "send_ok", "offset": wrong_offsets.get(behavior, offset)}
    if kind == "poll":
        msgs = {}
        for key, start in body["offsets"].items():
            if behavior == "reports-zero":
                assert start <= len(logs.get(key, [])), "polled past the end"
            entries = [[index, msg] for index, msg in enumerate(logs.get(key, [])) if index >= start and msg is not None]
            if behavior == "skips" and len(entries) > 2:
                del entries[1]
            if behavior == "reverses" and len(entries) > 2:
                entries.reverse()
            entries = misread(entries, key, start)
            msgs[key] = entries[:1] if behavior == "one-by-one" else entries
            if behavior == "null-lists":
                msgs[key] = entries or None
        return {"type": "poll_ok", "msgs": msgs}
    if kind == "commit_offsets":
        committed.update(body["offsets"])
        commits += 1
        if behavior == "commits-unacknowledged" and commits % 8:
            return {"type": "error", "code": 13}
        return {"type": "commit_ok" if behavior == "misnames-commit" else "commit_offsets_ok"}
    if kind == "list_committed_offsets":
        listings += 1
        if behavior == "hangs-on-list":
            sys.stdin.read()
            sys.exit()
        if behavior == "never-lists" or (behavior == "rarely-lists" and listings % 3):
            return {"type": "error", "code": 20}
        offsets = {k: committed[k] + (behavior == "reports-next") for k in body["keys"] if k in committed}
        default = {"reports-zero": 0, "reports-seven": 7}.get(behavior)
        if default is not None:
            offsets = {k: offsets.get(k, default) for k in body["keys"]}
        return {"type": "list_committed_offsets_ok", "offsets": offsets}


for line in sys.stdin:
    request = json.loads(line)
    if request["body"]["type"] == "init":
        node_id = request["body"]["node_id"]
    body = handle(request["body"], request["src"])
    body["in_reply_to"] = request["body"]["msg_id"]
    print(json.dumps({"src": node_id, "dest": request["src"], "body": body}), flush=True)
