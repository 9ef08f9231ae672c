"""A service that stores exactly one shipment for each order.

It commits after the write, so it skips nothing. The write is idempotent, so an order that comes again does no harm.

`../pipeline/careful.py` explains the watchdog after an assignment.
"""

import os
import signal
import sqlite3
import sys
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, TopicPartition

DATABASE = os.path.join(os.environ.get("FENCEPOST_RUN_DIR", "."), "shipments.db")
SHIP_ONCE = "INSERT INTO shipments SELECT :id WHERE NOT EXISTS (SELECT 1 FROM shipments WHERE order_id = :id)"
TIMEOUT_S = 10


def on_assign(_: Consumer, partitions: list[TopicPartition]) -> None:
    """Replace the process unless a record or the end of a partition comes in time."""
    signal.signal(signal.SIGALRM, lambda *_: os.execv(sys.executable, sys.orig_argv))
    signal.alarm(TIMEOUT_S if partitions else 0)


def is_record(message: Message) -> bool:
    if not message.error() or message.error().code() == KafkaError._PARTITION_EOF:
        signal.alarm(0)
    return not message.error()


database = sqlite3.connect(DATABASE, timeout=30, isolation_level=None)
consumer = Consumer(
    {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "log_level": 0,
        "group.id": "shipping",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 500,
        "reconnect.backoff.max.ms": 500,
    }
)
consumer.subscribe(["orders"], on_assign=on_assign)

has_uncommitted = False
while True:
    for order in consumer.consume(10, 0.5):
        if is_record(order):
            time.sleep(0.04)
            database.execute(SHIP_ONCE, {"id": order.key().decode()})
            has_uncommitted = True
    if has_uncommitted:
        try:
            consumer.commit(asynchronous=False)
            has_uncommitted = False
        except KafkaException as error:
            # After a rebalance there may be nothing left to commit. The new owner reads these orders again.
            has_uncommitted = error.args[0].code() != KafkaError._NO_OFFSET
            print(f"not committed: {error.args[0].str()}")
