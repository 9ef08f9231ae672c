"""Each kind of operation must succeed on healthy nodes. A success of a real run is turned into an error."""

from functools import cache

import pytest
from written.checked_history import broken_rules

from fencepost.checkers.kafka.refusals.checker import FalseRefusals
from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import INFO, OK
from fencepost.model.configuration.shape import Shape

PARTITION = {"topic": "orders", "partition": 0}
TOPIC = {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]], "configs": {}, "retry": True}
WRITE = {"f": "produce", **PARTITION, "count": 3, "acks": -1, "idempotent": False}
POLL = {"f": "share-poll", "group": "workers", "topics": ["orders"]}
COMMIT = {"f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 1]]}
STEPS = [
    {"f": "create-topic", "key": "orders", **TOPIC},
    {"f": "alter-group-config", "key": "workers", "name": "share.auto.offset.reset", "value": "earliest"},
    *[POLL] * 6,
    COMMIT,
    WRITE,
    POLL,
    {"f": "share-acknowledge", "group": "workers", "answers": ["accept"]},
    {"f": "delete-records", **PARTITION, "offset": 1},
    {"f": "list-offsets", **PARTITION},
    COMMIT,
    {"f": "delete-group", "group": "billing"},
    {"f": "create-topic", "key": "audit", **TOPIC},
    {"f": "create-partitions", "key": "audit", "count": 2},
    {"f": "describe-config", "key": "audit"},
    {"f": "reassign", "key": "audit-0", "replicas": [2, 1, 3]},
    {"f": "elect-leader", "key": "audit-0", "election_type": "preferred"},
    {"f": "delete-topic", "key": "audit"},
    {"f": "alter-share-offsets", "group": "auditors", "topic": "orders", "offset": 1},
]
WORKLOAD = [{"at_us": 500_000 * number, "client": 0, **step} for number, step in enumerate(STEPS, 1)]


@cache
def simulated(slowed: int | None = None) -> RunResult:
    """Run the workload. The fsyncs of one broker are a little slower throughout; broker 4 has no replica of orders."""
    fault = {"kind": "slow-fsync", "at_us": 1_000_000, "duration_us": 11_000_000, "delay_us": 100}
    faults = [] if slowed is None else [{**fault, "target": {"role": "node", "id": slowed}}]
    settings = {"auto.leader.rebalance.enable": "false"}
    spec = RunSpec(
        1, shape=Shape(brokers=4), duration_us=12_000_000, properties=settings, workload=WORKLOAD, faults=faults
    )
    return run(spec.with_release("4.2"))


def rules_if_last_fails(result: RunResult, f: str, error: str) -> list[str]:
    last = [event for event in result.events if (event.f, event.type) == (f, OK)][-1]
    events = [*result.events[: last.index], last._replace(type=INFO, error=error)]
    return broken_rules(result.header, events, FalseRefusals)


def test_the_run_itself_breaks_no_rule():
    assert [violation for result in simulated().results for violation in result.violations] == []


@pytest.mark.parametrize("f", dict.fromkeys(step["f"] for step in STEPS))
def test_an_error_without_an_exception_is_a_violation(f):
    assert rules_if_last_fails(simulated(), f, "UNKNOWN_SERVER_ERROR") == ["NoFalseRefusal"]


@pytest.mark.parametrize(
    ("f", "error"),
    [
        ("share-acknowledge", "INVALID_RECORD_STATE"),
        ("share-acknowledge", "INVALID_REQUEST"),
        ("share-acknowledge", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("delete-records", "OFFSET_OUT_OF_RANGE"),
        ("delete-records", "POLICY_VIOLATION"),
        ("commit-offsets", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("delete-group", "NON_EMPTY_GROUP"),
        ("create-topic", "TOPIC_ALREADY_EXISTS"),
        ("create-topic", "INVALID_REPLICA_ASSIGNMENT"),
        ("describe-config", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("elect-leader", "PREFERRED_LEADER_NOT_AVAILABLE"),
    ],
)
def test_a_listed_error_needs_its_condition(f, error):
    assert rules_if_last_fails(simulated(), f, error) == ["NoFalseRefusal"]


@pytest.mark.parametrize("error", ["REQUEST_TIMED_OUT", "DISCONNECTED", "NOT_LEADER_OR_FOLLOWER"])
def test_one_retriable_error_is_no_violation(error):
    assert rules_if_last_fails(simulated(), "delete-records", error) == []


@pytest.mark.parametrize(("slowed", "rules"), [(2, []), (4, ["NoFalseRefusal"])])
def test_only_a_fault_on_a_needed_node_explains_an_error(slowed, rules):
    assert rules_if_last_fails(simulated(slowed), "delete-records", "UNKNOWN_SERVER_ERROR") == rules
