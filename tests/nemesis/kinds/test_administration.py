"""Administrative faults. The operator uses a client of its own, so the history has the operations."""

from typing import Any

import pytest
from model_parts.live_cluster import MS, SECOND, LiveCluster
from model_parts.live_zk_cluster import LiveZkCluster

from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.schedule.injector import Injector
from fencepost.nemesis.schedule.reading import fault_from_data, kinds_of
from fencepost.nemesis.schedule.validation import Topology, check_schedule

Live = LiveCluster | LiveZkCluster


def inject(live: Live, *faults: dict[str, Any]) -> Injector:
    """Inject the faults now, for two seconds."""
    parsed = [
        fault_from_data({"at_us": live.cluster.now_us, "duration_us": 2 * SECOND, **fault}, "test") for fault in faults
    ]
    injector = Injector(live.cluster, parsed, lambda index: Stream(1, f"fault {index}"))
    injector.start()
    live.run(MS)
    return injector


def operations(live: Live) -> list[tuple[str, str, str | None]]:
    """Return the operator's requests with their answers."""
    return [
        (event.type, event.f, event.key)
        for event in live.recorder.events
        if event.process is not None and event.process >= OPERATORS_PROCESS
    ]


def skipped(live: Live) -> list[str | None]:
    return [event.error for event in live.recorder.events if event.type == "fault" and event.error is not None]


@pytest.fixture(params=[LiveCluster, LiveZkCluster])
def live(request: pytest.FixtureRequest) -> Live:
    cluster: Live = request.param()
    cluster.create_topic("orders")
    cluster.run(SECOND)
    return cluster


def test_a_partition_gets_random_replicas(live: Live) -> None:
    inject(live, {"kind": "reassign-partition", "partition": "orders-0"})
    live.run(2 * SECOND)
    (asked, answered) = operations(live)
    assert (asked, answered) == (("invoke", "reassign", "orders-0"), ("ok", "reassign", "orders-0"))
    wanted = next(event.value["replicas"] for event in live.recorder.events if event.f == "reassign")
    assert live.cluster.replicas_of("orders-0") == wanted


def test_a_partition_gets_the_replicas_that_are_named(live: Live) -> None:
    inject(live, {"kind": "reassign-partition", "partition": "orders-0", "replicas": [2, 1]})
    live.run(2 * SECOND)
    assert live.cluster.replicas_of("orders-0") == [2, 1]


@pytest.mark.parametrize("replicas", [[], [1, 1], "1,2", [True]])
def test_replicas_are_different_brokers(replicas: Any) -> None:
    fault = {"kind": "reassign-partition", "at_us": 0, "duration_us": 0, "partition": "orders-0", "replicas": replicas}
    with pytest.raises(FaultError, match=r"^f\.json: replicas must be a list of different brokers' ids, not "):
        fault_from_data(fault, "f.json")


def test_replicas_must_be_existing_brokers() -> None:
    fault = fault_from_data(
        {"kind": "reassign-partition", "at_us": 0, "duration_us": 0, "partition": "orders-0", "replicas": [1, 7]}, "f"
    )
    with pytest.raises(FaultError, match=r"^f: fault 0: replicas: there is no broker 7; there are brokers 1 to 3$"):
        check_schedule([fault], Topology("zk", (), (1, 2, 3), (201,), (1001,)), "f")


def test_the_offsets_topic_is_not_deleted() -> None:
    fault = {"kind": "delete-topic", "at_us": 0, "duration_us": 0}
    assert fault_from_data({**fault, "topic": "orders"}, "f.json").topic == "orders"
    with pytest.raises(FaultError, match=r"^f\.json: topic: __consumer_offsets cannot be deleted"):
        fault_from_data({**fault, "topic": "__consumer_offsets"}, "f.json")


def test_an_unknown_partition_is_skipped(live: Live) -> None:
    inject(live, {"kind": "reassign-partition", "partition": "clicks-0"})
    assert skipped(live) == ["no running broker knows clicks-0"]
    assert operations(live) == []


@pytest.mark.parametrize("election", ["preferred", "unclean"])
def test_a_leader_is_elected_as_asked_for(live: Live, election: str) -> None:
    (leader,) = live.cluster.leaders_of("orders-0")
    if election == "unclean":
        others = [broker for broker in live.cluster.brokers if broker != leader]
        for broker in others:
            live.cluster.kill(broker)
        live.run(4 * SECOND)
        live.cluster.kill(leader)
        live.cluster.start_node(others[0])
        live.run(4 * SECOND)
        assert live.cluster.leaders_of("orders-0") == []
    # Operators ask any broker, and a dead one does not answer.
    inject(live, *[{"kind": "elect-leader", "partition": "orders-0", "election": election}] * 6)
    live.run(8 * SECOND)
    assert {f for _, f, _ in operations(live)} == {"elect-leader"}
    if election == "unclean":
        assert live.cluster.leaders_of("orders-0") == others[:1]


def test_topics_come_and_go(live: Live) -> None:
    inject(live, {"kind": "create-topic", "topic": "passing-a"})
    live.run(2 * SECOND)
    assert live.cluster.leaders_of("passing-a-1")
    inject(live, {"kind": "delete-topic", "topic": "passing-a"})
    live.run(3 * SECOND)
    assert not live.cluster.leaders_of("passing-a-1")
    assert [type_ for type_, _, _ in operations(live)] == ["invoke", "ok", "invoke", "ok"]


def test_a_setting_is_changed_for_a_while(live: Live) -> None:
    def value() -> Any:
        broker = next(iter(live.cluster.running_brokers().values()))
        return broker.image.config("topic", "orders", "min.insync.replicas")

    inject(live, {"kind": "alter-config", "topic": "orders", "setting": "min.insync.replicas=3"})
    live.run(SECOND)
    assert value() == "3"
    live.run(2 * SECOND)
    assert value() is None


def test_healing_deletes_the_setting_too(live: Live) -> None:
    injector = inject(live, {"kind": "alter-config", "topic": "orders", "setting": "min.insync.replicas=3"})
    injector.heal(SECOND)
    live.run(2 * SECOND)
    assert operations(live)[-1] == ("ok", "alter-config", "orders")


def test_a_broker_is_removed_and_added_again(live: Live) -> None:
    (leader,) = live.cluster.leaders_of("orders-0")
    inject(live, {"kind": "remove-broker", "target": {"role": "node", "id": leader}, "duration_us": 5 * SECOND})
    live.run(4 * SECOND)
    assert not live.cluster.is_running(leader)
    in_kraft = isinstance(live, LiveCluster)
    key = str(leader)
    assert operations(live) == [("invoke", "unregister-broker", key), ("ok", "unregister-broker", key)] * in_kraft
    assert all(leader not in broker.image.brokers for broker in live.cluster.running_brokers().values())
    live.run(6 * SECOND)
    (now,) = live.cluster.leaders_of("orders-0")
    partition = live.cluster.running_brokers()[now].replica_manager.partitions["orders-0"]
    assert sorted(partition.isr) == [1, 2, 3]


@pytest.mark.parametrize("kind", ["remove-broker", "unregister-broker"])
def test_a_delayed_operator_does_not_unregister_a_broker_that_has_returned(kind: str) -> None:
    """The operator waits for an answer about a topic because there is no controller. The fault ends first."""
    live = LiveCluster()
    live.create_topic()
    broker = live.leader()
    for controller in live.cluster.controllers:
        live.cluster.kill(controller)
    injector = inject(
        live,
        {"kind": "create-topic", "topic": "passing-a"},
        {"kind": kind, "target": {"role": "node", "id": broker}, "duration_us": 8 * SECOND},
    )
    live.run(2 * SECOND)
    live.cluster.kill(broker)
    live.run(100 * MS)
    injector.heal(SECOND)
    live.run(10 * SECOND)
    assert ("invoke", "create-topic", "passing-a") in operations(live)
    assert not [f for _, f, _ in operations(live) if f == "unregister-broker"]
    assert broker in next(iter(live.cluster.running_brokers().values())).image.brokers


def test_a_broker_that_is_unregistered_while_it_runs_rejoins_after_a_restart() -> None:
    live = LiveCluster()
    live.create_topic()
    leader = live.leader()
    inject(live, {"kind": "unregister-broker", "target": {"role": "node", "id": leader}})
    live.run(1500 * MS)
    assert live.cluster.is_running(leader)
    assert live.leader() != leader
    assert leader not in live.replica(live.leader()).isr
    live.run(6 * SECOND)
    assert leader in live.replica(live.leader()).isr


def test_only_a_broker_can_be_removed(live: Live) -> None:
    client = live.cluster.client_ids[0]
    inject(live, {"kind": "remove-broker", "target": {"role": "client"}})
    assert skipped(live) == [f"node {client} is no broker"]


def test_zookeeper_mode_cannot_unregister_a_broker() -> None:
    live = LiveZkCluster()
    inject(live, {"kind": "unregister-broker", "target": {"role": "broker"}})
    assert skipped(live) == ["brokers are unregistered in KRaft mode only"]


@pytest.mark.parametrize("kind", ["add-controller", "remove-controller", "move-controller"])
def test_the_voters_of_a_static_quorum_are_fixed(live: Live, kind: str) -> None:
    inject(live, {"kind": kind})
    assert skipped(live) == ["the quorum's voters are fixed: kraft.version is 0"]
    assert kind not in (*kinds_of("kraft"), *kinds_of("zk"))


@pytest.fixture
def changeable() -> LiveCluster:
    """A cluster whose quorum can change."""
    return LiveCluster(fencepost_quorum_dynamic="true")


def test_a_controller_is_added_and_removed_again(changeable: LiveCluster) -> None:
    inject(changeable, {"kind": "add-controller"})
    changeable.run(SECOND)
    assert list(changeable.cluster.voters()) == [101, 102, 103, 104]
    changeable.run(2 * SECOND)
    assert list(changeable.cluster.voters()) == [101, 102, 103]
    assert changeable.cluster.is_running(104)
    inject(changeable, {"kind": "add-controller"})
    changeable.run(SECOND)
    assert list(changeable.cluster.voters()) == [101, 102, 103, 104]


@pytest.mark.parametrize("role", ["active-controller", "standby-controller"])
def test_a_controller_is_removed_and_added_again(changeable: LiveCluster, role: str) -> None:
    inject(changeable, {"kind": "remove-controller", "target": {"role": role}})
    changeable.run(SECOND)
    assert len(changeable.cluster.voters()) == 2
    assert changeable.create_topic("orders") is None
    changeable.run(2 * SECOND)
    assert sorted(changeable.cluster.voters()) == [101, 102, 103]


def test_only_a_voter_can_be_removed_from_the_quorum(changeable: LiveCluster) -> None:
    inject(changeable, {"kind": "remove-controller", "target": {"role": "node", "id": 1}})
    assert skipped(changeable) == ["node 1 is no voter"]


def test_operators_replace_a_voter_that_has_lost_its_disk(changeable: LiveCluster) -> None:
    inject(changeable, {"kind": "wiped-disk", "target": {"role": "standby-controller"}})
    changeable.run(3 * SECOND)
    directories = changeable.cluster.voters().values()
    assert sorted(directory.partition("-")[2] for directory in directories) == ["1", "1", "2"]


def test_a_disk_that_the_majority_needs_is_not_wiped(changeable: LiveCluster) -> None:
    """The first voter that lost its disk has not been replaced yet."""
    inject(
        changeable,
        *(
            {"kind": "wiped-disk", "target": {"role": "standby-controller"}, "asked": asked}
            for asked in (True, False, False, False)
        ),
    )
    assert any("no majority would be left" in str(why) or "last copy" in str(why) for why in skipped(changeable))


def test_one_voter_moves_at_a_time(changeable: LiveCluster) -> None:
    move = {"kind": "move-controller", "target": {"role": "standby-controller"}}
    inject(changeable, move, move)
    assert set(skipped(changeable)) <= {"another voter has moved, and the others do not know it yet"}
    changeable.run(2 * SECOND)
    assert all(map(changeable.cluster.is_found, changeable.cluster.voters()))


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"kind": "reassign-partition"}, "reassign-partition needs partition: the name of a topic-partition"),
        ({"kind": "reassign-partition", "partition": "orders"}, "partition must be the name of a topic-partition"),
        (
            {"kind": "elect-leader", "partition": "orders-0", "election": "free"},
            "election must be preferred or unclean",
        ),
        ({"kind": "create-topic", "topic": ""}, "topic must be the name of a topic"),
        ({"kind": "alter-config", "topic": "orders", "setting": "retention.ms"}, "setting must be name=value"),
        ({"kind": "delete-topic", "topic": "orders", "setting": "a=b"}, "delete-topic has no field setting"),
        ({"kind": "remove-broker"}, "remove-broker needs a target"),
    ],
)
def test_a_wrong_fault_is_refused(fields: dict[str, Any], message: str) -> None:
    with pytest.raises(FaultError, match=message):
        fault_from_data({"at_us": 1, "duration_us": 1, **fields}, "schedule.json")


def test_a_broker_is_added_and_given_a_replica(live: Live) -> None:
    inject(live, {"kind": "add-broker", "partition": "orders-0"})
    assert live.cluster.brokers == (1, 2, 3, 4)
    former = live.cluster.replicas_of("orders-0")
    live.run(6 * SECOND)
    assert operations(live) == [("invoke", "reassign", "orders-0"), ("ok", "reassign", "orders-0")]
    assert live.cluster.replicas_of("orders-0") == [4, *former[:2]]
    (leader,) = live.cluster.leaders_of("orders-0")
    isr = live.cluster.running_brokers()[leader].replica_manager.partitions["orders-0"].isr
    assert sorted(isr) == sorted([4, *former[:2]])


def test_a_cluster_grows_to_six_brokers() -> None:
    live = LiveCluster()
    inject(live, *[{"kind": "add-broker", "partition": "orders-0"}] * 4)
    assert live.cluster.brokers == (1, 2, 3, 4, 5, 6)
    assert skipped(live) == ["there are 6 brokers already"]
