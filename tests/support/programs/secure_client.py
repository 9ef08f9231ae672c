"""Writes and reads 20 records over SASL_SSL, and kills their leader in the middle. Arguments: library, mechanism."""

import asyncio
import os
import ssl
import sys
import urllib.request
from typing import Any

VALUES = [b"order %d" % number for number in range(20)]


def before(value: bytes) -> None:
    if value == VALUES[10]:
        urllib.request.urlopen(os.environ["FENCEPOST_CONTROL_URL"] + "/faults", b"kill leader orders-0 for 3s").close()


def with_confluent_kafka(mechanism: str) -> list[bytes]:
    from confluent_kafka import Consumer, Producer

    settings = {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": os.environ["FENCEPOST_CA_FILE"],
        "sasl.mechanism": mechanism,
        "sasl.username": "shop",
        "sasl.password": os.environ["FENCEPOST_PASSWORD"],
    }
    producer, read = Producer(settings | {"enable.idempotence": True}), []
    for value in VALUES:
        before(value)
        producer.produce("orders", value)
        producer.flush()
    consumer = Consumer(settings | {"group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    while len(read) < len(VALUES):
        read += [one.value() for one in consumer.consume(20, 0.1) if not one.error()]
    consumer.close()
    return read


def arguments(mechanism: str) -> dict[str, Any]:
    context = ssl.create_default_context(cafile=os.environ["FENCEPOST_CA_FILE"])
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    if "FENCEPOST_CLIENT_CERT_FILE" in os.environ:
        context.load_cert_chain(os.environ["FENCEPOST_CLIENT_CERT_FILE"])
    return {
        "bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","),
        "security_protocol": os.environ["FENCEPOST_SECURITY_PROTOCOL"],
        "ssl_context": context,
        "sasl_mechanism": mechanism,
        "sasl_plain_username": "shop",
        "sasl_plain_password": os.environ["FENCEPOST_PASSWORD"],
    }


def with_kafka_python(mechanism: str) -> list[bytes]:
    from kafka import KafkaConsumer, KafkaProducer

    producer, read = KafkaProducer(**arguments(mechanism), enable_idempotence=True), []
    for value in VALUES:
        before(value)
        producer.send("orders", value).get()
    producer.close()
    consumer = KafkaConsumer("orders", **arguments(mechanism), group_id="billing", auto_offset_reset="earliest")
    while len(read) < len(VALUES):  # a poll that times out during a rejoin loses the assignment
        read += [one.value for records in consumer.poll(120_000).values() for one in records]
    consumer.close()
    return read


def with_aiokafka(mechanism: str) -> list[bytes]:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    async def run() -> list[bytes]:
        async with AIOKafkaProducer(**arguments(mechanism), enable_idempotence=True) as producer:
            for value in VALUES:
                before(value)
                await producer.send_and_wait("orders", value)
        group = {"group_id": "billing", "auto_offset_reset": "earliest"}
        async with AIOKafkaConsumer("orders", **arguments(mechanism), **group) as consumer:
            return [(await consumer.getone()).value for _ in VALUES]

    return asyncio.run(run())


if __name__ == "__main__":
    print("logging in with", os.environ["FENCEPOST_PASSWORD"])
    assert globals()[f"with_{sys.argv[1]}"](sys.argv[2]) == VALUES
