"""ZK-UNANNOUNCED-ACL on whole Kafka 3.9.1 in virtual time. The test passes if Kafka has the flaw."""

import json
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process
from suite.prerequisites import providing

from fencepost.harness.engines.kafka import jvms, setup
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.histories.history import read_history

pytestmark = [pytest.mark.conformance, pytest.mark.needs("java")]
#: Written runs have no authorizer.
AUTHORIZER = {
    "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}
ASKED = {"point": "received:AdminRequest", "from": "3s"}
#: The first fault only names the broker that gets the request. It dies once ZooKeeper has synced its write.
AFTER_WRITE = [
    {"kind": "slow-fsync", "name": "asked", "at_point": ASKED, "duration": "10ms", "delay": "1ms", "target": "here"},
    {"kind": "kill", "at_point": {"point": "synced:log", "on": "zookeeper", "after": "asked"}}
    | {"duration": "3s", "target": "struck asked"},
]
BEFORE_WRITE = [{"kind": "kill", "at_point": ASKED, "duration": "3s", "target": "here"}]
_ACL = {"client": 0, "f": "create-acl", "key": "topic:orders", "principal": "User:*", "retry": True}
_WRITE = {"f": "produce", "topic": "orders", "count": 1, "acks": -1, "idempotent": False, "asked": False}
WORKLOAD = [
    {"at": "500ms", "client": 0, "f": "create-topic", "key": "orders", "partitions": -1, "replication_factor": -1}
    | {"assignments": [[1], [2], [3]], "configs": {"min.insync.replicas": 1}, "retry": True},
    {"at": "1500ms", "operation": "ALL", "permission": "ALLOW", **_ACL},
    {"at": "4500ms", "operation": "WRITE", "permission": "DENY", **_ACL},
    *({"at": at, "client": index + 1, "partition": index, **_WRITE} for at in ("2s", "14s") for index in range(3)),
]


@pytest.mark.parametrize(("faults", "accepted"), [(AFTER_WRITE, 1), (BEFORE_WRITE, 0)], ids=["flaw", "control"])
def test_a_broker_accepts_a_write_that_a_retried_acl_denies(
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    tmp_path: Path,
    faults: list[dict[str, Any]],
    accepted: int,
) -> None:
    with providing("kafka"):
        kafka_artifacts("3.9.1")
    monkeypatch.chdir(tmp_path)
    usual = setup.server_settings
    monkeypatch.setattr(setup, "server_settings", lambda spec: usual(spec) | AUTHORIZER)
    Path("acl.json").write_text(json.dumps({"mode": "zk", "duration": "16s", "faults": faults, "workload": WORKLOAD}))
    options = ("--virtual-time", "--kafka-version", "3.9.1", "--seed", "1", "--schedule", "acl.json", "--json")
    try:
        _, out, err = in_process(monkeypatch, capsys)("real", "kafka", *options)
    finally:
        jvms.close_kept_jvm()
    assert out, err
    events = read_history(Path(json.loads(out)["run_directory"], "history.jsonl")).events
    results = [event for event in events if event.type != INVOKE]
    assert [event.type for event in results if event.f == "create-acl"] == [OK, INFO, OK]
    errors = [event.error for event in results if isinstance(event, ev.Produce) and event.time_us > 14_000_000]
    assert (errors.count(None), errors.count("TOPIC_AUTHORIZATION_FAILED")) == (accepted, 3 - accepted)
