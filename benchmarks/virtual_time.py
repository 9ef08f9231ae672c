"""Measures an application in virtual time: virtual seconds for each CPU-second, with the checks.

    python -m benchmarks.virtual_time [--seconds 120] [--runs 3]

An idempotent producer of aiokafka writes four records a second to three brokers, and a consumer in a group reads
them. The CPU time is that of Fencepost and of the application's processes. It includes one start of Python
with aiokafka.
"""

import argparse
import resource
import sys
import time
from collections.abc import Sequence

from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.running import real_time
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers
from fencepost.harness.tools.applications.virtual.virtual_time import in_virtual_time

_PER_SECOND = 4
_APPLICATION = f"""
import asyncio, os, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def produce(producer, records):
    for number in range(records):
        await producer.send_and_wait("orders", b"order %d" % number, key=b"%d" % number)
        await asyncio.sleep(1 / {_PER_SECOND})

async def consume(consumer, records):
    for _ in range(records):
        await consumer.getone()

async def main(servers, records):
    async with (
        AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True) as producer,
        AIOKafkaConsumer("orders", bootstrap_servers=servers, group_id="g", auto_offset_reset="earliest") as consumer,
    ):
        await asyncio.gather(produce(producer, records), consume(consumer, records))

asyncio.run(main(os.environ["KAFKA_BOOTSTRAP_SERVERS"], int(sys.argv[1])))
"""


def _cpu_s() -> tuple[float, float]:
    """Return the CPU time of Fencepost, and that of its children, which counts only when they have ended."""
    close_fork_servers()
    children = resource.getrusage(resource.RUSAGE_CHILDREN)
    return time.process_time(), children.ru_utime + children.ru_stime


def main(arguments: Sequence[str] | None = None) -> None:
    """Print one line."""
    parser = argparse.ArgumentParser(description="Measure the cost of an application in virtual time.")
    parser.add_argument("--seconds", type=int, default=120, help="for how long the application works in a run")
    parser.add_argument("--runs", type=int, default=3, help="the number of runs")
    options = parser.parse_args(arguments)
    if not (0 < options.seconds <= 500 and options.runs > 0):
        parser.error("--seconds must be 1 to 500, and --runs more than 0")

    def plan_of(records: int) -> ApplicationPlan:
        command = [sys.executable, "-c", _APPLICATION, str(records)]
        return in_virtual_time(
            ApplicationPlan(describe({"command": command, "topics": ["orders:2"]}), real_time.perform)
        )

    plan_of(1).run(RunCase("benchmark", 0), NO_PROGRESS)
    plan, before, virtual_s = plan_of(_PER_SECOND * options.seconds), _cpu_s(), 0.0
    for seed in range(1, options.runs + 1):
        result = plan.run(RunCase("benchmark", seed), NO_PROGRESS)
        assert result.verdict == "valid", result.words()
        virtual_s += result.run.end_us / 1_000_000
    own_s, application_s = (now - earlier for now, earlier in zip(_cpu_s(), before, strict=True))
    print(
        f"virtual time: {virtual_s / (own_s + application_s):.0f} s a CPU-second ({virtual_s:.0f} s in "
        f"{own_s:.1f} CPU-s of the cluster and the checks, and {application_s:.1f} of the application)"
    )


if __name__ == "__main__":
    main()
