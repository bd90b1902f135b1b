#!/usr/bin/env python3
"""txn-list-append on a MongoDB replica set, with PyMongo. Transactions have the default concerns."""

import functools
import types

import pymongo
from pymongo.errors import PyMongoError

from runtime import TXN_CONFLICT, Adapter, RPCError

TIMERS = {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 500}


@functools.cache
def client_of(host):
    """Return the one client, which pools its connections and follows the primary."""
    return pymongo.MongoClient(
        host,
        replicaSet="test",
        retryWrites=False,
        retryReads=False,
        serverSelectionTimeoutMS=1000,
        connectTimeoutMS=1000,
        socketTimeoutMS=2000,
        heartbeatFrequencyMS=1000,
    )


# The adapter closes a connection after an error, but the shared client must stay open.
adapter = Adapter(lambda host: types.SimpleNamespace(client=client_of(host)))


@adapter.on("init")
def init(connection, body):
    first, *_ = hosts = body["node_ids"]
    if body["node_id"] == first:
        with pymongo.MongoClient(first, directConnection=True, serverSelectionTimeoutMS=1000) as member:
            if "setName" not in member.admin.command("isMaster"):
                members = [{"_id": index, "host": host} for index, host in enumerate(hosts)]
                member.admin.command("replSetInitiate", {"_id": "test", "members": members, "settings": TIMERS})

    # A transaction cannot create the collection.
    lists = connection.client.test.get_collection("lists", write_concern=pymongo.WriteConcern("majority"))
    lists.replace_one({"_id": "ready"}, {}, upsert=True)


@adapter.on("txn")
def txn(connection, body):
    lists = connection.client.test.lists
    with connection.client.start_session() as session:
        session.start_transaction()
        try:
            for step in body["txn"]:
                function, key, item = step
                if function == "r":
                    step[2] = (lists.find_one({"_id": key}, session=session) or {}).get("items")
                else:
                    lists.update_one({"_id": key}, {"$push": {"items": item}}, upsert=True, session=session)
        except PyMongoError as error:
            raise RPCError(TXN_CONFLICT, str(error))  # No commit was sent.
        session.commit_transaction()
    return {"txn": body["txn"]}


adapter.run()
