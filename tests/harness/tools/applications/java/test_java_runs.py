"""The Java examples beside whole Kafka, from the command line. They share one JVM, except for the replay."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from programs.java_debugger import debugged
from suite.command_line import Command, in_process
from suite.locations import ROOT

from fencepost.harness.engines.kafka import jvms
from fencepost.harness.engines.kafka.jvm.virtual_jvm import VirtualJvm
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.java.jdk import find_jdk
from fencepost.harness.java.programs import compile_java
from fencepost.harness.spec.whole_kafka import DEFAULT_RELEASES

pytestmark = pytest.mark.needs("java", "maven")
SMALL = ("--brokers", "1", "--controllers", "1", "--topic", "orders", "--topic", "invoices", "--jobs", "1")
PIPELINE = ("--feed", "orders:5/s", "--duration", "3s", "--pipeline", "orders:invoices")

Exec = Callable[..., tuple[int, dict[str, Any]]]


@pytest.fixture(scope="module")
def class_path(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    classes, jars = tmp_path_factory.mktemp("classes"), kafka_artifacts(DEFAULT_RELEASES["kraft"])
    clients = ":".join(str(jar) for name in ("kafka-clients", "slf4j-api") for jar in jars.glob(f"{name}-*.jar"))
    sources = [*(ROOT / "examples/java_pipeline").rglob("*.java"), *Path(__file__).parent.glob("*.java")]
    compile_java(sources, clients, classes, "the examples do not compile", javac=find_jdk().javac)
    yield f"{classes}:{clients}"
    jvms.close_kept_jvm()


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.fixture
def run(fencepost: Command, class_path: str) -> Exec:
    def run(main: str, *options: str, brokers: str = "{bootstrap}") -> tuple[int, dict[str, Any]]:
        java = "java", "-cp", class_path, main, brokers
        code, out, err = fencepost("exec", "--virtual-time", "--json", *SMALL, *PIPELINE, *options, "--", *java)
        assert out, err
        return code, json.loads(out)

    return run


def test_the_careful_example_survives_a_crash(run: Exec) -> None:
    code, result = run(
        "example.Careful", "--schedule", "crash-after-commit", "--verify", "true", brokers="localhost:9092"
    )
    assert (code, result["violations"], result["gaps"]) == (0, [], [])
    about = result["application"]
    assert (about["real_kafka"], about["restarts"], about["fetched"]) == (DEFAULT_RELEASES["kraft"], 1, 15)


def test_a_campaign_with_one_job_uses_the_jvm_of_its_run_without_faults(
    run: Exec, monkeypatch: pytest.MonkeyPatch
) -> None:
    users: list[VirtualJvm] = []
    begin = VirtualJvm.begin
    monkeypatch.setattr(VirtualJvm, "begin", lambda jvm, *arguments: (users.append(jvm), begin(jvm, *arguments)))
    code, _ = run("example.Careful", "--runs", "1", "--faults", "reset")
    assert (code, len(users), len(set(users))) == (0, 2, 1)


@pytest.mark.parametrize(("target", "is_refused"), [("client", True), ("client 0", True), ("broker 1", False)])
def test_only_a_power_loss_of_the_program_is_refused(
    fencepost: Command, class_path: str, tmp_path: Path, target: str, is_refused: bool
) -> None:
    fault = {"kind": "power-loss", "at": "2s", "duration": "1s", "target": target}
    (tmp_path / "faults.json").write_text(json.dumps({"faults": [fault]}))
    java = "java", "-cp", class_path, "Idle"
    _, out, err = fencepost("exec", "--virtual-time", *SMALL, "--schedule=faults.json", "--timeout=3s", "--", *java)
    assert ("its host cannot lose power" in err, not out) == (is_refused, is_refused)


def test_a_program_that_never_connects_is_unknown(run: Exec) -> None:
    code, result = run("Idle", "--timeout", "3s")
    assert (code, result["verdict"], result["application"]["requests_used"]) == (2, "unknown", [])


def test_a_program_that_never_processes_a_record_is_unknown(run: Exec) -> None:
    code, result = run("Stuck", "--recover-within", "5s")
    assert (code, result["verdict"], result["application"]["fetched"]) == (2, "unknown", 0)
    assert "join_group" in result["application"]["requests_used"]


def test_a_rule_that_kafka_breaks_is_unknown_for_the_program(run: Exec, tmp_path: Path) -> None:
    """The faults are those of the flaw LATE-HEARTBEAT: a delayed heartbeat unfences a broker that has shut down."""
    hold = {"kind": "hold", "at": "1s", "duration": "2500ms", "others": "controllers", "direction": "out"}
    faults = [fault | {"target": "node 1"} for fault in (hold, {"kind": "shutdown", "at": "2200ms", "duration": "2s"})]
    (tmp_path / "faults.json").write_text(json.dumps({"faults": faults}))
    code, result = run("example.Careful", "--schedule", "faults.json")
    assert (code, result["verdict"], result["violations"]) == (2, "unknown", [])
    assert "itself broke NoFencedBrokerInIsr" in str(result["gaps"])


def test_a_connection_to_another_server_ends_the_run(run: Exec) -> None:
    code, result = run("example.Careful", brokers="database.invalid:5432")
    assert (code, result["verdict"]) == (2, "unknown")
    assert "connect to database.invalid:5432, which is not a broker" in result["application"]["unsupported"]
    assert "--skip-waits" in result["application"]["unsupported"]


@pytest.mark.parametrize(
    ("option", "words"), [(("--faults", "fail", "--runs", "1"), "the fault fail"), (("--sweep",), "--sweep")]
)
def test_what_needs_the_model_is_refused(fencepost: Command, option: tuple[str, ...], words: str) -> None:
    _, out, err = fencepost("exec", "--virtual-time", *option, "--", "java", "App")
    assert not out
    assert words in err
    assert "needs the simulated cluster" in err


def test_the_careless_example_loses_orders_and_does_so_again_in_a_fresh_jvm(run: Exec, fencepost: Command) -> None:
    code, result = run("example.Careless", "--schedule", "crash-after-commit", "--no-shrink")
    assert (code, {violation["rule"] for violation in result["violations"]}) == (1, {"NoSkippedInput"})
    code, out, _ = fencepost("replay", "--json", "--log", "kafka.server=DEBUG", result["run_directory"])
    assert (code, json.loads(out)["identical"]) == (0, True)
    assert " DEBUG " in Path(result["run_directory"], "logs/replay/1.log").read_text()


@pytest.mark.conformance
def test_a_breakpoint_in_the_program_does_not_change_the_replay(run: Exec) -> None:
    _, result = run("example.Careless", "--schedule", "crash-after-commit", "--no-shrink")
    replay = debugged(
        "replay", "--json", result["run_directory"], breakpoint_="stop at example.Careless:24", resume="run"
    )
    assert (bool(replay.stopped), json.loads(replay.output)["identical"]) == (True, True)
