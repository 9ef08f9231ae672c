"""Polls the outbox, and deletes each row once Kafka has it. With CARELESS it ignores a failed delivery."""

import os
import sys
import time

import psycopg
from confluent_kafka import Producer

SETTINGS = {"enable.idempotence": True, "log_level": 0}

producer = Producer(SETTINGS | {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
database = psycopg.connect(os.environ["DATABASE_URL"], autocommit=True)
errors = []
while True:
    for position, key, value in database.execute("SELECT * FROM outbox ORDER BY position LIMIT 100").fetchall():
        producer.produce("orders", value, key, on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        if (error := errors.pop()) and "CARELESS" not in os.environ:
            sys.exit(error.str())
        database.execute("DELETE FROM outbox WHERE position = %s", [position])
    time.sleep(0.5)
