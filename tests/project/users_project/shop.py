"""The application of the project that `test_installation.py` runs."""

import asyncio
import logging
from datetime import date

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer


async def publish(servers, is_idempotent=True):
    async with AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=is_idempotent, acks="all") as producer:
        for number in range(5):
            if number == 3:
                logging.getLogger("shop").error("dropped order %d", number)
            else:
                await producer.send_and_wait("orders", await asyncio.to_thread(order_of, number))


def order_of(number):
    return f"{date.today()} {number}".encode()


async def bill(servers):
    options = {"group_id": "billing", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    async with AIOKafkaConsumer("orders", bootstrap_servers=servers, **options) as consumer:
        async for order in consumer:
            charge(order.value)
            await consumer.commit()


def charge(order):
    raise NotImplementedError
