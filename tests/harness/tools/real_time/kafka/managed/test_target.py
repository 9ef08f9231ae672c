"""`fencepost real kafka`: real nodes lose what their settings permit them to lose, and the report shows how.

One short run is always included; the others need `make conformance` or `make conformance-all`.
"""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from oracles.declared_fields import differences
from suite.documents import DOCS, assert_as_shown
from suite.exhaustive import first_or_all
from suite.prerequisites import providing

from docs.transcripts import follow
from fencepost import read_history
from fencepost.harness.java.distributions import java_command, kafka_artifacts, kafka_class_path
from fencepost.harness.tools.real_time.conform.real_run import read_real_run

#: Long enough for a busy machine.
_PATIENCE_S = 600
_VERSION = "4.4.0"
#: Only clients reach the leader, for long enough that some write to it even on a slow machine.
_CUT_OFF = [{"kind": "cut-roles", "at": "7s", "duration": "15s", "target": "leader orders-0", "others": "brokers"}]
#: A leader that followers do not reach shrinks the ISR to itself, and dies.
_LAST_IN_SYNC = [
    {"kind": "cut-roles", "at": "7s", "duration": "16s", "target": "leader orders-0", "others": "brokers"},
    {"kind": "kill", "at": "20s", "duration": "6s", "target": "previous"},
]


@pytest.fixture(scope="module", autouse=True)
def _jars() -> None:
    for module in ("kafka", "kio", "kazoo"):
        pytest.importorskip(module)
    with providing("kafka"):
        java_command(kafka_class_path(version=_VERSION), "")


pytestmark = pytest.mark.needs("namespaces")


def _run_schedule(
    folder: Path, schedule: list[dict[str, Any]], *arguments: str, duration: str = "24s", version: str = _VERSION
) -> dict[str, Any]:
    """Run with that schedule and return the JSON report."""
    (folder / "schedule.json").write_text(json.dumps(schedule))
    return _run(folder, "--kafka-version", version, "--duration", duration, "--schedule", "schedule.json", *arguments)


def _run(folder: Path, *arguments: str) -> dict[str, Any]:
    """Run the command, check that it leaves nothing behind, and return the JSON report."""
    (folder / "temporary").mkdir()
    command = [sys.executable, "-m", "fencepost", "real", "kafka", "--json", *arguments]
    done = subprocess.run(
        command,
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=_PATIENCE_S,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "TMPDIR": str(folder / "temporary")},
    )
    assert done.returncode in (0, 1), (done.stdout[-2000:], done.stderr)
    assert list((folder / "temporary").iterdir()) == []
    report: dict[str, Any] = json.loads(done.stdout)
    assert done.returncode == (report["verdict"] != "valid")
    assert {"produce ok", "txn ok"} & set(report["coverage"]["operations"])
    return report


def test_acks_1_loses_what_only_a_deposed_leader_had(tmp_path: Path) -> None:
    (tmp_path / "producer.properties").write_text("acks=1\n")
    report = _run_schedule(
        tmp_path, _CUT_OFF, "--combined", "--rate", "300", "--producer-properties", "producer.properties"
    )
    assert {violation["rule"] for violation in report["violations"]} == {"NoAckedRecordLost"}
    lost = report["violations"][0]
    assert lost["message"].startswith("The setting acks=1 permits this loss.")
    assert any("was cut off from" in line for line in lost["because"])
    assert (tmp_path / report["run_directory"] / "report.html").is_file()
    assert differences(read_history(tmp_path / report["run_directory"] / "history.jsonl").events) == []
    assert read_real_run(tmp_path / report["run_directory"]).spec.workload, "`conform` can repeat the run"
    verdicts = {checker["checker"]: checker["verdict"] for checker in report["checkers"]}
    assert verdicts == {
        **dict.fromkeys(verdicts, "valid"),
        "client-guarantees": "invalid",
        **dict.fromkeys(("described-owners", "impossible-recovery", "kept-logs"), "not-applicable"),
        **dict.fromkeys(("busy-loops", "java-members"), "not-applicable"),
    }
    assert {"raft-elections", "told-leaders", "stale-requests", "client-metadata", "services"} < set(verdicts)


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_acks_all_loses_nothing_when_the_leader_is_cut_off(tmp_path: Path) -> None:
    report = _run_schedule(tmp_path, _CUT_OFF, "--combined")
    assert report["violations"] == []


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_an_unclean_election_loses_acknowledged_records(tmp_path: Path) -> None:
    (tmp_path / "server.properties").write_text("unclean.leader.election.enable=true\nmin.insync.replicas=1\n")
    report = _run_schedule(
        tmp_path, _LAST_IN_SYNC, "--controllers", "1", "--server-properties", "server.properties", duration="28s"
    )
    lost = [violation["message"] for violation in report["violations"] if violation["rule"] == "NoAckedRecordLost"]
    assert lost
    assert lost[0].startswith("The setting unclean.leader.election.enable=true permits this loss.")


@pytest.mark.conformance
def test_the_how_to(tmp_path: Path) -> None:
    races = {
        "kill,isolate": [
            "VALID: 1 run with ... single controller ... acknowledged records 1 written, 1 read back ..."
            " real kafka, 3 combined nodes, 6 clients, on this machine ..."
            " replay fencepost real kafka --combined --schedule store/real-kafka-1"
        ],
        "conform": ["... run store/real-kafka-1: Kafka 4.4.0, ... model 20 seeds; ... agrees responses: 30 ..."],
    }
    assert_as_shown(follow(DOCS / "clusters" / "real-brokers.md", tmp_path, section="Brokers on your machine"), races)


@pytest.mark.conformance
@pytest.mark.exhaustive
@pytest.mark.parametrize(("arguments", "version"), [(("--combined",), _VERSION), (("--mode", "zk"), "3.9.1")])
def test_a_sound_cluster_is_valid_under_kills_partitions_and_pauses(
    tmp_path: Path, arguments: tuple[str, ...], version: str
) -> None:
    schedule = [
        {"kind": "kill", "at": "6s", "duration": "3s", "target": "leader orders-0"},
        {"kind": "isolate", "at": "12s", "duration": "5s", "target": "active-controller"},
        {"kind": "pause", "at": "20s", "duration": "5s", "target": "leader orders-0"},
    ]
    assert _run_schedule(tmp_path, schedule, *arguments, duration="27s", version=version)["violations"] == []


#: What the launcher of broker 3 does -> the rules that this breaks. Its second start follows a kill or the heal.
_LAUNCHERS = {
    'mkdir once || exec "$@"; "$@" & until [ -d data/orders-0 ]; do sleep 1; done; kill -9 $!; wait': {
        "NoUnexplainedExit"
    },
    'mkdir once && exec "$@"': {"NoUnexplainedExit", "ServerEventuallyReturns"},
}


@pytest.mark.conformance
@pytest.mark.parametrize("launcher", first_or_all(_LAUNCHERS))
def test_a_broker_that_dies_by_itself_is_invalid(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, launcher: str
) -> None:
    java = tmp_path / "bin" / "java"
    java.parent.mkdir()
    java.write_text(
        f'#!/bin/sh\nset -- "{java_command("", "")[0]}" "$@"\n[ "${{PWD##*/}}" = 3 ] || exec "$@"\n'
        f"{launcher}\necho FATAL wrong key marked-secret; exit 7\n"
    )
    java.chmod(0o755)
    monkeypatch.setenv("JAVA_HOME", str(tmp_path))
    (tmp_path / "server.properties").write_text("default.replication.factor=3\nplugin.key=marked-secret\n")
    kill = {"kind": "kill", "at": "15s", "duration": "1s", "target": "node 3"}
    report = _run_schedule(tmp_path, [kill], "--combined", "--server-properties", "server.properties", duration="17s")
    assert {violation["rule"] for violation in report["violations"]} == _LAUNCHERS[launcher]
    message = report["violations"][0]["message"]
    assert message.startswith("Server 3 exited with code 7")
    assert message.endswith("FATAL wrong key [hidden].")


_UNWRITTEN = "No acks=all produce to orders-0 succeeded"
#: Kafka's defaults for the times that a stalled disk must not exceed.
_DEFAULT_TIMES = (
    "--broker-property=controller.quorum.request.timeout.ms=2000",
    "--broker-property=controller.quorum.fetch.timeout.ms=2000",
    "--broker-property=broker.session.timeout.ms=9000",
    "--broker-property=log.roll.ms=604800000",
)
#: A schedule -> its arguments, the rule that it breaks, and words of the violation.
_EXAMPLES = {
    "late-deletion": ((), "AcknowledgedMetadataWrite", "no later request explains that"),
    "changed-minimum": ((), "EventuallyWriteAcked", _UNWRITTEN),
    "removed-replica": ((), "EventuallyWriteAcked", _UNWRITTEN),
    "returned-replica": (("--controllers", "1", "--rate", "20"), "NoAckedRecordLost", "orders-0"),
    "raised-minimum": (
        ("--controllers=1", "--clients=3", "--rate=15", *_DEFAULT_TIMES),
        "NoAckedRecordLost",
        "orders-",
    ),
    "forgotten-proposal": (
        (
            "--controllers=1",
            "--clients=3",
            "--rate=15",
            *_DEFAULT_TIMES,
            "--broker-property=controller.socket.timeout.ms=30000",
        ),
        "NoAckedRecordLost",
        "orders-",
    ),
    "changed-reassignment": (("--brokers", "4"), "EventuallyWriteAcked", _UNWRITTEN),
    "late-proposal": (("--brokers", "4", "--rate", "40"), "NoAckedRecordLost", "orders-0"),
    "late-metadata": (("--brokers", "4"), "MetadataGoesForward", "It has gone back to stale metadata"),
}
#: A flaw -> the rule that it breaks.
_FLAWS = {
    "late-join": "NoDoubleClientAssignment",
    "elected-twice": "CommittedOffsetReadable",
    "partial-load": "TxnAtomicity",
    "late-end-txn": "TxnAtomicity",
    "unreplicated-decision": "TxnAtomicity",
    "unstored-start": "ShareRecordDelivered",
    "missed-voters": "MetadataWritesLinearizable",
}


@pytest.mark.conformance
@pytest.mark.parametrize("schedule", first_or_all(_EXAMPLES))
def test_an_example_shows_a_flaw_of_a_release(tmp_path: Path, schedule: str) -> None:
    arguments, rule, message = _EXAMPLES[schedule]
    report = _run(tmp_path, "--schedule", schedule, *arguments)
    assert {violation["rule"] for violation in report["violations"]} - {"IsrEventuallyConverges"} == {rule}
    assert any(message in violation["message"] for violation in report["violations"])


@pytest.mark.conformance
@pytest.mark.parametrize(("minimum", "rules"), [(2, {"NoAckedRecordLost"}), (1, set())])
def test_a_replica_that_is_moved_away_and_back_is_elected_empty(tmp_path: Path, minimum: int, rules: set[str]) -> None:
    """The control has a minimum of 1, at which no replica becomes eligible."""
    cluster = ("--kafka-version=4.4.0", "--controllers=1", "--brokers=5", "--rate=10")
    report = _run(tmp_path, "--schedule=moved-and-back", *cluster, f"--topic-config=min.insync.replicas={minimum}")
    assert {violation["rule"] for violation in report["violations"]} == rules
    assert report["verdict"] == ("invalid" if rules else "valid")


@pytest.mark.conformance
@pytest.mark.exhaustive
@pytest.mark.parametrize(("schedule", "minimum"), [("returned-replica", 1), ("raised-minimum", 3)])
def test_an_example_loses_nothing_if_the_minimum_was_changed_first(tmp_path: Path, schedule: str, minimum: int) -> None:
    arguments = (*_EXAMPLES[schedule][0], "--topic-config", f"min.insync.replicas={minimum}")
    assert _run(tmp_path, "--schedule", schedule, *arguments)["verdict"] == "valid"


@pytest.mark.conformance
def test_a_restart_revives_a_removed_retention(tmp_path: Path) -> None:
    report = _run(tmp_path, "--controllers=1", "--schedule=REVIVED-SETTING")
    assert "NoAckedRecordLost" in {violation["rule"] for violation in report["violations"]}


@pytest.mark.conformance
def test_the_only_voter_acknowledges_a_topic_before_its_fsync(tmp_path: Path) -> None:
    """ONLY-VOTER-UNSYNCED. Without NoOpRecords, the topic's fsync is the first one that is slow."""
    faults = ["slow-fsync controller by 6s at 8s for 8s", "create-topic invoices at 8200ms"]
    settings = ("metadata.max.idle.interval.ms=0", "broker.session.timeout.ms=30000")
    cluster = ("--controllers=1", "--brokers=1", "--clients=1", "--rate=0")
    report = _run_schedule(tmp_path, faults, *cluster, *(f"--broker-property={one}" for one in settings))
    events = read_history(tmp_path / report["run_directory"] / "history.jsonl").events
    asked, answered = (one for one in events if (one.f, one.key) == ("create-topic", "invoices"))
    assert answered.type == "ok"
    assert answered.time_us - asked.time_us < 6_000_000


@pytest.mark.conformance
@pytest.mark.parametrize("is_control", first_or_all([False, True]))
@pytest.mark.parametrize("flaw", first_or_all(_FLAWS))
def test_a_reproduction_shows_its_flaw_and_its_control_does_not(tmp_path: Path, flaw: str, is_control: bool) -> None:
    report = _run(tmp_path, "--flaw", flaw, *["--control"] * is_control)
    rules = {violation["rule"] for violation in report["violations"]}
    if flaw == "missed-voters" and not is_control:
        rules.discard("NoUnexplainedExit")  # The losing side exits when it is to truncate committed records.
    assert rules == (set() if is_control else {_FLAWS[flaw]})


@pytest.mark.conformance
@pytest.mark.parametrize(
    ("arguments", "operations"),
    [
        (("--workload", "transactions"), {"txn ok", "txn fail"}),
        (
            ("--consumer-property", "group.protocol=consumer", "--consumer-property", "enable.auto.commit=true"),
            {"poll ok", "describe-group ok"},
        ),
    ],
)
@pytest.mark.exhaustive
def test_the_clients_of_librdkafka_are_valid_when_a_leader_is_cut_off(
    tmp_path: Path, arguments: tuple[str, ...], operations: set[str]
) -> None:
    # 4.4.0 has KAFKA-20734, which the unreplicated topic of the transactions can trigger.
    report = _run_schedule(tmp_path, _CUT_OFF, "--combined", *arguments, version="4.2.0")
    assert report["violations"] == []
    assert operations < set(report["coverage"]["operations"])


_UPGRADE = ("--kafka-version", "3.9.1", "--combined", "--faults", "pause", "--duration", "20s", "--rate", "30")


@pytest.mark.conformance
def test_an_upgrade_goes_on_under_load_after_the_faults(tmp_path: Path) -> None:
    report = _run(tmp_path, *_UPGRADE, "--upgrade-to", _VERSION)
    assert report["verdict"] == "valid"
    assert [phase["name"] for phase in report["phases"]] == ["before", "brokers", "metadata", "features", "after"]
    assert all(phase["succeeded"] for phase in report["phases"])


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_an_upgrade_to_a_build_that_cannot_start_is_invalid(tmp_path: Path) -> None:
    (tmp_path / "broken/libs").mkdir(parents=True)
    (tmp_path / "broken/libs/kafka_2.13-4.4.0.jar").touch()
    report = _run(tmp_path, *_UPGRADE, "--upgrade-to", "broken")
    assert report["violations"][0]["rule"] == "NoUnexplainedExit"


_ONE_BROKER = ("--brokers", "1", "--faults", "pause", "--duration", "12s", "--rate", "30")


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_the_oldest_release_starts_and_serves_the_load(tmp_path: Path) -> None:
    report = _run(tmp_path, "--kafka-version", "2.4.0", "--zookeepers", "1", *_ONE_BROKER)
    header = read_history(tmp_path / report["run_directory"] / "history.jsonl").header
    assert (report["verdict"], header["release"], header["mode"]) == ("valid", "2.4.0", "zk")


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_the_jars_of_a_source_tree_start(tmp_path: Path) -> None:
    """The tree has the jars of a release, in the folders into which Gradle puts them."""
    folders = {f"kafka_2.13-{_VERSION}.jar": "core/build/libs", f"kafka-clients-{_VERSION}.jar": "clients/build/libs"}
    for jar in kafka_artifacts(_VERSION).glob("*.jar"):
        folder = tmp_path / "tree" / folders.get(jar.name, "core/build/dependant-libs-2.13")
        folder.mkdir(parents=True, exist_ok=True)
        (folder / jar.name).symlink_to(jar)
    assert (
        _run(tmp_path, "--kafka-home", "tree", "--combined", "--controllers", "1", *_ONE_BROKER)["verdict"] == "valid"
    )


@pytest.mark.conformance
def test_records_are_read_from_tiered_storage(tmp_path: Path) -> None:
    small = ("--combined", "--controllers", "1", "--clients", "2", "--rate", "6")
    assert _run(tmp_path, "--workload", "tiered", "--duration", "45s", *small)["verdict"] == "valid"


@pytest.mark.conformance
@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("arguments", "verdict"), [(("4.3.0",), "invalid"), (("4.3.0", "--control"), "valid"), (("4.4.0",), "valid")]
)
def test_a_restarted_broker_counts_its_segments_twice(tmp_path: Path, arguments: tuple[str, ...], verdict: str) -> None:
    assert _run(tmp_path, "--flaw", "counted-twice", "--kafka-version", *arguments)["verdict"] == verdict
