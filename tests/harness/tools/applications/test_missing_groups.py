"""A client that needs Streams groups, or share groups in a release without them, always makes the verdict UNKNOWN."""

import json
import sys
from pathlib import Path
from typing import Any

import pytest
from on_the_wire.wire_cluster import WireCluster
from suite.command_line import in_process

from fencepost.harness.wire.requests import APIS
from fencepost.harness.wire.requests.missing_groups import FEATURES
from fencepost.harness.wire.spec import wire_spec

#: It writes a record, and then polls a share group if its argument says so. It ends well, or else hangs.
PROGRAM = """
import contextlib, os, sys, time
import confluent_kafka
base = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
producer = confluent_kafka.Producer({**base, "enable.idempotence": True})
producer.produce("orders", "order")
producer.flush()
if sys.argv[1] != "none":
    consumer = confluent_kafka.ShareConsumer({**base, "group.id": "workers"})
    consumer.subscribe(["orders"])
    with contextlib.suppress(confluent_kafka.KafkaException):
        consumer.poll(60)
    time.sleep(3600 if sys.argv[1] == "hanging" else 0)
    os._exit(0)
"""


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_each_request_is_offered_refused_and_noticed(mode: str) -> None:
    cluster = WireCluster(wire_spec(1, brokers=1, mode=mode, kafka_version="3.9"))
    connection, gateway = cluster.connect(1), cluster.execution.gateway
    assert {one["api_key"] for one in connection.ask("api_versions", 0)["api_keys"]} >= FEATURES.keys()
    for key, feature in FEATURES.items():
        assert not cluster.execution.missing_features()
        response = connection.ask(APIS[key].name, APIS[key].versions[-1], group_ids=("g",), groups=[{"group_id": "g"}])
        assert [one["error_code"] for one in response.get("groups", [response])] == ["UNSUPPORTED_VERSION"]
        assert [feature in gap for gap in cluster.execution.missing_features()] == [True]
        gateway.requests.clear()


@pytest.mark.parametrize(
    ("consumer", "options", "code"),
    [
        ("share", (), 2),
        ("share", ("--verify", "false"), 2),
        ("hanging", ("--timeout", "1h"), 2),
        ("none", (), 0),
        ("none", ("--verify", "false"), 1),
    ],
)
def test_other_work_does_not_decide_the_verdict(
    consumer: str,
    options: tuple[str, ...],
    code: int,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capfd: pytest.CaptureFixture[str],
) -> None:
    if not hasattr(pytest.importorskip("confluent_kafka"), "ShareConsumer"):
        pytest.skip("this release of confluent-kafka has no ShareConsumer")
    monkeypatch.chdir(tmp_path)
    fencepost = in_process(monkeypatch, capfd)

    def verdict(*arguments: str) -> tuple[int, list[bool], Any]:
        status, out, _ = fencepost(*arguments)
        data = json.loads(out)
        return status, ["needs share groups" in gap["message"] for gap in data["gaps"]], data.get("run_directory")

    *result, stored = verdict(
        "exec", "--json", "--kafka-version", "4.0", *options, "--", sys.executable, "-c", PROGRAM, consumer
    )
    assert result == [code, [] if consumer == "none" else [True]]
    if consumer == "share":
        assert list(verdict("check", stored, "--json")[:2]) == result
