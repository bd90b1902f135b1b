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
    match behavior:
        case "limits-lines":
            assert sum(map(len, found.values())) < 50
        case "returns-one":
            return {key: found[key][:1] for key in list(found)[-1:]}
        case "drops-some" if len(final_polls) % 2 == 0:
            return None
        case "lags":
            time.sleep(0.8)
            if final_polls[-1] - final_polls[0] < 0.5:
                return {}
        case "is-slow" if len(offsets) > 1:
            time.sleep(1.5)
        case "loses-most":
            return {key: entries for key, entries in found.items() if key == "9"}
        case "hangs-on-one-key" if "9" in offsets:
            return None
    return found


for line in sys.stdin:
    request = json.loads(line)
    body, client = request["body"], request["src"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    match body["type"]:
        case "send":
            log = logs.setdefault(body["key"], [])
            reply["offset"] = len(log)
            log.append([len(log), body["msg"]])
        case "list_committed_offsets":
            # Only the clients of the main phase start with this request.
            consumers.add(client)
            reply["offsets"] = {}
        case "poll" if behavior == "stops-committing":
            reply["msgs"] = final_poll(body["offsets"])
        case "commit_offsets" if behavior == "stops-committing" and client not in consumers:
            continue
        case "poll":
            reply["msgs"] = {} if client in consumers else final_poll(body["offsets"])
            if reply["msgs"] is None:
                continue
    print(json.dumps({"src": request["dest"], "dest": client, "body": reply}), flush=True)
