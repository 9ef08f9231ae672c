"""A valid result leads with its guarantees, and a failure is told once."""

import re
import sys

import pytest
from suite.command_line import in_process

ONE_SEED = ("--runs", 1, "--jobs", 1, "--duration", "2s", "--branches", 1)
PRODUCER = """\
import asyncio, os, sys
from aiokafka import AIOKafkaProducer

async def main():
    servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
    async with AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=sys.argv[1] != "plain") as producer:
        for number in range(8):
            await producer.send_and_wait("orders", b"%d" % number)
            await asyncio.sleep(1)
    if sys.argv[1] == "crash":
        raise KeyError("no such customer")

asyncio.run(main())
"""


@pytest.fixture
def lines(monkeypatch, capsys, tmp_path):
    """Runs a command, checks its exit code, and gives its output without line breaks."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    (tmp_path / "app.py").write_text(PRODUCER)
    fencepost = in_process(monkeypatch, capsys)

    def call(code, *arguments):
        found, out, err = fencepost(*arguments)
        assert found == code, out + err
        return " ".join(out.split())

    return call


def virtual(how, *options):
    pytest.importorskip("aiokafka")
    return ("exec", "--virtual-time", "--topic", "orders", *options, "--", sys.executable, "app.py", how)


def test_a_valid_run_says_what_was_checked_and_what_was_not(lines):
    run = ("run", "--workload", "transactions", "--duration", "2s", "--topic-config", "preallocate=true")
    out = lines(0, *run)
    assert re.match(r"VALID: 1 run with \d+ faults single controller held through \d+ failovers? epoch fencing", out)
    assert re.search(r"acknowledged records .*[1-9]\d* records.* transactions held for [1-9]\d* committed", out)
    assert re.search(r"left out \(not modelled\): preallocate ", out)
    lines(0, "replay")


@pytest.mark.soak
def test_generated_settings_and_skipped_faults_need_verbose(lines):
    run = ("run", "--seed", 7, "--duration", "2s")
    short, whole = lines(0, *run), lines(0, *run, "--verbose")
    for words in ("chosen by the seed", " digest "):
        assert (words in short, words in whole) == (False, True)
    assert "skipped" not in short


def test_a_valid_campaign(lines):
    short, whole = (lines(0, "campaign", "--mode", "zk", *ONE_SEED, *more) for more in ((), ("--verbose",)))
    assert re.search(r"acknowledged records \D*[1-9].* engine the model of Kafka 3.9.* details store/", short)
    for words in (" comparisons", " read back", " untested ", " replicated logs "):
        assert (words in short, words in whole) == (False, True)


@pytest.mark.soak
def test_a_campaign_tells_its_failure_once_and_shrunk(lines):
    bug = ("--schedule", "zombie-controller", "--bug", "ZOMBIE-CTRL")
    out = lines(1, "campaign", *bug, "--runs", 1, "--branches", 0, "--jobs", 1, "--budget", "0s")
    assert (out.count("It must refuse this request"), out.count("INVALID"), out.count(" replay fencepost")) == (1, 1, 1)
    assert re.search(r"because .* shrunk .* replay fencepost replay store/\S+-shrunk debug ", out)
    assert not re.search(r"\b(\d+) (?:faults?|operations?|nodes?) to \1\b", out)
    assert "EpochFencing" in lines(1, "check")


def test_a_valid_application(lines):
    out = lines(0, *virtual("idempotent", "--schedule", "lost-ack"))
    assert "acknowledged writes 8 written, 8 read back" in out
    assert "8 written, 8 read back" in lines(0, "replay")


def test_a_program_that_cannot_start_gets_no_advice_about_its_work(lines):
    out = lines(2, "exec", "--pipeline", "orders:invoices", "--schedule", "lost-ack", "--", "sh", "-c", "exit 3")
    assert out.startswith("UNKNOWN unknown the command failed: instance 0 exited with code 3 the application had never")
    assert not re.search("must|scenario|--schedule|not tested", out)


def test_a_traceback_in_a_campaign_keeps_its_lines(lines):
    out = lines(2, *virtual("crash", "--runs", 1))
    assert re.search(r"app.py\", line 11, in main raise KeyError\(\"no such customer\"\) KeyError: 'no such", out)
    assert out.count("output") == 1


@pytest.mark.soak
@pytest.mark.explains
@pytest.mark.parametrize("bug", ["KAFKA-1211", "KAFKA-13127", "KAFKA-16147", "KIP-380-A"])
def test_known_bugs(lines, bug):
    assert " because " in lines(1, "bugs", "replay", bug)
    assert len(lines(1, "check")) < len(lines(1, "check", "--verbose"))
    assert lines(0, "shrink", "--budget", "1s", "--jobs", 1).startswith("INVALID")


@pytest.mark.soak
def test_a_hunt_prints_where_its_failure_is(lines):
    assert re.search(
        r"report store/\S+/report.html", lines(0, "bugs", "hunt", "UNCLEAN-DEFAULT", "--jobs", 1, "--time-limit", "30s")
    )


@pytest.mark.soak
def test_several_runs_of_an_application(lines):
    assert "16 written, 16 read back" in lines(0, *virtual("idempotent", "--runs", 2, "--jobs", 1))
    assert "scenarios passed" in lines(0, *virtual("idempotent", "--schedule", "all", "--allow", "duplicates"))


@pytest.mark.soak
def test_a_client_library(lines):
    pytest.importorskip("aiokafka")
    assert "guarantees held" in lines(0, "client", "aiokafka", "--virtual-time", "--schedule", "leader-crash")
