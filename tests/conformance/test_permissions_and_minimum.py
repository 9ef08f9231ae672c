"""The table of permissions and the effective minimum ISR say what whole Kafka does, and what the model does."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process
from suite.prerequisites import providing

from fencepost.checkers.state.metadata_view import effective_min_isr
from fencepost.harness.java.distributions import kafka_class_path
from fencepost.histories import vocabulary as ev
from fencepost.histories.acls import PERMISSIONS
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.history import read_history

type Data = dict[str, Any]
type Completions = Callable[[list[Data], list[str]], list[Event]]
#: The fields of each request of the table that a workload can send as a client. It sends the others as the super user.
REQUESTS: dict[str, Data] = {
    "alter-config": {"name": "retention.ms", "value": "86400000", "as_client": True},
    "describe-config": {},
}
WRITE = {"f": "produce", "partition": 0, "count": 1, "acks": -1, "idempotent": False}


def at(time_ms: int, client: int = 0, **fields: Any) -> Data:
    return {"at": f"{time_ms}ms", "client": client, **fields}


def created(topic: str, replicas: list[int], minimum: int = 1) -> Data:
    size = {"partitions": -1, "replication_factor": -1, "assignments": [replicas]}
    return at(500, f="create-topic", key=topic, **size, configs={"min.insync.replicas": str(minimum)}, retry=True)


@pytest.fixture(params=["model", pytest.param("whole", marks=[pytest.mark.conformance, pytest.mark.needs("java")])])
def completions(
    request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> Completions:
    """Return what runs a workload with some faults, and returns the completions of its operations."""
    engine = ("--real-kafka",) if request.param == "whole" else ()
    if engine:
        with providing("kafka"):
            kafka_class_path(version="4.4.0")
    monkeypatch.chdir(tmp_path)

    def run(workload: list[Data], faults: list[str]) -> list[Event]:
        Path("s.json").write_text(json.dumps({"duration": "8s", "faults": faults, "workload": workload}))
        options = ("--schedule", "s.json", "--kafka-version", "4.4.0", "--controllers", "1", "--json")
        _, out, err = in_process(monkeypatch, capsys)("run", *engine, *options)
        assert out, err
        report = json.loads(out)
        assert report["violations"] == []
        events = read_history(Path(report["run_directory"]) / "history.jsonl").events
        return [event for event in events if isinstance(event, ev.KafkaOperation) and event.type != INVOKE]

    return run


def test_a_denial_of_its_permission_refuses_a_request_and_no_other(completions: Completions) -> None:
    """Each topic has the name of the request whose permission is denied there."""
    workload = [created("orders", [1, 2, 3]), at(1000, **WRITE, topic="orders")]
    for topic in REQUESTS:
        acl = {"f": "create-acl", "key": f"topic:{topic}"}
        workload += created(topic, [1]), at(1000, **acl, principal="User:*", operation="ALL", permission="ALLOW")
        denied = PERMISSIONS[topic].operation
        workload.append(at(1000, **acl, principal="User:client1", operation=denied, permission="DENY"))
        workload += (at(5000, 1, f=f, key=topic, **fields) for f, fields in REQUESTS.items())
    answers = [event for event in completions(workload, []) if event.f in REQUESTS and event.key in REQUESTS]
    refused = {(event.f, event.key, event.error) for event in answers if event.type != OK}
    assert refused == {(f, f, "TOPIC_AUTHORIZATION_FAILED") for f in REQUESTS}


def test_a_write_needs_the_effective_minimum_isr(completions: Completions) -> None:
    """Broker 3 is down during the writes."""
    topics = {"a": ([1], 2), "b": ([1, 2], 3), "c": ([1, 3], 3), "d": ([1, 2, 3], 2), "e": ([1, 2, 3], 4)}
    workload = [created(topic, *shape) for topic, shape in topics.items()]
    workload += (at(5000, **WRITE, topic=topic) for topic in topics)
    events = completions(workload, ["shutdown broker 3 at 2s for 5s"])
    writes = [event for event in events if isinstance(event, ev.Produce) and event.time_us < 7_000_000]
    assert {event.key: event.type == OK for event in writes} == {
        f"{topic}-0": len(set(replicas) - {3}) >= effective_min_isr(minimum, len(replicas))
        for topic, (replicas, minimum) in topics.items()
    }
