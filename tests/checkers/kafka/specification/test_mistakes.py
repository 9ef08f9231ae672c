"""Mistakes of servers that suffer no fault. Only the clients' events show them, and each run is VALID without them."""

from typing import Any

import pytest
from mistakes.source_edits import Edit, returns

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.schedules.bug_reproductions import scenario_from_data

pytestmark = pytest.mark.slow
Data = dict[str, Any]
ORDERS = {"topic": "orders", "partition": 0}
WRITE = {"f": "produce", **ORDERS, "count": 1, "acks": -1, "idempotent": False}
POLL = {"f": "poll", "group": "billing", "topics": ["orders"]}
ACL = {"key": "topic:orders", "principal": "User:*", "operation": "ALL", "permission": "ALLOW"}
DENY = {**ACL, "principal": "User:client2", "operation": "WRITE", "permission": "DENY"}


def at(time_ms: int, operation: Data, client: int = 0, times: int = 1, every_ms: int = 400, **fields: Any) -> Data:
    repeated = {"times": times, "every": f"{every_ms}ms"} if times > 1 else {}
    return {"at": f"{time_ms}ms", "client": client, **operation, **repeated, **fields}


def created(topic: str) -> Data:
    size = {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]]}
    return at(500, {"f": "create-topic", "key": topic, **size, "configs": {}, "retry": True})


def moved(partition: str) -> list[Data]:
    return [
        at(3000, {"f": "reassign", "key": partition, "replicas": [2, 1, 3]}, 1),
        at(3200, {"f": "elect-leader", "key": partition, "election_type": "preferred"}, 1),
    ]


def commit(offset: int) -> Data:
    return {"f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, offset]]}


REFUSES = Edit(
    "broker.produce_requests:ProduceRequests._refusal",
    "",
    "if partition and partition.leader_epoch and partition._node.now_us < 8_000_000: return errors.NOT_ENOUGH_REPLICAS",
)
SKIPS = Edit(
    "broker.consumer_requests:ConsumerRequests.read_after_wait",
    "return partition.fetch(request, False)",
    "read = partition.fetch(request, False); read.batches = read.batches[-1:]; return read",
)
BATCHES = at(3000, {**WRITE, "idempotent": True, "batches": 4}, times=5)
REWINDS = returns("client.read_epochs:ReadEpochs.apply_validation", "self._checked.update({tp: leader_epoch}) or 2")
KEEPS_DECISIONS = Edit("broker.authorizer:Authorizer.authorise", "self._acls != image.acls", "not self._decisions")
SEARCH = [at(1000, WRITE, times=10), at(6000, {"f": "list-offsets", **ORDERS, "ago_us": 4_000_000}, 1)]
ALLOWED = at(1000, {"f": "create-acl", **ACL})
CASES: dict[str, tuple[str, Edit, list[Data]]] = {
    "a new leader refuses writes": ("NoLastingFailure", REFUSES, [at(1000, WRITE, times=22), *moved("orders-0")]),
    "a new leader refuses a producer that retries": (
        "NoLastingFailure",
        REFUSES,
        [at(1000, WRITE, times=22, idempotent=True), *moved("orders-0")],
    ),
    "a valid group id is refused": (
        "NoLastingFailure",
        Edit(
            "broker.groups.offsets:GroupOffsets.handle_offset_commit",
            "",
            "return reply.send(OffsetCommitResponse(errors.INVALID_GROUP_ID))",
        ),
        [at(2000, commit(3), times=14)],
    ),
    "a fetch skips records": ("CommittedOffsetReadable", SKIPS, [at(1000, POLL, 1, 120, 50), BATCHES]),
    "a fetch skips records of a member with a listener": (
        "PollContinuesAtPosition",
        SKIPS,
        [at(1000, POLL, 1, 120, 50, protocol="classic"), BATCHES],
    ),
    "an election rewinds a consumer": (
        "PollContinuesAtPosition",
        REWINDS,
        [at(1000, WRITE, times=15), at(1000, POLL, 2, 40, 200, protocol="classic"), *moved("orders-0")],
    ),
    "a new leader returns no records": (
        "NoLastingFailure",
        Edit(
            "client.consumer:Consumer.take_records", "", "if 3_200_000 < self._client.now_us < 8_000_000: return None"
        ),
        [at(1000, WRITE, times=15), at(1000, POLL, 2, 45, 200), *moved("orders-0")],
    ),
    "a new consumer gets no records": (
        "NoLastingFailure",
        Edit("client.consumer:Consumer.take_records", "", "if self._client.now_us < 8_000_000: return None"),
        [at(1000, WRITE, times=15), at(1000, POLL, 2, 45, 200, protocol="classic")],
    ),
    "a new consumer without a listener gets no records": (
        "NoLastingFailure",
        Edit("client.consumer:Consumer.take_records", "", "if self._client.now_us < 8_000_000: return None"),
        [at(1000, WRITE, times=15), at(1000, POLL, 2, 45, 200)],
    ),
    "the only member's commits meet an endless rebalance": (
        "NoLastingFailure",
        Edit(
            "broker.groups.offsets:GroupOffsets.handle_offset_commit",
            "",
            "return reply.send(OffsetCommitResponse(errors.REBALANCE_IN_PROGRESS))",
        ),
        [at(1000, WRITE), at(1000, POLL, 2), at(1500, {**POLL, "f": "commit-offsets"}, 2, 22)],
    ),
    "the last stable offset stays before an ended transaction": (
        "LatestOffsetCommitted",
        returns("broker.consumer_requests:ConsumerRequests.offset_for", "ListOffsetsResponse(None, 0)"),
        [
            at(2000, {"f": "txn", "key": "app", "steps": [["send", "orders", 0]], "end": "commit"}),
            at(5000, {"f": "list-offsets", **ORDERS, "isolation_level": "read_committed"}, timestamp="latest"),
        ],
    ),
    "the last stable offset is too low": (
        "LatestOffsetCommitted",
        returns("broker.consumer_requests:ConsumerRequests.offset_for", "ListOffsetsResponse(None, 0)"),
        [
            at(1000, WRITE, times=3),
            at(3000, {"f": "list-offsets", **ORDERS, "isolation_level": "read_committed"}, timestamp="latest"),
        ],
    ),
    "a former coordinator keeps answering": (
        "CommittedOffsetReadable",
        returns("broker.groups.loader:GroupLoader.on_resign", None),
        [
            created("__consumer_offsets"),
            at(2000, commit(3)),
            at(2500, {"f": "fetch-offsets", "group": "billing", "partitions": ["orders-0"]}, 2, 15),
            *moved("__consumer_offsets-0"),
            at(4500, commit(7), 3),
        ],
    ),
    "the earliest offset is too high": (
        "LatestOffsetCommitted",
        Edit("broker.consumer_requests:ConsumerRequests.offset_for", "None, log.start_offset,", "None, 1,"),
        [at(1000, WRITE, times=3), at(3000, {"f": "list-offsets", **ORDERS, "timestamp": "earliest"})],
    ),
    "a search by time finds nothing": (
        "LatestOffsetCommitted",
        Edit("broker.consumer_requests:ConsumerRequests.offset_for", "batch is not None and", "False and"),
        SEARCH,
    ),
    "a search by time skips records": (
        "LatestOffsetCommitted",
        Edit(
            "broker.consumer_requests:ConsumerRequests.offset_for",
            "in batches if batch.max",
            "in batches[::-1] if batch.max",
        ),
        SEARCH,
    ),
    "the newest record is the first": (
        "LatestOffsetCommitted",
        returns("broker.consumer_requests:ConsumerRequests.offset_for", "ListOffsetsResponse(None, 0)"),
        [at(1000, WRITE, times=3), at(4000, {"f": "list-offsets", **ORDERS, "timestamp": "max-timestamp"}, 1)],
    ),
    "a description lacks the members": (
        "GroupResponseIsTrue",
        Edit("broker.groups.description:described_group", "members=members", "members=()"),
        [
            at(1000, WRITE),
            at(1000, POLL, 2, 45, 200, protocol="classic"),
            at(4000, {"f": "describe-group", "group": "billing", "protocol": "classic"}, 1),
        ],
    ),
    "groups are never listed": (
        "NoLastingFailure",
        returns("broker.groups.coordinator:GroupCoordinator.list_groups", "ListGroupsResponse('NOT_COORDINATOR')"),
        [at(1000, WRITE), at(2000, commit(3)), at(3000, {"f": "list-groups"}, 1, 15)],
    ),
    "an added partition refuses writes": (
        "NoLastingFailure",
        REFUSES._replace(new="if partition and partition.name == 'orders-1': return errors.NOT_ENOUGH_REPLICAS"),
        [
            at(1000, WRITE),
            at(1000, {"f": "create-partitions", "key": "orders", "count": 2}, 1),
            at(3000, {**WRITE, "partition": 1}, 2, 15),
            at(11_000, {"f": "final-read", **ORDERS, "partition": 1}, 2),
        ],
    ),
    "a denial has no effect": (
        "DenialEnforced",
        KEEPS_DECISIONS,
        [ALLOWED, at(2000, WRITE, 2, 10), at(3000, {"f": "create-acl", **DENY})],
    ),
    "a deleted denial stays": (
        "NoFalseRefusal",
        KEEPS_DECISIONS,
        [ALLOWED, at(1001, {"f": "create-acl", **DENY}), at(2000, WRITE, 2, 15), at(3000, {"f": "delete-acl", **DENY})],
    ),
}


def broken(result: RunResult) -> set[str]:
    """Return the rules that the checkers of the specification have found broken."""
    own = ("kept-offsets", "kept-logs", "kept-members", "kept-metadata", "access", "failures")
    return {violation.rule for one in result.results if one.checker in own for violation in one.violations}


@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize("name", CASES)
def test_only_the_mistake_breaks_the_rule(name: str, mode: str) -> None:
    rule, mistake, operations = CASES[name]
    workload = [created("orders"), *operations, at(11_000, {"f": "final-read", **ORDERS})]
    properties = {"offsets.topic.num.partitions": "1"}
    data = {"mode": mode, "duration": "10s", "faults": [], "properties": properties, "workload": workload}
    spec = scenario_from_data({**data, "shape": {"brokers": 3, "clients": 4}}, [], "the test")
    assert [violation for result in run(spec).results for violation in result.violations] == []
    with mistake.applied():
        assert rule in broken(run(spec))


def test_a_consumer_of_a_topic_that_does_not_exist_blames_no_server() -> None:
    polls = at(1000, {**POLL, "topics": ["missing"]}, 1, 20, 500)
    workload = [created("orders"), at(1000, WRITE), polls, at(11_000, {"f": "final-read", **ORDERS})]
    result = run(scenario_from_data({"duration": "10s", "faults": [], "workload": workload}, [], "the test"))
    assert (result.verdict, broken(result)) == ("unknown", set())


@pytest.mark.parametrize("f", ["poll", "subscribe"])
def test_nor_does_it_at_the_end_of_the_recovery(f: str) -> None:
    waiting = at(1000, {**POLL, "f": f, "topics": ["missing"]}, 1, 60, 500)
    others = [at(1000, POLL, 2, 100, 300)] * (f == "poll")
    workload = [created("orders"), at(1000, WRITE), waiting, *others, at(11_000, {"f": "final-read", **ORDERS})]
    result = run(scenario_from_data({"duration": "10s", "faults": [], "workload": workload}, [], "the test"))
    assert [violation.message for one in result.results for violation in one.violations] == []


@pytest.mark.parametrize(("paused", "expected"), [(4, {"DenialEnforced"}), (1, set())])
def test_a_fault_disturbs_only_the_copy_that_it_can_reach(paused: int, expected: set[str]) -> None:
    """Broker 1 leads the topic, and broker 4 has none of its replicas."""
    writes, denial = at(2000, WRITE, 2, 7), at(3000, {"f": "create-acl", **DENY})
    workload = [created("orders"), ALLOWED, writes, denial, at(11_000, {"f": "final-read", **ORDERS})]
    faults = [f"pause broker {paused} at 2500ms for 100ms"]
    data = {"duration": "10s", "faults": faults, "workload": workload, "shape": {"brokers": 4, "clients": 4}}
    with KEEPS_DECISIONS.applied():
        assert broken(run(scenario_from_data(data, [], "the test"))) == expected
