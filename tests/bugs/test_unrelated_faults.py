"""A fault on a spare broker, topic or group does not excuse a known bug.

Each test adds the spare parts and one such fault to a bug's reproduction. That shifts the run, so the harm may be gone.
It is still there if the bug's rule breaks once the added fault is erased from the history. The whole history, with that
excuse in it, must then break the rule too. If the fault moves the rule's deadline past the end of the run, the check of
that subject must have a gap.
"""

import os
from dataclasses import replace
from typing import Any

import pytest

from fencepost.checkers.core.findings import Result
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES, Kind

SEED = int(os.environ.get("FENCEPOST_SOAK_SEED", "0"))
SPARE = "spare"
#: These split the whole cluster around their target, or add a node that is in use.
NOT_SPARE = ("bridge", "add-broker")
TARGETED = [
    kind
    for kind in KINDS.values()
    if kind.has_target or {"topic", "partition"} & {*kind.needs}
    if kind.plane not in CLIENT_PLANES and kind.name not in NOT_SPARE
    if not kind.traits & (Trait.CHANGES_VOTERS | Trait.MEETS_ACCESSES)
]
#: A client has only a process and links. Its faults hit the only member of the spare group.
OF_CLIENTS = ("pause", "kill", "isolate")


def with_spare_parts(plain: RunResult) -> tuple[RunSpec, int, int]:
    """Return the spec with a spare broker, topic and group; that broker; and when all are there.

    They come just after the first topics, so that the broker gets none of their replicas.
    """
    spec = plain.spec
    first_fault_us = next(
        (event.time_us for event in plain.events if isinstance(event, ev.Injected)), spec.duration_us // 2
    )
    placed_us = [event.time_us for event in plain.events if isinstance(event, ev.LogOpened)]
    added_us = min(max([100_000, *(at_us for at_us in placed_us if at_us < first_fault_us)]), spec.duration_us // 2)
    broker, client = max(plain.header.brokers) + 1, spec.shape.clients
    topic = {
        "partitions": -1,
        "replication_factor": -1,
        "assignments": [[broker]],
        "configs": {"min.insync.replicas": "1"},
    }
    operations: list[dict[str, Any]] = [
        {"f": "create-topic", "key": SPARE, **topic},
        {"f": "produce", "topic": SPARE, "partition": 0, "count": 1, "acks": 1, "idempotent": False},
    ]
    if any(isinstance(event, ev.CoordinatorLoaded) and event.time_us < first_fault_us for event in plain.events):
        operations.append({"f": "subscribe", "group": SPARE, "topics": [SPARE]})
    workload = [*spec.workload, *({"at_us": added_us + 300_000, "client": client, **step} for step in operations)]
    addition = {"kind": "add-broker", "at_us": added_us, "duration_us": 1_000, "partition": f"{SPARE}-0"}
    spec = replace(
        spec,
        shape=replace(spec.shape, clients=client + 1),
        workload=sorted(workload, key=lambda operation: operation["at_us"]),
        faults=[*spec.faults, addition],
    )
    return spec, broker, added_us + 400_000


def spare_fault(kind: Kind, rng: Stream, spec: RunSpec, node: int, at_us: int) -> dict[str, Any]:
    """Return a fault of this kind that lasts until the heal, if it lasts. In half of all cases it is catastrophic."""
    timing = FaultTiming(at_us, spec.duration_us, 200_000, 900_000, 3_000_000, 3_000_000, (f"{SPARE}-0",))
    if spec.mode == "zk":
        timing = replace(timing, quorum="zookeepers")
    target = {"role": "node", "id": node}
    fault = {"kind": kind.name, "at_us": at_us, **kind.random_fields(rng, timing), "target": target}
    fault["beyond" if spec.mode != "migration" and rng.chance(1, 2) else "asked"] = True
    own = {"topic": SPARE, "replicas": [node], "other": {"role": "active-controller"}, "offset_us": 3_600_000_000}
    fault |= {name: value for name, value in own.items() if name in (*kind.needs, *kind.may)}
    if "others" in fault:
        fault.pop("other", None)
    if kind.lasts:
        fault["duration_us"] = spec.duration_us - at_us
    if Trait.NEEDS_MESSAGE in kind.traits:
        fault["at_point"] = {"point": "sent:new", "from_us": fault.pop("at_us"), "on": target}
    return fault


def erased(result: RunResult, node: int) -> list[Event]:
    """Return the history without the last fault of its schedule, and without what that did to the node's host."""
    last = len(result.spec.faults) - 1
    effects = ev.NodeStopped | ev.NodePaused | ev.NodeResumed | ev.DiskLost
    return [
        event
        for event in result.events
        if not (isinstance(event, ev.Injected) and event.fault == last)
        if not (isinstance(event, effects) and event.node == node)
    ]


def harms(results: list[Result]) -> set[tuple[str, str | None]]:
    return {(violation.rule, violation.key) for result in results for violation in result.violations}


def is_in_use(result: RunResult, node: int) -> bool:
    """Whether the added broker has become the controller, or has got a replica of another topic."""
    return any(
        isinstance(event, ev.ControllerClaimed) or (isinstance(event, ev.LogOpened) and not event.key.startswith(SPARE))
        for event in result.events
        if event.node == node
    )


def stays_invalid(bug_id: str, kind: Kind, rng: Stream) -> bool:
    """Assert the property. Return False if the run shows nothing, because the fault or the harm is not in it."""
    plain = run(bug_reproduction(bug_id).run)
    spec, node, ready_us = with_spare_parts(plain)
    if kind.name in OF_CLIENTS and rng.chance(1, 3):
        node = spec.shape.client_ids()[-1]
    result = run(replace(spec, faults=[*spec.faults, spare_fault(kind, rng, spec, node, ready_us)]))
    injected = [event.fault for event in result.events if isinstance(event, ev.Injected) and event.error is None]
    if len(spec.faults) not in injected or is_in_use(result, node):
        return False
    same_harm = harms(plain.results) & harms(run_checkers(result.header, erased(result, node)))
    undecided = {key for checker in result.results for keys in checker.gap_subjects.values() for key in keys}
    assert not same_harm or same_harm & harms(result.results) or undecided & {key for _, key in same_harm}, (
        f"{kind.name} of node {node} excuses {bug_id}: {same_harm}"
    )
    return bool(same_harm)


def kinds_for(bug_id: str) -> list[Kind]:
    mode = bug_reproduction(bug_id).run.mode
    return [kind for kind in TARGETED if mode in kind.modes or (mode == "migration" and "zk" in kind.modes)]


def test_a_sample_of_bugs_stays_invalid():
    rng = Stream(0, "unrelated faults")
    short = [bug_id for bug_id in all_bugs() if bug_reproduction(bug_id).run.duration_us <= 8_000_000]
    shown = [stays_invalid(bug_id, rng.choice(kinds_for(bug_id)), rng) for bug_id in rng.shuffled(short)[:16]]
    assert sum(shown) >= 6


@pytest.mark.soak
@pytest.mark.parametrize("part", range(8))
def test_each_bug_stays_invalid(part):
    """A bug gets another fault, up to three, if its run shows nothing. A few reproductions bear no spare broker."""
    shown = []
    for bug_id in list(all_bugs())[part::8]:
        rng = Stream(SEED, bug_id)
        shown.append(any(stays_invalid(bug_id, kind, rng) for kind in rng.shuffled(kinds_for(bug_id))[:3]))
    assert 2 * sum(shown) > len(shown)
