"""A service that publishes the balance of each account.

The balances of a partition are the metadata of its committed offset, so the two cannot disagree. One transaction has
both, and the output. That suits a small state: Kafka Streams keeps a large one in a changelog topic.

After any error it starts again with new clients. `../pipeline/careful.py` explains the watchdogs.
"""

import json
import os
import signal
import sys
import threading
import time
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

COMMON = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0, "reconnect.backoff.max.ms": 500}
TIMEOUT_S = 10


def watch_start(partitions: list[TopicPartition]) -> None:
    """Replace the process unless a record or the end of a partition comes in time."""
    signal.signal(signal.SIGALRM, lambda *_: os.execv(sys.executable, sys.orig_argv))
    signal.alarm(TIMEOUT_S if partitions else 0)


def is_record(message: Message) -> bool:
    if not message.error() or message.error().code() == KafkaError._PARTITION_EOF:
        signal.alarm(0)
    return not message.error()


def add(payment: Message, balances: dict[str, int], consumer: Consumer, producer: Producer) -> None:
    membership = consumer.consumer_group_metadata()
    account = payment.key().decode()
    balances[account] = balances.get(account, 0) + int(payment.value())
    producer.begin_transaction()
    time.sleep(0.04)
    producer.produce("balances", key=account, value=str(balances[account]))
    position = TopicPartition("payments", payment.partition(), payment.offset() + 1, json.dumps(balances))
    watchdog = threading.Timer(TIMEOUT_S + 1, os.execv, [sys.executable, sys.orig_argv])
    watchdog.start()
    try:
        producer.send_offsets_to_transaction([position], membership, TIMEOUT_S)
    finally:
        watchdog.cancel()
    producer.commit_transaction(TIMEOUT_S)


def process(consumer: Consumer, producer: Producer) -> None:
    producer.init_transactions(TIMEOUT_S)  # aborts what an earlier process of this instance left open
    states: dict[int, dict[str, int]] = {}

    def on_assign(_: Consumer, partitions: list[TopicPartition]) -> None:
        states.clear()
        watch_start(partitions)

    consumer.subscribe(["payments"], on_assign=on_assign)
    while True:
        if (payment := consumer.poll(0.5)) is None or not is_record(payment):
            continue
        if payment.partition() not in states:
            (committed,) = consumer.committed([TopicPartition("payments", payment.partition())], TIMEOUT_S)
            if committed.error:
                raise KafkaException(committed.error)
            states[payment.partition()] = json.loads(committed.metadata or "{}")
        add(payment, states[payment.partition()], consumer, producer)


while True:
    consumer = Consumer(
        {
            **COMMON,
            "group.id": "accounts",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "isolation.level": "read_committed",
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 500,
        }
    )
    producer = Producer(
        {
            **COMMON,
            "transactional.id": f"accounts-{os.environ.get('FENCEPOST_INSTANCE', 0)}",
            "transaction.timeout.ms": 8000,
        }
    )
    try:
        with closing(consumer):
            process(consumer, producer)
    except KafkaException as error:
        print(f"starting again: {error.args[0].str()}")
