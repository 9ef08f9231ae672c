"""Numbers the orders of each customer. It is careful, unless its arguments switch on some of `MISTAKES`.

The counts of a partition are the metadata of its committed offset, so the two cannot disagree. The service exits after
an error that it cannot handle, and relies on being started again.

With `transactions` it writes exactly once, and otherwise at least once. With LEDGER, it also stores each order there.
"""

import asyncio
import json
import os
import signal
import sys
from collections import defaultdict, deque

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener
from aiokafka.admin import AIOKafkaAdminClient
from aiokafka.errors import GroupAuthorizationFailedError, KafkaError, TopicAuthorizationFailedError

MISTAKES = {
    "ignore-delivery-errors",
    "wrong-rewind",
    "stale-cache",
    "never-resume",
    "ignore-ledger-errors",
    "die-of-tombstone",
    "read-aborted",
}
SWITCHES = set(sys.argv[1:])
IN_TRANSACTIONS = bool(SWITCHES & {"transactions", "wrong-rewind"})
CLIENT = {
    "bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "metadata_max_age_ms": 10_000,
    "retry_backoff_ms": 500,
}
GROUP, BATCH, FULL, TIMEOUT_S = "numbering", 5, 15, 30


def parse(record):
    """Return the id of an order, or None if the record is none."""
    if record.key is None or (record.value is None and "die-of-tombstone" not in SWITCHES):
        return None
    try:
        return json.loads(record.value)["id"]
    except KeyError, ValueError:
        return None


async def store(order_id):
    try:
        reader, writer = await asyncio.open_connection(*os.environ["LEDGER"].split(":"))
        writer.write(b"%d\n" % order_id)
        await reader.readexactly(1)
        writer.close()
    except OSError, EOFError:
        if "ignore-ledger-errors" not in SWITCHES:
            raise


class Numbering(ConsumerRebalanceListener):
    def __init__(self, consumer, producer, admin):
        self.consumer, self.producer, self.admin = consumer, producer, admin
        self.queues, self.counts, self.full = defaultdict(deque), {}, set()
        self.working = asyncio.Lock()

    async def on_partitions_revoked(self, revoked):
        async with self.working:
            self.queues.clear()
            if "stale-cache" not in SWITCHES:
                self.counts.clear()
            if "never-resume" not in SWITCHES:
                self.full.clear()

    def on_partitions_assigned(self, assigned):
        self.queues.clear()
        self.consumer.pause(*self.full.intersection(assigned))

    async def step(self):
        fetched = await self.consumer.getmany(timeout_ms=0 if any(self.queues.values()) else 500)
        async with self.working:
            for partition, records in fetched.items():
                self.queues[partition] += records
            for partition, queue in self.queues.items():
                if queue:
                    await self.process(partition, [queue.popleft() for _ in range(min(BATCH, len(queue)))])
                    self.push_back(partition, len(queue) >= FULL)

    def push_back(self, partition, is_full):
        (self.full.add if is_full else self.full.discard)(partition)
        (self.consumer.pause if is_full else self.consumer.resume)(partition)

    async def process(self, partition, records):
        if partition not in self.counts:
            await self.load(partition, records[0].offset)
        counts, outputs = dict(self.counts[partition]), []
        for record in records:
            if (order_id := parse(record)) is not None:
                await asyncio.sleep(0.05)
                if "LEDGER" in os.environ:
                    await store(order_id)
                number = counts[record.key.decode()] = counts.get(record.key.decode(), 0) + 1
                outputs.append((json.dumps({"id": order_id, "number": number}).encode(), record.key))
        position = {partition: (records[-1].offset + 1, json.dumps(counts))}
        if not IN_TRANSACTIONS:
            await self.send(outputs)
            await self.consumer.commit(position)
        elif not await self.transact(outputs, position):
            self.queues[partition].extendleft(reversed(records[-1:] if "wrong-rewind" in SWITCHES else records))
            return
        self.counts[partition] = counts

    async def load(self, partition, offset):
        committed = (await self.admin.list_consumer_group_offsets(GROUP, partitions=[partition]))[partition]
        if committed.offset > offset:
            sys.exit("another instance has gone on")
        self.counts[partition] = json.loads(committed.metadata or "{}")

    async def send(self, outputs):
        for value, key in outputs:
            try:
                await self.producer.send_and_wait("numbered", value, key)
            except KafkaError:
                if "ignore-delivery-errors" not in SWITCHES:
                    raise

    async def transact(self, outputs, position):
        """Return whether the transaction was committed."""
        await self.producer.begin_transaction()
        try:
            await self.send(outputs)
            await self.producer.send_offsets_to_transaction(position, GROUP)
        except GroupAuthorizationFailedError, TopicAuthorizationFailedError:
            await self.producer.abort_transaction()
            await asyncio.sleep(1)
            return False
        await self.producer.commit_transaction()
        return True


async def main():
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    consumer = AIOKafkaConsumer(
        **CLIENT,
        group_id=GROUP,
        enable_auto_commit=False,
        auto_offset_reset="earliest",
        isolation_level="read_uncommitted" if "read-aborted" in SWITCHES else "read_committed",
    )
    name = f"{GROUP}-{os.environ.get('FENCEPOST_INSTANCE', 0)}" if IN_TRANSACTIONS else None
    producer, admin = AIOKafkaProducer(**CLIENT, acks="all", transactional_id=name), AIOKafkaAdminClient(**CLIENT)
    numbering = Numbering(consumer, producer, admin)
    consumer.subscribe(["orders"], listener=numbering)
    try:
        for client in (admin, producer, consumer):
            await asyncio.wait_for(client.start(), TIMEOUT_S)
        while not stopping.is_set():
            await asyncio.wait_for(numbering.step(), TIMEOUT_S)
        await asyncio.wait_for(asyncio.gather(consumer.stop(), producer.stop(), admin.close()), TIMEOUT_S)
    except Exception as error:
        print(f"giving up: {error!r}", flush=True)
        os._exit(1)  # a client that has failed may never close


if unknown := SWITCHES - MISTAKES - {"transactions"}:
    sys.exit(f"there is no switch {min(unknown)}; there are transactions, {', '.join(sorted(MISTAKES))}")
asyncio.run(main())
