#!/usr/bin/env python3
"""An echo node that logs a tab, and whose replies have Cyrillic text, which `json` escapes."""
import json
import sys

for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    print(f"INFO\tgot {body['type']}", file=sys.stderr, flush=True)
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "echo": body.get("echo"), "note": "Привет"}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
