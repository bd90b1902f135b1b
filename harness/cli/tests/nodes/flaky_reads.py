#!/usr/bin/env python3
"""A single node for any workload with final reads. Three of four reads fail with the given code."""
import collections, json, sys

values, lists, reads = [], collections.defaultdict(list), 0
workload, code = sys.argv[1], int(sys.argv[2])


def handle(body):
    if body["type"] in ("add", "broadcast"):
        values.extend(body[field] for field in ("element", "delta", "message") if field in body)
    elif body["type"] == "read" and workload == "broadcast":
        return {"messages": values}
    elif body["type"] == "read":
        return {"value": values if workload == "g-set" else sum(values)}
    elif body["type"] == "send":
        lists[body["key"]].append(body["msg"])
        return {"offset": len(lists[body["key"]]) - 1}
    elif body["type"] == "poll":
        return {"msgs": {key: list(enumerate(lists[key]))[offset : offset + 1] for key, offset in body["offsets"].items()}}
    elif body["type"] == "list_committed_offsets":
        return {"offsets": {}}
    elif body["type"] == "txn":
        for step in body["txn"]:
            if step[0] == "r":
                step[2] = list(lists[step[1]])
            else:
                lists[step[1]].append(step[2])
        return {"txn": body["txn"]}
    return {}


for message in map(json.loads, sys.stdin):
    body = message["body"]
    is_read = body["type"] in ("read", "poll", "txn") and all(step[0] == "r" for step in body.get("txn", []))
    reads += is_read
    reply = {"type": "error", "code": code} if is_read and reads % 4 else {"type": body["type"] + "_ok", **handle(body)}
    reply["in_reply_to"] = body["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
