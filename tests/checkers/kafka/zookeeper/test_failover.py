"""A new controller removes its dead predecessor from the ISRs."""

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.zookeeper.failover import Failover
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.zk_controller.replica_states import ReplicaStateMachine


@pytest.mark.parametrize(
    ("removes", "replicas", "rules"), [(True, 3, set()), (False, 3, {"FailoverRemovesDeadBrokers"}), (False, 1, set())]
)
def test_a_dead_broker_stays_only_as_the_last_member(monkeypatch, removes, replicas, rules):
    if not removes:
        monkeypatch.setattr(ReplicaStateMachine, "_take_offline", lambda *_: None)
    topic = {"key": "orders", "partitions": 3, "replication_factor": replicas, "configs": {}, "retry": True}
    workload = [{"at_us": 1_000_000, "client": 0, "f": "create-topic", **topic}]
    faults = [{"kind": "power-loss", "at": "2s", "duration": "9s", "target": "active-controller"}]
    execution = Execution(RunSpec(1, "zk", workload=workload, faults=faults))
    execution.run_until(6_000_000)
    assert [event.f for event in execution.recorder.events].count("controller-ready") == 2
    assert set(broken_rules(execution.header, execution.recorder.events, Failover)) == rules


def test_a_controller_whose_session_ends_during_its_failover_does_not_serve_with_an_empty_context():
    topic = {"key": "orders", "partitions": 1, "replication_factor": 3, "configs": {}, "retry": True}
    workload = [{"at_us": 1_000_000, "client": 0, "f": "create-topic", **topic}]
    faults = [
        {"kind": "delete-controller", "at": "2s"},
        {"kind": "expire-session", "at_point": {"point": "controller.claimed", "from": "2s"}, "target": "here"},
    ]
    for seed in range(6):
        execution = Execution(RunSpec(seed, "zk", workload=workload, faults=faults))
        for time_us in range(2_000_000, 2_200_000, 2_000):
            execution.run_until(time_us)
            controllers = [node.controller.parts for node in execution.cluster.nodes.values()]
            assert all(one.context.topics for one in controllers if one.is_active and not one.events.size)
        assert execution.injector.fired == [0, 1]


@pytest.mark.parametrize("replicas", [[1, 2], [1]])
def test_a_dead_member_must_go_even_if_it_is_no_replica(replicas):
    history = WrittenHistory(mode="zk", zookeepers=[201], observations=["controller-ready"])
    state = {"replicas": replicas, "isr": [1, 2], "leader": 1, "leader_epoch": 0, "partition_epoch": 0}
    history.applied(
        201,
        3,
        "dead",
        (0, "TopicRecord", {"name": "orders", "topic_id": "t"}),
        (1, "PartitionRecord", {"topic_id": "t", "partition": 0, **state}),
        (2, "UnregisterBrokerRecord", {"broker_id": 2}),
    )
    history.observe("controller-claimed", 1, {"epoch_start_offset": 3, "next_offset": 4}, controller_epoch=2)
    history.observe("controller-ready", 1, {"brokers": [1], "partitions": 1, "topics": 1}, controller_epoch=2)
    assert broken_rules(history.header, history.recorder.events, Failover) == ["FailoverRemovesDeadBrokers"]
