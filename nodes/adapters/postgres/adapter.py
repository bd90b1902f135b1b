#!/usr/bin/env python3
"""bank and txn-list-append on one PostgreSQL server. The argument is the isolation level."""

import contextlib
import sys

import psycopg2

from runtime import PRECONDITION_FAILED, TXN_CONFLICT, Adapter, RPCError


def connect(host):
    connection = psycopg2.connect(host=host, user="postgres", connect_timeout=2)
    connection.set_session(isolation_level=sys.argv[1])
    return connection


adapter = Adapter(connect)


@contextlib.contextmanager
def transaction(connection):
    try:
        with connection, connection.cursor() as cursor:
            yield cursor
    except psycopg2.extensions.TransactionRollbackError as conflict:
        raise RPCError(TXN_CONFLICT, conflict.diag.message_primary)


@adapter.on("init")
def init(connection, body):
    with transaction(connection) as cursor:
        cursor.execute("create table accounts (id int primary key, balance int)")
        cursor.execute("insert into accounts select generate_series(0, 4), 20")
        cursor.execute("create table lists (id int primary key, items int[])")


@adapter.on("transfer")
def transfer(connection, body):
    with transaction(connection) as cursor:
        for account, change in (body["from"], -body["amount"]), (body["to"], body["amount"]):
            cursor.execute("select balance from accounts where id = %s", [account])
            balance = cursor.fetchone()[0] + change
            if balance < 0:
                raise RPCError(PRECONDITION_FAILED, "insufficient funds")
            cursor.execute("update accounts set balance = %s where id = %s", [balance, account])


@adapter.on("txn")
def txn(connection, body):
    with transaction(connection) as cursor:
        for step in body["txn"]:
            function, key, item = step
            if function == "r":
                cursor.execute("select items from lists where id = %s", [key])
                step[2] = (cursor.fetchone() or [None])[0]
            else:
                cursor.execute(
                    "insert into lists values (%s, array[%s]) "
                    "on conflict (id) do update set items = lists.items || excluded.items",
                    [key, item],
                )
    return {"txn": body["txn"]}


@adapter.on("read")
def read(connection, body):
    with connection, connection.cursor() as cursor:
        cursor.execute("select id, balance from accounts")
        return {"balances": dict(cursor)}


adapter.run()
