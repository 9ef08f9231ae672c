"""Whole runs of a service that holds unsent records, meets a record that is too large, or changes after a fault."""

import json
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process

from fencepost.harness.tools.applications.virtual.launch import close_fork_servers

pytest.importorskip("aiokafka")

Exec = Callable[..., dict[str, Any]]
soak = pytest.mark.soak
#: Its argument says what it does about a write.
SERVICE = """
import asyncio, json, os, sys, time
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError

habit, blocked_until = sys.argv[1], 0

async def write(producer, record):
    global blocked_until
    is_sold_out = habit == "sells-out" and json.loads(record.value)["id"] % 1000 > 20
    while time.time() > blocked_until and not is_sold_out:
        try:
            sent = await producer.send("out", record.value * 2, record.key)
            return habit == "hurries" or await sent
        except KafkaError:
            if habit.startswith("exits"):
                sys.exit(habit == "exits")
            blocked_until = time.time() + {"gives-up": 1e9, "rests": 15, "diverts": 0.2}.get(habit, 0)
            await asyncio.sleep(0.1)
    await producer.send_and_wait("dlq", b"", record.key)

async def main():
    servers = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    group = {"group_id": "g", "enable_auto_commit": False, "auto_offset_reset": "earliest"}
    async with AIOKafkaProducer(**servers) as producer, AIOKafkaConsumer("in", **servers, **group) as consumer:
        async for record in consumer:
            await write(producer, record)
            await consumer.commit()

asyncio.run(main())
"""
OPTIONS = """exec --json --virtual-time --brokers 1 --controllers 1 --topic in --topic out --topic dlq --feed in:5/s
--duration 8s --pipeline in:out --dead-letters dlq --allow duplicates --recover-within 20s"""


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Iterator[Exec]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    Path("service.py").write_text(SERVICE)
    fencepost = in_process(monkeypatch, capfd)

    def result(habit: str, *options: str) -> dict[str, Any]:
        _, out, err = fencepost(*OPTIONS.split(), *options, "--", sys.executable, "service.py", habit)
        assert out, err
        return json.loads(out)

    yield result
    close_fork_servers()


def broken(result: dict[str, Any]) -> str:
    rules = [one["rule"] for part in result.get("cases", [result]) for one in part["violations"]]
    return rules[0] if rules else result["verdict"]


@pytest.mark.parametrize(("habit", "expected"), [("hurries", "NoSkippedInput"), ("retries", "valid")])
def test_a_service_is_killed_with_an_unsent_record(run: Exec, habit: str, expected: str) -> None:
    assert broken(run(habit, "--schedule", "crash-before-send", "--no-shrink")) == expected


@pytest.mark.parametrize(
    ("case", "habit", "expected"),
    [
        ("too-large", "retries", "ConsumerProgress"),
        ("large", "exits", "valid"),
        pytest.param("too-large", "exits", "valid", marks=soak),
        pytest.param("too-large", "diverts", "valid", marks=soak),
        pytest.param("large", "retries", "ConsumerProgress", marks=soak),
        pytest.param("large", "diverts", "valid", marks=soak),
        pytest.param("large", "exits-silently", "ConsumerProgress", marks=soak),
    ],
)
def test_a_record_that_is_too_large_is_not_retried_for_ever(run: Exec, case: str, habit: str, expected: str) -> None:
    assert broken(run(habit, "--case", case, "--jobs", "1")) == expected


@pytest.mark.parametrize(
    ("habit", "expected"),
    [("gives-up", "SameOutcome"), pytest.param("rests", "valid", marks=soak), ("sells-out", "valid")],
)
def test_input_after_the_faults_fares_as_without_them(run: Exec, habit: str, expected: str) -> None:
    error = {"kind": "fail", "request": "Produce", "error": "TOPIC_AUTHORIZATION_FAILED", "times": 1, "duration": "9s"}
    Path("faults.json").write_text(json.dumps([error | {"at_point": {"point": "application:committed", "count": 8}}]))
    result = run(habit, "--schedule", "faults.json", "--no-shrink")
    diverted = [one["records"] for one in result["application"]["outcomes"] if one["outcome"] == "diverted"]
    assert (broken(result), diverted[0] > 10) == (expected, True)


def test_the_story_of_a_skipped_record_names_the_line_of_its_commit(run: Exec) -> None:
    result = run("hurries", "--schedule", "crash-before-send", "--no-shrink")
    story = result["violations"][0]["story"]
    kinds = [step["kind"] for step in story]
    assert kinds.index("fetch") < kinds.index("commit")
    line = SERVICE[: SERVICE.index("consumer.commit()")].count("\n") + 1
    assert story[kinds.index("commit")]["places"] == [f"service.py:{line}"]
    assert Path(result["run_directory"], "report.html").exists()
