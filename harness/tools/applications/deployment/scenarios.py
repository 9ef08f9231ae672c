"""The built-in scenarios: named lists of faults, such as `lost-ack`, for testing a user's Kafka application.

A scenario is timed by a point. Its first fault begins there (`at_point`). Only in `rebalance` and `scale-in` does
that fault begin at once, and end there (`until`). The main points are:

- `producing`: a leader appends a batch. `acknowledged`: it has sent the acknowledgement, which has not arrived yet.
- `sending:Produce`: a write is about to leave the application.
- `fetched`: a leader has sent records.
- `sending-commit`: an offset commit is about to leave the application, so a kill still prevents it.
- `committing`: the coordinator has begun that commit. `committed`: it has sent the acknowledgement.
- `working`: either `producing` or `fetched`. `processed`: either `acknowledged` or `sending-commit`.
- `calling`: a call is about to reach a dependency, such as a database, through Fencepost's proxy.

A `ScenarioAim` narrows the point to one part of the application, as in `fetched:orders`. In a fault's target, `here` is
the broker at which the step took place, `peer` the instance that took it, and `struck NAME` the node that the fault of
that name has hit.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from fencepost.harness.tools.applications.deployment.scenario_evidence import (
    has_passed_a_consumer,
    has_rebalanced,
    has_returned_a_partition,
)
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import read_duration
from fencepost.model.protocol.errors import NOT_LEADER_OR_FOLLOWER
from fencepost.nemesis.core.events import APPLICATION, EXITED
from fencepost.nemesis.core.faults import Fault, Trigger, triggered
from fencepost.nemesis.kinds.dependencies import MOST_PLACES

Faults = list[Fault]
#: The longest wait for a timeout of the application, such as its session timeout.
_LONGEST, _LONGEST_US = "3m", 180_000_000
#: The longest of the usual defaults, that of transaction.timeout.ms; and by how much an outage exceeds a timeout.
_USUAL_TIMEOUT_US, _BEYOND_TIMEOUT_US = 60_000_000, 5_000_000
#: One for each place in a record's work, and as many for other calls, such as a login or the COMMIT of a batch.
_KINDS_OF_CALL = 2 * MOST_PLACES
_MEMBER_EXPIRED = "observed:group-member-expired"


class ScenarioAim(NamedTuple):
    """The service, group or topic whose requests trigger a scenario's faults. By default, any request can.

    label: the name of the service or the group, if the scenario is run for several.
    service: only the requests of this service count.
    instances: only those of these instances count; for a command whose instances do different work.
    group: only its commits count.
    input: only fetches from this topic count.
    output: only writes to this topic count. It is empty if the work has no output in Kafka.
    dependency: only the calls to this one are hit.
    only_calls: these calls are all of its work, as for an API that fills an outbox.
    """

    label: str = ""
    service: str = ""
    instances: Sequence[int] = ()
    group: str | None = None
    input: str | None = None
    output: str | None = None
    dependency: str | None = None
    only_calls: bool = False

    def narrowed(self, step: str) -> str:
        """Return a failpoint narrowed to this topic or group, such as `fetched:orders` for `fetched`."""
        if step == "working" and self.only_calls:
            return f"calling:{self.dependency}"
        if step == "working" and (self.input or self.output):
            step = "fetched" if self.input else "producing"
        subjects = {
            "fetched": self.input,
            **dict.fromkeys(("sending:Produce", "producing", "acknowledged"), self.output),
            **dict.fromkeys(("sending-commit", "committing", "committed"), self.group),
        }
        return f"{step}:{subjects[step]}" if subjects.get(step) else step


class RunLayout(NamedTuple):
    """The node ids and timeouts of a run, from which a scenario builds its faults.

    brokers: their node ids.
    hosts: the node ids of the instances that it is aimed at.
    prefix: makes the names of its faults unique.
    timeout_us: the longest of the clients' timeouts, if known.
    grace_us: the time that these instances have after SIGTERM.
    has_other_hosts: the requests of further instances must not trigger it.
    """

    brokers: Sequence[int]
    hosts: Sequence[int]
    aim: ScenarioAim = ScenarioAim()
    prefix: str = ""
    timeout_us: int | None = None
    grace_us: int = 0
    has_other_hosts: bool = False


class RequestUsage(NamedTuple):
    """An activity that a scenario needs, such as committing offsets, and the Kafka requests that show it.

    not_applicable: the reason that is printed if a scenario is skipped because the application does not do it.
    """

    apis: tuple[str, ...]
    not_applicable: str


PRODUCING = RequestUsage(("produce",), "it does not produce")
COMMITTING = RequestUsage(("offset_commit", "txn_offset_commit", "share_fetch"), "it commits no offsets")
WRITING = RequestUsage((*PRODUCING.apis, *COMMITTING.apis), "it neither produces nor commits offsets")
GROUPS = RequestUsage(
    ("join_group", "consumer_group_heartbeat", "share_group_heartbeat", "streams_group_heartbeat"),
    "it joins no consumer group",
)
TRANSACTIONS = RequestUsage(("add_partitions_to_txn", "txn_offset_commit", "end_txn"), "it uses no transactions")


class Scenario(NamedTuple):
    """A named schedule of faults for an application.

    needs: what the application must do, or else the scenario does not happen.
    instances: the fewest instances of the application that it needs.
    has_happened: whether a history shows the scenario's effect, if its faults alone do not prove it.
    aftermath_us: its faults go on for so long after the application has ended.
    requires: it cannot apply to an application that sends none of these requests.
    kills: it stops an instance, so Fencepost must control the application's processes.
    takes_time: it has several stages, and a short-lived application may exit before the last one.
    outlasts_timeouts: its faults last longer than the clients' timeouts, so it needs `RunLayout.timeout_us`.
    needs_spare_broker: all partitions must work without one of the brokers.
    deletes_input: it deletes input records that the application has not committed yet.
    shares_input: two instances must get input, which one partition or a short backlog does not ensure.
    hits_dependency: it disturbs calls to a dependency. If there is none, a run of `all` scenarios leaves it out.
    """

    description: str
    needs: str
    faults: Callable[[RunLayout], Faults]
    instances: int = 1
    has_happened: Callable[[Sequence[Event]], bool] = lambda events: True
    aftermath_us: int = 0
    requires: RequestUsage | None = None
    kills: bool = False
    takes_time: bool = False
    outlasts_timeouts: bool = False
    needs_spare_broker: bool = False
    deletes_input: bool = False
    shares_input: bool = False
    hits_dependency: bool = False

    @property
    def why_not_applicable(self) -> str | None:
        """Why the scenario may not happen even though the application sends the required requests, or None."""
        if self.deletes_input:
            return "its consumers have no backlog"
        if self.shares_input:
            return "the second instance commits nothing while input remains"
        return "it ends before the scenario does" if self.takes_time else None

    @property
    def hits_brokers(self) -> bool:
        """Whether the scenario stops a broker or deletes records."""
        # Build the faults for a dummy layout, in which node 1 is the broker and node 0 the application.
        faults = self.faults(RunLayout([1], [0]))
        of_application = ({"role": "peer"}, {"role": "node", "id": 0})
        stops = Trait.KILLS_PROCESS | Trait.SHUTS_DOWN_PROCESS
        return self.deletes_input or any(
            has_trait(fault.kind, stops) and fault.target not in of_application for fault in faults
        )

    def point(self, aim: ScenarioAim) -> str:
        """Return the failpoint that triggers the scenario, such as `application:fetched:orders`."""
        step = _step_trigger(self.faults(RunLayout([1], [0], aim))[0]).point.removeprefix(APPLICATION)
        return APPLICATION + aim.narrowed(step)


class Occurrence(NamedTuple):
    """A scenario that is triggered by the n-th request of its kind, such as the 17th commit.

    number: 1 is the first.
    timeout_us: as in `RunLayout`.
    aim: None aims it at the output topic of the application's first pipeline (input topic -> output topic).
    """

    name: str
    number: int = 1
    timeout_us: int | None = None
    aim: ScenarioAim | None = None

    def faults(self, layout: RunLayout) -> Faults:
        """Return the scenario's faults, with the first triggered by the chosen request."""
        scenario = SCENARIOS[self.name]
        first, *rest = scenario.faults(layout._replace(timeout_us=self.timeout_us or layout.timeout_us))
        trigger = replace(_step_trigger(first), point=scenario.point(layout.aim), count=self.number)
        if layout.has_other_hosts:
            trigger = replace(trigger, peers=tuple(layout.hosts))
        return [triggered(first, trigger) if first.at_point else replace(first, until=trigger), *rest]


#: A fault or a scenario of a run. A text is the name of a scenario, perhaps with `:SERVICE` or `:GROUP`.
PlannedFault = Fault | Occurrence | str


def _step_trigger(first: Fault) -> Trigger:
    """Return the trigger that names the application's step: the start of the first fault, or else its end."""
    trigger = first.at_point or first.until
    assert trigger is not None
    return trigger


def _at(point: str, delay: str = "0s") -> Trigger:
    return Trigger(APPLICATION + point, delay_us=read_duration(delay))


def _after(name: str | None, edge: str, delay: str) -> Trigger:
    """Return a start time: `delay` after the fault of this name "began" or "ended"."""
    return Trigger(f"fault:{edge}", after=name, delay_us=read_duration(delay))


def _crash_before_commit(layout: RunLayout) -> Faults:
    """Kill an instance after it has written its output, and before it commits the offsets of its input."""
    # If the output topic is known, wait for a write to it. A write outside Kafka ("") cannot be seen, so wait until the
    # commit is about to be sent. If the output is unknown (None), take whichever comes first.
    point = {None: "processed", "": "sending-commit"}.get(layout.aim.output, "acknowledged")
    return [_fault("kill", _at(point), "peer", "200ms")]


def _crash_before_send(layout: RunLayout) -> Faults:
    """Hold back the application's writes, and kill it after its next auto-commit.

    The writes have no effect, and their error would come only after the kill.
    """
    name = f"{layout.prefix}held"
    error = Fault("fail", duration="6100ms", request="Produce", error=NOT_LEADER_OR_FOLLOWER, delay="7s", name=name)
    return [
        replace(error, at_point=_at("sending:Produce"), peers=list(layout.hosts), subject=layout.aim.output or None),
        *(_fault("kill", _after(name, "began", "6s"), f"node {host}", "200ms") for host in layout.hosts),
    ]


def _fault(kind: str, when: Trigger, target: str, duration: str | None = None, **fields: Any) -> Fault:
    return Fault(kind, at_point=when, target=target, duration=duration, **fields)


def _unreplicated_tail(layout: RunLayout) -> Faults:
    cut, death = f"{layout.prefix}cut", f"{layout.prefix}death"
    return [
        _fault("cut-roles", _at("producing"), "here", "500ms", name=cut, others="brokers"),
        # Without power, the host does not deliver the rest of its responses to the followers either.
        _fault("power-loss", _after(cut, "began", "499ms"), f"struck {cut}", "8s", name=death),
        # The host resets the old connections when it is back. Otherwise clients would wait for their request timeout.
        _fault("reset", _after(death, "ended", "1ms"), f"struck {cut}", others="clients"),
    ]


def _rolling_restart(layout: RunLayout) -> Faults:
    """Restart the brokers one by one. Each waits until the one before it is back in an ISR."""
    faults, when = [], _at("working")
    for position, broker in enumerate(layout.brokers):
        faults.append(_fault("shutdown", when, f"node {broker}", "1500ms", name=f"{layout.prefix}{position}"))
        when = Trigger("broker.isr-committed", after=f"{layout.prefix}{position}", delay_us=300_000)
    return faults


def _deploy(layout: RunLayout) -> Faults:
    """Restart the application's instances one by one, as a rolling deployment does.

    An instance is replaced when it has exited, or is killed after its grace period. The next follows in a second.
    """
    faults, when = [], _at("working")
    for position, host in enumerate(layout.hosts):
        name = f"{layout.prefix}{position}"
        exited = Trigger(EXITED, peers=(host,), delay_us=1_000_000)
        faults.append(_fault("shutdown", when, f"node {host}", f"{layout.grace_us}us", name=name, until=exited))
        when = _after(name, "ended", "1s")
    return faults


def _outage(layout: RunLayout) -> Faults:
    length = f"{min(layout.timeout_us or _USUAL_TIMEOUT_US, _LONGEST_US) + _BEYOND_TIMEOUT_US}us"
    first, *others = (f"node {broker}" for broker in layout.brokers)
    name = f"{layout.prefix}outage"
    return [
        _fault("kill", _at("working"), first, length, name=name),
        *(_fault("kill", _after(name, "began", "0s"), other, length) for other in others),
    ]


def _retention(layout: RunLayout) -> Faults:
    """Delete the records that a consumer has not committed, while that consumer is down.

    The instance is killed, because a running client has fetched ahead and would not notice.
    """
    name = f"{layout.prefix}away"
    return [
        _fault("kill", _at("committed"), "peer", "2s", name=name),
        Fault("retention", at_point=_after(name, "began", "1900ms"), topic=layout.aim.input or None),
    ]


def _late_instance(layout: RunLayout, delay: str = "0s") -> Faults:
    """Keep the last instance down from the start, until another one has fetched records."""
    return [Fault("kill", _LONGEST_US, at_us=0, target=f"node {layout.hosts[-1]}", until=_at("fetched", delay))]


def _scale_in(layout: RunLayout) -> Faults:
    """Move partitions from an instance that has worked on them to a late one, and back (KAFKA-14172).

    The late instance dies only after a commit, so that what the first one remembers of them is outdated.
    """
    working = replace(_at(layout.aim.narrowed("committed"), "1s"), peers=(layout.hosts[-1],))
    replaced = Trigger(_MEMBER_EXPIRED, delay_us=read_duration("10s"))
    return [
        *_late_instance(layout, "2s"),
        _fault("kill", working, f"node {layout.hosts[-1]}", _LONGEST, until=replaced),
    ]


def _pause(when: Trigger, until: str, delay: str) -> Faults:
    return [_fault("pause", when, "peer", _LONGEST, until=Trigger(until, delay_us=read_duration(delay)))]


def _of_calls(kind: str, layout: RunLayout, duration: str, **fields: Any) -> Fault:
    """Return a fault that hits an instance's calls to a dependency. With `times=1`, it ends at its first hit."""
    return _fault(kind, _at("working"), "peer", duration, dependency=layout.aim.dependency or None, **fields)


def _from_next_call(kind: str, layout: RunLayout, duration: str, **fields: Any) -> Faults:
    """Return faults that hit the calls to a dependency for a while.

    The duration counts from the first call that is hit, because an application may collect its writes.
    """
    name = f"{layout.prefix}first"
    # `draws` marks a fault as generated, so the verdict does not demand that it happens.
    rest = triggered(_of_calls(kind, layout, duration, draws=0, **fields), _after(name, "ended", "0s"))
    return [_of_calls(kind, layout, _LONGEST, name=name, times=1, **fields), rest]


def _lost_answers(layout: RunLayout) -> Faults:
    """Return faults that drop several answers of a dependency, one after the other.

    The proxy cannot tell which call commits, so each loss hits another kind of call. Only the first must happen.
    """
    faults = [_of_calls("lose-answers", layout, _LONGEST, name=f"{layout.prefix}0", times=1)]
    for position in range(1, _KINDS_OF_CALL):
        # `untried` selects a kind of call that has lost no answer yet. `draws` makes the fault optional.
        loss = replace(faults[0], name=f"{layout.prefix}{position}", untried=True, draws=position)
        faults.append(triggered(loss, _after(faults[-1].name, "ended", "2s")))
    return faults


_CALLS_AT_WORK = "call a dependency while it works"
SCENARIOS = {
    "lost-ack": Scenario(
        "A write is appended, and its acknowledgement is lost.",
        "produce with acks=1 or acks=all",
        lambda layout: [_fault("reset", _at("acknowledged"), "here", others="clients")],
        requires=PRODUCING,
    ),
    "unreplicated-tail": Scenario(
        "A leader is cut off from its followers, takes writes, and dies.",
        "produce",
        _unreplicated_tail,
        aftermath_us=9_000_000,
        requires=PRODUCING,
    ),
    "leader-crash": Scenario(
        "A leader is killed while the application writes or reads.",
        "produce or fetch a record",
        lambda layout: [_fault("kill", _at("working"), "here", "4s")],
    ),
    "rolling-restart": Scenario(
        "All brokers are restarted, one after another.",
        "produce or fetch, and run for 3 s for each broker",
        _rolling_restart,
        takes_time=True,
    ),
    "coordinator-failover": Scenario(
        "A group's coordinator is killed during an offset commit.",
        "commit an offset",
        lambda layout: [_fault("kill", _at("committing"), "here", "4s")],
        requires=COMMITTING,
    ),
    "rebalance": Scenario(
        "A second instance is kept down until the first processes records.",
        "consume in a group until a second instance has joined",
        _late_instance,
        2,
        has_rebalanced,
        requires=GROUPS,
    ),
    "scale-in": Scenario(
        "A second instance joins late, commits, and dies. Its partitions return to their former owner.",
        f"commit offsets of one group on both instances, with a session timeout below {_LONGEST}",
        _scale_in,
        2,
        has_returned_a_partition,
        requires=GROUPS,
        kills=True,
        shares_input=True,
    ),
    "crash-before-send": Scenario(
        "Writes are held back for 6 s, in which a service may answer or commit. Then it is killed, and restarted.",
        "produce, and run for 6 s after that",
        _crash_before_send,
        requires=PRODUCING,
        kills=True,
        takes_time=True,
    ),
    "crash-before-commit": Scenario(
        "An instance is killed after a write, and restarted.",
        "produce with acks=1 or acks=all, or commit an offset",
        _crash_before_commit,
        requires=WRITING,
        kills=True,
    ),
    "crash-after-commit": Scenario(
        "An instance is killed after an offset commit, and restarted.",
        "commit an offset",
        lambda layout: [_fault("kill", _at("committed"), "peer", "200ms")],
        requires=COMMITTING,
        kills=True,
    ),
    "zombie": Scenario(
        "An instance is paused with records in hand until its session has expired. Another takes over.",
        f"consume in a group, with a session timeout below {_LONGEST}",
        lambda layout: _pause(_at("fetched", delay="50ms"), _MEMBER_EXPIRED, "3s"),
        2,
        requires=GROUPS,
    ),
    "transaction-timeout": Scenario(
        "An instance is paused in a transaction until the coordinator has aborted it.",
        f"produce in a transaction, with a transaction timeout below {_LONGEST}",
        lambda layout: _pause(_at("acknowledged-in-transaction"), "transaction.timed-out", "500ms"),
        requires=TRANSACTIONS,
    ),
    "deploy": Scenario(
        "The instances get SIGTERM and are replaced, one by one. Each has its grace period.",
        "produce or fetch, and run until each instance is replaced",
        _deploy,
        requires=WRITING,
        kills=True,
        takes_time=True,
    ),
    "outage": Scenario(
        "All brokers are down for longer than the clients' timeouts.",
        "produce or fetch a record",
        _outage,
        outlasts_timeouts=True,
    ),
    "broker-stays-down": Scenario(
        "A leader is killed and never returns. The application must go on without it.",
        "produce or fetch a record",
        lambda layout: [_fault("kill", _at("working"), "here", remains=True)],
        needs_spare_broker=True,
    ),
    "retention": Scenario(
        "An instance is down while retention deletes half of the records that it has yet to commit.",
        "commit an offset while it has several records of a partition left",
        _retention,
        has_happened=has_passed_a_consumer,
        aftermath_us=2_000_000,
        requires=COMMITTING,
        kills=True,
        deletes_input=True,
    ),
    "dependency-down": Scenario(
        "A dependency, such as the database, refuses an instance for 5 s.",
        _CALLS_AT_WORK,
        lambda layout: _from_next_call("refuse-calls", layout, "5s"),
        hits_dependency=True,
    ),
    "dependency-slow": Scenario(
        "For 10 s, each answer of a dependency comes 6 s late.",
        _CALLS_AT_WORK,
        lambda layout: _from_next_call("slow-calls", layout, "10s", delay="6s"),
        hits_dependency=True,
    ),
    "lost-answer": Scenario(
        "A call to a dependency takes effect, and its answer is lost; for each call of a record's work.",
        _CALLS_AT_WORK,
        _lost_answers,
        hits_dependency=True,
    ),
}


class Schedule(NamedTuple):
    """The faults for one run.

    faults: the arguments of `LiveCluster.inject`.
    is_optional: the user asked for `all` scenarios, and not for this one by name, so it need not apply.
    aim: the part of the application that triggers the scenario. Until the application's topics and groups are known,
        it has at most the label that the user gave.
    """

    name: str
    faults: Sequence[PlannedFault]
    is_optional: bool = False
    aim: ScenarioAim = ScenarioAim()

    @property
    def title(self) -> str:
        """The schedule's name, with the service or the group that it is aimed at."""
        return f"{self.name}:{self.aim.label}" if self.aim.label else self.name

    @property
    def instances(self) -> int:
        """The fewest instances of the application that the schedule needs."""
        return SCENARIOS[self.name].instances if self.name in SCENARIOS else 1
