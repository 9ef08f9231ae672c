"""Writes an invoice for each order, and logs in with OAuth. With the argument `careless` it keeps its first token."""

import functools
import json
import os
import sys
import time
from urllib.request import urlopen

from confluent_kafka import Consumer, Producer


def new_token():
    with urlopen(os.environ["FENCEPOST_TOKEN_URL"], b"grant_type=client_credentials&client_id=billing", 10) as response:
        return json.load(response)


if sys.argv[1:] == ["careless"]:
    new_token = functools.cache(new_token)


def on_login(_):
    token = new_token()
    return token["access_token"], time.time() + token["expires_in"]


settings = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "OAUTHBEARER",
    "oauth_cb": on_login,
}
producer = Producer({**settings, "enable.idempotence": True, "delivery.timeout.ms": 0})
consumer = Consumer(
    {**settings, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.offset.store": False}
)
consumer.subscribe(["orders"])
errors = []
while True:
    producer.poll(0)  # the library renews a token only inside such a call
    order = consumer.poll(1)
    if order is None or order.error():
        continue
    producer.produce("invoices", order.value(), order.key(), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if error := errors.pop():
        sys.exit(str(error))
    consumer.store_offsets(order)
