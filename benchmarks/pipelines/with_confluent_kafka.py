"""Copies orders to invoices at least once, with the default timeouts of confluent-kafka."""

import contextlib
import os
import time

from confluent_kafka import Consumer, KafkaException, Message, Producer

common = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
consumer = Consumer({**common, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer({**common, "enable.idempotence": True})


def is_sent(order: Message) -> bool:
    errors = []
    producer.produce("invoices", order.value(), order.key(), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    return errors == [None]


consumer.subscribe(["orders"])
while True:
    orders = [order for order in consumer.consume(10, 1) if not order.error()]
    for order in orders:
        time.sleep(0.04)
        while not is_sent(order):
            time.sleep(0.1)
    if orders:
        with contextlib.suppress(KafkaException):  # the partition's next owner repeats these orders
            consumer.commit(asynchronous=False)
