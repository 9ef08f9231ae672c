"""The sweep of `fencepost client`, with aiokafka in virtual time."""

import json
import shutil
import sys
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from programs.sweep_cases import assert_can_be_shrunk
from suite.command_line import Command, in_process

from fencepost.checkers.kafka.client_library.rules import Usage
from fencepost.harness.cli.commands.application import client
from fencepost.harness.tools.applications.client import driver
from fencepost.harness.tools.applications.client.jobs import jobs_of
from fencepost.harness.tools.applications.client.protocol import Library
from fencepost.harness.tools.applications.client.target import RoleTarget
from fencepost.harness.tools.applications.sweep.cases import SweepCase

pytest.importorskip("aiokafka")

#: A driver whose library takes one retriable error for fatal.
IMPATIENT = f"""
import aiokafka.errors, runpy
aiokafka.errors.NotEnoughReplicasError.retriable = False
runpy.run_path({driver.shipped_driver("aiokafka", None)[1]!r}, run_name="__main__")
"""
PRODUCER = ("client", "--virtual-time", "--role", "producer", "--jobs", 1, "--budget", 0)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


def test_a_library_that_gives_up_fails_only_that_case(fencepost: Command) -> None:
    Path("impatient.py").write_text(IMPATIENT)
    code, out, _ = fencepost(
        *PRODUCER,
        "--case",
        "producer/Produce/NOT_ENOUGH_REPLICAS",
        "--case",
        "*_APPEND:applied",
        "--",
        sys.executable,
        "impatient.py",
        "aiokafka",
    )
    assert (code, "2 cases: 1 failed, 1 passed" in out) == (1, True), out
    assert "ProducerRetries in 1: --case producer/Produce/NOT_ENOUGH_REPLICAS\n" in out
    (stored,) = Path("store").glob("*NOT_ENOUGH_REPLICAS-1")
    code, out, err = fencepost("replay", stored)
    assert (code, out.split()[:1]) == (0, ["identical"]), out + err


@pytest.mark.soak
@pytest.mark.parametrize(("options", "is_open"), [((), False), (("--sweep",), True)])
def test_a_time_limit_has_the_likeliest_case_and_a_random_run(
    fencepost: Command, options: tuple[str, ...], is_open: bool
) -> None:
    data = json.loads(fencepost(*PRODUCER, "aiokafka", "--json", *options, "--time-limit", "100ms")[1])
    states = {case["name"]: case["state"] for case in data["cases"]}
    assert states["producer/Produce/moved"] == "passed"
    assert states["producer/Produce/REQUEST_TIMED_OUT:applied"] == "not-run"
    assert data["runs"][-1]["schedule"] == "generated"
    assert any("cases were not run" in gap["message"] for gap in data["gaps"]) == is_open
    assert {row["reason"] for row in data["guarantees"] if row["role"] != "producer"} == {"role not chosen"}


@pytest.mark.soak
def test_a_case_that_is_misspelt_or_not_reached_does_not_pass(fencepost: Command) -> None:
    code, _, err = fencepost(*PRODUCER, "aiokafka", "--case", "Prodcue")
    assert (code, "did you mean Produce" in err) == (254, True)
    unsent = "consumer/OffsetForLeaderEpoch/NOT_LEADER_OR_FOLLOWER"
    code, out, _ = fencepost("client", "aiokafka", "--virtual-time", "--role", "consumer", "--case", unsent)
    assert (code, "did not take the step" in out) == (2, True), out


def test_a_sweep_polls_only_in_the_ways_that_its_driver_lists(fencepost: Command) -> None:
    shipped = Path(driver.shipped_driver("aiokafka", None)[1])
    shutil.copytree(shipped.parent, "drivers")
    job = Path("drivers/job.py")
    job.write_text(job.read_text().replace('["one-by-one", "no-wait", "resuming"]', '["resuming"]'))
    options = ("--virtual-time", "--role", "consumer", "--jobs", 1, "--json", "--case", "instance:*")
    data = json.loads(fencepost("client", *options, "--", sys.executable, "drivers/run.py", "aiokafka")[1])
    assert {case["name"]: case["state"] for case in data["cases"]} == {
        "consumer/instance:resuming/paused-long": "passed"
    }


@pytest.fixture
def old_library(monkeypatch: pytest.MonkeyPatch) -> None:
    """Nothing is run. The exit code is 1 if there would be a sweep."""
    monkeypatch.setattr(driver, "describe", lambda *_: Library("old", "1.9.0", ("transactions",), "1.10"))
    monkeypatch.setattr(client, "run_plan", lambda _, options, extras: int(isinstance(extras.subject, partial)))


@pytest.mark.usefixtures("old_library")
@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("", 1),
        ("--sweep --runs 2", 1),
        ("--case Fetch", 1),
        ("--time-limit 1m", 1),
        ("--no-sweep --time-limit 1m", 0),
        ("--no-sweep", 0),
        ("--runs 2", 0),
        ("--schedule lost-ack", 0),
        ("--sweep --schedule lost-ack", 254),
        ("--case Fetch --runs 2", 254),
        ("--real-kafka", 0),
        ("--real-kafka --sweep", 254),
        ("--role pipeline", 254),
    ],
)
def test_which_commands_sweep(fencepost: Command, options: str, code: int) -> None:
    assert fencepost("client", "aiokafka", *options.split())[0] == code


@pytest.mark.usefixtures("old_library")
def test_a_version_that_the_driver_does_not_support_is_named(fencepost: Command) -> None:
    assert "supports 1.10 and later" in fencepost("client", "aiokafka")[2]
    assert not any(Library("a", one, (), "2.0.0").is_too_old for one in ("2.0", "10.1.0 (lib 1.0)", "unknown"))


@pytest.mark.parametrize("mode", ["kraft", pytest.param("zk", marks=pytest.mark.soak)])
def test_a_case_starts_in_the_middle_of_a_log_and_lists_its_fatal_error(fencepost: Command, mode: str) -> None:
    options = ("--virtual-time", "--role", "pipeline", "--jobs", 1, "--keep", "all", "--mode", mode)
    code, out, _ = fencepost("client", "aiokafka", *options, "--case", "EndTxn/unlisted")
    assert (code, "fatal pipeline: " in " ".join(out.split())) == (0, True), out
    (history,) = Path("store").glob("*unlisted*/history.jsonl")
    events = [one for one in map(json.loads, history.read_text().splitlines()) if one.get("key") == "input-0"]
    assert len({one["node"] for one in events if one["f"] == "leader-start"}) == 3
    assert next(one["value"]["offset"] for one in events if one["f"] == "app-fetch") == 3


@pytest.mark.soak
def test_slow_errors_stale_metadata_expiry_and_a_close_in_mid_request_are_reached(fencepost: Command) -> None:
    cases = "producer/Produce/*:slow", "producer/Produce/stale", "consumer/log/expired", "consumer/Fetch:closing/late"
    options = [word for case in cases for word in ("--case", case)]
    data = json.loads(fencepost("client", "aiokafka", "--virtual-time", "--json", *options)[1])
    assert (data["verdict"], [case["state"] for case in data["cases"]]) == ("valid", ["passed"] * 6)


@pytest.mark.soak
def test_every_case_can_be_shrunk(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    cases = []

    def recorded(*arguments: Any) -> SweepCase:
        cases.append(make_case(*arguments))
        return cases[-1]

    make_case = RoleTarget.case
    monkeypatch.setattr(RoleTarget, "case", recorded)
    name = "consumer/brokers:closing/down-long"
    code, out, err = fencepost("client", "aiokafka", "--virtual-time", "--jobs", 1, "--case", name, "--json")
    assert (code, json.loads(out)["shrunk"]["ConsumerRecovers"]["finished"]) == (1, True), err
    assert {case.row.service for case in cases} == {"producer", "consumer", "pipeline"}
    for case in cases:
        assert_can_be_shrunk(case)


@pytest.mark.soak
def test_other_calls_are_made_and_the_rest_is_listed(fencepost: Command) -> None:
    options = ("--virtual-time", "--role", "consumer", "--verbose", "--case", "consumer/calls:together/elected")
    code, out, _ = fencepost("client", "aiokafka", *options)
    uncalled = out.partition("AIOKafkaConsumer:")[2].partition("AIOKafkaProducer:")[0]
    assert (code, "seek_to_end" in uncalled, "getone" in uncalled) == (0, True, False), out


def test_a_producer_is_closed_only_if_its_driver_lists_that(fencepost: Command) -> None:
    case = ("--case", "producer/connections:closing/throttled")
    assert fencepost(*PRODUCER, "aiokafka", *case)[0] == 0
    shutil.copytree(Path(driver.shipped_driver("aiokafka", None)[1]).parent, "drivers")
    source = Path("drivers/for_aiokafka.py")
    source.write_text(source.read_text().replace(" calls=[", " ignored=["))
    code, _, err = fencepost(*PRODUCER, *case, "--", sys.executable, "drivers/run.py", "aiokafka")
    assert (code, "--case" in err) == (254, True)


@pytest.mark.parametrize("calls", [(), (Usage.RECORD_COUNTS,)])
def test_only_a_driver_that_lists_record_counts_gets_them(calls: tuple[Usage, ...]) -> None:
    texts = [json.dumps(job) for seed in range(100) for job in jobs_of(seed, (), {}, calls=calls)]
    assert any('"count"' in text for text in texts) == bool(calls)
    assert max(map(len, texts)) < 128 << 10  # the limit of a variable on Linux
