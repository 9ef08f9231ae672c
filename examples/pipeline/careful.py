"""Turns orders into invoices exactly once: the invoices and the offsets are committed in one transaction.

After any error it starts again with new clients, from the committed offsets.

librdkafka 2.16 can hang in `send_offsets_to_transaction`, beyond its timeout. That happens if the group's coordinator
was missing from a Metadata response: the producer keeps waiting for a connection that it has discarded. Nothing can
interrupt that call, so a watchdog replaces the process. It is safe to do so at any time, as a crash is.

Its consumer never begins to fetch if its first OffsetFetch gets NOT_COORDINATOR (librdkafka's issue 5586). A second
watchdog waits for a record or the end of a partition after each assignment.
"""

import os
import signal
import sys
import threading
import time
from contextlib import closing

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

COMMON = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0, "reconnect.backoff.max.ms": 500}
TIMEOUT_S = 10


def on_assign(_: Consumer, partitions: list[TopicPartition]) -> None:
    """Replace the process unless a record or the end of a partition comes in time."""
    signal.signal(signal.SIGALRM, lambda *_: os.execv(sys.executable, sys.orig_argv))
    signal.alarm(TIMEOUT_S if partitions else 0)


def is_record(message: Message) -> bool:
    if not message.error() or message.error().code() == KafkaError._PARTITION_EOF:
        signal.alarm(0)
    return not message.error()


def is_done(consumer: Consumer) -> bool:
    """Whether the group has committed all orders. A real service would run for ever."""
    topic = consumer.list_topics("orders", TIMEOUT_S).topics["orders"]
    if topic.error:  # it then has no partitions, which would look like no work
        raise KafkaException(topic.error)
    partitions = [TopicPartition("orders", index) for index in topic.partitions]
    return all(
        max(0, one.offset) >= consumer.get_watermark_offsets(one, TIMEOUT_S)[1]
        for one in consumer.committed(partitions, TIMEOUT_S)
    )


def process(consumer: Consumer, producer: Producer) -> None:
    producer.init_transactions(TIMEOUT_S)  # aborts what an earlier process of this instance left open
    consumer.subscribe(["orders"], on_assign=on_assign)
    while (order := consumer.poll(0.5)) is not None or not is_done(consumer):
        if order is None or not is_record(order):
            continue
        # The group metadata fences this instance if its partitions have moved since the poll.
        membership = consumer.consumer_group_metadata()
        producer.begin_transaction()
        time.sleep(0.04)
        producer.produce("invoices", key=order.key(), value=b"invoice for " + order.value())
        watchdog = threading.Timer(TIMEOUT_S + 1, os.execv, [sys.executable, sys.orig_argv])
        watchdog.start()
        try:
            producer.send_offsets_to_transaction(
                [TopicPartition("orders", order.partition(), order.offset() + 1)], membership, TIMEOUT_S
            )
        finally:
            watchdog.cancel()
        producer.commit_transaction(TIMEOUT_S)


while True:
    consumer = Consumer(
        {
            **COMMON,
            "group.id": "billing",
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
            "transactional.id": f"billing-{os.environ.get('FENCEPOST_INSTANCE', 0)}",
            "transaction.timeout.ms": 8000,
        }
    )
    try:
        with closing(consumer):
            process(consumer, producer)
        break
    except KafkaException as error:
        print(f"starting again: {error.args[0].str()}")
