"""`fencepost client` with real processes."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.locations import ROOT
from suite.prerequisites import require_program

from fencepost.checkers.kafka.client_library.rules import GUARANTEES, DriverRole
from fencepost.checkers.kafka.run.requested_faults import NO_FAULT_INJECTED
from fencepost.harness.cli.commands.application.client import LIBRARIES
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.tools.applications.client import conductor, perform
from fencepost.harness.tools.applications.client.driver import describe, shipped_driver
from fencepost.harness.tools.applications.client.jobs import describing_job
from fencepost.harness.tools.applications.deployment import building
from fencepost.harness.tools.applications.deployment.planned_faults import planned_faults
from fencepost.harness.tools.applications.results import load
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.running.series import NO_FAULTS
from fencepost.harness.tools.applications.running.skipped_waits import why_not_skipped, with_skipped_waits

pytest.importorskip("aiokafka")

STARTS = """echo '{"name": "startup_complete", "library": "fake", "version": "1"}'; """
ONLY_DESCRIBES = STARTS + 'case $FENCEPOST_JOB in *\\"describe\\"*) exit;; esac; '
EXAMPLES = ROOT / "examples" / "drivers"
BUILDS = re.findall(r"\| `(.+)` \| `(.+)` \|", (EXAMPLES / "README.md").read_text())


@pytest.fixture(autouse=True)
def any_load(monkeypatch: pytest.MonkeyPatch) -> None:
    """A busy test machine must not decide the verdicts."""
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


def results_without_sweep(data: dict) -> set[str]:
    return {row["result"] for row in data["guarantees"] if not row["rule"].endswith(("Retries", "Closes", "Kept"))}


def plan_of(words: list[str], skips_waits: bool = True, **cluster: object):
    plan = perform.ClientPlan(
        building.describe({"command": words, **perform.CLUSTER, **cluster}),
        perform.perform,
        library=describe(words, {}),
    )
    if skips_waits and why_not_skipped(plan.deployment) is None:
        plan = with_skipped_waits(plan)
    return plan


def result_of(library: str, *faults: object, seed: int = 2, skips_waits: bool = True, **cluster: object):
    plan = plan_of(shipped_driver(library, None), skips_waits, **cluster)
    result = plan.run(RunCase("test", seed, planned_faults(faults)), NO_PROGRESS)
    plan.store(result, "test")
    return result


@pytest.mark.parametrize(
    ("script", "words"),
    [
        ("true", "has ended without printing startup_complete"),
        ("sleep 60", "has run for 3 s without printing startup_complete"),
        ("echo wrong hunter2 >&2; exit 3", "startup_complete: wrong ***"),
        ("yes", "the line 'y' is not a JSON object"),
        (STARTS.replace('"1"', '"1", "unsupported": ["producer", "consumer"]'), "nothing to test"),
        (ONLY_DESCRIBES + "exit 0", "exited with code 0"),
        (ONLY_DESCRIBES + "echo wrong hunter2 >&2; exit 3", "exited with code 3"),
        (ONLY_DESCRIBES + "kill -SEGV $$", "was ended by signal 11"),
        (ONLY_DESCRIBES + "yes", "broke the protocol"),
        (ONLY_DESCRIBES + "sleep 60", "did not work as a producer"),
    ],
)
def test_a_driver_that_does_not_work_gives_unknown(fencepost: Command, script: str, words: str) -> None:
    options = ("--timeout", "3s", "--recover-within", "1s", "--client-property", "sasl.password=hunter2")
    clock = "--skip-waits" if "sleep" in script else "--no-skip-waits"
    code, out, _ = fencepost("client", "--json", clock, "--junit", "junit.xml", *options, "--", "sh", "-c", script)
    data = json.loads(out)
    assert (code, data["verdict"], data["violations"]) == (2, "unknown", [])
    assert any(words in gap["message"] for gap in data["gaps"]), data["gaps"]
    assert len(data["guarantees"]) == len(GUARANTEES)
    assert results_without_sweep(data) == {"not-checked"}
    assert not [path for path in Path().rglob("*.*") if b"hunter2" in path.read_bytes()]


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["aio-kafka"], "did you mean aiokafka"),
        (["aiokafka", "0.12"], "give one library"),
        (["aiokafka", "--python", "nowhere"], "nowhere: there is no such executable program"),
        (["--python", "python", "--", "true"], "--python: use it with"),
        (["aiokafka", "--client-property", "linger.ms"], "write NAME=VALUE"),
        (["aiokafka", "--topic", "orders"], "--topic"),
    ],
)
def test_wrong_arguments_get_one_line(fencepost: Command, arguments: list[str], words: str) -> None:
    code, _, err = fencepost("client", *arguments)
    assert (code, len(err.splitlines())) == (254, 1)
    assert words in err


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_shipped_driver_needs_no_fencepost_and_refuses_an_unknown_property(library: str) -> None:
    _, script, _ = shipped_driver(library, None)
    program = f"import runpy, sys; sys.modules['fencepost'] = None; runpy.run_path({script!r}, run_name='__main__')"
    job = json.dumps(describing_job({"linger.ms": "7", "no.such.thing": "1"}))
    environment = {**os.environ, "FENCEPOST_JOB": job, "KAFKA_BOOTSTRAP_SERVERS": ""}
    done = subprocess.run([sys.executable, "-c", program, library], env=environment, capture_output=True, text=True)
    assert (done.returncode, done.stdout) == (1, "")
    assert "no.such.thing" in done.stderr
    assert "Traceback" not in done.stderr


def test_a_run_checks_every_guarantee_and_its_history_gives_the_same_verdict(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(conductor, "_LEAST_WORK_US", 2_000_000)
    reset = {"kind": "reset", "at_point": {"point": "application:acknowledged:produced"}, "target": "here"}
    result = result_of("aiokafka", reset | {"others": "clients"})
    assert result.verdict == "valid", result.words()
    assert results_without_sweep(result.data) == {"held"}
    assert "producer 7 of 9 guarantees held" in " ".join(result.words().split())
    assert [fencepost(command, result.data["run_directory"])[0] for command in ("check", "replay")] == [0, 0]


@pytest.mark.soak
def test_without_another_fault_the_library_recovers_from_the_broker_that_stayed_down() -> None:
    result = result_of("confluent-kafka", skips_waits=False)
    assert result.verdict == "valid", result.words()
    assert results_without_sweep(result.data) == {"held"}


@pytest.mark.soak
def test_a_run_without_any_fault_has_the_gap_by_which_a_campaign_leaves_it_out() -> None:
    never = {"kind": "kill", "at_point": {"point": "application:producing", "count": 10**6}, "target": "here"}
    result = result_of("confluent-kafka", never | {"duration": "1s", "draws": 1}, brokers=1)
    assert list(result.run.gaps) == [NO_FAULT_INJECTED], result.words()


@pytest.mark.soak
def test_the_hang_of_kafka_python_is_shown_with_its_requests(fencepost: Command) -> None:
    if pytest.importorskip("kafka").__version__ != "3.0.13":
        pytest.skip("the hang is that of kafka-python 3.0.13")
    at = {"point": "application:ended-transaction", "count": 3, "delay": "20ms"}
    result = result_of("kafka-python", {"kind": "kill", "at_point": at, "target": "here", "duration": "2s"})
    (violation,) = result.data["violations"]
    assert violation["rule"] == "PipelineRecovers"
    assert "FindCoordinator" in [one["api"] for one in violation["requests"]]
    assert len(violation["steps"]) <= 15
    assert fencepost("check", result.data["run_directory"])[0] == 1


@pytest.mark.conformance
@pytest.mark.parametrize("row", BUILDS)
def test_an_example_driver_builds_as_its_page_says(
    row: tuple[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    build, command = row
    require_program(build.split()[0])
    monkeypatch.chdir(shutil.copytree(EXAMPLES, tmp_path / "drivers"))
    subprocess.run(build, shell=True, check=True)
    assert describe(shlex.split(command)[3:], {}).version[0].isdigit()


def assert_renews_its_tokens(words: list[str]) -> None:
    plan = plan_of(words, oauth=True, token_lifetime="8s")
    result = replace(plan, roles=[DriverRole.PRODUCER]).run(RunCase(NO_FAULTS, 1), NO_PROGRESS)
    assert result.verdict == "valid", result.words()
    expiries_us = [event.time_us + event.left_us for event in result.events if event.f == "app-login"]
    assert max(expiries_us) - min(expiries_us) > 4_000_000


@pytest.mark.soak
@pytest.mark.parametrize("library", LIBRARIES)
def test_a_shipped_driver_logs_in_with_oauth(library: str) -> None:
    assert_renews_its_tokens(shipped_driver(library, None))


@pytest.mark.conformance
@pytest.mark.needs("java", "maven")
def test_the_java_driver_logs_in_with_oauth(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    build, command = next(row for row in BUILDS if row[0].startswith("mvn"))
    monkeypatch.chdir(shutil.copytree(EXAMPLES, tmp_path / "drivers"))
    subprocess.run(build, shell=True, check=True)
    assert_renews_its_tokens(shlex.split(command)[3:])
