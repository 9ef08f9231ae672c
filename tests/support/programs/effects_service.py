"""A consumer of `orders` for the tests of effects.

Its arguments are `early` or `late`, which says when it commits, and Python statements that handle one order.
The topic and the statements for a bad record may follow.
"""

import asyncio
import gzip
import json
import os
import random
import sqlite3
import sys
import uuid
from pathlib import Path

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

FOLDER = Path(os.environ["FENCEPOST_RUN_DIR"])
SERVERS = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def sql(statement: str, *values: object) -> None:
    database = sqlite3.connect(FOLDER / "shop.db", isolation_level=None, timeout=30)
    database.executescript("""PRAGMA synchronous = OFF;
        CREATE TABLE IF NOT EXISTS once (name PRIMARY KEY ON CONFLICT REPLACE, value);
        CREATE TABLE IF NOT EXISTS each (n INTEGER PRIMARY KEY, name)""")
    database.execute(statement, values)
    database.close()


def append(name: str, line: object) -> None:
    with (gzip.open if name.endswith(".gz") else open)(FOLDER / name, "at") as file:
        print(line, file=file)


async def main(when: str, work: str, topic: str = "orders", rejection: str = "raise ValueError") -> None:
    settings = {"group_id": topic, "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    async with (
        AIOKafkaProducer(**SERVERS, enable_idempotence=True) as producer,
        AIOKafkaConsumer(topic, **SERVERS, **settings, isolation_level="read_committed") as consumer,
    ):
        outbox: list[tuple[str, object]] = []
        names = {"sql": sql, "append": append, "send": lambda *record: outbox.append(record), "seen": set()}
        names |= {"random": random, "uuid": uuid, "os": os}
        while True:
            batches = await consumer.getmany(timeout_ms=500, max_records=3)
            if batches and when == "early":
                await consumer.commit()
            await asyncio.sleep(0.2)
            for record in [record for batch in batches.values() for record in batch]:
                try:
                    order = json.loads(record.value)
                except TypeError, ValueError:
                    order = {}
                exec(work if order else rejection, names | order | {"record": record})
            while outbox:
                output, value = outbox.pop(0)
                await producer.send_and_wait(output, json.dumps(value).encode())
            if batches:
                await consumer.commit()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
