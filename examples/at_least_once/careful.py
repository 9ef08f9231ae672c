"""Turns orders into invoices at least once, with confluent-kafka's default timeouts.

It commits a batch only when all its invoices are acknowledged, and drops what is no order. After any other error it
exits, and relies on being started again.
"""

import json
import os
import signal
import sys
import threading
from contextlib import closing

from confluent_kafka import Consumer, Producer

COMMON = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}

stopping, errors = threading.Event(), []
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
# librdkafka can report a refused first batch as delivered if a second is in flight.
producer = Producer(COMMON | {"enable.idempotence": True, "max.in.flight": 1})
consumer = Consumer(COMMON | {"group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})

with closing(consumer):
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        orders = consumer.consume(10, 1)
        for order in orders:
            if order.error():
                sys.exit(order.error().str())
            try:
                invoice = json.dumps({"order": json.loads(order.value())["id"]})
            except KeyError, TypeError, ValueError:
                continue
            producer.produce("invoices", invoice, order.key(), on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if orders and not any(errors):
            errors[:] = [position.error for position in consumer.commit(asynchronous=False)]
        for error in filter(None, errors):
            sys.exit(error.str())
