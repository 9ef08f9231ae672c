"""A service that stores a shipment for each order. After a crash it ships some orders twice."""

import os
import sqlite3
import time

from confluent_kafka import Consumer

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "shipments.db")

database = sqlite3.connect(DATABASE, timeout=30, isolation_level=None)
consumer = Consumer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "log_level": 0,
        "group.id": "shipping",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 500,
    }
)
consumer.subscribe(["orders"])

while True:
    orders = [order for order in consumer.consume(10, 0.5) if not order.error()]
    for order in orders:
        time.sleep(0.04)
        database.execute("INSERT INTO shipments VALUES (?)", [order.key().decode()])
    if orders:
        consumer.commit(asynchronous=False)  # a crash before this repeats the whole batch
