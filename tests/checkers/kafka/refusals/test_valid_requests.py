"""Each kind of operation must succeed on healthy nodes. A success of a real run is turned into an error."""

from dataclasses import replace
from functools import cache

import pytest
from checked_history import broken_rules, result_of

from fencepost.checkers.kafka.refusals.checker import FalseRefusals
from fencepost.harness.checked_run.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.event import INFO, INVOKE, OK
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


@pytest.mark.parametrize(("commit", "rules"), [(-1, []), (0, ["NoFalseRefusal"])])
def test_a_client_misses_an_unload_only_until_its_next_commit(commit, rules):
    result = simulated()
    done = [event for event in result.events if (event.f, event.type) == ("commit-offsets", OK)]
    asked = [event for event in result.events if (event.f, event.type) == ("commit-offsets", INVOKE)][commit]
    spare = [event for event in result.events[: asked.index] if event.f == "raft-fetch"][-1]
    events = [*result.events[: done[-1].index], done[-1]._replace(type=INFO, error="NOT_COORDINATOR")]
    unload = {"f": "coordinator-unloaded", "key": done[-1].value["partition"], "epochs": {"coordinator_epoch": 0}}
    events[spare.index] = spare._replace(value=None, **unload)
    assert broken_rules(result.header, events, FalseRefusals) == rules


@pytest.mark.parametrize(("error", "rules"), [("INVALID_REQUEST", []), ("NOT_COORDINATOR", ["NoFalseRefusal"])])
def test_a_client_learns_of_a_move_only_from_a_response_about_it(error, rules):
    result = simulated()
    first, last = [event for event in result.events if (event.f, event.type) == ("commit-offsets", OK)]
    asked = next(event for event in result.events if (event.f, event.type) == ("commit-offsets", INVOKE))
    spare = [event for event in result.events[: asked.index] if event.f == "raft-fetch"][-1]
    events = [*result.events[: last.index], last._replace(type=INFO, error="NOT_COORDINATOR")]
    events[spare.index] = spare._replace(value=None, f="coordinator-unloaded", key=last.value["partition"])
    events[first.index] = first._replace(type=INFO, error=error)
    violations = result_of(result.header, events, FalseRefusals).violations
    assert [violation.rule for violation in violations if violation.time_us == last.time_us] == rules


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
        ("alter-share-offsets", "NEVER_SENT"),
        ("delete-records", "REQUEST_TIMED_OUT"),
        ("delete-records", "OFFSET_OUT_OF_RANGE"),
        ("delete-records", "POLICY_VIOLATION"),
        ("produce", "NOT_ENOUGH_REPLICAS"),
        ("produce", "NOT_LEADER_OR_FOLLOWER"),
        ("list-offsets", "DISCONNECTED"),
        ("commit-offsets", "NOT_COORDINATOR"),
        ("commit-offsets", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("delete-group", "NON_EMPTY_GROUP"),
        ("create-topic", "TOPIC_ALREADY_EXISTS"),
        ("create-topic", "INVALID_REPLICA_ASSIGNMENT"),
        ("describe-config", "UNKNOWN_TOPIC_OR_PARTITION"),
        ("elect-leader", "PREFERRED_LEADER_NOT_AVAILABLE"),
        ("delete-topic", "REQUEST_TIMED_OUT"),
        ("delete-topic", "DISCONNECTED"),
        ("create-partitions", "DISCONNECTED"),
    ],
)
def test_a_listed_error_needs_its_condition(f, error):
    assert rules_if_last_fails(simulated(), f, error) == ["NoFalseRefusal"]


@pytest.mark.parametrize(("wait_us", "rules"), [(5_700_000, []), (5_690_000, ["NoFalseRefusal"])])
def test_a_commit_waits_for_an_earlier_fetch_only_after_an_election(wait_us, rules):
    # The offsets topic is created 5.994 s before the last commit, and a broker has 0.3 s to learn of it.
    result = simulated()
    header = {**result.header, "timing": {**result.header["timing"], "replica_fetch_wait_max_us": wait_us}}
    assert rules_if_last_fails(replace(result, header=header), "commit-offsets", "COORDINATOR_NOT_AVAILABLE") == rules


@pytest.mark.parametrize(("waited_us", "rules"), [(200_000, []), (199_999, ["NoFalseRefusal"])])
def test_a_client_disconnects_behind_an_earlier_fetch_only_after_a_wait(waited_us, rules):
    result = simulated()
    header = {**result.header, "timing": {**result.header["timing"], "replica_fetch_wait_max_us": 5_700_000}}
    asked, done = [event for event in result.events if event.f == "commit-offsets"][-2:]
    closed = done._replace(type=INFO, error="DISCONNECTED", time_us=asked.time_us + waited_us)
    assert broken_rules(header, [*result.events[: done.index], closed], FalseRefusals) == rules


@pytest.mark.parametrize(
    ("operation", "waited_us", "rules"),
    [
        ("delete-records", 199_999, ["NoFalseRefusal"]),
        ("delete-records", 249_999, []),
        ("delete-records", 250_000, ["NoFalseRefusal"]),
        ("commit-offsets", 249_999, ["NoFalseRefusal"]),
    ],
)
def test_a_deletion_of_records_may_wait_for_one_fetch_of_the_followers(operation, waited_us, rules):
    result = simulated()
    header = {**result.header, "timing": {**result.header["timing"], "replica_fetch_wait_max_us": 50_000}}
    asked, done = [event for event in result.events if event.f == operation][-2:]
    timed_out = done._replace(type=INFO, error="REQUEST_TIMED_OUT", time_us=asked.time_us + waited_us)
    assert broken_rules(header, [*result.events[: done.index], timed_out], FalseRefusals) == rules


@pytest.mark.parametrize(("slowed", "rules"), [(2, []), (4, ["NoFalseRefusal"])])
def test_only_a_fault_on_a_needed_node_explains_an_error(slowed, rules):
    assert rules_if_last_fails(simulated(slowed), "delete-records", "REQUEST_TIMED_OUT") == rules
