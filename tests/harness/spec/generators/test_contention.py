"""Default seeds generate the whole table of operations, and the newer ones are checked."""

from itertools import pairwise

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.generators.clients import one_write, topic_creations
from fencepost.harness.spec.generators.generation import complete
from fencepost.harness.spec.generators.transactions import MANUAL
from fencepost.harness.spec.operations.kinds import KINDS, ONLY_OF_JAVA
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.histories.transaction_steps import Pause, SendOffset
from fencepost.histories.workload import JAVA_CALLS, Op
from fencepost.model.broker import record_deletion
from fencepost.model.broker.authorizer import Authorizer
from fencepost.model.broker.partition import Partition
from fencepost.model.protocol.data import DeleteRecordsResponse


@pytest.fixture(scope="module")
def generated() -> list[Op]:
    operations = []
    for seed in range(120):
        spec = with_generated_cluster(RunSpec(seed, draws_cluster=True))
        config = config_of(spec)
        operations += complete(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape)).operations
    return operations


def test_every_operation_and_field_is_generated(generated):
    by_faults = {"add-controller", "remove-controller", "unregister-broker"}
    assert KINDS.keys() - {one.f for one in generated} <= {*by_faults, *ONLY_OF_JAVA}
    fields = {field.name for name, kind in KINDS.items() if name not in by_faults for field in kind.may}
    # The run's settings decide about retries that may write twice.
    assert fields.difference(*map(Op.to_data, generated)) == {"retries", *JAVA_CALLS}


def test_reassignments_of_one_partition_overlap(generated):
    moves = [one for one in generated if one.f == "reassign"]
    close = [one for one, two in pairwise(moves) if one.key == two.key and 0 < two.at_us - one.at_us < 5000]
    assert len(close) > 20


def short_run(mode: str = "kraft"):
    place, acl = Op(topic="t", partition=0), Op(principal="User:*", operation="ALTER", permission="DENY")
    workload = [
        *topic_creations("tu", 500_000, 3, {}),
        Op("create-acl", at_us=600_000, client=0, key="topic:u") | acl,
        *(one_write(at_us, 0, "t", 0) for at_us in (700_000, 800_000, 900_000, 1_400_000)),
        Op("list-offsets", at_us=1_500_000, client=0) | place | Op(ago_us=300_000),
        Op("delete-records", at_us=1_500_000, client=0) | place | Op(offset=2),
        Op("list-offsets", at_us=1_500_000, client=0) | place | Op(timestamp="earliest"),
        Op("subscribe", at_us=1_500_000, client=0, group="g", topics=["t"]),
        Op("describe-group", at_us=1_500_000, client=0, group="g"),
        Op("alter-config", at_us=1_500_000, client=0, key="u", name="flush.ms", value="1", as_client=True),
    ]
    return run(RunSpec(1, mode, duration_us=3_000_000, faults=[], workload=workload))


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_the_answers_of_a_correct_cluster(mode):
    result = short_run(mode)
    recent, deleted, earliest, _, group, change = [one for one in result.events if one.type in ("ok", "fail")][-6:]
    assert (result.verdict, recent.offset, deleted.low_watermark, earliest.offset) == ("valid", 3, 2, 2)
    assert (list(group.members.values()), change.error) == ([["t-0", "t-1"]], "TOPIC_AUTHORIZATION_FAILED")


def delete_one_more(partition, offset, why, delete=Partition.delete_before):
    delete(partition, offset + (why == "request"), why)


def answer_at_once(*arguments):
    arguments[-1].send(DeleteRecordsResponse(None, 0))


@pytest.mark.parametrize(
    ("mistake", "rule"),
    [
        ((Partition, "delete_before", delete_one_more), "OnlyExpiredPrefixDeleted"),
        ((record_deletion, "_answer_when_replicated", answer_at_once), "RecordDeletionTakesEffect"),
        ((Authorizer, "authorise", lambda *_: True), "DenialEnforced"),
    ],
)
def test_a_mistake_is_found(monkeypatch, mistake, rule):
    monkeypatch.setattr(*mistake)
    assert rule in {violation.rule for one in short_run().results for violation in one.violations}


def test_a_second_transaction_sends_an_offset_that_an_open_one_has_sent(generated):
    def offsets(operation):
        return {(step.topic, step.partition) for step in operation.steps if isinstance(step, SendOffset)}

    def end_us(operation):
        return operation.at_us + sum(step.time_us for step in operation.steps if isinstance(step, Pause))

    writers = [one for one in generated if offsets(one) and one.group == MANUAL]
    overlapping = [
        (first.end, second.end)
        for first, second in pairwise(writers)
        if first.key != second.key and offsets(first) == offsets(second) and first.at_us < second.at_us < end_us(first)
    ]
    assert {("commit", "commit"), ("commit", "abort")} <= set(overlapping)
