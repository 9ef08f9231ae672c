"""Whole runs of small services: dead letters, errors at a start, leases, and what only the probe sees."""

import json
import sys
import tomllib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process

from fencepost.harness.tools.applications.sweep import quick
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers

pytest.importorskip("aiokafka")
pytest.importorskip("confluent_kafka")
pytestmark = pytest.mark.soak

Execute = Callable[..., dict[str, Any]]
CLUSTER = "--controllers 1 --topic in --topic out --topic dead --allow duplicates"
FED = "--feed in:10/s --pipeline in:out --duration 5s"
HEAD = """
import asyncio, json, os, pathlib, sys, threading, time
SERVERS, IS_CARELESS = os.environ["KAFKA_BOOTSTRAP_SERVERS"], "careless" in sys.argv
"""


@pytest.fixture
def execute(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Iterator[Execute]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    fencepost = in_process(monkeypatch, capfd)

    def run(program: str, switch: str, options: str, *more: str, brokers: int = 1) -> dict[str, Any]:
        Path("app.py").write_text(HEAD + program)
        options += f" --brokers {brokers}"
        _, out, err = fencepost(
            "exec", "--json", *f"{CLUSTER} {options}".split(), *more, "--", sys.executable, "app.py", switch
        )
        assert out, err
        return json.loads(out)

    yield run
    close_fork_servers()


DEAD_LETTERS = """
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
async def main():
    consumer = AIOKafkaConsumer("in", bootstrap_servers=SERVERS, group_id="g", enable_auto_commit=False,
                                auto_offset_reset="earliest")
    async with AIOKafkaProducer(bootstrap_servers=SERVERS, acks="all") as producer, consumer:
        async for record in consumer:
            topic = "out" if record.value.isascii() and record.value != b"{}" else "dead"
            sent = producer.send_and_wait(topic, record.value, record.key)
            await asyncio.gather(sent, return_exceptions=IS_CARELESS and topic == "dead")
            await consumer.commit()
asyncio.run(main())
"""


@pytest.mark.parametrize("pipeline", ["--pipeline in:out", ""])
@pytest.mark.parametrize(("switch", "verdict"), [("careless", "invalid"), ("careful", "valid")])
def test_the_write_of_a_dead_letter_is_failed(execute: Execute, pipeline: str, switch: str, verdict: str) -> None:
    case = "Produce:dead/final-once@input:in/unparsable"
    result = execute(
        DEAD_LETTERS, switch, f"--feed in:10/s --duration 3s {pipeline} --virtual-time --jobs 1 --case {case}"
    )
    assert result["verdict"] == verdict, result["gaps"]
    assert result["cases"][0]["state"] == "passed"


WITHOUT_GROUP = """
from confluent_kafka import Consumer, Producer, TopicPartition
consumer = Consumer({"bootstrap.servers": SERVERS, "group.id": "g", "enable.auto.commit": False})
def partitions():
    found = consumer.list_topics("in", 30).topics["in"].partitions.values()
    return [TopicPartition("in", partition.id, 0) for partition in found if partition.leader >= 0]
while not (known := partitions()) and not IS_CARELESS:
    time.sleep(1)
consumer.assign(known)
producer = Producer({"bootstrap.servers": SERVERS})
while True:
    if (record := consumer.poll(1)) is not None and not record.error():
        producer.produce("out", record.value(), record.key())
        producer.flush()
        partitions()
"""


@pytest.mark.parametrize(("switch", "rules"), [("careless", ["ConsumerProgress"]), ("careful", [])])
def test_a_lookup_is_also_failed_at_the_start(execute: Execute, switch: str, rules: list[str]) -> None:
    result = execute(WITHOUT_GROUP, switch, f"{FED} --skip-waits --jobs 1 --case Metadata/retriable-long@start")
    assert [cause["rule"] for cause in result["causes"]] == rules, result["gaps"]
    assert result["verdict"] != "unknown", result["gaps"]


RELAY = """
from aiokafka import AIOKafkaProducer
async def main():
    async with AIOKafkaProducer(bootstrap_servers=SERVERS, acks="all") as producer:
        await producer.send_and_wait("out", b"", b"2")
        await asyncio.sleep(10_000 if IS_CARELESS else 700)
        await producer.send_and_wait("out", b"", b"1")
        await asyncio.Event().wait()
asyncio.run(main())
"""


@pytest.mark.parametrize(
    ("switch", "limit", "verdict"),
    [("careful", "", "valid"), ("careless", "", "invalid"), ("careful", "12m", "valid"), ("careful", "1m", "invalid")],
)
def test_a_held_row_is_waited_for(execute: Execute, switch: str, limit: str, verdict: str) -> None:
    options = "--pipeline :out --until-caught-up --virtual-time" + (f" --recover-within {limit}" if limit else "")
    assert execute(RELAY, switch, options, "--input-ids", "seq 2")["verdict"] == verdict


IN_THREAD = """
from confluent_kafka import Consumer, Producer, TopicPartition
consumer = Consumer({"bootstrap.servers": SERVERS, "group.id": "g", "enable.auto.commit": False})
producer = Producer({"bootstrap.servers": SERVERS})
def work():
    consumer.subscribe(["in"])
    while True:
        if (record := consumer.poll(1)) is not None:
            if "ends" in sys.argv and record.offset() == 3:
                time.sleep(0.1)
                return consumer.seek(TopicPartition("in", 0, 3))
            producer.produce("out", record.value(), record.key())
            if not IS_CARELESS and record.offset() == 45:
                producer.flush()
            consumer.commit(record)
threading.Thread(target=work).start()
time.sleep(10_000)
"""


def test_a_story_has_a_seek_and_the_end_of_a_thread(execute: Execute) -> None:
    (violation,) = execute(IN_THREAD, "ends", f"{FED} --skip-waits --recover-within 10s")["violations"]
    assert [step["kind"] for step in violation["story"] if step["kind"] != "fetch"] == ["seek", "thread-end", "other"]


@pytest.mark.parametrize("switch", ["careless", "careful"])
def test_a_producer_that_is_never_polled_is_named(execute: Execute, switch: str) -> None:
    notes = execute(IN_THREAD, switch, f"{FED} --skip-waits")["application"]["notes"]
    assert any("its queue only grows" in note for note in notes) == (switch == "careless")


@pytest.mark.parametrize(
    ("value", "options", "repeats"),
    [
        ("record.value", "", True),
        ("b'done'", "", False),
        ("record.value", "--topic-config cleanup.policy=compact", False),
    ],
)
def test_init_repeats_keys_that_are_not_needed_as_ids(
    execute: Execute, value: str, options: str, repeats: bool
) -> None:
    execute(DEAD_LETTERS.replace("topic, record.value", f"topic, {value}"), "careful", f"--init --skip-waits {options}")
    feed = tomllib.loads(Path("fencepost.toml").read_text())["feed"]["in"]
    assert (feed.get("key") == "${id % 8}") == repeats


UNDECLARED_OUTBOX = """
import sqlite3
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
sql = sqlite3.connect(os.environ["FENCEPOST_RUN_DIR"] + "/shop.db", isolation_level=None).execute
sql("PRAGMA synchronous = OFF")
sql("CREATE TABLE IF NOT EXISTS outbox (id TEXT PRIMARY KEY, due)")
async def main():
    consumer = AIOKafkaConsumer("in", bootstrap_servers=SERVERS, group_id="g", enable_auto_commit=False,
                                auto_offset_reset="earliest")
    async with AIOKafkaProducer(bootstrap_servers=SERVERS, acks="all") as producer, consumer:
        while True:
            for records in (await consumer.getmany(timeout_ms=5000)).values():
                for record in records:
                    if b'"id"' in record.value:
                        sql("INSERT OR IGNORE INTO outbox VALUES (?, 0)", [record.key.decode()])
                await consumer.commit()
            for (row,) in sql("SELECT id FROM outbox WHERE due < ?", [time.time()]).fetchall():
                sql("UPDATE outbox SET due = ? WHERE id = ?", [time.time() + 300, row])
                if IS_CARELESS:
                    sql("DELETE FROM outbox WHERE id = ?", [row])
                await producer.send_and_wait("out", row.encode(), row.encode())
                sql("DELETE FROM outbox WHERE id = ?", [row])
asyncio.run(main())
"""


@pytest.mark.parametrize(("switch", "verdict"), [("careless", "invalid"), ("careful", "valid")])
def test_an_outbox_that_nobody_has_declared_holds_its_rows_too(execute: Execute, switch: str, verdict: str) -> None:
    result = execute(
        UNDECLARED_OUTBOX, switch, "--feed in:10/s --duration 3s --virtual-time --jobs 1 --case Produce/kill-before"
    )
    assert result["verdict"] == verdict, (result["gaps"], [case["reason"] for case in result.get("cases", ())])


def test_the_time_limit_ends_a_program_that_spins(execute: Execute) -> None:
    program = DEAD_LETTERS.replace("topic = ", "while record.key is None: pass\n            topic = ")
    result = execute(program, "careful", f"{FED} --skip-waits --case no-key --time-limit 25s")
    stored = json.loads(Path(result["cases"][0]["run_directory"], "results.json").read_text())
    line = (HEAD + program).partition("while record.key")[0].count("\n") + 1
    assert (result["verdict"], f"app.py:{line}" in str(stored["application"]["waits"])) == ("unknown", True)


def test_a_risky_setting_is_tested_first(execute: Execute) -> None:
    options = f"{FED} --skip-waits --quick --until-failure"
    result = execute(DEAD_LETTERS.replace('acks="all"', "acks=1"), "careful", options, "--jobs", "1", brokers=3)
    ran = [(case["name"], case["state"]) for case in result["cases"] if case["state"] != "not-run"]
    assert ran == [("scenario/unreplicated-tail", "failed")]


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_only_one_kill_of_quick_waits_for_the_session(
    execute: Execute, protocol: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(quick, "is_quick", lambda case: case.matches("OffsetCommit/kill-*"))
    program = IN_THREAD.replace(" and record.offset() == 45", "").replace(
        '"g",', f'"g", "group.protocol": "{protocol}",'
    )
    result = execute(program, "careful", f"{FED} --quick")
    assert result["verdict"] == "valid", result["gaps"]
    assert [case["skip_waits"]["clock_us"] > 45_000_000 for case in result["cases"]] == [True, False]
