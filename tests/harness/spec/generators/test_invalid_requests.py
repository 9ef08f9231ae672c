"""Invalid requests are sent and refused, and a cluster that does not validate them is detected."""

from typing import Any

import pytest
from written.checked_history import broken_rules

from fencepost.checkers.kafka.clients import validation
from fencepost.harness.judging.run import run
from fencepost.harness.spec.generators.clients import topic_creations
from fencepost.harness.spec.generators.invalid_requests import generate_invalid_requests
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.recorder import Recorder
from fencepost.model.controller import configuration_control
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.kernel.randomness import Stream

BROKERS = (1, 2, 3)
TOPIC = {"partitions": 1, "replication_factor": 3, "configs": {}}
SETTING = "min.insync.replicas"


def answered(f: str, key: str, value: dict[str, Any], answer: str = "ok") -> list[str]:
    """Return the findings for a request with this answer."""
    recorder = Recorder()
    recorder.client(1, "invoke", f, 0, key, value)
    recorder.client(2, answer, f, 0, key, {})
    return broken_rules({"brokers": list(BROKERS)}, recorder.events, validation.InvalidRequestRefused)


@pytest.mark.parametrize(
    ("f", "key", "value"),
    [
        ("create-topic", "not/a/topic", TOPIC),
        ("create-topic", "..", TOPIC),
        ("create-topic", "t", {**TOPIC, "partitions": 0}),
        ("create-topic", "t", {**TOPIC, "replication_factor": 0}),
        ("create-topic", "t", {**TOPIC, "replication_factor": 4}),
        ("create-topic", "t", {**TOPIC, "configs": {SETTING: "0"}}),
        ("alter-config", "t", {"name": SETTING, "value": "0"}),
        ("alter-config", "t", {"name": SETTING, "value": "two"}),
        ("reassign", "t-0", {"replicas": []}),
        ("reassign", "t-0", {"replicas": [1, 1]}),
        ("reassign", "t-0", {"replicas": [1, 4]}),
    ],
)
def test_an_accepted_invalid_request_is_a_violation(f: str, key: str, value: dict[str, Any]) -> None:
    assert answered(f, key, value) == ["InvalidRequestRefused"]
    assert answered(f, key, value, "fail") == []


@pytest.mark.parametrize(
    ("f", "key", "value"),
    [
        ("create-topic", "orders.v-2_a", TOPIC),
        ("create-topic", "t", {**TOPIC, "partitions": -1, "replication_factor": -1}),
        ("create-topic", "t", {**TOPIC, "configs": {SETTING: "2"}}),
        ("alter-config", "t", {"name": SETTING, "value": None}),
        ("alter-config", "t", {"name": "retention.ms", "value": "0"}),
        ("reassign", "t-0", {"replicas": [3, 1]}),
        ("reassign", "t-0", {"replicas": None}),
    ],
)
def test_an_accepted_valid_request_is_no_violation(f: str, key: str, value: dict[str, Any]) -> None:
    assert answered(f, key, value) == []


def test_a_broker_that_was_added_can_be_a_replica() -> None:
    recorder = Recorder()
    recorder.observe(1, "node-started", 4, None, None, None, {"incarnation": 1})
    recorder.client(2, "invoke", "reassign", 0, "t-0", {"replicas": [1, 4]})
    recorder.client(3, "ok", "reassign", 0, "t-0", {})
    assert broken_rules({"brokers": list(BROKERS)}, recorder.events, validation.InvalidRequestRefused) == []


def requests() -> list[dict[str, Any]]:
    """Return the invalid requests of many seeds."""
    generated = [
        generate_invalid_requests(Stream(each, "workload"), ("orders",), BROKERS, 6, 0, 9) for each in range(100)
    ]
    assert 10 < sum(map(bool, generated)) < 40
    return [
        {**each.to_data(), "at_us": 1_000_000 + place * 20_000, "client": place % 6}
        for place, each in enumerate(each for some in generated for each in some)
    ]


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_cluster_refuses_them_all(mode: str) -> None:
    assert broken(mode) == set()


def broken(mode: str = "kraft") -> set[str]:
    """Return the rules that are violated in a short run with these requests and no faults."""
    spec = RunSpec(
        seed=1,
        mode=mode,
        duration_us=4_000_000,
        faults=[],
        workload=[*topic_creations(("orders",), 500_000, 3, {}), *requests()],
    )
    return {violation.rule for one in run(spec).results for violation in one.violations}


def test_a_cluster_without_validation_is_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(configuration_control, "is_valid_config", lambda *_: True)
    assert "InvalidRequestRefused" in broken()
    monkeypatch.undo()
    monkeypatch.setattr(ReplicationControl, "assignment_error", lambda *_: None)
    assert "InvalidRequestRefused" in broken()


def test_a_spec_that_reads_a_topic_with_an_illegal_name_can_be_run_again() -> None:
    """Branches and replays start from the complete spec, with the generated workload."""
    creation = {"at_us": 1_000_000, "client": 0, "f": "create-topic", "key": "not/a/topic", **TOPIC}
    read = {"at_us": 1_100_000, "client": 0, "f": "describe-config", "key": "not/a/topic"}
    result = run(RunSpec(0, duration_us=2_000_000, workload=[creation, read], faults=[]))
    assert [event.type for event in result.events if event.f == "describe-config"] == ["invoke", "fail"]
