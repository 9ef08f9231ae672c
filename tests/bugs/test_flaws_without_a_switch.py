"""Flaws of Kafka that the model has without any `--bug` (docs/explanation/flaws-found-in-kafka.md)."""

from live_cluster import SECOND, LiveCluster
from live_zk_cluster import LiveZkCluster

from fencepost import RunSpec, run
from fencepost.model.configuration.shape import Shape
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest


def test_a_topic_is_deleted_by_its_name() -> None:
    world = LiveZkCluster()
    world.create_topic()

    def removals() -> int:
        return sum(
            kind == "RemoveTopicRecord"
            for event in world.observed("metadata-applied")
            for _, kind, _ in event.value["records"]
        )

    world.hand.request(1, "deletion", AdminRequest("delete-topic", {"name": "orders"}), SECOND, lambda _: None)
    while not removals():
        world.run(50)
    world.cluster.kill(world.controller_id)
    while not world.cluster.roles()["active-controller"]:
        world.run(50)
    creation = AdminRequest("create-topic", {"name": "orders", "partitions": 1, "replication_factor": 1})
    world.ask(world.controller_id, EnvelopeRequest(1, creation))
    world.run(SECOND)
    assert removals() == 2


def test_a_change_of_the_voters_is_sent_to_a_former_controller() -> None:
    world = LiveCluster(fencepost_quorum_dynamic="true")
    world.create_topic()
    (former,) = world.cluster.roles()["active-controller"]
    for act in (world.cluster.pause, world.cluster.resume):
        act(former)
        world.run(SECOND)
    removal = AdminRequest("remove-controller", {"node_id": former, "directory_id": world.cluster.directory_of(former)})
    asked = (removal, removal, AdminRequest("describe-quorum", {}), removal)
    assert [world.ask(1, request).error for request in asked] == [*["NOT_LEADER_OR_FOLLOWER"] * 2, None, None]


def test_combined_nodes_block_each_other() -> None:
    faults = [
        {
            "kind": "kill",
            "at_us": (2 + 3 * node) * SECOND,
            "duration_us": SECOND,
            "target": {"role": "node", "id": node},
        }
        for node in (1, 2, 3)
    ]
    times = {"broker.session.timeout.ms": "4000", "initial.broker.registration.timeout.ms": "6000"}
    result = run(
        RunSpec(
            seed=1, shape=Shape(combined=True), properties=times, duration_us=15 * SECOND, faults=faults, workload=[]
        )
    )
    assert "EventuallyUnfenced" in {violation.rule for each in result.results for violation in each.violations}
