#!/usr/bin/env python3
"""A log on one node that leaves all messages to the final polls: until then, polls are stale.

The argument selects how the node treats the final polls. With `stops-committing`, no poll is stale.
"""
import json
import sys
import time

behavior = sys.argv[1]
logs = {}
consumers = set()
final_polls = []


def final_poll(offsets):
    """Returns the messages for a final poll, or None to ignore the request."""
    final_polls.append(time.monotonic())
    found = {key: logs.get(key, [])[start:] for key, start in offsets.items()}
    found = {key: entries for key, entries in found.items() if entries}
    if behavior == "limits-lines":
        assert sum(map(len, found.values())) < 50
    elif behavior == "returns-one":
        return {key: found[key][:1] for key in list(found)[-1:]}
    elif behavior == "drops-some" and len(final_polls) % 2 == 0:
        return None
    elif behavior == "lags":
        time.sleep(0.8)
        if final_polls[-1] - final_polls[0] < 0.5:
            return {}
    elif behavior == "is-slow" and len(offsets) > 1:
        time.sleep(1.5)
    elif behavior == "loses-most":
        return {key: entries for key, entries in found.items() if key == "9"}
    elif behavior == "hangs-on-one-key" and "9" in offsets:
        return None
    return found


for line in sys.stdin:
    request = json.loads(line)
    body, client = request["body"], request["src"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "send":
        log = logs.setdefault(body["key"], [])
        reply["offset"] = len(log)
        log.append([len(log), body["msg"]])
    elif body["type"] == "list_committed_offsets":
        # Only the clients of the main phase start with this request.
        consumers.add(client)
        reply["offsets"] = {}
    elif body["type"] == "poll" and behavior == "stops-committing":
        reply["msgs"] = final_poll(body["offsets"])
    elif body["type"] == "commit_offsets" and behavior == "stops-committing" and client not in consumers:
        continue
    elif body["type"] == "poll":
        reply["msgs"] = {} if client in consumers else final_poll(body["offsets"])
        if reply["msgs"] is None:
            continue
    print(json.dumps({"src": request["dest"], "dest": client, "body": reply}), flush=True)
