"""Takes orders by HTTP, reads their prices from PostgreSQL, and publishes them in Avro.

It answers with success only after Kafka has acknowledged the order.
"""

import json
import os
import sys
import threading
from concurrent.futures import Future
from contextlib import suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

TOPIC = os.environ["ORDERS_TOPIC"]

registry = SchemaRegistryClient({"url": os.environ["REGISTRY_URL"]})
serialize, serializing = AvroSerializer(registry, Path("order.avsc").read_text()), threading.Lock()
producer = Producer(
    {
        "bootstrap.servers": os.environ["BROKER"],
        "log_level": 0,
        "enable.idempotence": True,
        "max.in.flight": 1,  # librdkafka can report a refused first batch as delivered if a second is in flight
        "reconnect.backoff.max.ms": 500,
    }
)


def place(order: dict) -> HTTPStatus:
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        price = database.execute("SELECT cents FROM prices WHERE item = %(item)s", order).fetchone()
    if price is None:
        return HTTPStatus.NOT_FOUND
    with serializing:
        value = serialize(order | {"cents": price[0]}, SerializationContext(TOPIC, MessageField.VALUE))
    delivery = Future[KafkaError | None]()
    producer.produce(TOPIC, value, order["order_id"], on_delivery=lambda error, _: delivery.set_result(error))
    return HTTPStatus.CREATED if delivery.result() is None else HTTPStatus.SERVICE_UNAVAILABLE


class Orders(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        try:
            status = place(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        except psycopg.OperationalError, KafkaException:
            status = HTTPStatus.SERVICE_UNAVAILABLE
        with suppress(ConnectionError):  # the customer has given up
            self.send_response_only(status)
            self.end_headers()


ThreadingHTTPServer.request_queue_size = 128
server = ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Orders)
threading.Thread(target=server.serve_forever, daemon=True).start()
while True:
    producer.poll(1)
