"""`fencepost real kafka --bootstrap-server` against a fake: commands, signals, rights, and what is stored and left."""

import json
import os
import signal
import subprocess
import sys
import threading
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from kafka import codec
from kafka import errors as library
from real_servers.fake_kafka import ADDRESS, FOREIGN, FakeKafka
from suite.command_line import Command, in_process
from suite.soak_cases import soak_after

from fencepost.harness.engines.servers import execution
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.engines.servers.observation.cluster import goal_holds
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.tools.real_time.kafka.clients.admin import AdminOperations
from fencepost.harness.tools.real_time.kafka.existing import cleanup
from fencepost.harness.tools.real_time.kafka.existing.cluster import ExistingCluster, ExistingTarget
from fencepost.harness.tools.real_time.kafka.existing.commands import Commands
from fencepost.harness.tools.real_time.kafka.observation.polled_cluster import Operators
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig

_RUN = ("real", "kafka", "--bootstrap-server", ADDRESS, "--clients", "2", "--duration", "1s")
_TOKEN = "t0ps3cr3t"
_CONNECTOR = Connector([ADDRESS], {}, ClientConfig(), ClientConfig(), {})


@pytest.fixture
def kafka(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> FakeKafka:
    monkeypatch.chdir(tmp_path)
    return FakeKafka(monkeypatch.setattr)


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], kafka: FakeKafka) -> Command:
    return in_process(monkeypatch, capsys)


def _schedule(*faults: tuple[str, int], duration: str = "100ms") -> tuple[str, str]:
    Path("schedule.json").write_text(
        json.dumps(
            [{"kind": kind, "at": "600ms", "duration": duration, "target": f"node {node}"} for kind, node in faults]
        )
    )
    return "--schedule", "schedule.json"


def _stored() -> str:
    return "".join(file.read_text() for file in Path("store").rglob("*") if file.is_file())


def _unknown(command: Command, *arguments: str) -> tuple[dict[str, Any], str, str]:
    """Return the report, gaps and stderr of a run that must be UNKNOWN, also when it is checked again."""
    code, out, err = command(*_RUN, "--json", *arguments)
    report = json.loads(out)
    assert (code, report["violations"], command("check", report["run_directory"])[0]) == (2, [], 2)
    return report, "\n".join(report["evidence"]["gaps"]), err


def test_a_broker_without_acls_is_valid_and_no_secret_or_foreign_name_is_stored(
    command: Command, kafka: FakeKafka
) -> None:
    code, out, err = command(
        *_RUN, *_schedule(("kill", 1)), "--kill", f"TOKEN={_TOKEN} touch down-{{node}}", "--start", "rm down-{node}"
    )
    assert (code, err, list(kafka.settings)) == (0, "", [FOREIGN])
    assert "kafka, 2 brokers, 2 clients, at " in out
    results = json.loads(next(Path("store").glob("*/results.json")).read_text())
    assert (results["mode"], results["seed"], results["coverage"]["faults"]) == ("kafka-compatible", 1, {"kill": 1})
    assert sorted(results["judged"]) == ["engine", "release", "times_divided_by"]
    assert out.startswith("VALID: 1 run with 1 fault\n")
    assert "kinds of fault (--verbose" in out
    assert "--kill YOUR_COMMAND" in _stored()
    assert _TOKEN not in out + _stored()
    assert FOREIGN not in _stored()


def test_a_broker_that_does_not_return_after_its_start_command_is_invalid(
    command: Command, kafka: FakeKafka, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ExistingTarget, "recovery_us", 1_000_000)
    kafka.is_silent = lambda broker: Path(f"down-{broker}").exists()
    code, out, _ = command(*_RUN, *_schedule(("kill", 1)), "--kill", "touch down-{node}", "--start", "true {node}")
    assert (code, "ServerEventuallyReturns" in out) == (1, True)


@pytest.mark.soak
def test_the_verdict_stands_if_neither_clean_up_nor_store_work(command: Command, kafka: FakeKafka) -> None:
    kafka.denied.add("delete")
    code, out, err = command(
        *_RUN,
        f"--start=mv store gone; touch store #{_TOKEN} {{node}}",
        "--kill",
        f"true {_TOKEN} {{node}}",
        *_schedule(("kill", 1)),
    )
    assert (code, "VALID:" in out.split()) == (0, True)
    assert "not removed from the cluster (TOPIC_AUTHORIZATION_FAILED): topic fencepost-" in err
    assert "--kill YOUR_COMMAND" in out
    assert _TOKEN not in out + err


def test_a_fault_whose_command_fails_or_whose_node_is_missing_is_not_reached(command: Command) -> None:
    report, gaps, err = _unknown(
        command,
        *_schedule(("kill", 1), ("pause", 7)),
        "--kill",
        f"echo bad --token {_TOKEN} {{node}}; exit 3",
        "--start",
        "true {node}",
        "--pause",
        "true {node}",
        "--unpause",
        "true {node}",
    )
    assert report["coverage"]["faults"] == {}
    assert [skip["why"] for skip in report["skipped"]] == [
        "the cluster has no node 7",
        "--kill for broker 1 exited with code 3",
    ]
    assert "a fault of the schedule was not injected" in gaps
    assert "exited with code 3: bad --token [hidden] 1" in err
    assert _TOKEN not in _stored()


def test_a_kind_that_was_named_and_never_injected_is_unknown(command: Command) -> None:
    assert "--faults names" in _unknown(command, "--faults", "kill")[1]


@pytest.mark.soak
def test_one_failing_undo_command_keeps_no_other_broker_down(command: Command, kafka: FakeKafka) -> None:
    report, gaps, _ = _unknown(
        command,
        *_schedule(("pause", 1), ("pause", 2)),
        "--pause",
        "touch paused-{node}",
        "--unpause",
        "test {node} = 2 && rm paused-{node}",
    )
    assert [file.name for file in Path().glob("paused-*")] == ["paused-1"]
    assert "--unpause for broker 1 exited with code 1" in gaps
    assert report["left_behind"] == ["broker 1 may still be paused, because --unpause failed"]
    assert list(kafka.settings) == [FOREIGN]


@pytest.mark.parametrize("right", ["Create", "Describe"])
def test_a_missing_right_on_topics_is_refused_at_once(command: Command, kafka: FakeKafka, right: str) -> None:
    kafka.denied.add(right.lower())
    code, _, err = command(*_RUN)
    assert (code, f"the user lacks the right {right} on topics" in err) == (254, True)


def test_a_right_that_is_missed_later_is_named_and_is_no_violation(command: Command, kafka: FakeKafka) -> None:
    kafka.denied.add("write")
    report, gaps, _ = _unknown(command)
    assert "TOPIC_AUTHORIZATION_FAILED: the user lacks the right Write on the topic" in gaps
    assert report["figures"]["denied"] == ["the user lacks the rights for produce"]


@pytest.mark.parametrize(("name", "package"), [("lz4", "lz4"), ("snappy", "python-snappy"), ("zstd", "zstandard")])
def test_a_codec_is_installed_and_a_missing_one_is_refused_at_once(
    command: Command, kafka: FakeKafka, monkeypatch: pytest.MonkeyPatch, name: str, package: str
) -> None:
    assert getattr(codec, f"{name}_decode")(getattr(codec, f"{name}_encode")(b"record")) == b"record"
    monkeypatch.setattr(codec, f"has_{name}", lambda: False)
    Path("own.properties").write_text(f"compression.type={name}\n")
    Path("server.properties").write_text(f"compression.type={name}\nnum.partitions=2\n")
    refusals = [
        command(*_RUN, "--producer-properties", "own.properties"),
        command("real", "kafka", "--kafka-home", "none", "--server-properties", "server.properties"),
    ]
    kafka.defaults["compression.type"] = name
    for code, _, err in (*refusals, command(*_RUN)):
        assert (code, f"compression.type={name} needs the package {package}," in err) == (254, True), err


@pytest.mark.soak
def test_settings_that_the_library_refuses_are_no_fault_of_the_cluster(
    command: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: Any) -> None:
        raise library.KafkaConfigurationError("linger_ms is too long")

    monkeypatch.setattr(Connector, "producer", refuse)
    assert "linger_ms is too long" in _unknown(command)[1]


def test_a_client_that_hangs_is_abandoned(command: Command, kafka: FakeKafka, monkeypatch: pytest.MonkeyPatch) -> None:
    released = threading.Event()
    monkeypatch.setattr(AdminOperations, "_create_topic", lambda *_: released.wait() and {})
    monkeypatch.setattr(execution, "STOP_S", 0.5)
    monkeypatch.setattr(ExistingTarget, "recovery_us", 0)
    try:
        assert "did not stop within 0.5 s and was abandoned" in _unknown(command)[1]
    finally:
        released.set()
    assert list(kafka.settings) == [FOREIGN]


# --- signals ----------------------------------------------------------------------------------------------------------

_PROGRAM = """
import atexit, signal, sys
from real_servers.fake_kafka import FakeKafka
from fencepost.harness.cli import main
signal.signal(signal.SIGHUP, signal.SIG_DFL)
signal.signal(signal.SIGINT, signal.SIG_IGN)
kafka = FakeKafka(setattr)
atexit.register(lambda: print(sorted(kafka.settings), file=sys.stderr))
main()
"""


@pytest.mark.parametrize("how", soak_after(1, [signal.SIGTERM, signal.SIGINT, signal.SIGHUP]))
def test_a_signal_resumes_brokers_and_removes_topics_and_a_second_one_does_not_prevent_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, how: signal.Signals
) -> None:
    monkeypatch.chdir(tmp_path)
    send = f"kill -{how.value} $PPID"
    done = subprocess.run(
        [
            sys.executable,
            "-c",
            _PROGRAM,
            *_RUN[:-1],
            "1m",
            *_schedule(("pause", 1), duration="50s"),
            "--json",
            "--pause",
            f"touch paused-{{node}}; {send}",
            "--unpause",
            f"{send}; rm paused-{{node}}",
        ],
        capture_output=True,
        text=True,
        timeout=300,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
    )
    assert (done.returncode, done.stderr.splitlines()[-2:]) == (2, ["fencepost: interrupted", str([FOREIGN])])
    assert "it was interrupted" in json.loads(done.stdout)["evidence"]["gaps"][0]
    assert list(tmp_path.glob("paused-*")) == []


# --- parts ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("missed", "why"), [(0, "node 1 kept answering after --kill"), (1, None)])
def test_a_command_that_does_nothing_to_its_broker_injects_no_fault(
    kafka: FakeKafka, missed: int, why: str | None
) -> None:
    target = ExistingTarget([ADDRESS], {}, Commands({"kill": "true {node}", "start": "true {node}"}), 2, {}, 0, {})
    cluster: ExistingCluster = target.cluster(target.sandbox(), WallClock())
    cluster.recorder.fault(0, "kill", 1, {"fault": 0, "nodes": [1]})
    cluster.kill(1)
    cluster.observer.answered[1] += 9
    cluster.observer.missed[1] += missed
    cluster.start_node(1)
    assert cluster.recorder.events[0].error == why


def test_a_fault_of_administration_counts_once_it_is_answered_ok(kafka: FakeKafka) -> None:
    clock = WallClock()
    recorder = RunRecorder(clock)
    operators = Operators(_CONNECTOR, clock, recorder)
    reached, released = threading.Event(), threading.Event()

    def hang(*_: Any, **__: Any) -> None:
        reached.set()
        released.wait()

    kafka.delete_topics = hang  # type: ignore[method-assign,assignment]
    change = Op("alter-config", key=FOREIGN, name="min.insync.replicas")
    for operation in (change | Op(value="2"), change | Op(value="0"), Op("delete-topic", key=FOREIGN)):
        recorder.fault(0, operation.f, None, {"nodes": []})
        operators.do(operation)
    assert reached.wait(300)
    assert [event.error for event in recorder.events if event.type == "fault"] == [
        None,
        "the request ended with INVALID_REQUEST",
        "the request was not answered before the run ended",
    ]
    assert operators.stop() == []
    released.set()


@pytest.mark.parametrize(
    ("f", "key", "error", "holds"),
    [
        ("elect-leader", "orders-0", "ELECTION_NOT_NEEDED", True),
        ("elect-leader", "orders-0", "PREFERRED_LEADER_NOT_AVAILABLE", False),
        ("create-topic", "orders", "TOPIC_ALREADY_EXISTS", True),
        ("delete-topic", "orders", "UNKNOWN_TOPIC_OR_PARTITION", True),
        ("delete-topic", "ordres", "UNKNOWN_TOPIC_OR_PARTITION", False),
    ],
)
def test_a_fault_of_administration_counts_if_its_goal_holds(f: str, key: str, error: str, holds: bool) -> None:
    created = SimpleNamespace(type="ok", f="create-topic", key="orders")
    assert goal_holds(Op(f, key=key), error, [created]) is holds


def test_a_setting_is_deleted_and_a_failed_describe_is_not_an_empty_answer(kafka: FakeKafka) -> None:
    administering = AdminOperations(_CONNECTOR)
    for value in ("3", None):
        administering.run(Op("alter-config", key=FOREIGN, name="min.insync.replicas", value=value))
    assert administering.run(Op("describe-config", key=FOREIGN))["entries"] == {"min.insync.replicas": "1"}
    with pytest.raises(RequestFailed, match="UNKNOWN_TOPIC_OR_PARTITION"):
        administering.run(Op("describe-config", key="none"))


@pytest.mark.parametrize(
    ("error", "stays"),
    [(library.ClusterAuthorizationFailedError, True), (library.SecurityDisabledError, False), (library.NoError, False)],
)
def test_acls_that_stay_are_listed(kafka: FakeKafka, error: type, stays: bool) -> None:
    kafka.delete_acls = lambda filters: [(each, [], error) for each in filters]  # type: ignore[method-assign,assignment,misc]
    assert (
        "(CLUSTER_AUTHORIZATION_FAILED): ACLs of topic own-" in str(cleanup.clean_up(_CONNECTOR, "own-", True))
    ) == stays
    assert cleanup.clean_up(_CONNECTOR, "own-", False) == []


def test_a_clean_up_that_hangs_ends(kafka: FakeKafka, monkeypatch: pytest.MonkeyPatch) -> None:
    released = threading.Event()
    monkeypatch.setattr(kafka, "list_topics", released.wait)
    monkeypatch.setattr(cleanup, "CLEANUP_LIMIT_S", 0.1)
    assert cleanup.clean_up(_CONNECTOR, "own-", False) == [
        "not removed from the cluster (no broker answers): topics of own-*, groups of own-*"
    ]
    released.set()
