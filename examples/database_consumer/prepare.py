"""Makes an empty database, and writes the orders, each with its number as the key."""

import os
import sqlite3
from contextlib import closing

from confluent_kafka import Producer

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "shipments.db")

with closing(sqlite3.connect(DATABASE)) as database:
    database.executescript("DROP TABLE IF EXISTS shipments; CREATE TABLE shipments (order_id TEXT)")

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})
for number in range(200):
    producer.produce("orders", key=str(number), value=f"order {number}")
producer.flush()
