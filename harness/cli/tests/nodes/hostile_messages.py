#!/usr/bin/env python3
"""A flooding broadcast node whose messages contain strings that tend to break parsers."""
import json
import sys

PAYLOADS = [
    '</script><script>alert(1)</script>',
    '=cmd|\' /C calc\'!A0',
    '+1+1',
    '@SUM(A1:A9)',
    '-2+3',
    '\t=1',
    'a,b;c"d\'e\\f',
    'line one\nline two\r\nn9 {"n9":1}',
    'n9 {"n9":1}',
    '{"n9":1}',
    '\u202egnp.exe\u202c \u2066x\u2069',
    '\u2028n9 {"n9":99}\u2029',
    '\x00\x01\x1b[31mred\x07\x7f',
    ']]>&amp;<!--',
    '\ufffe\uffff\ufeff',
    '"];n0 -- n9 [label="',
    '#,}]',
    'x' * 200_000,
    '',
    ' ',
    '🙂 ünïcödé',
]

node_id, neighbors, seen, payload_index = None, [], [], 0


def send(dest, body):
    # Leaves non-ASCII characters unescaped, which JSON allows.
    print(json.dumps({"src": node_id, "dest": dest, "body": body}, ensure_ascii=False), flush=True)


def next_payload():
    global payload_index
    payload_index += 1
    return PAYLOADS[payload_index % len(PAYLOADS)]


sys.stdin.reconfigure(encoding="utf-8")
sys.stdout.reconfigure(encoding="utf-8")
for line in sys.stdin:
    message = json.loads(line)
    body, src = message["body"], message["src"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id"), "note": next_payload()}
    if body["type"] == "init":
        node_id = body["node_id"]
    elif body["type"] == "topology":
        neighbors = body["topology"][node_id]
        for text in PAYLOADS:
            send(neighbors[0], {"type": text, "text": text})
    elif body["type"] == "read":
        reply["messages"] = seen
    elif "message" in body and body["message"] not in seen:
        seen.append(body["message"])
        for neighbor in neighbors:
            send(neighbor, {"type": next_payload(), "message": body["message"], "text": next_payload()})
        # An unknown destination.
        send(next_payload()[:500], {"type": "hello", "text": next_payload()})
    if "msg_id" in body:
        send(src, reply)
