"""What each instance of a driver has to do. The seed varies the settings and the steps, as applications vary.

*Habits* are the less usual ways to call a library, such as a deadline so short that it ends a call half-way.
"""

from collections.abc import Collection, Mapping
from typing import Any

from fencepost.checkers.kafka.client_library.facts import (
    FED,
    GROUPS,
    INPUT,
    OUTPUT,
    PARTITIONS,
    PRODUCED,
    REQUEST_TIMEOUT_MS,
    SESSION_TIMEOUT_MS,
    TRANSACTION_TIMEOUT_MS,
)
from fencepost.checkers.kafka.client_library.rules import ROLE_NEEDS, DriverRole, Feature, Usage
from fencepost.harness.tools.applications.client.loads import FEWER_RECORDS, SLOW_MS, loads_of, with_load
from fencepost.harness.tools.applications.client.loads import Job as Job
from fencepost.harness.tools.applications.client.variants import READING, Polling, Variant
from fencepost.model.kernel.randomness import Stream

DESCRIBE = "describe"
#: Two consumers, two pipelines and a producer.
MOST_INSTANCES = 5
_STEPS = 60
#: Short timeouts keep a run short. The session timeout is the least that brokers allow. A JoinGroup request waits for
#: up to max.poll.interval.ms, so a consumer's requests may take longer than that.
_PRODUCER = {
    "acks": "all",
    "enable.idempotence": True,
    "request.timeout.ms": REQUEST_TIMEOUT_MS,
    "reconnect.backoff.max.ms": 1000,
}
_TRANSACTIONS = {"transaction.timeout.ms": TRANSACTION_TIMEOUT_MS}
_CONSUMER = {
    "auto.offset.reset": "earliest",
    "isolation.level": "read_committed",
    "auto.commit.interval.ms": 1000,
    "session.timeout.ms": SESSION_TIMEOUT_MS,
    "heartbeat.interval.ms": 1000,
    "max.poll.interval.ms": SESSION_TIMEOUT_MS,
    "request.timeout.ms": 7000,
    "reconnect.backoff.max.ms": 1000,
}
#: Each is a value and its weight. Requests cost CPU, and bugs need them to overlap: so pauses are short or long.
_BURSTS = ((1, 30), (2, 8), (3, 4), (6, 2), (20, 1))
_SIZES = ((0, 20), (30, 50), (300, 20), (3000, 2), (20_000, 1))
_PAUSES_MS = ((0, 3), (3, 4), (20, 3), (200, 4), (600, 4))
_POLL_PAUSES_MS = ((20, 2), (400, 3), (700, 3), (1200, 2))
#: The optional fields of a step, with their values. The shortest times end a call while its request is under way.
_HABITS: dict[str, tuple[object, ...]] = {
    "commit_with": ("position", "async"),
    "deadline_ms": (1, 5, 100, 1000),
    "cancel_ms": (1, 5, 100),
}
#: The fields of each step in a case that polls in an unusual way. Small polls must come often to keep up.
_POLLING: dict[Polling, dict[str, object]] = {
    Polling.ONE_BY_ONE: {"pause_ms": 20, "iterate": True},
    Polling.NO_WAIT: {"pause_ms": 20, "poll_ms": 0},
    Polling.RESUMING: {"resume": True},
}
_CLOSE_AFTER_MS, _DELIVERY_MS = 7000, 5000
_CLOSE_TIMEOUT_MS = 1000
_UNUSED_MS = 2000
_SHORT_PAUSE_MS = 20


def jobs_of(
    seed: int,
    unsupported: Collection[str],
    properties: Mapping[str, str],
    is_plain: bool = False,
    calls: Collection[Usage] = (),
) -> list[Job]:
    """Return the role, settings and steps of each instance of the driver, for one seed.

    Only some seeds give a group a second member. It causes rebalances, but these can also hide a stall by ending it.
    is_plain: each group has one member, and the library is called only in the usual ways. This is for the sweep, and
        for the run that checks the driver.
    calls: the optional ways to call the library that the driver supports.
    """
    rng = Stream(seed, "driver jobs")
    members = {
        DriverRole.PRODUCER: 1,
        DriverRole.CONSUMER: rng.between(1, 2),
        DriverRole.PIPELINE: 2 if rng.chance(1, 3) and Feature.GROUP_METADATA not in unsupported else 1,
    }
    shared = {"cooperative": rng.chance(1, 2), "properties": dict(properties)}
    if is_plain:
        members = dict.fromkeys(members, 1)
    jobs: list[Job] = []
    for role in DriverRole:
        if not any(feature in unsupported for feature in ROLE_NEEDS[role]):
            jobs += [_job(Stream(seed, f"{role} {member}"), role, member) | shared for member in range(members[role])]
    habits = Stream(seed, "driver habits")
    if not (is_plain or habits.chance(1, 2)):
        jobs = [_with_habits(habits, job) for job in jobs]
    usage = Stream(seed, "driver calls")
    if not (is_plain or usage.chance(1, 2)):
        jobs = [_with_random_calls(usage, job, calls) for job in jobs]
    loads = Stream(seed, "driver loads")
    if not is_plain and jobs and loads.chance(1, 6):
        index = loads.below(len(jobs))
        jobs[index] = with_load(jobs[index], loads.choice(loads_of(jobs[index]["role"], calls)), FEWER_RECORDS)
    return jobs


def jobs_of_case(seed: int, properties: Mapping[str, str], variant: Variant, calls: Collection[Usage]) -> list[Job]:
    """Return the driver's jobs for one case of a sweep.

    The library gets all the time that it needs to retry, unless its records are to expire.
    """
    plain = next(job for job in jobs_of(seed, (), properties, is_plain=True) if job["role"] == variant.role)
    if variant.is_cooperative is not None:
        plain["cooperative"] = variant.is_cooperative
    jobs = [
        plain | _job(Stream(seed, f"{variant.role} {member}"), variant.role, member)
        for member in range(variant.members)
    ]
    for job in jobs:
        job["producer"].pop("delivery.timeout.ms", None)
        if variant.expires:
            job["producer"]["delivery.timeout.ms"] = _DELIVERY_MS
        # A consumer's other topics would stay empty, so an error for them would show nothing.
        job["inputs"] = job["inputs"][:1]
        job["consumer"]["enable.auto.commit"] = variant.has_auto_commit
        job["close_after_ms"] = _CLOSE_AFTER_MS if variant.closes else 0
        # The second of every four steps does not commit, so a pipeline aborts soon and regularly.
        committing = (3,) if variant.commits_seldom else (0, 2, 3)
        job["steps"] = [step | {"commit": number % 4 in committing} for number, step in enumerate(job["steps"])]
        if variant.polling is not None:
            job["consumer"] |= {"max.poll.records": 2} if variant.polling is Polling.ONE_BY_ONE else {}
            job["steps"] = [step | _POLLING[variant.polling] for step in job["steps"]]
        if variant.commits_often:
            job["steps"] = [step | {"commit": True, "pause_ms": _SHORT_PAUSE_MS} for step in job["steps"]]
        if variant.closes:  # a flush would keep it waiting until the fault has ended
            job["steps"] = [step | {"wait": False} for step in job["steps"]]
        if not variant.has_close_timeout:
            job["close_timeout_ms"] = 0
        if variant.starts_unused:
            job |= {"unused_ms": _UNUSED_MS, "close_after_ms": 0}
    if variant.load is not None:
        jobs[0] = with_load(jobs[0], variant.load)
    return [_reading_with(job, [usage for usage in variant.calls if usage in calls]) for job in jobs]


def _with_random_calls(rng: Stream, job: Job, known: Collection[Usage]) -> Job:
    if job["role"] == DriverRole.CONSUMER:
        return _reading_with(job, [usage for usage in READING if rng.chance(1, 2) and usage in known])
    closes = rng.chance(1, 2) and Usage.CLOSE in known
    return job | {"close_after_ms": rng.between(4000, 12_000)} if closes else job


def _reading_with(job: Job, calls: list[Usage]) -> Job:
    """Return a consumer's job with those optional ways to read that fit its settings and each other."""
    # A commit in the background could pass a stored record before the driver has printed it.
    unfit = {Usage.AUTO_STORE: job["consumer"]["enable.auto.commit"], Usage.SINGLE_READS: Usage.BATCH_READS in calls}
    calls = [usage for usage in calls if not unfit.get(usage)]
    steps = [dict(step) for step in job["steps"]]
    for number, step in enumerate(steps):
        if Usage.SINGLE_READS in calls:
            step["pause_ms"] = _SHORT_PAUSE_MS
        # The other commits name their offsets, so that they can be compared.
        if Usage.AUTO_STORE in calls and number % 3:
            step.setdefault("commit_with", "position")
    return job | {"calls": calls, "steps": steps}


def is_patient(job: Job) -> bool:
    """Return whether a job leaves its library enough time and retries to outlast a short fault."""
    is_cut_short = any("cancel_ms" in step for step in job["steps"])
    fails_open_sends = job["role"] != DriverRole.CONSUMER and job["close_after_ms"]
    return can_retry(job) and not (job["defaults"] or is_cut_short or fails_open_sends)


def can_retry(job: Job) -> bool:
    """Return whether a job leaves its library the time for one retry, and gives it no other reason to give up."""
    has_own_limits = any(word in name for name in job["properties"] for word in ("timeout", "retr", "block"))
    return not (has_own_limits or any("deadline_ms" in step or step["pause_ms"] == SLOW_MS for step in job["steps"]))


def _with_habits(rng: Stream, job: Job) -> Job:
    """Add less usual calls to a driver's job, such as short deadlines.

    Half of the steps stay plain, so that commits and progress can still be checked.
    """
    plain = {"commit": True} if job["role"] == DriverRole.CONSUMER else {}
    habits = {name: values for name, values in _HABITS.items() if rng.chance(1, 2)}
    steps = []
    for number, step in enumerate(job["steps"]):
        # They come in threes, because a late cancellation hits the next step.
        is_unusual = number % 6 >= 3
        if is_unusual:
            steps.append(step | {name: rng.choice(values) for name, values in habits.items()})
        else:
            steps.append(step | plain)
    return job | {"defaults": rng.chance(1, 2), "steps": steps}


def describing_job(properties: Mapping[str, str]) -> Job:
    """Return the job that asks a driver only to describe its library. It has all fields, like any other job."""
    return jobs_of(0, (), properties)[0] | {"role": DESCRIBE}


def _job(rng: Stream, role: DriverRole, member: int) -> Job:
    """Generate the settings and steps for one instance of the driver.

    The first consumer is never closed, and does not use auto-commit. So every run has explicit commits, and a consumer
    that lives long enough to show a stall.
    """
    is_second_consumer = role is DriverRole.CONSUMER and member > 0
    producer = _PRODUCER | {"linger.ms": rng.choice((0, 5, 50)), "compression.type": rng.choice(("none", "gzip"))}
    if role is DriverRole.PIPELINE:
        producer |= _TRANSACTIONS | {"transactional.id": f"{role}-{member}"}
    elif rng.chance(1, 4):
        producer["delivery.timeout.ms"] = _DELIVERY_MS
    return {
        "role": role.value,
        "inputs": {DriverRole.CONSUMER: [FED, PRODUCED, OUTPUT], DriverRole.PIPELINE: [INPUT]}.get(role, []),
        "output": OUTPUT if role is DriverRole.PIPELINE else PRODUCED,
        "producer": producer,
        "consumer": _CONSUMER
        | {
            "group.id": GROUPS.get(role, role.value),
            "enable.auto.commit": is_second_consumer and rng.chance(1, 2),
            "max.partition.fetch.bytes": rng.choice((32_768, 1_048_576)),
        },
        "defaults": False,
        "calls": [],
        "close_timeout_ms": _CLOSE_TIMEOUT_MS,
        "unused_ms": 0,
        "close_after_ms": rng.between(4000, 12_000) if is_second_consumer else 0,
        "steps": _producer_steps(rng) if role is DriverRole.PRODUCER else _reading_steps(rng, role),
    }


def _producer_steps(rng: Stream) -> list[dict[str, Any]]:
    """Generate what a producer sends. Some wait after each step, and others have many sends in flight."""
    waits_in_20 = rng.choice((0, 0, 1, 20))
    return [
        {
            "records": [
                {"partition": rng.below(PARTITIONS), "size": rng.weighted(_SIZES)} for _ in range(rng.weighted(_BURSTS))
            ],
            "wait": rng.chance(waits_in_20, 20),
            "commit": False,
            "pause_ms": rng.weighted(_PAUSES_MS),
        }
        for _ in range(_STEPS)
    ]


def _reading_steps(rng: Stream, role: DriverRole) -> list[dict[str, Any]]:
    """Generate when a consumer or a pipeline polls, pauses and commits.

    The second transaction always writes its records and is then aborted, so that every run has an aborted transaction.
    """
    commits_in_6 = 5 if role is DriverRole.PIPELINE else 3
    return [
        {
            "records": [],
            "wait": number == 1 or rng.chance(1, 2),
            "commit": number != 1 and rng.chance(commits_in_6, 6),
            "pause_ms": rng.weighted(_POLL_PAUSES_MS),
        }
        for number in range(_STEPS)
    ]
