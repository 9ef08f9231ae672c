"""An idempotent producer with librdkafka's defaults. Under `schedule.json` it writes records twice.

    fencepost exec --topic orders:2 --topic-config min.insync.replicas=3 --schedule schedule.json -- python producer.py

This is https://github.com/confluentinc/librdkafka/issues/4953. Each fault of the schedule waits for the step before it:

1. A batch for orders-0 is appended, and its acknowledgement is delayed.
2. The third broker restarts. Meanwhile orders-1 refuses a batch with NOT_ENOUGH_REPLICAS. That response is delayed too.
3. The broker is back in the ISR. The next batch for orders-1 arrives, and gets OUT_OF_ORDER_SEQUENCE_NUMBER.
4. librdkafka recovers with a new producer epoch, for all partitions.
5. The connection to the leader of orders-0 breaks. The retry has the new epoch, so the leader appends it again.
"""

import os
import time

from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})
for number in range(12):
    for partition in (0, 1):
        producer.produce("orders", f"order {number}", partition=partition)
    if number == 0:
        producer.flush()  # both leaders must know the producer, or they accept any sequence number
    time.sleep(0.4)
producer.flush()
