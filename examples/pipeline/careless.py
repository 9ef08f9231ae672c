"""Turns orders into invoices. It works until something fails."""

import os
import time

from confluent_kafka import Consumer, Producer

common = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
consumer = Consumer(
    {
        **common,
        "group.id": "billing",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 500,
    }
)
producer = Producer({**common, "acks": 1})  # no idempotence, and only the leader has an acknowledged invoice
consumer.subscribe(["orders"])

idle = 0
while idle < 3:
    orders = [order for order in consumer.consume(10, 1) if not order.error()]
    idle = 0 if orders or not consumer.assignment() else idle + 1
    if orders:
        consumer.commit()  # before the invoices are written
    for order in orders:
        time.sleep(0.04)
        producer.produce("invoices", key=order.key(), value=b"invoice for " + order.value())
producer.flush()
consumer.close()
