#!/usr/bin/env python3
"""txn-list-append on one MySQL server, with PyMySQL. The argument is the isolation level."""

import sys

import pymysql
from pymysql.constants import ER

from runtime import TXN_CONFLICT, Adapter, RPCError


def connect(host):
    return pymysql.connect(
        host=host,
        user="root",
        ssl_disabled=True,
        connect_timeout=2,
        read_timeout=0.8 * adapter.rpc_timeout,
        init_command=f"set session transaction isolation level {sys.argv[1]}",
    )


adapter = Adapter(connect)


@adapter.on("init")
def init(connection, body):
    connection.query("create database if not exists test")
    connection.query("create table if not exists test.lists (id int primary key, items text)")


@adapter.on("txn")
def txn(connection, body):
    try:
        with connection.cursor() as cursor:
            for step in body["txn"]:
                function, key, item = step
                if function == "r":
                    cursor.execute("select items from test.lists where id = %s", [key])
                    row = cursor.fetchone()
                    step[2] = row and [int(word) for word in row[0].split()]
                else:
                    cursor.execute(
                        "insert into test.lists values (%s, %s) "
                        "on duplicate key update items = concat(items, ' ', values(items))",
                        [key, item],
                    )
        connection.commit()
    except pymysql.OperationalError as error:
        if error.args[0] != ER.LOCK_DEADLOCK:
            raise
        raise RPCError(TXN_CONFLICT, error.args[1])  # The server has rolled the transaction back.
    return {"txn": body["txn"]}


adapter.run()
