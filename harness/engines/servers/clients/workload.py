"""The workload of real clients: that of the simulated clients, with extra load and final operations that are retried.

The simulation finds rare races with few operations; real servers need more. So every client also writes, polls and
commits at a steady rate. Those writes vary in size, and each client has its own compression.

In `Phases`, the faults last from `faults_us` to `heal_us`, and the final reads begin at `final_us`. Between them,
*tests of a service* check that the cluster works again.
"""

import itertools
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from fencepost.harness.spec.generators.clients import GROUPS, LATE_TOPIC, Operations, membership
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import EXTRA_TOPICS, PARTITIONS, TOPICS
from fencepost.histories.transaction_steps import Send
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds import KINDS

#: Every topic that a run may create.
ALL_TOPICS = (*TOPICS, *EXTRA_TOPICS, LATE_TOPIC, "impossible")
#: In each cycle of this many load operations, one is a poll and one is a commit.
_POLL_CYCLE = 8
#: A write of the load draws its number of records, and the most bytes of filler in each, from these.
_RECORDS = (1, 1, 1, 1, 2, 3, 8, 30)
_FILLER_BYTES = (0, 0, 100, 100, 1_000, 8_000)
_DESCRIBE_US = 2_000_000
_ADMINISTRATION = (
    "create-topic",
    "delete-topic",
    "alter-config",
    "create-acl",
    "delete-acl",
    "elect-leader",
    "reassign",
)
#: Only the simulation tests these services after the faults.
_SIMULATED_PROBES = ("list-offsets", "delete-records", "elect-leader", "create-partitions")
#: An operation is skipped if it is this late: one of the extra load, and one of the generated workload.
_LATE_US, _BEHIND_US = 500_000, 5_000_000


def for_real_clients(workload: Operations, clients: int, times: Phases) -> Operations:
    """Adapt the generated operations to real clients.

    A produce sends one record, so that a refusal of it is definite. The final writes and reads are retried until
    they are answered (`insist`). A client that has fallen behind its timetable skips ordinary operations, but not those
    that test whether the cluster has recovered. At the end, settings and topics are read back.
    """
    done: Operations = []
    for operation in workload:
        if _tests_service(operation) and operation.f in _SIMULATED_PROBES:
            continue
        one = operation | Op(count=1) if operation.f == "produce" else operation
        if _must_succeed(operation, times):
            one |= Op(insist=True)
        elif operation.at_us < times.final_us and not (operation.retry or _tests_service(operation)):
            one |= Op(latest_us=operation.at_us + _BEHIND_US)
        done.append(one)
    reads: Operations = [Op("describe-topics"), *(Op("describe-config", key=topic) for topic in TOPICS)]
    return done + [
        Op(at_us=times.final_us + 1, client=index % clients, insist=True) | read for index, read in enumerate(reads)
    ]


def without_conflicting_admin(workload: Operations, faults: Iterable[Fault], times: Phases) -> Operations:
    """Remove the admin operations of the fault period if the user's schedule has admin faults."""
    # `asked` marks a hand-written fault. The workload's own reassignments and elections could undo it.
    if not any(fault.is_required and KINDS[fault.kind].plane == "administration" for fault in faults):
        return workload
    return [
        operation
        for operation in workload
        if not times.faults_us <= operation.at_us < times.heal_us
        or not (operation.f in _ADMINISTRATION or operation.topic in EXTRA_TOPICS)
    ]


def _tests_service(operation: Op) -> bool:
    return operation.quiet == "service"


def _must_succeed(operation: Op, times: Phases) -> bool:
    """Return whether the operation must succeed before the run ends."""
    f = operation.f
    return (
        f == "final-offsets"
        or (f == "produce" and _tests_service(operation))
        or (f == "final-read" and operation.topic in TOPICS)
        or (f == "subscribe" and operation.at_us >= times.heal_us)
    )


def load(
    seed: int, client: int, pause_us: int, producer: ClientConfig, begin_us: int, end_us: int, codecs: Sequence[str]
) -> Iterator[Op]:
    """Yield one client's share of the extra load: one operation every `pause_us`."""
    rng = Stream(seed, f"load {client}")
    for number, at_us in enumerate(range(begin_us + rng.below(pause_us), end_us, pause_us)):
        if number % _POLL_CYCLE < 2:
            due = Op(at_us=at_us, client=client, latest_us=at_us + _LATE_US)
            yield due | Op(("poll", "commit-offsets")[number % _POLL_CYCLE]) | membership(client)
        else:
            yield sized_write(rng, at_us, client, producer, codecs[(seed + client) % len(codecs)])


def sized_write(rng: Stream, at_us: int, client: int, producer: ClientConfig, codec: str) -> Op:
    """Return a write of a few records of random sizes. It is skipped if its client is far behind."""
    most_bytes = rng.choice(_FILLER_BYTES)
    return Op(at_us=at_us, client=client, latest_us=at_us + _LATE_US) | Op(
        "produce",
        topic=rng.choice(TOPICS),
        partition=rng.below(PARTITIONS),
        sizes=[rng.between(0, most_bytes) for _ in range(rng.choice(_RECORDS))],
        codec=codec,
        acks=producer.required_acks,
        idempotent=producer.enable_idempotence,
    )


def delayed(operations: Iterable[Op], by_us: int) -> Operations:
    """Return the operations, each `by_us` later."""
    return [_delayed(operation, by_us) for operation in operations]


def _delayed(operation: Op, by_us: int) -> Op:
    if operation.latest_us is not None:
        operation |= Op(latest_us=operation.latest_us + by_us)
    if operation.until_output_after_us is not None:
        operation |= Op(until_output_after_us=operation.until_output_after_us + by_us)
    return operation | Op(at_us=operation.at_us + by_us)


def is_repeatable(operation: Op) -> bool:
    """Return whether the operation is mere load, which can be left out or done again."""
    is_load = (
        operation.f in ("produce", "poll", "commit-offsets", "txn", "share-consume") and operation.latest_us is not None
    )
    return is_load and operation.topic not in EXTRA_TOPICS


def group_descriptions(times: Phases) -> Iterator[Op]:
    """Yield operations in which client 0 describes the groups in turn, so that the history shows their members."""
    for number, at_us in enumerate(range(times.faults_us, times.heal_us, _DESCRIBE_US)):
        yield Op(
            "describe-group", at_us=at_us, latest_us=at_us + _DESCRIBE_US, client=0, group=GROUPS[number % len(GROUPS)]
        )


def with_load(workload: Operations, more: Iterator[Op]) -> Operations:
    """Merge both lists of operations by time."""
    return sorted(itertools.chain(workload, more), key=lambda operation: operation.at_us)


# --- names on an existing cluster -------------------------------------------------------------------------------------


def renamed(workload: Operations, prefix: str) -> Operations:
    """Put `prefix` before the names of all topics, groups and transactional ids.

    Operations that concern all topics or the whole cluster are removed.
    """
    return [
        _renamed(operation, prefix)
        for operation in workload
        if not operation.key.endswith((":*", ":kafka-cluster")) and operation.f != "unregister-broker"
    ]


def _renamed(operation: Op, prefix: str) -> Op:
    changed = operation
    if operation.steps:
        changed |= Op(
            steps=[
                replace(step, topic=prefix + step.topic) if isinstance(step, Send) else step for step in operation.steps
            ]
        )
    if operation.f in ("txn", "init-transactions"):
        changed |= Op(key=prefix + operation.key)
    elif operation.key:
        kind, colon, name = operation.key.rpartition(":")
        changed |= Op(key=f"{kind}{colon}{prefix}{name}")
    if operation.topic:
        changed |= Op(topic=prefix + operation.topic)
    if operation.output:
        changed |= Op(output=prefix + operation.output)
    if operation.group:
        changed |= Op(group=prefix + operation.group)
    if operation.topics:
        changed |= Op(topics=[prefix + topic for topic in operation.topics])
    if operation.partitions:
        changed |= Op(partitions=[(prefix + topic, index) for topic, index in operation.partitions])
    return changed


def all_groups(prefix: str) -> list[str]:
    """Return the prefixed name of every group that a run may create."""
    return [prefix + group for group in GROUPS]
