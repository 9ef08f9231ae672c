"""Reads a stored run on real servers, and builds the spec with which the model repeats it.

The model gets the same nodes, settings and operations, and each fault at the time at which it was injected. Another
node may have the faulted node's role in the model, so targets are roles. A fault that targeted any broker targets the
role that its victim had. A stopped process stays down until the real one answered again, because Java takes time to
start.

The real cluster is already serving at time 0, when the model starts its nodes. So everything comes `STARTED_US` later.
"""

import itertools
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median_low
from typing import Any, cast

from fencepost.checkers.kafka.deadlines import is_recovery_checked
from fencepost.checkers.state.timeline import CONTROLLER, ENSEMBLE, Timeline
from fencepost.harness.engines.servers.kafka_servers import known
from fencepost.harness.engines.servers.zookeeper_servers import CONFIGURATION
from fencepost.harness.results.analysis.history_index import fields_of
from fencepost.harness.spec.generators.clients import Operations, membership
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.spec.validation import check_faults, check_spec
from fencepost.harness.tools.real_time.conform.facts import Roles, holder_at, roles_in
from fencepost.harness.tools.real_time.kafka.managed.target import CLIENTS
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, INVOKE, Event
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.header import OPERATORS_PROCESS, Header
from fencepost.histories.history import read_history
from fencepost.histories.modes import Mode
from fencepost.histories.partition_names import index_of, split_partition, topic_of
from fencepost.histories.store import HISTORY, SPEC, read_json, run_file
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import client_fields, modelled_fields, zookeeper_fields
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

STARTED_US = 10_000_000
#: A server, when its process ended, and when it answered again.
Downtime = tuple[int, int, int]
#: Faults that stop processes repeatedly. A longer duration cannot make up for Java's startup time.
REPEATED = kinds_with(Trait.RESTARTS_REPEATEDLY)
#: Targets that do not name a role.
_ANY = ("broker", "controller", "zookeeper", "client", "node")
#: A client that is silent for this multiple of its usual pause is waiting for a response.
_WAITS = 3


@dataclass(frozen=True, slots=True)
class RealRun:
    """A real run that the model can repeat.

    header, events: of its history.
    faults: the events of the injected faults, in the order of the spec's faults.
    spec: for the model; its seed is to be replaced.
    """

    header: Header
    events: list[Event]
    faults: list[ev.Injected]
    spec: RunSpec


def read_real_run(run_directory: Path) -> RealRun:
    """Read a stored run of `fencepost real kafka`. Raises InputError, in one line, for any other."""
    where = run_file(run_directory, SPEC)
    stored = read_json(where)
    if not isinstance(stored, dict) or "target" not in stored:
        raise InputError(f"{run_directory}: this is a simulated run; give a run of `fencepost real kafka`")
    if stored["target"] != "kafka":
        raise InputError(
            f"{run_directory}: a run of {stored['target']} alone; the model's clients are Kafka's, so "
            "only runs of `fencepost real kafka` can be compared"
        )
    if "workload" in stored:
        raise InputError(f"{run_directory}: it has followed its own simulation already; its verdict has the comparison")
    history = read_history(run_file(run_directory, HISTORY))
    header = history.header
    if not header.properties:
        raise InputError(
            f"{run_directory}: a run on an existing cluster; its settings are not known, so the model cannot repeat it"
        )
    if header.upgrade_to is not None:
        raise InputError(f"{run_directory}: the model has no upgrades; give a run without --upgrade-to")
    if header.workload == "tiered":
        raise InputError(f"{run_directory}: tiered topics are not compared; give a run without --workload")
    if header.has_transactions or header.has_share_groups or header.consumer_properties:
        raise InputError(
            f"{run_directory}: its clients were librdkafka's, and the model's follow Java's; give a run "
            "without --workload, --consumer-property and --flaw"
        )
    heal = next((event for event in history.events if isinstance(event, ev.Heal)), None)
    if heal is None or not history.finished or not is_recovery_checked(header):
        raise InputError(f"{run_directory}: its history ends too early; run it again")
    faults = check_faults(stored.get("faults"), str(where))
    injected = _attempted_faults(history.events, len(faults))
    roles, downtime = roles_in(history.events), downtimes(history.events)
    spec = RunSpec(
        seed=0,
        mode=cast("Mode", header.mode),
        profile=AS_CONFIGURED,
        shape=_shape(header),
        duration_us=heal.time_us + STARTED_US,
        properties=known(header.properties, modelled_fields()),
        topic_config=dict(header.topic_config),
        zookeeper_properties=known(CONFIGURATION, zookeeper_fields()) if header.mode == "zk" else {},
        producer_properties={**CLIENTS, **known(header.producer_properties, client_fields())},
        consumer_properties=CLIENTS,
        faults=[_as_injected(faults[at], event, header, roles, downtime).to_data() for at, event in injected.items()],
        workload=[operation.to_data() for operation in _workload(history.events, len(header.clients), heal.time_us)],
    )
    check_spec(spec, str(run_directory))
    return RealRun(header, history.events, list(injected.values()), spec)


def _shape(header: Header) -> Shape:
    controllers, brokers, zookeepers = header.controllers, header.brokers, header.zookeepers
    is_combined = bool({*controllers} & {*brokers})
    return Shape(len(controllers) or 3, len(brokers), len(header.clients), is_combined, len(zookeepers) or 3)


# --- faults -----------------------------------------------------------------------------------------------------------


def _attempted_faults(events: Iterable[Event], faults: int) -> dict[int, ev.Injected]:
    """Return the first event of each fault that was attempted. The model also sends admin requests that failed."""
    first: dict[int, ev.Injected] = {}
    for event in events:
        if isinstance(event, ev.Injected) and (event.error is None or event.target) and event.fault in range(faults):
            first.setdefault(event.fault or 0, event)
    return first


def _as_injected(fault: Fault, event: ev.Injected, header: Header, roles: Roles, downtime: Iterable[Downtime]) -> Fault:
    """Return the fault with the time, target and duration that it really had."""
    # The number of the fault's random stream is by default its position in the schedule, which may change here.
    draws = event.fault if fault.draws is None else fault.draws
    target = fault.target
    if target.get("role") in _ANY and event.node is not None:
        target = _role_of(event.node, event.time_us, header, roles)
    until_us = event.time_us + fault.duration_us
    own = [(end_us, back_us) for node, end_us, back_us in downtime if node == event.node]
    backs_us = [back_us for end_us, back_us in own if event.time_us <= end_us <= until_us]
    duration_us = fault.duration_us if fault.kind in REPEATED else max([until_us, *backs_us]) - event.time_us
    at_us = event.time_us + STARTED_US
    return replace(fault, at_us=at_us, at_point=None, target=target, draws=draws, duration_us=duration_us)


def downtimes(events: Sequence[Event]) -> list[Downtime]:
    """Return the downtime of each server that was restarted."""
    timeline, found = Timeline.of(Header(), events), dict[int, Downtime]()
    for answer in timeline.all(ev.LeaderSeen, ev.RaftState, ev.ZkState):
        node = answer.told_by if isinstance(answer, ev.LeaderSeen) else answer.node
        state = timeline.node(node).at(answer.index)
        if state.stop is not None and not state.is_down:
            found.setdefault(state.stop.index, (node, state.stop.time_us, answer.time_us))
    return list(found.values())


def _role_of(node: int, time_us: int, header: Header, roles: Roles) -> dict[str, Any]:
    """Return a target for the role that the node had at that time."""
    had = [role for role, holders in roles.items() if holder_at(holders, time_us) == node]
    if CONTROLLER in had:
        return {"role": "active-controller"}
    if ENSEMBLE in had:
        return {"role": "zookeeper-leader"}
    if had:
        return {"role": "leader", "partition": min(had)}
    if node in header.zookeepers:
        return {"role": "zookeeper-follower"}
    if node in header.controllers and node not in header.brokers:
        return {"role": "standby-controller"}
    return {"role": "node", "id": node}


# --- operations -------------------------------------------------------------------------------------------------------


def _workload(events: Iterable[Event], clients: int, heal_us: int) -> Operations:
    """Return the clients' operations. The operators' requests are part of the faults."""
    by_client: dict[int, Operations] = {client: [] for client in range(clients)}
    #: Each client's last poll. Its commits use the same group.instance.id, which may be another client's.
    polled: dict[int, Op] = {}
    first_fault_us = next((event.time_us for event in events if event.type == FAULT), heal_us)
    for event in events:
        if event.type == INVOKE and event.process is not None and event.process < OPERATORS_PROCESS:
            # As in Jepsen, a client's process id grows by the number of clients after each indeterminate operation.
            client = event.process % clients
            fields = _operation_fields(event, client)
            operation = Op(event.f, at_us=event.time_us + STARTED_US, client=client) | fields
            # The history lacks the workload's flags, so restore them: administration outside the fault period is
            # retried, and a consumer that subscribes after the faults leaves its group first.
            is_fault_period = first_fault_us <= event.time_us < heal_us
            if event.f in ("create-topic", "alter-config", "create-acl", "delete-acl") and not is_fault_period:
                operation |= Op(retry=True)
            if event.f == "subscribe" and event.time_us >= heal_us:
                operation |= Op(restart="leave")
            if event.f == "poll":
                polled[client] = operation
            elif event.f == "commit-offsets" and client in polled:
                operation |= Op(instance=polled[client].instance)
            by_client[client].append(operation)
    steady = [operation for asked in by_client.values() for operation in _at_steady_rate(asked, heal_us + STARTED_US)]
    return sorted(steady, key=lambda operation: operation.at_us)


def _operation_fields(event: Event, client: int) -> Op:
    """Return the operation's fields, from its invocation."""
    if isinstance(event, ev.Produce | ev.FinalRead):
        topic, index = split_partition(event.key)
        place = Op(topic=topic, partition=int(index))
        if isinstance(event, ev.FinalRead):
            return place
        return place | Op(count=len(event.records), acks=event.acks, idempotent=event.idempotent)
    if isinstance(event, ev.Poll | ev.CommitOffsets | ev.Subscribe):
        own, group = membership(client), event.group if isinstance(event, ev.Poll) else event.key
        # An event that has the field may have None in it, for a dynamic member.
        instance = fields_of(event).get("instance", own.instance if group == own.group else None)
        return own | Op(group=str(group), instance=instance)
    if isinstance(event, ev.OffsetFetch):
        partitions = [(topic_of(name), index_of(name)) for name in event.partitions]
        return Op(group=event.key, require_stable=False, partitions=partitions)
    return Op.from_data(fields_of(event) if event.key is None else {"key": event.key, **fields_of(event)})


def _at_steady_rate(operations: Operations, until_us: int) -> Operations:
    """Return one client's operations, with extra writes wherever it waited for a response.

    The simulated client may get its response earlier, and must then continue at the usual rate.
    """
    writes = [operation for operation in operations if operation.f == "produce" and operation.topic in TOPICS]
    pauses = [after.at_us - before.at_us for before, after in itertools.pairwise(operations)]
    if not writes or not pauses:
        return operations
    pause_us, more = max(10_000, median_low(pauses)), itertools.cycle(writes)
    done: Operations = []
    for operation, waits_us in zip(operations, [*pauses, 0], strict=True):
        done.append(operation)
        begin_us = operation.at_us
        if waits_us > _WAITS * pause_us and writes[0].at_us <= begin_us < until_us:
            times_us = range(begin_us + pause_us, min(begin_us + waits_us, until_us), pause_us)
            done += [next(more) | Op(at_us=at_us) for at_us in times_us]
    return done
