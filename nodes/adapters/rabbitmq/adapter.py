#!/usr/bin/env python3
"""queue on a quorum queue of RabbitMQ, with pika, publisher confirms and manual acknowledgments."""

import contextlib

import pika

from runtime import TEMPORARILY_UNAVAILABLE, Adapter, RPCError


class Broker(pika.BlockingConnection):
    def __init__(self, host):
        super().__init__(pika.ConnectionParameters(host, heartbeat=0))
        self.confirmed = self.channel()
        self.confirmed.confirm_delivery()


adapter = Adapter(Broker)


@adapter.on("init")
def init(broker, body):
    # A quorum queue has replicas only on the brokers that have joined when it is declared.
    for node in body["node_ids"]:
        Broker(node).close()
    broker.confirmed.queue_declare("items", durable=True, arguments={"x-queue-type": "quorum"})


@adapter.on("enqueue")
def enqueue(broker, body):
    broker.confirmed.basic_publish("", "items", str(body["item"]), mandatory=True)


@adapter.on("dequeue")
def dequeue(broker, body):
    # An indefinite error would excuse a lost item. Only an acknowledgment can consume one.
    try:
        delivery, _, item = broker.confirmed.basic_get("items")
    except pika.exceptions.AMQPError as error:
        raise RPCError(TEMPORARILY_UNAVAILABLE, repr(error))
    if delivery is None:
        return {"item": None}

    with contextlib.suppress(pika.exceptions.AMQPError):
        broker.confirmed.basic_ack(delivery.delivery_tag)
    return {"item": int(item)}


adapter.run()
