"""Writes the input of the pipelines: orders, each with its number as the key."""

import os

from confluent_kafka import Producer

ORDERS = 200

if __name__ == "__main__":
    producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})
    for number in range(ORDERS):
        producer.produce("orders", key=str(number), value=f"order {number}")
    producer.flush()
