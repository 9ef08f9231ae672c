r"""A service that publishes the balance of each account. The sums are in memory, so a restart begins at zero.

It needs confluent-kafka. In this folder:

    fencepost exec --topic payments:2 --setup "python payments.py" --pipeline payments:balances \
        --expect final --until-caught-up --schedule crash-after-commit -- python careless.py
"""

import os
import time
from collections import Counter

from confluent_kafka import Consumer, Producer

common = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
consumer = Consumer(
    {
        **common,
        "group.id": "accounts",
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "session.timeout.ms": 6000,
        "heartbeat.interval.ms": 500,
    }
)
producer = Producer({**common, "enable.idempotence": True})
consumer.subscribe(["payments"])

balances = Counter()
while True:
    payments = [payment for payment in consumer.consume(10, 0.5) if not payment.error()]
    for payment in payments:
        time.sleep(0.04)
        balances[payment.key()] += int(payment.value())
        producer.produce("balances", key=payment.key(), value=str(balances[payment.key()]))
    if payments:
        producer.flush()
        consumer.commit(asynchronous=False)  # the offsets outlive the process, and the sums do not
