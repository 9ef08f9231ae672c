"""Writes the input of the pipelines."""

import os

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0})
for number in range(60):
    producer.produce("orders", f"order {number}", str(number))
producer.flush()
