"""The volume, the record size and the caller's pace of a driver's job. A plain job has little of each."""

from collections.abc import Collection
from enum import StrEnum
from typing import Any

from fencepost.checkers.kafka.client_library.facts import PARTITIONS, SESSION_TIMEOUT_MS
from fencepost.checkers.kafka.client_library.rules import DriverRole, Usage

type Job = dict[str, Any]
#: The step that has the load, from 1. Each earlier step of a producer is one request, so that a fault can aim at it.
LOADED_STEP = 8
#: Just below the 10,000 that librdkafka puts into a batch. In a random run, a consumer must read them too.
MANY_RECORDS, FEWER_RECORDS = 9_000, 1_000
#: Each fits the usual limit of a request, and together they overfill a socket's buffers.
_LARGE_BYTES, _LARGE_RECORDS = 700_000, 9
#: It outlasts max.poll.interval.ms, while the library's own threads go on.
SLOW_MS = SESSION_TIMEOUT_MS + 1_500
#: The plain steps come so often between two loads.
_PLAIN_ROUNDS = 4


class Load(StrEnum):
    """An extreme load for a client library: many records, large records, or a slow caller."""

    MANY_RECORDS = "many-records"
    LARGE_RECORDS = "large-records"
    SLOW_CALLER = "slow-caller"


def loads_of(role: str, calls: Collection[Usage]) -> list[Load]:
    """Return the extreme loads that this client can be tested with, given the calls that its driver supports."""
    if role != DriverRole.PRODUCER:
        return [Load.SLOW_CALLER]
    return [Load.MANY_RECORDS, Load.LARGE_RECORDS] if Usage.RECORD_COUNTS in calls else [Load.LARGE_RECORDS]


def with_load(job: Job, load: Load, many: int = MANY_RECORDS) -> Job:
    """Return a driver's job in which one step has this extreme load."""
    steps = job["steps"] * _PLAIN_ROUNDS
    if load is Load.SLOW_CALLER:
        # The consumer must have joined its group by then.
        early = [step | {"pause_ms": 400} for step in steps[: LOADED_STEP - 1]]
        return job | {"steps": [*early, steps[LOADED_STEP - 1] | {"pause_ms": SLOW_MS}, *steps[LOADED_STEP:]]}
    settings: dict[str, object] = {"compression.type": "none"}
    if load is Load.MANY_RECORDS:
        records = [{"partition": 0, "size": 0, "count": many}]
        settings |= {"linger.ms": 1000, "batch.size": 900_000}
    else:
        records = [{"partition": number % PARTITIONS, "size": _LARGE_BYTES} for number in range(_LARGE_RECORDS)]
    single = {"records": [{"partition": 0, "size": 0}], "wait": True, "commit": False, "pause_ms": 20}
    return job | {
        "producer": job["producer"] | settings,
        "steps": [*[single] * (LOADED_STEP - 1), single | {"records": records}, *steps],
    }
