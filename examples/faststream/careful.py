"""A FastStream service that stores exactly one shipment for each order.

It commits an offset only after the handler has succeeded, so it skips nothing. The write is idempotent, so an order
that comes again does no harm.

FastStream only logs an error of its consumer, and aiokafka does not recover from a missing ACL. So the service exits.
"""

import asyncio
import logging
import os

import aiosqlite
from aiokafka.errors import GroupAuthorizationFailedError
from faststream import AckPolicy, FastStream
from faststream.kafka import KafkaBroker, KafkaMessage

DATABASE = os.path.join(os.environ["FENCEPOST_RUN_DIR"], "shipments.db")


def exit_if_denied(entry: logging.LogRecord) -> bool:
    if entry.exc_info and entry.exc_info[0] is GroupAuthorizationFailedError:
        os._exit(1)
    return False


logger = logging.getLogger("shipping")
logger.addFilter(exit_if_denied)
broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","), logger=logger)
app = FastStream(broker)


@app.on_startup
async def create_table() -> None:
    async with aiosqlite.connect(DATABASE) as database:
        await database.execute("CREATE TABLE IF NOT EXISTS shipments (order_id TEXT PRIMARY KEY)")


@broker.subscriber(
    "orders",
    group_id="shipping",
    auto_offset_reset="earliest",
    isolation_level="read_committed",
    ack_policy=AckPolicy.NACK_ON_ERROR,
)
async def ship(message: KafkaMessage) -> None:
    if message.raw_message.key is None:  # it is no order, and an error would bring it back for ever
        return
    order_id = message.raw_message.key.decode()
    await asyncio.sleep(0.04)  # the carrier's answer
    async with aiosqlite.connect(DATABASE) as database:
        await database.execute("INSERT OR IGNORE INTO shipments VALUES (?)", [order_id])
        await database.commit()
    print(f"shipped order {order_id}")


if __name__ == "__main__":
    asyncio.run(app.run())
