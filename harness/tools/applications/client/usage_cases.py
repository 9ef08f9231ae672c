"""The cases that vary how a library is called: other ways to read and commit, a slow pace, and each close."""

from collections.abc import Collection, Iterator
from dataclasses import replace
from functools import partial

from fencepost.checkers.kafka.client_library.closing import UNTIMED_CONSUMER_US
from fencepost.checkers.kafka.client_library.rules import DriverRole, Usage
from fencepost.harness.tools.applications.client.loads import Load
from fencepost.harness.tools.applications.client.other_cases import WARM, at_work
from fencepost.harness.tools.applications.client.target import LONG_US, PAUSE, SHORT_US, SILENCE, STALE, RoleTarget
from fencepost.harness.tools.applications.client.variants import (
    CLOSING,
    COOPERATIVE,
    DOWN_LONG,
    EAGER,
    PAUSED_LONG,
    READING,
    REJOINED,
    SILENT_LONG,
    TOGETHER,
    UNTIMED,
    UNUSED,
)
from fencepost.harness.tools.applications.sweep.cases import Area, SweepCase
from fencepost.harness.tools.applications.sweep.target import StepFault
from fencepost.nemesis.core.events import ANSWERED, SENDING
from fencepost.nemesis.core.faults import Fault, Trigger, triggered
from fencepost.nemesis.kinds.protocol import Throttle

#: The member returns shortly before its old session ends, so the other one waits in a rebalance for a few seconds.
_AWAY_US = 2_500_000
_AFTER_SLOW_STEP_US = 20_000_000


def usage_cases(target: RoleTarget, requests: Collection[str]) -> Iterator[SweepCase]:
    """Yield the cases that vary how a client is called: other ways to read, a slow caller, and each close."""
    if target.role is DriverRole.CONSUMER:
        yield from _of_reading(target)
    if target.role is not DriverRole.PRODUCER:
        yield from _of_slow_caller(target)
    if target.can_close:
        yield from _of_closing(target)
    if target.can_close and target.role is DriverRole.PRODUCER and "InitProducerId" in requests:
        yield from _of_unused_producer(target)


def _of_reading(target: RoleTarget) -> Iterator[SweepCase]:
    known: list[str] = [usage for usage in READING if usage in target.library.calls]
    yield from _of_rebalances(target, "group", is_likely=True)
    for name in [TOGETHER, *known] if known[1:] else known:
        title = f"calls:{name}"
        is_likely = name == TOGETHER
        yield from _of_rebalances(target, title, is_likely)
        case = partial(at_work, target, is_likely=is_likely)
        yield case(f"{title}/{PAUSED_LONG}", "it is paused beyond its timeouts", replace(PAUSE, target="peer"))
        yield case(f"{title}/down-short", "all brokers are down for a moment", *target.all_down(SHORT_US))
        if target.facts.can_fail_over:
            elections = target.elections(Trigger(target.work_point, WARM))
            yield case(f"{title}/elected", "its partitions get other leaders", *elections)


def _of_slow_caller(target: RoleTarget) -> Iterator[SweepCase]:
    """Yield the case in which a consumer exceeds max.poll.interval.ms, and a connection breaks meanwhile."""
    reset = Fault("reset", at_us=_AFTER_SLOW_STEP_US, target=target.servers["leader"], others="clients")
    step_fault = StepFault(
        "reset", "its caller exceeds max.poll.interval.ms, and a connection breaks", Area.REBALANCE, reset, ""
    )
    for suffix in ("", f":{EAGER}", f":{COOPERATIVE}") if target.role is DriverRole.CONSUMER else ("",):
        yield target.case(f"calls:{Load.SLOW_CALLER}{suffix}", step_fault, [reset])


def _of_rebalances(target: RoleTarget, title: str, is_likely: bool) -> Iterator[SweepCase]:
    kill = Fault("kill", _AWAY_US, target="peer", at_point=Trigger(target.work_point, 2 * WARM))
    for protocol in (COOPERATIVE, EAGER):
        what = "it commits while another member returns"
        yield at_work(target, f"{title}:{protocol}/{REJOINED}", what, kill, is_likely=is_likely)


def _of_closing(target: RoleTarget) -> Iterator[SweepCase]:
    def closing(title: str, column: str, state: str, *faults: Fault) -> SweepCase:
        cell = f"{title}:{CLOSING}/{column}"
        return at_work(target, cell, f"it is closed while {state}", *faults, is_likely=title == "brokers")

    yield closing("brokers", DOWN_LONG, "all brokers are down", *target.all_down(LONG_US))
    if target.role is DriverRole.CONSUMER and Usage.CLOSE in target.library.calls:
        down = target.all_down(UNTIMED_CONSUMER_US + 2 * LONG_US)
        yield closing(f"brokers:{UNTIMED}", DOWN_LONG, "all brokers stay down, and it gets no timeout", *down)
    yield closing("connections", SILENT_LONG, "its connections deliver nothing", SILENCE)
    yield closing("connections", "throttled", "it is throttled", Fault(Throttle.name, LONG_US, delay="300ms"))
    if target.facts.can_fail_over:
        for name, server in target.servers.items():
            yield closing(name, DOWN_LONG, f"its {name} is down", Fault("kill", LONG_US, target=server))
            yield closing(name, PAUSED_LONG, f"its {name} is paused", replace(PAUSE, target=server))
        elections = target.elections(Trigger(target.work_point, WARM))
        yield closing("leader", "stale", "all metadata is stale", replace(STALE, duration_us=LONG_US), *elections)


def _of_unused_producer(target: RoleTarget) -> Iterator[SweepCase]:
    """Yield the cases that close a producer which has sent nothing, while the brokers cannot be reached.

    The faults outlast the time that a close without a timeout may take.
    """
    states = {
        DOWN_LONG: ("all brokers are down", target.all_down(2 * LONG_US)),
        SILENT_LONG: ("its connections deliver nothing", [replace(SILENCE, duration_us=2 * LONG_US)]),
    }
    for request, point in ("Metadata", ANSWERED), ("InitProducerId", SENDING):
        trigger = Trigger(f"{point}:{request}")
        for column, (state, faults) in states.items():
            cell = f"{request}:{CLOSING}:{UNUSED}/{column}"
            what = f"it is closed before its first record, while {state}"
            yield at_work(target, cell, what, *(triggered(fault, trigger) for fault in faults), is_likely=True)
