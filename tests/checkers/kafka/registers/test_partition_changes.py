"""A cancelled reassignment may put a replica into the ISR, but only as Kafka's does."""

from contextlib import nullcontext

import pytest
from mistakes.copy_mistakes.scenarios import fault
from mistakes.source_edits import Edit
from written.checked_history import broken_rules, result_of
from written.partition_history import TOPIC, PartitionHistory

from fencepost.checkers.kafka.registers.records import RequestedRecords
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.model.configuration.shape import Shape

SECOND = 1_000_000
_CANCEL = "controller.replication_control:ReplicationControl._revert_reassignment"


@pytest.mark.parametrize(
    ("allows_unclean", "mistake", "isr"),
    [
        ("true", None, [1]),
        ("true", Edit(_CANCEL, "replicas[:1]", "replicas[1:]"), [2]),
        ("false", Edit(_CANCEL, "self._may_elect_uncleanly(key)", "True"), [1]),
    ],
    ids=["as-kafka", "another-replica", "against-the-setting"],
)
def test_a_cancellation_leaves_the_first_original_replica_in_an_emptied_isr(allows_unclean, mistake, isr):
    configs = {"unclean.leader.election.enable": allows_unclean}
    topic = {"f": "create-topic", "key": "orders", "partitions": -1, "replication_factor": -1, "assignments": [[1, 2]]}
    workload = [
        {"at_us": 600_000, "client": 0, "configs": configs, "retry": True, **topic},
        {"at_us": 1_200_000, "client": 0, "f": "reassign", "key": "orders-0", "replicas": [1, 2, 3, 4], "retry": True},
        {"at_us": 4 * SECOND, "client": 0, "f": "reassign", "key": "orders-0", "replicas": None, "retry": True},
    ]
    # Broker 3 joins the ISR and stays alone in it, while the reassignment waits for broker 4.
    faults = [
        fault("kill", 4, SECOND, 5 * SECOND),
        *(fault("kill", broker, 2 * SECOND, 4 * SECOND) for broker in (1, 2)),
    ]
    execution = Execution(RunSpec(1, shape=Shape(brokers=4), duration_us=6 * SECOND, workload=workload, faults=faults))
    with mistake.applied() if mistake else nullcontext():
        execution.run_until(6 * SECOND)
    events = execution.recorder.events
    records = (record for event in events if isinstance(event, ev.MetadataWrite) for record in event.records)
    changes = (fields for kind, fields in records if kind == "PartitionChangeRecord")
    assert [list(fields["isr"]) for fields in changes if fields["adding_replicas"] in ((), [])] == [isr]
    expected = {"MetadataChangeRequested"} if mistake else set()
    assert set(broken_rules(execution.header, events, RequestedRecords)) == expected


@pytest.mark.parametrize(("leader_before", "rules"), [(-1, []), (3, ["AcknowledgedMetadataWrite"])])
def test_a_preferred_election_takes_any_candidate_only_if_nobody_leads(leader_before, rules):
    history = PartitionHistory(observations=list(ev.OBSERVATIONS))
    history.commit(history.change((2, 3), leader_before))
    request = {"request": 1, "api": "elect-leader", "from": 1, "partition": 0, "election_type": "preferred"}
    history.observe("controller-request", 101, TOPIC, request)
    history.commit(history.change(None, 2))
    history.observe("controller-response", 101, TOPIC, {"request": 1})
    broken = broken_rules(history.header, history.events, RequestedRecords)
    assert [rule for rule in broken if rule == "AcknowledgedMetadataWrite"] == rules


@pytest.mark.parametrize(("fenced", "is_wrong"), [(1, False), (3, True)])
def test_a_leader_may_be_replaced_if_the_same_batch_fences_and_unfences_it(fenced, is_wrong):
    history = PartitionHistory(observations=list(ev.OBSERVATIONS))
    history.commit(history.change((2, 3), 2), history.unfence(fenced, True), history.unfence(fenced))
    violations = result_of(history.header, history.events, RequestedRecords).violations
    assert any("replaced broker 1" in one.message for one in violations) == is_wrong


@pytest.mark.parametrize("is_copied", [True, False])
@pytest.mark.parametrize("what", ["ProducerIdsRecord", "replaced broker 1"])
def test_only_the_records_before_a_handover_are_copies(what, is_copied):
    history = PartitionHistory(observations=list(ev.OBSERVATIONS))
    block = "ProducerIdsRecord", {"broker_id": 1, "next_producer_id": 1000}
    record = block if what in block else history.change((2, 3), 2)
    handover = "ZkMigrationStateRecord", {"zk_migration_state": 1}
    history.commit(*((record, handover) if is_copied else (handover, record)), history.unfence(3, True))
    violations = result_of(history.header, history.events, RequestedRecords).violations
    assert any(what in one.message for one in violations) != is_copied


@pytest.mark.parametrize(
    ("is_copying", "steps", "is_wrong"),
    [(True, "ask write answer", False), (True, "ask answer write", True), (False, "ask write answer", True)],
)
def test_only_a_copy_holds_back_a_record_whose_request_is_answered(is_copying, steps, is_wrong):
    history = PartitionHistory(target="kafka", observations=list(ev.OBSERVATIONS))
    fields = {"broker_id": 4, "broker_epoch": 9, "incarnation_id": "new", "fenced": True}
    record, offsets = (
        ("RegisterBrokerRecord", fields),
        {"base_offset": history.offset, "end_offset": history.offset + 1},
    )
    events = {
        "ask": ("controller-request", {"request": 1, "api": "register-broker", "from": 4, "incarnation_id": "new"}),
        "write": ("metadata-write", {**offsets, "records": [record]}),
        "answer": ("controller-response", {"request": 1}),
    }
    for kind, value in map(events.get, steps.split()):
        history.observe(kind, 101, None, value, controller_epoch=1)
    history.commit(record, *[("ZkMigrationStateRecord", {"zk_migration_state": 1})] * is_copying)
    violations = result_of(history.header, history.events, RequestedRecords).violations
    assert any("incarnation_id=new" in one.message for one in violations) == is_wrong
