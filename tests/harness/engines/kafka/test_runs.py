"""Whole Kafka in virtual time, from the command line. CI runs one seed of each mode twice, and the rest is sampled."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process
from suite.documents import DOCS, assert_as_shown
from suite.prerequisites import providing

from docs.transcripts import follow
from fencepost.harness.engines.engine import Repetition
from fencepost.harness.engines.kafka import generated_settings, jvms
from fencepost.harness.engines.kafka.classes import class_path_for
from fencepost.harness.engines.kafka.engine import KafkaEngine
from fencepost.harness.engines.kafka.training import make_aot_cache
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.judging.questions import determinism
from fencepost.harness.results.report.writing import run_picture, stored_run
from fencepost.harness.results.runs.server_logs import stored_lines
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.flaw_steps import flaw_schedule
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.history import read_history

pytestmark = pytest.mark.needs("java")
REAL = ("real", "kafka", "--virtual-time", "--json")
SKIPPED = "likely deleted already and hence can be skipped"
#: A transaction commits while the only replica of one of its partitions restarts. The next one aborts.
LEADERLESS_MARKER = {
    "duration": "11s",
    "simulation": {"brokers": 3, "properties": {"transaction.state.log.num.partitions": "1"}},
    "faults": ["pause broker 1 at 1500ms for 100ms", "shutdown leader audit-0 at 3300ms for 2500ms"],
    "workload": [
        {"at": "500ms", "client": 0, "f": "create-topic", "key": "orders", "partitions": 1, "replication_factor": 3}
        | {"configs": {}},
        {"at": "600ms", "client": 0, "f": "create-topic", "key": "audit", "partitions": 1, "replication_factor": 1}
        | {"configs": {"min.insync.replicas": "1"}},
        {"at": "2s", "client": 1, "f": "init-transactions", "key": "app", "timeout_us": 20_000_000},
        {"at": "3s", "client": 1, "f": "txn", "key": "app", "end": "commit"}
        | {"steps": [["send", "orders", 0], ["send", "audit", 0], ["flush"], ["pause", 1_200_000]]},
        {"at": "9s", "client": 1, "f": "txn", "key": "app", "end": "abort"}
        | {"steps": [["send", "orders", 0], ["send", "audit", 0], ["flush"]]},
    ],
}

RULE = '''
from fencepost import user_rule

@user_rule
def isr_has_three(events, check):
    """The ISR of orders-0 always has three members."""
    for event in events:
        if event.f in ("isr-changed", "leader-start") and event.key == "orders-0":
            check(len(event.isr) >= 3, event, f"The ISR is {event.isr}.")
'''
OWN = """
from fencepost.plugin import Fault, fault, workload

@fault
def tearing(run):
    yield Fault("torn-tail", duration="1s", target="leader orders-0")
    yield Fault("pause", at="200ms", duration="100ms", target="follower orders-0")

@workload
def credential(run):
    yield {"at_us": 3_000_000, "client": 1, "f": "alter-client", "key": "user:a", "name": "SCRAM-SHA-256", "value": "s"}
"""
CHANGE = """
from fencepost.plugin import Partition

class Lazy(Partition):
    def counts_for_high_watermark(self, replica: int) -> bool:
        return False
"""


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Command]:
    monkeypatch.chdir(tmp_path)
    yield in_process(monkeypatch, capsys)
    jvms.close_kept_jvm()


def release(version: str) -> tuple[str, str]:
    with providing("kafka"):
        kafka_artifacts(version)
    return "--kafka-version", version


def run(fencepost: Command, *arguments: str) -> tuple[dict[str, Any], list[Event]]:
    _, out, err = fencepost(*REAL, *arguments)
    assert out, err
    report = json.loads(out)
    return report, list(read_history(Path(report["run_directory"], "history.jsonl")).events)


def assert_replays(fencepost: Command) -> None:
    code, out, _ = fencepost("replay")
    assert (code, out.split()[0]) == (0, "identical")


#: Strimzi numbers its nodes from 0.
STRIMZI = """
apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata: {name: nodes, labels: {strimzi.io/cluster: shop}}
spec: {replicas: 3, roles: [controller, broker], storage: {type: persistent-claim, size: 10Gi}}
---
apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata: {name: shop}
spec:
  kafka:
    listeners: [{name: plain, port: 9092, type: internal, tls: false}]
    config: {default.replication.factor: 3, min.insync.replicas: 2}
"""


def test_a_cluster_whose_nodes_begin_at_0_boots(fencepost: Command) -> None:
    Path("kafka.yaml").write_text(STRIMZI)
    cluster = "--cluster-file=kafka.yaml", "--profile=campaign", *release("4.4.0")
    _, out, err = fencepost("run", "--real-kafka", "--json", *cluster, "--faults=none", "--duration=3s", "--clients=2")
    assert out, err
    report = json.loads(out)
    assert report["verdict"] == "valid", (report["violations"], report["gaps"])
    assert read_history(Path(report["run_directory"], "history.jsonl")).header.brokers == [0, 1, 2]


def test_a_paused_controller_on_zookeeper_is_replaced_and_the_run_replays(fencepost: Command) -> None:
    fault = ("--fault", "pause active-controller for 30s")
    report, events = run(fencepost, *release("3.9.1"), "--mode", "zk", "--rate", "10", *fault)
    assert report["verdict"] == "valid"
    paused = next(event.node for event in events if event.f == "node-paused")
    claims = [(event.node == paused, event.controller_epoch) for event in events if event.f == "controller-claimed"]
    assert claims == [(True, 1), (False, 2)]
    assert any(isinstance(event, ev.DescribeGroup) and event.type == OK for event in events)
    logs = "".join(file.read_text() for file in Path(report["run_directory"], "logs").glob("20?.log"))
    assert "Expiring session" in logs
    assert "timeout of 18000ms exceeded" in logs
    assert_replays(fencepost)


@pytest.mark.conformance
def test_a_controller_on_zookeeper_that_wakes_up_is_fenced(fencepost: Command) -> None:
    faults = ("shutdown broker 2 at 4s for 3s", "pause active-controller at 6s for 4s", "delete-controller at 8s")
    options = ("--mode", "zk", "--rate", "10", "--clients", "2", "--duration", "12s")
    report, events = run(fencepost, *release("3.9.1"), *options, *(f"--fault={fault}" for fault in faults))
    fencing = next(claim for claim in report["claims"] if claim["kind"] == "epoch-fencing")
    assert (report["verdict"], fencing["outcome"]) == ("valid", "held")
    refused = [event.error for event in events if isinstance(event, ev.RequestFenced)]
    assert {"BADVERSION", "STALE_CONTROLLER_EPOCH"} & set(refused)


def test_a_written_schedule_shows_kafka_20734_and_can_be_debugged(fencepost: Command) -> None:
    Path("schedule.json").write_text(json.dumps(LEADERLESS_MARKER))
    report, events = run(fencepost, *release("4.4.0"), "--schedule", "schedule.json")
    assert (report["verdict"], report["violations"][0]["rule"]) == ("invalid", "DecisionIsFinal")
    torn = next(one for one in report["violations"] if one["rule"] == "TxnAtomicity")
    assert "failover" not in torn["message"]
    for because in (report["violations"][0]["because"], torn["because"]):
        assert "got no marker in audit-0" in because[-1]
        assert all("audit-0" in step for step in because if "the leader of" in step)
        assert not any("no longer the coordinator" in step or "not yet committed" in step for step in because)
    # With a tenth of Kafka's timeouts, the quorum must not keep electing.
    assert len({event.leader_epoch for event in events if isinstance(event, ev.RaftState) and event.time_us}) <= 1
    debugger = [sys.executable, "-m", "fencepost", "debug"]
    asked = "back fault\nshow\nlogs skipped audit-0\n"
    shown = " ".join(subprocess.run(debugger, input=asked, capture_output=True, text=True, check=True).stdout.split())
    assert all(words in shown for words in ("this violates DecisionIsFinal", "was shut down from 3.300 s", SKIPPED))
    assert any(SKIPPED in line["text"] for line in report["violations"][0]["log_lines"])
    assert_report_agrees_with_logs(Path(report["run_directory"]))
    code, out, error = fencepost("replay", "--json", "--log", "kafka.coordinator.transaction=debug")
    assert (code, json.loads(out)["digest"]) == (0, report["digest"]), error
    assert any(" DEBUG " in log.read_text() for log in Path(json.loads(out)["logs"]).glob("*.log"))


def assert_report_agrees_with_logs(run_directory: Path) -> None:
    """Each leadership that a broker has logged is in the timeline, from that time on, and the timeline has no other."""
    stored = stored_run(run_directory)
    drawn = {
        (lane["key"], node, epoch): from_us
        for lane in run_picture(stored)["partitions"]
        for from_us, _, role, epoch, node in sorted(lane["roles"], reverse=True)
        if role == "leads"
    }
    logged = {
        (found[1], line.node, int(found[2])): max(0, line.time_us)
        for line in reversed(stored_lines(run_directory, stored.header, None))
        if (found := re.search(r"Leader (\S+) with topic id \S+ starts at leader epoch (\d+)", line.text))
    }
    assert drawn.keys() == logged.keys()
    assert any(epoch for _, _, epoch in drawn)
    # A leader logs this after it has synced its epoch file.
    assert {name: drawn[name] - logged[name] for name in drawn if abs(drawn[name] - logged[name]) > 50_000} == {}


@pytest.mark.conformance
@pytest.mark.explains
def test_experiments_and_the_debugger_run_it_again(fencepost: Command) -> None:
    Path("schedule.json").write_text(json.dumps(LEADERLESS_MARKER))
    report, _ = run(fencepost, *release("4.4.0"), "--schedule", "schedule.json")
    assert [experiment["outcome"] for experiment in report["violations"][0]["experiments"]] == ["fails", "passes"]
    asked = "messages WriteTxnMarkersRequest orders\nwhat-if without 1\nwhat-if min.insync.replicas=1\n"
    debugger = [sys.executable, "-m", "fencepost", "debug"]
    shown = " ".join(subprocess.run(debugger, input=asked, capture_output=True, text=True, check=True).stdout.split())
    assert "WriteTxnMarkersRequest(markers=[" in shown
    torn = "INVALID DecisionIsFinal, MarkerEndsItsOwnTxn, TxnAtomicity"
    assert f"without fault 1 (shutdown) original {torn} changed VALID" in shown
    assert f"min.insync.replicas=1 original {torn} changed {torn}" in shown


@pytest.mark.conformance
def test_that_failure_shrinks_and_an_earlier_release_lacks_it(fencepost: Command) -> None:
    Path("schedule.json").write_text(json.dumps(LEADERLESS_MARKER))
    stored = run(fencepost, *release("4.4.0"), "--schedule", "schedule.json")[0]["run_directory"]
    code, out, _ = fencepost("shrink", "--json", "--budget", "10m")
    before, after = (json.loads(out)[size] for size in ("before", "after"))
    assert (code, after["faults"], after["nodes"] < before["nodes"]) == (0, 1, True)
    assert_replays(fencepost)
    assert fencepost("convert", "--to", "pytest", "-o", "test_stored.py")[0] == 0
    tested = subprocess.run([sys.executable, "-m", "pytest", "test_stored.py"], capture_output=True, text=True)
    assert (tested.returncode, "DecisionIsFinal" in tested.stdout) == (1, True), tested.stdout
    assert run(fencepost, *release("4.2.0"), "--schedule", stored)[0]["verdict"] == "valid"


@pytest.mark.conformance
@pytest.mark.parametrize(("point", "verdict"), [("syncing:log", "invalid"), ("synced:log", "valid")])
def test_a_power_loss_before_a_rolled_segment_is_synced_loses_records(
    fencepost: Command, point: str, verdict: str
) -> None:
    schedule = flaw_schedule("GAP-AFTER-ROLL")
    Path("schedule.json").write_text(schedule.replace("syncing:log", point))
    report, _ = run(fencepost, *release("4.4.0"), "--seed", "1", "--schedule", "schedule.json")
    is_lost = "NoAckedRecordLost" in [violation["rule"] for violation in report["violations"]]
    assert (report["verdict"], is_lost) == (verdict, verdict == "invalid")


@pytest.mark.conformance
@pytest.mark.parametrize(("flush", "verdict"), [('"flush.messages": 1, ', "invalid"), ("", "valid")])
def test_retention_deletes_a_segment_whose_time_index_was_not_synced(
    fencepost: Command, flush: str, verdict: str
) -> None:
    schedule = flaw_schedule("UNSYNCED-TIME-INDEX")
    Path("schedule.json").write_text(schedule.replace('"flush.messages": 1, ', flush))
    report, _ = run(fencepost, *release("4.4.0"), "--seed", "1", "--schedule", "schedule.json")
    named = {flaw["id"] for violation in report["violations"] for flaw in violation["flaws"]}
    assert (report["verdict"], named) == (verdict, {"UNSYNCED-TIME-INDEX"} if flush else set())


@pytest.mark.conformance
@pytest.mark.parametrize(("point", "verdict"), [("syncing:log", "invalid"), ("synced:log", "valid")])
def test_a_gap_in_its_metadata_log_keeps_a_broker_from_starting(fencepost: Command, point: str, verdict: str) -> None:
    schedule = (DOCS / "findings" / "gap-in-metadata-log.json").read_text()
    Path("schedule.json").write_text(schedule.replace("syncing:log", point))
    rolling = "--broker-property", "metadata.log.segment.ms=2000"
    report, _ = run(fencepost, *release("4.4.0"), *rolling, "--seed", "1", "--schedule", "schedule.json")
    hangs = "ServerEventuallyReturns" in [violation["rule"] for violation in report["violations"]]
    assert (report["verdict"], hangs) == (verdict, verdict == "invalid")


@pytest.mark.conformance
@pytest.mark.parametrize(("fault", "verdict"), [("power-loss", "invalid"), ("kill", "valid")])
def test_a_broker_leads_with_a_shortened_log_before_it_has_registered(
    fencepost: Command, fault: str, verdict: str
) -> None:
    schedule = flaw_schedule("UNREGISTERED-LEADER")
    Path("schedule.json").write_text(schedule.replace('"power-loss ', f'"{fault} '))
    report, _ = run(fencepost, *release("4.4.0"), "--seed", "1", "--schedule", "schedule.json")
    diverges = "StrongIsr" in [violation["rule"] for violation in report["violations"]]
    assert (report["verdict"], diverges) == (verdict, verdict == "invalid")


@pytest.mark.conformance
@pytest.mark.parametrize(("offset", "rules"), [(4, ["IsrBoundedTime", "IsrEventuallyConverges"]), (1, [])])
def test_a_log_start_inside_a_batch_stops_a_deposed_leader(fencepost: Command, offset: int, rules: list[str]) -> None:
    schedule = flaw_schedule("MID-BATCH-START")
    Path("schedule.json").write_text(schedule.replace('"offset": 4', f'"offset": {offset}'))
    report, _ = run(fencepost, *release("4.4.0"), "--seed", "1", "--schedule", "schedule.json")
    assert [violation["rule"] for violation in report["violations"]] == rules
    assert report["verdict"] == ("invalid" if rules else "valid")


@pytest.mark.conformance
@pytest.mark.parametrize(("at", "flaws"), [("3100ms", ["GROUP-UNREPLICATED-DELETION"]), ("2500ms", [])])
def test_an_offset_returns_if_its_deletion_is_unreplicated(fencepost: Command, at: str, flaws: list[str]) -> None:
    schedule = flaw_schedule("GROUP-UNREPLICATED-DELETION")
    Path("schedule.json").write_text(schedule.replace("3100ms", at))
    report, _ = run(fencepost, *release("3.9.1"), "--seed", "1", "--schedule", "schedule.json")
    assert sorted({flaw["id"] for violation in report["violations"] for flaw in violation["flaws"]}) == flaws
    assert report["verdict"] == ("invalid" if flaws else "valid")


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_a_broker_whose_snapshot_is_refused_never_starts(fencepost: Command) -> None:
    schedule = "schedule.json"
    Path(schedule).write_text(flaw_schedule("REFUSED-SNAPSHOT"))
    report, _ = run(fencepost, *release("4.4.0"), "--seed", "1", "--controllers", "1", "--schedule", schedule)
    assert [violation["rule"] for violation in report["violations"]] == ["ServerEventuallyReturns"]
    assert '"this.unalignedRecords" is null' in Path(report["run_directory"], "logs", "101.log").read_text()


@pytest.mark.conformance
@pytest.mark.parametrize(
    ("version", "options"),
    [
        ("3.9.1", ("--mode", "kraft", "--combined", "--workload", "transactions")),
        ("3.9.1", ("--mode", "zk", "--workload", "transactions")),
        ("4.0.0", ("--consumer-property", "group.protocol=consumer")),
        ("4.2.0", ("--workload", "transactions", "--consumer-property", "group.protocol=consumer")),
        ("4.4.0", ("--consumer-property", "enable.auto.commit=true")),
    ],
)
def test_a_seed_has_one_history_whatever_ran_before_it(
    fencepost: Command, version: str, options: tuple[str, ...]
) -> None:
    options = (*release(version), *options, "--duration", "20s", "--rate", "30", "--faults", "kill,isolate,pause")
    # On ZooKeeper, seed 2 deletes a topic just before a transaction adds it, and Java's producer then retries for ever.
    seeds = "131" if "zk" in options else "121"
    first, other, again = (run(fencepost, *options, "--seed", seed)[0] for seed in seeds)
    assert first["digest"] == again["digest"] != other["digest"]
    # A short run need not inject each kind.
    assert not [one for report in (first, other) for one in report["gaps"] if one["kind"] != "fault-missed"]
    assert [one for report in (first, other) for one in report["violations"] if not one["flaws"]] == []


@pytest.mark.conformance
def test_faults_hit_clients_and_a_blocked_partition_stops_no_other(fencepost: Command) -> None:
    faults = ("kill client 0 at 8s for 2s", "pause client 1 at 8s for 2s", "pause leader orders-0 at 12s for 5s")
    faults += ("pause brokers at 7800ms for 300ms",)  # so that the kill meets an open request
    # With acks=all, every partition would wait for the paused broker.
    options = "--producer-property", "acks=1", *(word for fault in faults for word in ("--fault", fault))
    report, events = run(fencepost, *release("4.2.0"), *options)
    assert report["verdict"] == "valid"

    def writers(from_s: float, to_s: float, type_: str) -> set[int]:
        writes = (one for one in events if isinstance(one, ev.Produce) and one.type == type_)
        return {write.process % 6 for write in writes if from_s * 1e6 < write.time_us < to_s * 1e6}

    assert writers(8, 10, INVOKE) == {2, 3, 4, 5}
    assert writers(15, 17, OK) == writers(10, 12, OK) == {0, 1, 2, 3, 4, 5}
    assert any(event.error == "CRASHED" and event.type in (INFO, "fail") for event in events)


@pytest.mark.conformance
def test_the_guide_shows_what_is_printed(tmp_path: Path) -> None:
    release("3.9.1")
    assert_as_shown(follow(DOCS / "clusters" / "real-brokers.md", tmp_path, section="In virtual time"))


@pytest.mark.conformance
@pytest.mark.parametrize(("version", "verdict", "flaws"), [("1", "invalid", {"KAFKA-17754"}), ("2", "valid", set())])
def test_a_late_marker_ends_the_next_transaction(
    fencepost: Command, version: str, verdict: str, flaws: set[str]
) -> None:
    settings = (f"transaction.version={version}", "request.timeout.ms=500")
    options = ("--seed", "1", *(f"--broker-property={one}" for one in settings))
    report, _ = run(
        fencepost, *release("4.4.0"), "--schedule", str(Path(__file__).with_name("late-marker.json")), *options
    )
    assert (report["verdict"], {flaw["id"] for one in report["violations"] for flaw in one["flaws"]}) == (
        verdict,
        flaws,
    )


@pytest.mark.conformance
def test_a_failure_of_a_warm_jvm_that_does_not_repeat_is_unknown(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    Path("schedule.json").write_text(json.dumps(LEADERLESS_MARKER))
    monkeypatch.setattr(KafkaEngine, "repeat", lambda *_: Repetition(()))
    monkeypatch.setattr(determinism, "_needs_fresh_jvm", lambda *_: True)
    jvms.close_kept_jvm()
    cold, report = (run(fencepost, *release("4.4.0"), "--schedule", "schedule.json")[0] for _ in range(2))
    assert (cold["verdict"], report["verdict"]) == ("invalid", "unknown")
    assert "in a fresh JVM, it differs from event 0 on" in json.dumps(report["gaps"])
    assert fencepost("check")[0] == 2


@pytest.mark.conformance
def test_a_server_that_leaves_the_simulation_makes_the_run_unknown(fencepost: Command) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("fencepost.harness.engines.kafka.hosts.name_of", lambda node: f"192.0.2.{node % 200}")
        report, _ = run(fencepost, *release("4.2.0"), "--fault", "pause broker 1 for 1s")
    assert report["verdict"] == "unknown"
    assert "which is outside of the simulation" in json.dumps(report["gaps"])


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("--workload", "tiered", "--upgrade-to", "4.4.0"), "--upgrade-to: cannot be used with tiered topics"),
        (("--workload", "share", "--kafka-version", "4.1.0"), "cannot follow share groups before Kafka 4.2"),
        (("--upgrade-to", "4.4.0"), "--upgrade-to 4.4.0: the cluster begins with that"),
        (("--upgrade-to", "3.9.1"), "that is a downgrade from 4.4.0"),
        (("--upgrade-to", "my-build"), "must be a release such as 4.4.0"),
        (("--upgrade-to", "4.5.0", "--faults", "add-broker"), "cannot be used with the fault add-broker"),
        (("--bootstrap-server", "localhost:1"), "--bootstrap-server: cannot be used with --virtual-time"),
        (("--kafka-version", "3.8.1"), "is too old for virtual time; use 3.9 or later"),
        (("--kafka-version", "3.9.1", "--consumer-property", "group.protocol=consumer"), "the brokers have"),
        (("--fault", "torn-tail broker 1 for 1s"), "the fault torn-tail (only the simulation"),
        (("--faults", "kill,torn-tail"), "the fault torn-tail"),
        (
            ("--fault", "kill broker 1 for 1s", "--faults", "kill"),
            "--faults: cannot be used with --schedule or --fault",
        ),
        (("--broker-property", "log.segment.bytes=452"), "log.segment.bytes=452, which is outside Kafka's range"),
        (("--duration", "0s"), "at least 1s"),
        (("--broker-property", "fencepost.raft.prevote=false"), "the setting fencepost.raft.prevote"),
        (("--mode", "zk", "--consumer-property", "offsets.storage=zookeeper"), "consumers before Kafka 0.9"),
        (("--workload", "transactions", "--clients", "2"), "transactions need at least 3"),
    ],
)
def test_what_it_cannot_do_is_refused_by_name(fencepost: Command, arguments: tuple[str, ...], words: str) -> None:
    release("4.4.0")
    release("3.9.1")
    code, out, err = fencepost(*REAL, *arguments)
    assert (code, out, words in err.splitlines()[-1]) == (254, "", True), err


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("run", "--bug", "KAFKA-1211"), "--bug: changes the model's code"),
        (("run", "--repaired"), "--repaired: changes the model's code"),
        (("run", "--mode", "migration", "--kafka-version", "4.4.0"), "have no ZooKeeper mode"),
        (("run", "--rate", "100000000"), "must be at most 10,000"),
        (("run", "--rate", "100", "--duration", "24h"), "at most 1,000,000 operations"),
        (("run", "--broker-property", "num.io.threads=1000000"), "give at most 1,000"),
        (("run", "--schedule", "grow-dynamic-quorum"), "whole Kafka cannot follow a procedure"),
        (("run", "--broker-property", "authorizer.class.name=com.acme.Missing"), "com.acme.Missing: no release"),
        (
            ("run", "--plugin", "own.py", "--faults", "tearing"),
            "--plugin: whole Kafka cannot follow the fault torn-tail",
        ),
        (("run", "--plugin", "own.py", "--workload", "credential"), "cannot follow a SCRAM credential"),
        (("campaign", "--sweep"), "--sweep: it traces the model's failovers"),
        (("campaign", "--plugin", "change.py"), "the change Lazy of a plugin"),
    ],
)
def test_what_only_the_model_has_is_refused_by_name(fencepost: Command, arguments: tuple[str, ...], words: str) -> None:
    Path("change.py").write_text(CHANGE)
    Path("own.py").write_text(OWN)
    code, _, err = fencepost(*arguments, "--real-kafka")
    assert (code, words in " ".join(err.split())) == (254, True), err


@pytest.mark.conformance
def test_a_campaign_finds_shrinks_and_replays_a_failure_of_a_users_rule(fencepost: Command) -> None:
    Path("rules.py").write_text(RULE)
    options = "--real-kafka", *release("4.4.0"), "--plugin", "rules.py", "--until-failure", "--jobs", "1", "--json"
    code, out, _ = fencepost("campaign", *options, "--seed", "1")
    shrunk = json.loads(out)["shrunk"]["isr_has_three"]
    assert code == 1
    assert all(
        shrunk["after"][part] < shrunk["before"][part] for part in ("faults", "operations", "nodes", "duration_us")
    )
    code, out, _ = fencepost("replay", shrunk["run_directory"])
    assert (code, out.split()[0], "isr_has_three" in out) == (0, "identical", True)


@pytest.mark.conformance
def test_a_denial_of_one_topic_leaves_a_commit_open_and_fails_a_fetch(fencepost: Command) -> None:
    topic = {"at": "500ms", "client": 0, "f": "create-topic", "partitions": 1, "replication_factor": 3, "configs": {}}
    acl = {"at": "1s", "client": 0, "f": "create-acl", "key": "topic:audit", "principal": "User:client1"}
    commit = {"client": 1, "f": "commit-offsets", "group": "billing"}
    workload = [
        *({**topic, "key": name} for name in ("orders", "audit")),
        {**acl, "operation": "ALL", "permission": "DENY"},
        {**commit, "at": "2s", "offsets": [["orders", 0, 1]]},
        {**commit, "at": "4s", "offsets": [["orders", 0, 2], ["audit", 0, 2]], "asked": False},
        {**commit, "at": "5s", "offsets": [["audit", 0, 3]], "asked": False},
        {**commit, "at": "5500ms", "f": "fetch-offsets", "partitions": ["orders-0", "audit-0"]},
    ]
    schedule = {"duration": "6s", "faults": ["pause broker 1 at 3s for 100ms"], "workload": workload}
    Path("denied.json").write_text(json.dumps(schedule))
    report, events = run(fencepost, *release("4.4.0"), "--seed", "1", "--schedule", "denied.json")
    assert [one.type for one in events if one.f == "commit-offsets" and one.error] == [INFO, FAIL]
    assert [one.error for one in events if one.f == "fetch-offsets" and one.error] == ["TOPIC_AUTHORIZATION_FAILED"]
    assert report["verdict"] == "valid"


def test_it_needs_no_client_library_for_python() -> None:
    hidden = "import sys; sys.modules.update(kafka=None, confluent_kafka=None, kazoo=None)"
    subprocess.run([sys.executable, "-c", f"{hidden}; import fencepost.harness.engines.kafka.engine"], check=True)


@pytest.mark.conformance
def test_a_seed_has_one_history_with_and_without_the_aot_cache(monkeypatch: pytest.MonkeyPatch) -> None:
    release("4.4.0")
    make_aot_cache("4.4.0")
    spec = RunSpec(2, duration_us=6_000_000, draws_cluster=True).on_whole_kafka("4.4.0")
    assert jvms.aot_cache_of(class_path_for(spec)).find() is not None
    histories = []
    for value in ("on", "off"):
        monkeypatch.setenv(jvms.AOT_VARIABLE, value)
        histories.append(KafkaEngine().repeat(spec))
    assert [history.crash for history in histories] == [None, None]
    assert histories[0].events == histories[1].events


@pytest.mark.conformance
def test_a_broker_that_misses_the_first_voter_set_is_a_violation_and_no_error(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    """In this seed, broker 1 has fetched from a first leader that is replaced at once. That needs short timeouts."""
    monkeypatch.setattr(generated_settings, "with_slow_polls", lambda chosen, _: chosen)
    monkeypatch.setattr(generated_settings, "_ROUNDS", 1)
    _, out, err = fencepost("run", "--real-kafka", "--json", *release("4.4.0"), "--seed", "25000175")
    assert out, err
    first = json.loads(out)["violations"][0]
    assert (first["rule"], first["time_us"], first["flaws"][0]["id"]) == ("NoUnexplainedExit", 0, "MISSED-VOTERS")
