"""Copies orders to invoices at least once, with the default timeouts of kafka-python."""

import contextlib
import os
import time

from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError

servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")
consumer = KafkaConsumer(
    "orders", bootstrap_servers=servers, group_id="billing", auto_offset_reset="earliest", enable_auto_commit=False
)
producer = KafkaProducer(bootstrap_servers=servers, acks="all")

while True:
    orders = [order for some in consumer.poll(1000, max_records=10).values() for order in some]
    for order in orders:
        time.sleep(0.04)
        while True:
            with contextlib.suppress(KafkaError):
                producer.send("invoices", order.value, order.key).get()
                break
    if orders:
        with contextlib.suppress(KafkaError):  # the partition's next owner repeats these orders
            consumer.commit()
