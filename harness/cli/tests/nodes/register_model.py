#!/usr/bin/env python3
"""The model of the registers that `register_client.py` uses."""
import json, sys

def step(value, op):
    if op["f"] == "write":
        assert sorted(op["input"]) == ["key", "value"]
        return [op["input"]["value"]]
    if op["outcome"] == "fail":
        return [value] if value is None else []
    return [value] if op["outcome"] == "info" or op["output"] == {"value": value} else []

print(json.dumps({"initial": None, "key": "key", "errors": ["key-does-not-exist"]}), flush=True)
for line in sys.stdin:
    op = json.loads(line)
    print(json.dumps({"id": op["id"], "states": step(op["state"], op)}), flush=True)
