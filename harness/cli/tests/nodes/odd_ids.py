#!/usr/bin/env python3
"""A unique-ids node whose IDs are hard to convert to other formats. It logs every request."""
import json
import sys

VALUES = [
    r'"\b\f\/\\\"\n\u001b; #_ nil, 🌊"',
    '{"a": 1, "a": null, "": {"n": []}}',
    "[true, false, -0.25, 1e-7, 2E+3]",
    "340282366920938463463374607431768211455",
]

for count, line in enumerate(sys.stdin):
    message = json.loads(line)
    kind, msg_id = message["body"]["type"], message["body"]["msg_id"]
    print("received", kind, file=sys.stderr, flush=True)
    generated = f', "id": [{count}, {VALUES[count % len(VALUES)]}]' if kind == "generate" else ""
    body = f'{{"type": "{kind}_ok", "in_reply_to": {msg_id}{generated}}}'
    print(f'{{"src": "{message["dest"]}", "dest": "{message["src"]}", "body": {body}}}', flush=True)
