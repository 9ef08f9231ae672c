"""Mistakes in the simulated brokers whose damage looks like one that Kafka accepts. Without them, each run is valid."""

from collections.abc import Callable, Sequence
from typing import NamedTuple

import pytest
from small_runs.orders_runs import Data, at, create, fault, orders_spec, writes

from fencepost.harness.judging.run import run
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.broker.log_settings import TopicSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.zk_broker.change_notifications import ChangeNotifications
from fencepost.model.zk_broker.metadata_cache import MetadataCache

DAY_MS = "86400000"
SHORT_RETENTION = {
    "log.retention.ms": "2000",
    "log.retention.check.interval.ms": "100",
    "log.initial.task.delay.ms": "10",
}


class Mistake(NamedTuple):
    """wrong: gets the correct method, and then the method's arguments."""

    rule: str
    method: tuple[type, str]
    wrong: Callable[..., object]
    workload: Sequence[Data]
    faults: Sequence[Data] = ()
    properties: dict[str, str] | None = None
    mode: str = "kraft"

    @property
    def spec(self) -> RunSpec:
        return orders_spec(self.workload, self.faults, self.properties, self.mode)


def do_nothing(*_: object) -> None:
    """The method is forgotten."""


def default_retention(read, settings, topic):
    return read(settings, topic)._replace(retention_us=2_000_000)


def first_settings(_, settings, topic):
    return settings._known.setdefault(topic, settings._read(topic))


def stay_leader(become_follower, partition, state):
    return partition.role != "leader" and become_follower(partition, state)


def announce_again(update, cache, request):
    return [*update(cache, request), *("orders" for state in request.partitions if state.topic == "other")]


IGNORED_RETENTION = Mistake(
    "OnlyExpiredPrefixDeleted",
    (TopicSettings, "_read"),
    default_retention,
    [create(retention_ms=DAY_MS), writes()],
    properties=SHORT_RETENTION,
)
KEPT_LEADERSHIP = Mistake(
    "NoSupersededRole",
    (Partition, "become_follower"),
    stay_leader,
    [
        create(),
        writes(),
        at(2000, "reassign", key="orders-0", replicas=[2, 1, 3]),
        at(2500, "elect-leader", key="orders-0", election_type="preferred"),
        writes(2510, acks=1),
    ],
)
MISTAKES = {
    "the topic's retention is ignored": IGNORED_RETENTION,
    "the topic's settings are not read from ZooKeeper": IGNORED_RETENTION._replace(
        mode="zk",
        method=(ChangeNotifications, "read_topics"),
        wrong=lambda _, _changes, _topics, callback, *context: callback(*context),
    ),
    "a raised retention is ignored": IGNORED_RETENTION._replace(
        method=(TopicSettings, "of"),
        wrong=first_settings,
        workload=[create(), writes(), at(2000, "alter-config", key="orders", name="retention.ms", value=DAY_MS)],
    ),
    "a raised min.insync.replicas is ignored": Mistake(
        "AcksAllNeedsMinIsr",
        (TopicSettings, "of"),
        first_settings,
        [create(), at(1500, "alter-config", key="orders", name="min.insync.replicas", value="3"), writes(3500)],
        [fault("kill", 2000, node=3)],
    ),
    "flush.messages is ignored": Mistake(
        "SyncedRecordsSurvive",
        (Partition, "_flush_if_due"),
        do_nothing,
        [create(flush_messages="3"), writes()],
        [fault("power-loss", 3000)],
    ),
    "flush.ms is ignored": Mistake(
        "SyncedRecordsSurvive",
        (ReplicaManager, "_flush_logs"),
        do_nothing,
        [create(flush_ms="200"), writes()],
        [fault("power-loss", 1890)],
        {"log.flush.scheduler.interval.ms": "100"},
    ),
    "a clean shutdown does not sync": Mistake(
        "SyncedRecordsSurvive",
        (KafkaNode, "on_stop"),
        lambda on_stop, node, _: on_stop(node, "kill"),
        [create(), writes()],
        [fault("shutdown", 2000, duration="1s"), fault("power-loss", 3900)],
    ),
    "a KRaft leader does not step down": KEPT_LEADERSHIP,
    "a ZooKeeper-mode leader does not step down": KEPT_LEADERSHIP._replace(mode="zk"),
    "a deletion takes the offsets of the next topic": Mistake(
        "DeletionRequested",
        (MetadataCache, "update"),
        announce_again,
        [
            create(),
            at(1500, "delete-topic", key="orders"),
            create(3000),
            at(4000, "commit-offsets", group="billing", offsets=[["orders", 0, 7]]),
            create(6000, "other"),
        ],
        mode="zk",
    ),
}


@pytest.mark.parametrize("mistake", MISTAKES.values(), ids=MISTAKES)
def test_only_the_run_with_the_mistake_breaks_the_rule(mistake: Mistake, monkeypatch: pytest.MonkeyPatch) -> None:
    control = run(mistake.spec)
    assert control, (violations_of(control.results), control.gaps)

    correct = getattr(*mistake.method)
    monkeypatch.setattr(*mistake.method, lambda *arguments: mistake.wrong(correct, *arguments))
    assert mistake.rule in {violation.rule for violation in violations_of(run(mistake.spec).results)}
