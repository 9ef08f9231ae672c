"""A node that obeys an old epoch is caught, even if it reports nothing itself."""

from functools import partial

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, PartitionHistory
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.metadata.stale_authority import StaleAuthority
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.model.migration.migration_zk import MigrationZk
from fencepost.model.protocol import data, raft
from fencepost.model.protocol import zk_controller as control
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.raft.replica import RaftReplica
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.broker_events import BrokerEvents
from fencepost.model.zk_controller.kafka_zk_client import ignore_results
from fencepost.nemesis.core.faults import Fault

STALE = ["NoStaleAuthority"]


def after_a_failover(mode):
    """Broker 2 has left leader epoch 0 of orders-0 behind."""
    topic = {"key": "orders", "partitions": 1, "replication_factor": 3, "configs": {}, "retry": True}
    execution = Execution(
        RunSpec(
            1,
            mode,
            assignments={"orders": [[1, 3, 2]]},
            workload=[{"at_us": 1_000_000, "client": 0, "f": "create-topic", **topic}],
            faults=[{"kind": "shutdown", "at": "2s", "duration": "9s", "target": "node 1"}],
        )
    )
    execution.run_until(4_000_000)
    return execution


def controller_of(execution):
    return [event for event in execution.recorder.events if isinstance(event, ev.ControllerClaimed)][-1]


def end_of_an_old_epoch(claim):
    return 101 if claim.node != 101 else 102, raft.EndQuorumEpochRequest(claim.node, 0, ())


def metadata_of_a_deposed_controller(claim):
    return 2, control.UpdateMetadataRequest(1, 0, -1, (), (2, 3))


def metadata_for_a_former_process(claim):
    return 2, control.UpdateMetadataRequest(claim.node, claim.controller_epoch, 1, (), (2, 3))


def stop_of_an_old_replica(claim):
    state = control.StopReplicaState("orders", 0, 0, delete_partition=False)
    return 2, control.StopReplicaRequest(claim.node, claim.controller_epoch, -1, (state,))


def shutdown_of_a_former_process(claim):
    return claim.node, control.ControlledShutdownRequest(2, 1)


@pytest.mark.parametrize("is_checked", [True, False])
@pytest.mark.parametrize(
    ("mode", "message", "component", "check"),
    [
        ("kraft", end_of_an_old_epoch, RaftReplica, "is_stale_epoch"),
        ("zk", metadata_of_a_deposed_controller, ControlRequests, "is_stale_update_metadata"),
        ("zk", metadata_for_a_former_process, ControlRequests, "is_stale_broker_epoch"),
        ("zk", stop_of_an_old_replica, ControlRequests, "is_stale_stop"),
        ("zk", shutdown_of_a_former_process, BrokerEvents, "is_stale_shutdown"),
    ],
)
def test_a_request_with_an_old_epoch_must_be_refused(monkeypatch, mode, message, component, check, is_checked):
    execution, responses = after_a_failover(mode), []
    monkeypatch.setattr(ControlRequests, "_observe_accepted", lambda *_: None)
    if not is_checked:
        monkeypatch.setattr(component, check, lambda *_: False)
    receiver, request = message(controller_of(execution))
    execution.cluster.clients[0].request(receiver, "late", request, 1_000_000, responses.append)
    execution.run_until(4_100_000)
    assert responses != [None]
    assert len(responses) == 1
    assert broken_rules(execution.header, execution.recorder.events, StaleAuthority) == ([] if is_checked else STALE)


@pytest.mark.parametrize(("changed", "rules"), [(KEY, STALE), ("audit-0", [])])
def test_a_response_of_an_old_epoch_must_not_change_its_partition(changed, rules):
    execution = after_a_failover("kraft")
    follower, former_leader = (execution.cluster.servers[node] for node in (2, 3))
    fetch = data.FetchRequest("orders", 0, None, 2, -1, 0, 0, -1, 0, 0, 1)
    response = data.FollowerFetchResponse(((fetch, data.FetchResponse(None)),))
    former_leader.handlers[str] = lambda _, reply: reply.send(response)
    change = partial(
        follower.observe, "high-watermark", changed, {"topic_id": "t", "high_watermark": 0}, leader_epoch=9
    )
    follower.request(3, "late", "fetch", 1_000_000, lambda _: change())
    execution.run_until(4_100_000)
    assert broken_rules(execution.header, execution.recorder.events, StaleAuthority) == rules


@pytest.mark.parametrize(("is_wiped", "rules"), [(False, STALE), (True, [])])
@pytest.mark.parametrize("file", ["quorum-state", "zookeeper-accepted-epoch"])
def test_the_epoch_of_a_consensus_protocol_outlasts_a_restart(file, is_wiped, rules):
    history = WrittenHistory()
    for epoch in (5, 4):
        if file == "quorum-state":
            history.state(1, "follower", epoch, leader=2)
        else:
            history.observe("promise", 1, {"what": "accepted epoch", "promised": epoch, "durable": epoch})
        history.lose_power(1, file, wiped=is_wiped)
    assert broken_rules(history.header, history.recorder.events, StaleAuthority) == rules


@pytest.mark.parametrize(("epoch", "rules"), [(2, []), (1, STALE * 2)])
def test_a_leader_and_a_coordinator_write_in_their_newest_epoch(epoch, rules):
    history = PartitionHistory()
    history.leads(1, 2, (1, 2, 3))
    history.observe("coordinator-loaded", 1, KEY, {}, coordinator_epoch=2)
    history.writes(1, epoch, "a", role="leader")
    history.observe("offset-commit-accepted", 1, "billing", {"partition": KEY}, coordinator_epoch=epoch)
    assert broken_rules(history.header, history.events, StaleAuthority) == rules


@pytest.mark.parametrize(
    ("how", "path", "is_deposed", "rules"),
    [
        ("ask", znodes.TOPICS, True, STALE),
        ("write", znodes.TOPICS, True, []),
        ("ask", znodes.TOPICS, False, []),
        ("ask", znodes.FEATURE, True, []),
    ],
)
def test_zookeeper_commits_no_write_of_a_deposed_controller_even_if_nobody_reports_it(how, path, is_deposed, rules):
    """`ask` sends a write without the check of /controller_epoch."""
    execution = after_a_failover("zk")
    cluster, claim = execution.cluster, controller_of(execution)
    parts = cluster.nodes[claim.node].controller.parts
    parts.events.delay_us = 1_000_000
    parts.events.put(getattr(parts.zk, how), [zk.SetDataOp(path, None)], ignore_results)
    if is_deposed:
        assert cluster.delete_controller()
    execution.run_until(5_200_000)
    assert (controller_of(execution).controller_epoch > claim.controller_epoch) == is_deposed
    assert broken_rules(execution.header, execution.recorder.events, StaleAuthority) == rules


@pytest.mark.parametrize(("epoch", "rules"), [(4, STALE), (5, [])])
def test_a_zookeeper_server_applies_no_transaction_in_an_epoch_that_it_has_promised_to_leave(epoch, rules):
    history = WrittenHistory()
    history.observe("promise", 1, {"what": "accepted epoch", "promised": 5, "durable": 5})
    history.observe("zk-apply", 1, {"zxid": 1, "digest": "d"}, current_epoch=epoch)
    assert broken_rules(history.header, history.recorder.events, StaleAuthority) == rules


@pytest.mark.parametrize(("is_checked", "rules"), [(True, []), (False, STALE)])
def test_a_deposed_migration_driver_must_not_claim_the_controller_znode(monkeypatch, is_checked, rules):
    """It is paused in its first request of the claim, until its successor has claimed."""
    if not is_checked:
        monkeypatch.setattr(MigrationZk, "is_claimed_since", lambda *_: False)
    claim = MigrationZk.claim

    def claim_and_pause(store, *arguments):
        monkeypatch.setattr(MigrationZk, "claim", claim)
        store.ask([zk.GetDataOp(znodes.MIGRATION)], lambda _: claim(store, *arguments))
        pause = Fault("pause", 900_000, target=f"node {store._node.node_id}", at_us=execution.cluster.now_us)
        execution.injector.add([pause])

    monkeypatch.setattr(MigrationZk, "claim", claim_and_pause)
    execution = Execution(RunSpec(1, "migration", duration_us=10_000_000, workload=[], faults=[]))
    execution.run_until(9_000_000)
    assert execution.injector.fired == [0]
    assert broken_rules(execution.header, execution.recorder.events, StaleAuthority) == rules
