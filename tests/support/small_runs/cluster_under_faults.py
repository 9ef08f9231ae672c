"""A small cluster under steady writes and the faults of a test, with queries on its history."""

import json
from collections.abc import Iterator
from functools import cache
from typing import Any

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import FAULT, INFO, INVOKE, OBSERVE, OK, Event
from fencepost.model.configuration.shape import Shape

MODES = ("kraft", "zk")
#: The default start and duration of a fault, and the end of the observed time.
BEGIN_US, LENGTH_US, END_US = 1_000_000, 2_000_000, 3_500_000
HEAL_US = BEGIN_US + LENGTH_US
#: The replica lag and the broker's session are short, so that a failover fits into a few virtual seconds. Heartbeats
#: are frequent, because a controlled shutdown waits for them.
LAG_US, SESSION_US = 500_000, 550_000
_PROPERTIES = {
    "broker.heartbeat.interval.ms": "50",
    "replica.lag.time.max.ms": str(LAG_US // 1000),
    "broker.session.timeout.ms": str(SESSION_US // 1000),
    "zookeeper.session.timeout.ms": str(SESSION_US // 1000),
}
_CREATE_US, _EACH_US = 400_000, 20_000
PARTITIONS = ("orders-0", "orders-1", "orders-2")
ACTIVE_CONTROLLER = {"role": "active-controller"}
#: In ZooKeeper mode, this partition's leader is not the active controller.
ORDERS = "orders-1"
LEADER = {"role": "leader", "partition": ORDERS}
FOLLOWER = {"role": "follower", "partition": ORDERS}


def writes() -> list[dict[str, Any]]:
    """`orders` has a partition for each client, which writes a record to it every 20 ms, acks=all."""
    create = {
        "at_us": _CREATE_US,
        "client": 0,
        "f": "create-topic",
        "key": "orders",
        "partitions": len(PARTITIONS),
        "replication_factor": 3,
        "configs": {},
        "retry": True,
    }
    return [
        create,
        *(
            {
                "at_us": at_us,
                "client": client,
                "f": "produce",
                "topic": "orders",
                "partition": client,
                "count": 1,
                "acks": -1,
                "idempotent": False,
            }
            for at_us in range(2 * _CREATE_US, END_US, _EACH_US)
            for client in range(len(PARTITIONS))
        ),
    ]


def spec_with_faults(mode: str, *faults: dict[str, Any]) -> RunSpec:
    """Return a spec in which each broker leads one partition. Faults default to BEGIN_US and LENGTH_US."""
    whole = [
        {"at_us": BEGIN_US, **({} if "remains" in fault else {"duration_us": LENGTH_US}), **fault} for fault in faults
    ]
    return RunSpec(
        3,
        mode,
        shape=Shape(3, 3, len(PARTITIONS)),
        duration_us=END_US,
        properties=_PROPERTIES,
        faults=whole,
        workload=writes(),
    )


class ObservedRun:
    """The history of a cluster up to END_US. The queries consider events from BEGIN_US on."""

    def __init__(self, spec: RunSpec) -> None:
        execution = Execution(spec)
        execution.run_until(END_US - 1)
        self.config = execution.cluster.config
        self.servers = tuple(execution.cluster.servers)
        self.events = list(execution.recorder.events)

    @property
    def fault(self) -> Event:
        """The event of the only fault."""
        (fault,) = [event for event in self.events if event.type == FAULT]
        return fault

    @property
    def target(self) -> int | None:
        """The node that the fault hit."""
        return self.fault.node

    def seen(self, f: str, key: str | None = None, node: int | None = None, **facts: Any) -> list[Event]:
        """Return the observations with this name, key, node and field values."""
        return [
            event
            for event in self.events
            if event.f == f
            and event.type == OBSERVE
            and event.time_us >= BEGIN_US
            and key in (None, event.key)
            and node in (None, event.node)
            and all(event.value.get(name) == fact for name, fact in facts.items())
        ]

    def leaders_before(self) -> dict[str | None, int | None]:
        """Return the leader of each partition of `orders` before the fault."""
        return {
            event.key: event.node
            for event in self.events
            if event.f == "leader-start" and event.key in PARTITIONS and event.time_us < BEGIN_US
        }

    def fenced(self) -> list[tuple[int, int]]:
        """Return (time, broker) for each broker that was fenced (KRaft) or whose session expired (ZooKeeper)."""
        found = [
            (event.time_us, fields["broker_id"])
            for event in self.seen("metadata-write")
            for kind, fields in event.value["records"]
            if kind == "BrokerRegistrationChangeRecord" and fields["fenced"]
        ]
        return found + [(event.time_us, broker) for event in self.seen("broker-list") for broker in event.value["dead"]]

    def out_of_isr(self, partition: str | None) -> list[tuple[int, int]]:
        """Return (time, replica) for each ISR change after which a replica was outside the ISR."""
        return [
            (event.time_us, replica)
            for event in self.seen("isr-changed", partition)
            for replica in (1, 2, 3)
            if replica not in event.value["maximal_isr"]
        ]

    def writes(self, partition: str = ORDERS) -> Iterator[tuple[Event, Event]]:
        """Yield (invocation, completion) for each write that began during the fault."""
        begun: dict[int | None, Event] = {}
        for event in self.events:
            if event.f == "produce" and event.key == partition:
                if event.type == INVOKE:
                    begun[event.process] = event
                elif BEGIN_US <= begun[event.process].time_us < HEAL_US:
                    yield begun[event.process], event

    def answer_times_us(self, partition: str = ORDERS) -> list[int]:
        """Return the latency of each acknowledged write that began during the fault."""
        return [end.time_us - begin.time_us for begin, end in self.writes(partition) if end.type == OK]

    def in_doubt(self, partition: str = ORDERS) -> list[Event]:
        """Return the indeterminate writes that began during the fault."""
        return [end for _, end in self.writes(partition) if end.type == INFO]


@cache
def _cached_run(mode: str, faults: str) -> ObservedRun:
    return ObservedRun(spec_with_faults(mode, *json.loads(faults)))


def observe(mode: str, *faults: dict[str, Any]) -> ObservedRun:
    """Return the run with these faults. Runs are cached."""
    return _cached_run(mode, json.dumps(faults))
