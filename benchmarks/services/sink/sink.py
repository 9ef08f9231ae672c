"""Stores orders in PostgreSQL. It exits after an error; with CARELESS it goes on without the batch."""

import json
import os
import signal
import sys
import threading
from contextlib import closing

import psycopg
from confluent_kafka import Consumer

SETTINGS = {"group.id": "sink", "auto.offset.reset": "earliest", "enable.auto.commit": False, "log_level": 0}


def rows_of(records):
    for record in records:
        if record.error():
            sys.exit(record.error().str())
        try:
            order = json.loads(record.value())
            yield order["order_id"], order["cents"]
        except KeyError, TypeError, ValueError:
            print(f"the record at offset {record.offset()} is no order")


stopping = threading.Event()
signal.signal(signal.SIGTERM, lambda *_: stopping.set())
database = psycopg.connect(os.environ["DATABASE_URL"])
with closing(Consumer(SETTINGS | {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})) as consumer:
    consumer.subscribe(["orders"])
    while not stopping.is_set():
        if not (batch := consumer.consume(10, 1)):
            continue
        try:
            for row in rows_of(batch):
                database.execute("INSERT INTO orders VALUES (%s, %s) ON CONFLICT DO NOTHING", row)
            database.commit()
        except psycopg.OperationalError:
            if "CARELESS" not in os.environ:
                raise
            database = psycopg.connect(os.environ["DATABASE_URL"])
        for position in consumer.commit(asynchronous=False):
            if position.error:
                sys.exit(position.error.str())
