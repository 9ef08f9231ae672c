"""Sends the outbox to Kafka. It deletes rows that are only in its memory, so a crash loses them."""

import os
import sqlite3
import time

from confluent_kafka import Producer

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "outbox.db")

database = sqlite3.connect(DATABASE, isolation_level=None)
producer = Producer(
    {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0, "enable.idempotence": True}
)

while rows := database.execute("SELECT id, payload FROM outbox ORDER BY id LIMIT 10").fetchall():
    database.execute("DELETE FROM outbox WHERE id <= ?", [rows[-1][0]])  # before the events are acknowledged
    for event_id, payload in rows:
        time.sleep(0.04)
        producer.produce("events", key=str(event_id), value=payload)
        producer.flush()
