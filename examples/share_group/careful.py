"""Turns orders into invoices at least once, as a member of a share group.

It accepts an order only when its invoice is written. It releases none, because the broker drops a record after five
deliveries.
"""

import os
import time

from confluent_kafka import KafkaError, KafkaException, Message, Producer, ShareConsumer

common = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
consumer = ShareConsumer({**common, "group.id": "billing", "share.acknowledgement.mode": "explicit"})
producer = Producer({**common, "acks": "all"})
consumer.subscribe(["orders"])


def write_invoice(order: Message) -> None:
    """Retry until the invoice is acknowledged. An error that no retry can cure ends the process."""
    while True:
        errors: list[KafkaError | None] = []
        try:
            producer.produce(
                "invoices", order.value(), order.key(), on_delivery=lambda error, _, to=errors: to.append(error)
            )
            producer.flush()
        except KafkaException as failure:
            errors.append(failure.args[0])
        if errors[0] is None:
            return
        if errors[0].code() == KafkaError.MSG_SIZE_TOO_LARGE:
            raise KafkaException(errors[0])
        time.sleep(1)


while True:
    try:
        orders = [order for order in consumer.poll(1) if not order.error()]
    except KafkaException as failure:
        if failure.args[0].fatal() or failure.args[0].code() == KafkaError._FATAL:
            raise
        continue
    for order in orders:
        write_invoice(order)
        consumer.acknowledge(order)
    consumer.commit_sync()  # if this fails, the orders come again
