r"""A FastStream service that stores a shipment for each order. After a crash, some are missing or stored twice.

By default FastStream lets the client commit offsets in the background, whether or not the handler has finished.
It needs aiokafka, aiosqlite and faststream. In this folder:

    fencepost exec --virtual-time --runs 20 --until-failure --faults kill --topic orders:2 --feed orders:5/s \
        --duration 5s --pipeline orders: --output-ids "python shipped.py" -- python careless.py
"""

import asyncio
import os

import aiosqlite
from faststream import FastStream
from faststream.kafka import KafkaBroker, KafkaMessage

DATABASE = os.path.join(os.environ["FENCEPOST_RUN_DIR"], "shipments.db")

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","), logger=None)
app = FastStream(broker)


@app.on_startup
async def create_table() -> None:
    async with aiosqlite.connect(DATABASE) as database:
        await database.execute("CREATE TABLE IF NOT EXISTS shipments (order_id TEXT)")


@broker.subscriber("orders", group_id="shipping", auto_offset_reset="earliest")
async def ship(message: KafkaMessage) -> None:
    order_id = message.raw_message.key.decode()
    await asyncio.sleep(0.04)  # the carrier's answer
    async with aiosqlite.connect(DATABASE) as database:
        await database.execute("INSERT INTO shipments VALUES (?)", [order_id])
        await database.commit()
    print(f"shipped order {order_id}")


if __name__ == "__main__":
    asyncio.run(app.run())
