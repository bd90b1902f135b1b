"""A stand-in for your server. Delete it once server.sh starts the real one.

Usage: example_server.py NAME MEMBER…. The first member has a SQLite database, and the others forward
to it. A request is a line of JSON with a statement and its parameters. The response has the rows,
and the number of rows that changed.
"""

import contextlib
import json
import os
import socket
import sqlite3
import sys
import threading

PORT = 7000
name, primary = sys.argv[1:3]


def execute(request):
    with lock:
        cursor = database.execute(*json.loads(request))
        return json.dumps({"rows": cursor.fetchall(), "changed": cursor.rowcount}) + "\n"


def forward(request):
    with socket.create_connection((primary, PORT), timeout=1) as peer:
        peer.sendall(request.encode())
        return peer.makefile().readline()


def serve(client):
    with client, contextlib.suppress(OSError, ValueError, sqlite3.Error):
        for request in client.makefile():
            response = execute(request) if name == primary else forward(request)
            client.sendall(response.encode())


if name == primary:
    os.sync()  # A kill may have interrupted a commit, which must not be read before it is durable.
    lock = threading.Lock()
    database = sqlite3.connect("database", isolation_level=None, check_same_thread=False)
    database.executescript("pragma journal_mode = wal; pragma synchronous = full")

listener = socket.create_server(("0.0.0.0", PORT))
print(f"{name} is listening on port {PORT}", flush=True)
while True:
    client, _ = listener.accept()
    threading.Thread(target=serve, args=[client], daemon=True).start()
