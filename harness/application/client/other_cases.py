"""The cases of a library that are not about one request: its brokers fail, its process does, or its group changes."""

from collections.abc import Iterator

from fencepost.checkers.kafka.client_library.rules import Feature, Role
from fencepost.harness.application.client.target import LONG_US, MOVE, SHORT_US, STALE, STAY_DOWN, RoleTarget
from fencepost.harness.application.client.variants import CLOSING, COOPERATIVE, EAGER, IDLE
from fencepost.harness.application.sweep.cases import Area, Likelihood, SweepCase
from fencepost.harness.application.sweep.target import KILL, Blow, Fault
from fencepost.harness.wire.broker.census import has_fetch_sessions
from fencepost.harness.wire.error_cases import cases_by_title
from fencepost.nemesis.core.events import ANSWERED, APPLICATION, FAULT_BEGAN
from fencepost.nemesis.kinds.protocol import CloseIdle, EvictFetchSessions, Throttle
from fencepost.nemesis.kinds.retention import Retention

#: By this occurrence of its work, a role has used each partition.
WARM = 8
_PAUSE: Fault = {"kind": "pause", "duration_us": LONG_US}


def other_cases(target: RoleTarget) -> Iterator[SweepCase]:
    """Yield the cases of a role."""
    yield from _of_brokers(target)
    if target.facts.can_fail_over:
        yield from _of_one_broker(target)
    yield from _of_instances(target)


def _at_work(target: RoleTarget, cell: str, what: str, *faults: Fault, is_likely: bool = False) -> SweepCase:
    """Return a case whose faults begin together, between two requests."""
    title, column = cell.split("/")
    likelihood = Likelihood.HIGH if is_likely else Likelihood.MEDIUM
    trigger = {"at_point": {"point": target.work_point, "count": WARM, "delay": "100ms"}}
    blow = Blow(column, what, Area.BROKERS, faults[0], target.work_point, likelihood)
    return target.case(title, blow, [trigger | fault for fault in faults])


def _of_brokers(target: RoleTarget) -> Iterator[SweepCase]:
    brokers = target.watched.run.header.brokers
    down = [{"kind": "kill", "target": f"node {one}", "duration_us": LONG_US} for one in brokers]
    yield _at_work(target, "brokers/down-long", "all brokers are down", *down, is_likely=True)
    if target.role is Role.CONSUMER:
        yield _at_work(target, f"brokers:{CLOSING}/down-long", "it is closed while all brokers are down", *down)
        # No failed commit tells it that its coordinator is gone.
        idle = {"at_point": {"point": f"{APPLICATION}committed", "delay": "10ms"}}
        yield _at_work(
            target,
            f"brokers:{IDLE}/down-long",
            "all brokers go down after a commit",
            *(one | idle for one in down),
            is_likely=True,
        )
    silent = {"kind": "hold", "target": "peer", "others": "brokers", "duration_us": LONG_US}
    yield _at_work(target, "connections/silent-long", "its open connections deliver nothing", silent)
    reset = {"kind": "reset", "target": "peer", "others": "brokers"}
    yield _at_work(target, "connections/reset", "all its connections are reset", reset)
    yield from _of_open_requests(target, silent, reset)
    if target.role is Role.CONSUMER:
        error = cases_by_title("Fetch")[0].fault() | {"name": "error", "delay": "500ms", "duration": "6s"}
        expiry = {"kind": Retention.name, "at_point": {"point": FAULT_BEGAN, "after": "error", "delay": "5s"}}
        yield _at_work(target, "log/expired", "retention passes it while its fetches fail", error, expiry)
    briefly = {"delay": "300ms", "duration_us": SHORT_US}
    yield _at_work(target, "connections/idle", "idle connections are closed", {"kind": CloseIdle.name, **briefly})
    yield _at_work(target, "connections/throttled", "it is throttled", {"kind": Throttle.name, **briefly})
    if target.role is Role.CONSUMER and has_fetch_sessions(target.tallies):
        eviction = {"kind": EvictFetchSessions.name, "duration_us": SHORT_US}
        yield _at_work(target, "fetch-session/evicted", "its fetch sessions are evicted", eviction)


def _of_open_requests(target: RoleTarget, silent: Fault, reset: Fault) -> Iterator[SweepCase]:
    """Requests pile up, and then the client cannot know which have taken effect. A producer's retry may fail too."""
    what = "its connections break with several requests open"
    later = {"at_point": {"point": FAULT_BEGAN, "after": "held", "delay": "1.5s"}}
    error = cases_by_title("Produce")[0].fault() | later | {"times": 1, "duration_us": LONG_US}
    for column, direction in (("requests-lost", "out"), ("responses-lost", "in")):
        held = silent | {"name": "held", "direction": direction, "duration_us": 1_600_000}
        faults = held, reset | later | {"target": "struck held"}
        yield _at_work(target, f"connections/{column}", what, *faults, is_likely=True)
        if target.role is Role.PRODUCER:
            yield _at_work(target, f"connections:again/{column}", f"{what}, and a retry fails", *faults, error)


def _of_one_broker(target: RoleTarget) -> Iterator[SweepCase]:
    for name, server in target.servers.items():
        aim = {"target": server}
        leaving = STAY_DOWN | aim | {"kind": MOVE["kind"]}
        yield _at_work(target, f"{name}/leaves", f"its {name} shuts down and stays down", leaving, is_likely=True)
        yield _at_work(target, f"{name}/paused-long", f"its {name} is paused", _PAUSE | aim)
    yield _at_work(target, "leader/stale", "a leader moves, and all metadata is stale", STALE, MOVE)
    if target.role is not Role.PIPELINE:
        elections = target.elections({"point": target.work_point, "count": WARM})
        yield _at_work(target, "leader/elected", "its partitions get other leaders", *elections, is_likely=True)
        for broker in target.watched.run.header.brokers:  # the client chooses whom it asks
            what = f"the leaders move, and the metadata of broker {broker} is stale"
            yield _at_work(target, f"leader/stale-{broker}", what, STALE | {"target": f"node {broker}"}, *elections)
    rolling = {"kind": "rolling-restart", "others": "brokers", "period": "3s"}
    rolling["duration"] = f"{3 * len(target.watched.run.header.brokers)}s"
    yield _at_work(target, "brokers/rolling-restart", "the brokers restart in turn", rolling, is_likely=True)


def _of_instances(target: RoleTarget) -> Iterator[SweepCase]:
    """With a second member, the partitions go to that one, and some come back."""
    titles = ["instance"]
    if target.role is Role.CONSUMER or (
        target.role is Role.PIPELINE and Feature.GROUP_METADATA not in target.facts.unsupported
    ):
        titles += [f"group:{EAGER}", f"group:{COOPERATIVE}"]
    point = f"{ANSWERED}:Produce" if target.role is Role.PIPELINE else target.work_point
    aim = {"target": "peer", "at_point": {"point": point, "count": WARM}}
    for title in titles:
        yield _at_work(target, f"{title}/paused-long", "it is paused beyond its timeouts", _PAUSE | aim, is_likely=True)
        if target.role is not Role.PRODUCER:
            yield _at_work(target, f"{title}/killed", "it is killed and started again", KILL | aim)
    if target.role is Role.CONSUMER:
        for polling in target.polling:  # the pause leaves a backlog
            what = "it is paused beyond its timeouts"
            yield _at_work(target, f"instance:{polling}/paused-long", what, _PAUSE | aim, is_likely=True)
