"""Turns orders into invoices, as a member of a share group. It works until it crashes."""

import os

from confluent_kafka import Producer, ShareConsumer

common = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
consumer = ShareConsumer({**common, "group.id": "billing"})
producer = Producer({**common, "enable.idempotence": True, "linger.ms": 200})
consumer.subscribe(["orders"])

while True:
    for order in consumer.poll(1):  # this accepts the orders of the last poll, whose invoices may not be written yet
        if not order.error():
            producer.produce("invoices", key=order.key(), value=order.value())
