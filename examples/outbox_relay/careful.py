"""Sends the outbox to Kafka, and deletes a row only after its acknowledgement.

A crash between the two sends the event again. No relay can avoid that, so consumers must ignore an id that they know.
"""

import os
import sqlite3
import time

from confluent_kafka import KafkaError, Message, Producer

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "outbox.db")

database = sqlite3.connect(DATABASE, isolation_level=None)
producer = Producer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "log_level": 0,
        "enable.idempotence": True,
        "max.in.flight": 1,  # librdkafka can report a refused first batch as delivered if a second is in flight
        "reconnect.backoff.max.ms": 500,
    }
)


def delete_if_acknowledged(error: KafkaError | None, event: Message) -> None:
    if error is None:
        database.execute("DELETE FROM outbox WHERE id = ?", [int(event.key())])


while rows := database.execute("SELECT id, payload FROM outbox ORDER BY id LIMIT 10").fetchall():
    for event_id, payload in rows:
        time.sleep(0.04)
        producer.produce("events", key=str(event_id), value=payload, on_delivery=delete_if_acknowledged)
    producer.flush()
