"""Lets a run in virtual time follow a simulated failure, and compares the two.

Kafka places replicas and elects controllers by chance, so the same id would have other roles than in the simulation.
Therefore each topic gets the replicas that it had there, and the same controller starts first. After the simulation's
first failover, a fault hits the controller that has the role of its victim.

A fault's role or point may mean another node or moment in Kafka, whose steps take other times. So the faults have a
second form, in which each is *pinned* to the node and the time that it had in the simulation.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE
from fencepost.checkers.core.verdict import INVALID
from fencepost.checkers.suite.registry import claims_of
from fencepost.harness.results.runs.on_real_brokers import Simulated
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.whole_kafka import Creation, Followed, FollowedStep, WholeKafka
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.workload import Op
from fencepost.model.client.classification import READS
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault, at_time
from fencepost.nemesis.core.targets import is_set
from fencepost.nemesis.kinds import KINDS

#: These roles leave the choice of a node to chance, or name it by its id.
_OPEN_ROLES = ("node", "broker", "server", "follower", "replica", "client", "controller", "standby-controller")
#: These name the node that has reached a point, and the other end of its message.
_ROLES_AT_POINT = ("here", "peer")
#: A request to create a topic takes about this long on whole Kafka.
_CREATION_US = 20_000


def agreement(followed: Followed, events: Sequence[Event], shape: Shape) -> tuple[int, str]:
    """Return how many of the simulation's first steps have the same outcome in this history, also as a sentence."""
    own: dict[str, list[str]] = {}
    for step in _steps(events, shape):
        own.setdefault(step.name, []).append(step.outcome)
    seen, total = Counter[str](), count(len(followed.steps), "step")
    for position, (at_us, name, outcome) in enumerate(followed.steps):
        real = next(iter(own.get(name, [])[seen[name] :]), "did not happen")
        seen[name] += 1
        if real != outcome:
            difference = f"at {seconds(at_us)}, {name} {outcome} there, but {real} here"
            return position, f"on the first {position} of the simulation's {total}; {difference}"
    return len(followed.steps), f"on the outcomes of the simulation's {total}"


def is_same_harm(followed: Followed, broken: Sequence[str]) -> bool:
    """Return whether these rules refute a claim that the simulation refutes, such as that about records."""
    return any(rule == own or claims_of(rule) & claims_of(own) for rule in broken for own in followed.rules)


def harm(followed: Followed, broken: Sequence[str]) -> str:
    """Say whether a run that breaks these rules has done the harm of the simulated one."""
    if same := [rule for rule in broken if rule in followed.rules]:
        return f"the same as in the simulation: Kafka breaks {joined(same)}"
    both = f"Kafka breaks {joined(broken)}, and the simulation {joined(followed.rules)}"
    return f"the same, by another rule: {both}" if is_same_harm(followed, broken) else f"another one: {both}"


def compared(result: RunResult) -> dict[str, list[str]]:
    """Return lines by label that compare a run with the simulated failure that it follows, if any."""
    if (followed := result.spec.followed) is None:
        return {}
    if result.verdict == INVALID:
        return {
            "harm": [harm(followed, list(dict.fromkeys(violation.rule for violation in violations_of(result.results))))]
        }
    return {"agreed": [agreement(followed, result.events, result.spec.shape)[1]]}


def following(simulated: Simulated, rules: Sequence[str], kafka: WholeKafka) -> RunSpec:
    """Return the spec with which whole Kafka follows a simulation. rules: further ones that the failure breaks."""
    spec, events = simulated.spec, simulated.events
    creations = _creations(events)
    followed = Followed(
        rules=list(dict.fromkeys(map(str, [*simulated.rules, *rules]))),
        controller=next((event.node for event in events if isinstance(event, ev.ControllerClaimed)), None),
        internal_topics=[creation for creation in creations if creation.topic in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC)],
        steps=list(_steps(events, spec.shape)),
        seed=spec.seed,
        hits_start=_hits_start(events, spec),
        pinned=_aimed(spec.schedule, events, spec.shape, is_pinned=True),
    )
    spec = spec.with_schedule(_aimed(spec.schedule, events, spec.shape))
    spec = spec.with_operations(list(_in_order(spec.operations, creations)))
    return replace(spec.on_whole_kafka(replace(kafka, followed=followed)), expects_failure=True)


def _hits_start(events: Sequence[Event], spec: RunSpec) -> bool:
    """Return whether a fault was injected before the cluster had a controller, and all brokers were running."""
    starting, has_controller = set(spec.shape.broker_ids() if spec.mode == "kraft" else ()), False
    for event in events:
        if has_controller and not starting:
            break
        if isinstance(event, ev.Injected) and event.fault is not None and not event.error:
            return True
        has_controller |= isinstance(event, ev.ControllerClaimed)
        if isinstance(event, ev.BrokerState) and event.state == "RUNNING":
            starting.discard(event.node)
    return False


def _creations(events: Sequence[Event]) -> list[Creation]:
    by_id: dict[str, Creation] = {}
    for event in (event for event in events if isinstance(event, ev.MetadataApplied)):
        for _, kind, record in event.records:
            if kind == "TopicRecord":
                by_id.setdefault(record["topic_id"], Creation(event.time_us, record["name"], []))
            elif kind == "PartitionRecord" and (creation := by_id.get(record["topic_id"])) is not None:
                is_next = record["partition"] == len(creation.assignments) and event.time_us == creation.at_us
                creation.assignments.extend([list(record["replicas"])] if is_next else [])
    return [creation for creation in by_id.values() if creation.assignments]


def _in_order(operations: Sequence[Op], creations: Sequence[Creation]) -> Iterator[Op]:
    """Yield the placed operations. None overtakes a delayed one of its queue."""
    due_us: dict[tuple[int, str], int] = {}
    for given in sorted(operations, key=lambda operation: operation.at_us):
        operation, queue = _placed(given, creations), (given.client, given.queue)
        due_us[queue] = max(operation.at_us, due_us.get(queue, 0))
        yield operation | Op(at_us=due_us[queue])


def _placed(operation: Op, creations: Sequence[Creation]) -> Op:
    """Give the creation of a topic its replicas. If a fault has delayed it in the simulation, it waits as long."""
    if operation.f != "create-topic":
        return operation
    fitting = (
        creation
        for creation in creations
        if (creation.topic, creation.at_us >= operation.at_us) == (operation.key, True)
        and operation.partition_count in (-1, len(creation.assignments))
        and operation.replication_factor in (-1, len(creation.assignments[0]))
        and list(map(list, operation.assignments)) in ([], creation.assignments)
    )
    if (found := next(fitting, None)) is None:
        return operation
    return operation | Op(assignments=found.assignments, at_us=max(operation.at_us, found.at_us - _CREATION_US))


def _aimed(schedule: Sequence[Fault], events: Sequence[Event], shape: Shape, is_pinned: bool = False) -> list[Fault]:
    """Return the faults with the victims that they had in the simulation: by id, or controllers by their roles."""
    faults, elected = list(schedule), list[int]()
    isolated = set(shape.controller_ids()) - set(shape.broker_ids())
    #: The position of the first fault that hit each controller.
    struck: dict[int, int] = {}

    def target_for(node: int) -> dict[str, Any]:
        if node not in isolated or len(elected) < 2:
            return {"role": "node", "id": node}
        if node == elected[-1]:
            return {"role": "active-controller"}
        if node in struck:
            return {"role": "struck", "name": name_of(struck[node])}
        spared = [position for other, position in struck.items() if other != elected[-1]]
        return {"role": "standby-controller", **({"but": name_of(spared[-1])} if spared else {})}

    def name_of(position: int) -> str:
        name = faults[position].name or f"fault-{position}"
        faults[position] = replace(faults[position], name=name)
        return name

    for event in events:
        if isinstance(event, ev.ControllerClaimed):
            elected.append(event.node)
        elif isinstance(event, ev.Injected) and event.fault is not None and not event.error:
            fault = faults[event.fault]
            if len(event.nodes) == 1 and fault.target:
                node, role = event.nodes[0], fault.target.get("role")
                is_replaced = role in _OPEN_ROLES or (is_pinned and (node not in isolated or role in _ROLES_AT_POINT))
                if is_replaced and not is_set(fault.target):
                    fault = replace(fault, target=target_for(node))
                struck |= {node: event.fault} if node in isolated and node not in struck else {}
            faults[event.fault] = at_time(fault, event.time_us) if is_pinned and not _needs_point(fault) else fault
    return faults


def _needs_point(fault: Fault) -> bool:
    roles = (target.get("role") for target in (fault.target, fault.other or {}))
    return bool(KINDS[fault.kind].trigger_refusal(None)) or any(role in _ROLES_AT_POINT for role in roles)


def _steps(events: Sequence[Event], shape: Shape) -> Iterator[FollowedStep]:
    for event in events:
        if isinstance(event, ev.Heal):
            return
        if isinstance(event, ev.Injected) and event.fault is not None:
            brokers = [f"broker {node}" for node in event.nodes if node in shape.broker_ids()]
            outcome = "was skipped" if event.error else f"hit {joined(brokers)}" if brokers else "was injected"
            yield FollowedStep(event.time_us, f"fault {event.fault} ({event.f})", outcome)
        elif event.type in (OK, FAIL, INFO) and event.f not in READS and event.process not in (None, OPERATORS_PROCESS):
            is_intended = event.type == OK or event.error in (ABORTED_ON_PURPOSE, "CRASHED")
            name = f"client {(event.process or 0) % shape.clients}'s {event.f} of {event.key}"
            yield FollowedStep(event.time_us, name, "succeeded" if is_intended else "failed")
