"""A web service that counts likes in PostgreSQL.

With RETRY=1, it has a common bug: it repeats a statement after a connection error, although the
database may have committed it.
"""

import os
import queue

import flask
import psycopg2

ATTEMPTS = 2 if os.environ.get("RETRY") else 1
# Gives up on a connection after about two seconds of silence.
TIMEOUTS = {"connect_timeout": 2, "tcp_user_timeout": 1000, "keepalives_idle": 1, "keepalives_interval": 1}

app = flask.Flask(__name__)
pool = queue.SimpleQueue()


def execute(statement, values):
    try:
        connection = pool.get_nowait()
    except queue.Empty:
        connection = psycopg2.connect(host="db", user="postgres", **TIMEOUTS)
        connection.autocommit = True

    with connection.cursor() as cursor:
        cursor.execute(statement, values)
        row = cursor.fetchone() if cursor.description else None
    pool.put(connection)  # After an error, the connection is dropped instead.
    return row


def query(statement, *values):
    for _ in range(ATTEMPTS - 1):
        try:
            return execute(statement, values)
        except psycopg2.OperationalError:
            pass
    return execute(statement, values)


@app.get("/health")
def health():
    query("create table if not exists likes (delta int)")
    return {}


@app.post("/likes")
def add():
    query("insert into likes values (%s)", flask.request.json["delta"])
    return {}


@app.get("/likes")
def total():
    return {"value": query("select coalesce(sum(delta), 0) from likes")[0]}
