"""The signs by which a known bug of a client is told, and one such bug from end to end."""

import json
import sys
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process
from written.application_history import Run

from fencepost.harness.tools.applications.processes.uncaught import Uncaught
from fencepost.harness.tools.applications.results.client_bugs import suspects_in
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers
from fencepost.harness.wire.broker.api import RequestFrame
from fencepost.harness.wire.broker.census import Sender, Tally
from fencepost.harness.wire.broker.shared import Session
from fencepost.harness.wire.codec.reader import Header, Message
from fencepost.histories.event import FAIL

#: request and subject -> the second in which it was last sent, and its response
Sent = dict[str, tuple[int, dict[str, Any]]]
FINE = {"error_code": None}
OLD_LEADER = {
    "topics": [{"name": "in", "partitions": [{"partition_index": 0, "error_code": "NOT_LEADER_OR_FOLLOWER"}]}]
}
OFFSETS = {"OffsetFetch g": (1, {"groups": [{"group_id": "g", **FINE}]})}
NO_OFFSETS = {"OffsetFetch g": (1, {"groups": [{"group_id": "g", "error_code": "NOT_COORDINATOR"}]})}
CONSUMER = """\
import asyncio, os
from aiokafka import AIOKafkaConsumer

async def main():
    async with AIOKafkaConsumer("orders", bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"], group_id="g") as c:
        async for _ in c:
            pass

asyncio.run(main())
"""


def named(client_id: str, sent: Sent, run: Run, *uncaught: str) -> list[str]:
    header = Header(api_key=0, version=0, correlation_id=0, client_id=client_id)
    frame = RequestFrame(Session(0, 0, 1), header, Message())
    tallies = {
        Sender(0, *name.split()): Tally(1, 0, frame, second * 10**6, response)
        for name, (second, response) in (OFFSETS | sent).items()
    }
    return [one.name for one in suspects_in(tallies, run.recorder.events, 60 * 10**6, {0: uncaught})]


@pytest.mark.parametrize(
    ("bug", "signs", "relief"),
    [
        ("aiokafka-list-offsets", {"ListOffsets in": (59, OLD_LEADER)}, {"Metadata": (58, {})}),
        (
            "aiokafka-heartbeat",
            {"Heartbeat g": (5, {"error_code": "GROUP_AUTHORIZATION_FAILED"})},
            {"JoinGroup g": (6, FINE)},
        ),
        ("librdkafka-offset-fetch", NO_OFFSETS, OFFSETS),
        ("librdkafka-offset-fetch", NO_OFFSETS, {"Fetch in": (59, FINE)}),
        ("librdkafka-send-offsets", {"TxnOffsetCommit g": (5, None)}, {"EndTxn abort": (6, FINE)}),
        ("librdkafka-send-offsets", {"AddOffsetsToTxn g": (5, FINE)}, {"EndTxn abort": (6, FINE)}),
        (
            "kafka-python-transaction",
            {"AddOffsetsToTxn g": (5, FINE), "FindCoordinator g": (6, FINE)},
            {"TxnOffsetCommit g": (7, FINE)},
        ),
        ("kafka-python-transaction", {"FindCoordinator transaction": (5, FINE)}, {"EndTxn commit": (6, FINE)}),
    ],
)
def test_a_hang_needs_its_library_and_its_last_requests(bug: str, signs: Sent, relief: Sent) -> None:
    assert named(bug, signs, Run()) == [bug]
    assert named("other", signs, Run()) == named(bug, signs | relief, Run()) == []
    assert named(bug, signs, Run(), "KeyError") == []


@pytest.mark.parametrize(
    "bug", ["aiokafka-sequence-gap", "librdkafka-new-epoch", "kafkajs-sequence", "sarama-sequence"]
)
def test_a_bug_of_sequence_numbers_needs_a_troubled_write(bug: str) -> None:
    assert named(bug, {}, Run().produce("a", FAIL, producer=[7, 1, 3], error="OUT_OF_ORDER_SEQUENCE_NUMBER")) == [bug]
    assert named(bug, {}, Run().produce("a", producer=[7, 0, 0])) == []


def test_confluent_kafka_python_is_not_kafka_python() -> None:
    assert named("confluent-kafka-python", {"FindCoordinator transaction": (5, FINE)}, Run()) == []


def test_an_exception_that_is_the_symptom_does_not_rule_a_bug_out() -> None:
    run = Run().produce("a", FAIL, producer=[7, 0, 3], error="OUT_OF_ORDER_SEQUENCE_NUMBER")
    assert named("aiokafka", {}, run, "OutOfOrderSequenceNumber") == ["aiokafka-sequence-gap"]


@pytest.mark.parametrize(
    ("first_line", "classes"),
    [
        ("Exception in thread Thread-1 (work):", {"Oops"}),
        ("ERROR:asyncio:Task exception was never retrieved\nfuture: <Task finished>", {"Oops"}),
        ('Exception in thread "main" java.lang.Error: no', {"Error"}),
        ("ERROR:root:it was caught", set()),
    ],
)
def test_only_an_uncaught_exception_counts(first_line: str, classes: set[str]) -> None:
    uncaught = Uncaught()
    uncaught.read(f'{first_line}\nTraceback (most recent call last):\n  File "a.py", line 1\n    work\napp.Oops: no\n')
    assert uncaught.classes == classes


def test_an_implicit_acknowledgement_needs_a_failed_first_batch() -> None:
    first, later = (Run().produce("a", FAIL, producer=[7, 0, one], error="NOT_ENOUGH_REPLICAS") for one in (0, 1))
    assert [named("rdkafka", {}, run) for run in (first, later)] == [["librdkafka-implicit-ack"], []]


@pytest.mark.soak
def test_aiokafka_is_named_and_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    pytest.importorskip("aiokafka")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    Path("app.py").write_text(CONSUMER)
    isolation = {"kind": "isolate", "at_point": {"point": "application:assigned"}, "target": "here", "duration": "5s"}
    Path("faults.json").write_text(json.dumps([isolation]))
    fencepost, program = in_process(monkeypatch, capfd), ("--", sys.executable, "app.py")
    options = [
        "exec",
        "--virtual-time",
        "--no-shrink",
        "--topic",
        "orders:3",
        "--feed",
        "orders:2/s",
        "--recover-within",
        "20s",
        "--schedule",
        "faults.json",
    ]
    try:
        code, out, _ = fencepost(*options, *program)
        assert (code, "known bug of aiokafka" in " ".join(out.split())) == (1, True), out
        code, out, _ = fencepost(*options, "--schedule", "zombie", "--accept", "aiokafka-list-offsets", *program)
        assert (code, "accepted file-faults" in " ".join(out.split())) == (0, True), out
    finally:
        close_fork_servers()
