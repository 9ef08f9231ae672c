"""The cases of a library that are not about one request: its brokers fail, its process does, or its group changes."""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.checkers.kafka.client_library.rules import DriverRole, Feature
from fencepost.harness.tools.applications.client.target import (
    LONG_US,
    MOVE,
    PAUSE,
    SHORT_US,
    SILENCE,
    STALE,
    STAY_DOWN,
    RoleTarget,
)
from fencepost.harness.tools.applications.client.variants import (
    COOPERATIVE,
    DOWN_LONG,
    EAGER,
    IDLE,
    PAUSED_LONG,
    SILENT_LONG,
)
from fencepost.harness.tools.applications.sweep.cases import Area, Likelihood, SweepCase
from fencepost.harness.tools.applications.sweep.target import KILL, StepFault
from fencepost.harness.wire.broker.census import has_fetch_sessions
from fencepost.harness.wire.error_cases import cases_by_title
from fencepost.nemesis.core.events import ANSWERED, APPLICATION, FAULT_BEGAN
from fencepost.nemesis.core.faults import Fault, Trigger, triggered
from fencepost.nemesis.kinds.protocol import CloseIdle, EvictFetchSessions, Throttle
from fencepost.nemesis.kinds.retention import Retention

#: By this occurrence of its work, a role has used each partition.
WARM = 8


def other_cases(target: RoleTarget) -> Iterator[SweepCase]:
    """Yield the cases in which a client's brokers fail, its process does, or its group changes."""
    yield from _of_brokers(target)
    if target.facts.can_fail_over:
        yield from _of_one_broker(target)
    yield from _of_instances(target)


def at_work(target: RoleTarget, cell: str, what: str, *faults: Fault, is_likely: bool = False) -> SweepCase:
    """Return a case whose faults begin together, between two requests."""
    title, column = cell.split("/")
    likelihood = Likelihood.HIGH if is_likely else Likelihood.MEDIUM
    trigger = Trigger(target.work_point, WARM, delay_us=100_000)
    step_fault = StepFault(column, what, Area.BROKERS, faults[0], target.work_point, likelihood)
    return target.case(title, step_fault, [triggered(fault, fault.at_point or trigger) for fault in faults])


def _of_brokers(target: RoleTarget) -> Iterator[SweepCase]:
    down = target.all_down(LONG_US)
    yield at_work(target, f"brokers/{DOWN_LONG}", "all brokers are down", *down, is_likely=True)
    if target.role is DriverRole.CONSUMER:
        # No failed commit tells it that its coordinator is gone.
        idle = Trigger(f"{APPLICATION}committed", delay_us=10_000)
        yield at_work(
            target,
            f"brokers:{IDLE}/{DOWN_LONG}",
            "all brokers go down after a commit",
            *(triggered(kill, idle) for kill in down),
            is_likely=True,
        )
    yield at_work(target, f"connections/{SILENT_LONG}", "its open connections deliver nothing", SILENCE)
    reset = Fault("reset", target="peer", others="brokers")
    yield at_work(target, "connections/reset", "all its connections are reset", reset)
    yield from _of_open_requests(target, reset)
    if target.role is DriverRole.CONSUMER:
        error = replace(cases_by_title("Fetch")[0].fault(6_000_000), name="error", delay_us=500_000)
        expiry = Fault(Retention.name, at_point=Trigger(FAULT_BEGAN, after="error", delay_us=5_000_000))
        yield at_work(target, "log/expired", "retention passes it while its fetches fail", error, expiry)
    yield at_work(
        target, "connections/idle", "idle connections are closed", Fault(CloseIdle.name, SHORT_US, delay="300ms")
    )
    yield at_work(target, "connections/throttled", "it is throttled", Fault(Throttle.name, SHORT_US, delay="300ms"))
    if target.role is DriverRole.CONSUMER and has_fetch_sessions(target.tallies):
        eviction = Fault(EvictFetchSessions.name, SHORT_US)
        yield at_work(target, "fetch-session/evicted", "its fetch sessions are evicted", eviction)


def _of_open_requests(target: RoleTarget, reset: Fault) -> Iterator[SweepCase]:
    """Yield the cases in which a client's connections break with several requests in flight.

    Requests pile up, and then the client cannot know which have taken effect. A producer's retry may fail too.
    """
    what = "its connections break with several requests open"
    later = Trigger(FAULT_BEGAN, after="held", delay_us=1_500_000)
    error = replace(cases_by_title("Produce")[0].fault(LONG_US), at_point=later, times=1)
    for column, direction in (("requests-lost", "out"), ("responses-lost", "in")):
        held = replace(SILENCE, name="held", direction=direction, duration_us=1_600_000)
        faults = held, replace(reset, at_point=later, target="struck held")
        yield at_work(target, f"connections/{column}", what, *faults, is_likely=True)
        if target.role is DriverRole.PRODUCER:
            yield at_work(target, f"connections:again/{column}", f"{what}, and a retry fails", *faults, error)


def _of_one_broker(target: RoleTarget) -> Iterator[SweepCase]:
    for name, server in target.servers.items():
        leaving = replace(STAY_DOWN, kind=MOVE.kind, target=server)
        yield at_work(target, f"{name}/leaves", f"its {name} shuts down and stays down", leaving, is_likely=True)
        yield at_work(target, f"{name}/{PAUSED_LONG}", f"its {name} is paused", replace(PAUSE, target=server))
    yield at_work(target, "leader/stale", "a leader moves, and all metadata is stale", STALE, MOVE)
    if target.role is not DriverRole.PIPELINE:
        elections = target.elections(Trigger(target.work_point, WARM))
        yield at_work(target, "leader/elected", "its partitions get other leaders", *elections, is_likely=True)
        for broker in target.watched.run.header.brokers:  # the client chooses whom it asks
            what = f"the leaders move, and the metadata of broker {broker} is stale"
            yield at_work(target, f"leader/stale-{broker}", what, replace(STALE, target=f"node {broker}"), *elections)
    period_us = 3_000_000
    duration_us = period_us * len(target.watched.run.header.brokers)
    rolling = Fault("rolling-restart", duration_us, others="brokers", period_us=period_us)
    yield at_work(target, "brokers/rolling-restart", "the brokers restart in turn", rolling, is_likely=True)


def _of_instances(target: RoleTarget) -> Iterator[SweepCase]:
    """Yield the cases that hit a client's own process, alone and in a group of two.

    With a second member, the partitions go to that one, and some come back.
    """
    titles = ["instance"]
    if target.role is DriverRole.CONSUMER or (
        target.role is DriverRole.PIPELINE and Feature.GROUP_METADATA not in target.facts.unsupported
    ):
        titles += [f"group:{EAGER}", f"group:{COOPERATIVE}"]
    point = f"{ANSWERED}:Produce" if target.role is DriverRole.PIPELINE else target.work_point
    pause = replace(PAUSE, target="peer", at_point=Trigger(point, WARM))
    kill = replace(KILL, target="peer", at_point=pause.at_point)
    for title in titles:
        yield at_work(target, f"{title}/{PAUSED_LONG}", "it is paused beyond its timeouts", pause, is_likely=True)
        if target.role is not DriverRole.PRODUCER:
            yield at_work(target, f"{title}/killed", "it is killed and started again", kill)
    if target.role is DriverRole.CONSUMER:
        for polling in target.library.polling:  # the pause leaves a backlog
            what = "it is paused beyond its timeouts"
            yield at_work(target, f"instance:{polling}/{PAUSED_LONG}", what, pause, is_likely=True)
