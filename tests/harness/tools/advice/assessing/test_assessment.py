"""`fencepost advise`: its scenarios, its verdicts and gates, its changes, and what it prints.

tests/harness/tools/advice/failures/test_guarantees.py checks the table itself. Here the command simulates only the rows
that a test is about.
"""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from advising.advice_clusters import Advise, cluster, rows_of, written
from small_runs.power_loss import POWER_LOSS
from small_runs.steady_workload import with_steady_workload
from suite.command_line import Command
from suite.locations import ROOT

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.kafka.guarantees.checker import ClientGuarantees
from fencepost.harness.options.cluster_files.bitnami.deployed import read_helm
from fencepost.harness.options.cluster_files.bitnami.versions import ChartOptions
from fencepost.harness.options.cluster_files.described.placement import weak_partitions
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic, Partition
from fencepost.harness.options.formats.yaml_tree import yaml_documents
from fencepost.harness.spec.release_defaults import release_of, with_release_defaults
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.assessing import assessment
from fencepost.harness.tools.advice.assessing.changes import changed, needed, possible_changes
from fencepost.harness.tools.advice.cluster.flaws import exposures
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject, subjects
from fencepost.harness.tools.advice.failures import scenario_run, simulator
from fencepost.harness.tools.advice.failures.random_runs import check_run
from fencepost.harness.tools.advice.failures.scenarios import (
    DISK,
    KINDS,
    LEADER,
    POWER,
    STOP,
    FailureScenario,
    Hit,
    scenarios,
)
from fencepost.harness.tools.advice.results.outcome import PERMANENT_US, DataLoss, FailureOutcome
from fencepost.harness.tools.advice.results.rows import ROWS
from fencepost.harness.tools.advice.results.table import RowResult
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.configuration.shape import Shape

SIX_IN_THREE_RACKS = Shape(brokers=6, racks=("a", "a", "b", "b", "c", "c"))


# --- what is enumerated -------------------------------------------------------------------------------------------


def test_every_kind_hits_every_role_alone_in_pairs_and_during_maintenance() -> None:
    layout = layout_of(AdviceSubject(cluster()))
    every = [scenario for listed in scenarios(layout).values() for scenario in listed]
    follower, (active, standby, _) = layout.replicas[1], layout.quorum
    for kind in KINDS:
        for position in (LEADER, follower, active, standby):
            assert FailureScenario((Hit(kind, position),), active) in every
        for down in (1, 2):
            stops = tuple(Hit(STOP, position) for position in layout.followers[:down])
            assert FailureScenario((Hit(kind, LEADER),), active, stops) in every
    for pair in ((LEADER, follower), (LEADER, active), (follower, active), (active, standby)):
        kinds = {
            tuple(hit.kind for hit in sorted(scenario.last, key=lambda hit: hit.position))
            for scenario in every
            if sorted(hit.position for hit in scenario.last) == list(pair)
        }
        assert len(kinds) == 16, "a stop in a pair is maintenance"


@pytest.mark.parametrize(("combined", "row"), [(True, "power"), (False, "controller")])
def test_the_power_of_a_controller_that_is_a_broker_counts_as_a_brokers(combined: bool, row: str) -> None:
    layout = layout_of(AdviceSubject(cluster(Shape(combined=combined))))
    scenario = FailureScenario((Hit(POWER, layout.quorum[0]),), layout.quorum[0])
    assert [name for name, listed in scenarios(layout).items() if scenario in listed] == [row]


def test_a_large_cluster_reduces_to_the_same_scenarios() -> None:
    large = Shape(brokers=99, racks=("a", "b", "c") * 33)
    assert layout_of(AdviceSubject(cluster(large))) == layout_of(AdviceSubject(cluster(SIX_IN_THREE_RACKS)))
    assert layout_of(AdviceSubject(cluster(large))).racks == ("a", "b", "c") * 2


def test_topics_are_grouped_by_their_effective_settings() -> None:
    """The real ids are not those of the model."""
    racks = dict(zip(range(1001, 1007), "aabbcc", strict=True))
    spread, crowded = (
        Partition(number, brokers, brokers, brokers[0])
        for number, brokers in enumerate(((1001, 1003, 1005), (1001, 1002, 1003)))
    )
    topics = [
        *(DescribedTopic(f"t{number}", placement=(spread,)) for number in range(2000)),
        DescribedTopic("own", replicas=3, settings=(("min.insync.replicas", "2"),)),
        DescribedTopic("single", replicas=1),
        DescribedTopic("mixed", placement=(spread, crowded)),
    ]
    weak = weak_partitions([*topics, DescribedTopic("__consumer_offsets", placement=(crowded,))], racks, 2)
    found = subjects(cluster(SIX_IN_THREE_RACKS), topics, weak)
    assert [(group.replicas, group.racks, len(group.topics)) for group in found] == [
        (1, (), 1),
        (3, ("a", "a"), 1),
        (3, (), 2002),
    ]
    assert {group.offsets_racks for group in found} == {("a", "a")}


def test_maintenance_also_stops_followers_that_only_the_offsets_topic_has() -> None:
    layout = layout_of(AdviceSubject(cluster(SIX_IN_THREE_RACKS), racks=("a", "a")))
    stopped = {scenario.earlier[0].position for scenario in scenarios(layout, True)["disk-during-maintenance"]}
    assert stopped & set(layout.replicas)
    assert stopped & set(layout.offsets)


def test_every_row_is_documented() -> None:
    page = (ROOT / "docs/reference/advise-rows.md").read_text()
    assert [name for name in ROWS if f"`{name}`" not in page] == []


# --- single outcomes ----------------------------------------------------------------------------------------------


def outcome_of(subject: AdviceSubject, row: str) -> FailureOutcome:
    """The first key scenario of a row."""
    layout = layout_of(subject)
    return scenario_run.simulate(scenario_run.ScenarioTask(subject.spec, layout, scenarios(layout)[row][0]))


@pytest.mark.parametrize(
    ("mode", "members", "loss"),
    [
        ("kraft", 1, DataLoss.METADATA),
        ("zk", 1, DataLoss.METADATA),
        ("kraft", 3, DataLoss.KEPT),
        ("zk", 3, DataLoss.KEPT),
    ],
)
def test_the_disk_of_the_only_member_of_the_quorum_holds_all_metadata(mode: str, members: int, loss: DataLoss) -> None:
    spec = cluster(Shape(controllers=members, zookeepers=members), mode)
    layout = layout_of(AdviceSubject(spec))
    scenario = FailureScenario((Hit(DISK, layout.quorum[0]),), layout.controllers[0])
    assert scenario in scenarios(layout, only_key=True)["controller-disk"]
    outcome = scenario_run.simulate(scenario_run.ScenarioTask(spec, layout, scenario))
    assert (outcome.records, outcome.offsets, outcome.evidence.gaps) == (loss, loss, [])


@pytest.mark.parametrize(
    ("producer", "duplicates"),
    [
        ({"enable.idempotence": "false"}, True),
        ({"acks": "1"}, True),
        ({}, False),
        ({"enable.idempotence": "false", "retries": "0"}, False),
    ],
)
def test_only_retries_without_idempotence_duplicate(producer: dict[str, str], duplicates: bool) -> None:
    assert outcome_of(AdviceSubject(replace(cluster(), producer_properties=producer)), "power").duplicates == duplicates


@pytest.mark.parametrize(
    ("minimum", "row", "loss"),
    [("2", "power-during-maintenance", DataLoss.KEPT), ("1", "disk-during-maintenance", DataLoss.NO_COPY)],
)
def test_a_failure_during_maintenance_follows_the_commit_of_a_new_offset(
    minimum: str, row: str, loss: DataLoss
) -> None:
    spec = cluster(
        mode="zk",
        default_replication_factor="2",
        min_insync_replicas=minimum,
        offsets_topic_replication_factor=str(int(minimum) + 1),
    )
    outcome = outcome_of(AdviceSubject(spec), row)
    assert (outcome.records, outcome.offsets, outcome.evidence.gaps) == (loss, loss, [])


@pytest.mark.parametrize(
    ("row", "loss"), [("disk-during-maintenance", DataLoss.COPY_LEFT), ("power-during-maintenance", DataLoss.KEPT)]
)
def test_a_lucky_order_of_repairs_does_not_count_as_kept(row: str, loss: DataLoss) -> None:
    """An unclean election saves the records only if the stopped follower returns before the empty leader."""
    spec = cluster(
        mode="zk", default_replication_factor="2", min_insync_replicas="2", unclean_leader_election_enable="true"
    )
    outcome = outcome_of(AdviceSubject(spec), row)
    assert (outcome.records, outcome.evidence.gaps) == (loss, [])


def test_replicas_in_one_rack_do_not_survive_it() -> None:
    spec = cluster(Shape(brokers=6, racks=("a", "b") * 3))
    assert outcome_of(AdviceSubject(spec, racks=("b", "b", "b")), "rack-disks").records == DataLoss.NO_COPY
    assert outcome_of(AdviceSubject(spec, offsets_racks=("b", "b", "b")), "rack-disks").offsets == DataLoss.NO_COPY
    assert outcome_of(AdviceSubject(spec), "rack-disks").loss == DataLoss.KEPT


@pytest.mark.parametrize(("mode", "replicas", "loss"), [("kraft", "3", DataLoss.KEPT), ("zk", "1", DataLoss.NO_COPY)])
def test_one_of_several_log_directories_fails(mode: str, replicas: str, loss: DataLoss) -> None:
    spec = cluster(mode=mode, default_replication_factor=replicas, min_insync_replicas="1")
    assert "log-dir" not in scenarios(layout_of(AdviceSubject(spec)))
    outcome = outcome_of(
        AdviceSubject(replace(spec, properties={**spec.properties, "fencepost.log.directories": "2"})), "log-dir"
    )
    assert (outcome.records, outcome.offsets, outcome.evidence.gaps) == (loss, DataLoss.KEPT, [])


@pytest.mark.parametrize(
    ("messages", "loss"), [("1", DataLoss.KEPT), ("2", DataLoss.NO_COPY), ("11", DataLoss.NO_COPY)]
)
def test_only_a_flush_of_every_record_survives_a_power_loss_everywhere(messages: str, loss: DataLoss) -> None:
    outcome = outcome_of(AdviceSubject(cluster(log_flush_interval_messages=messages)), "power-everywhere")
    assert (outcome.records, outcome.offsets) == (loss, loss)


@pytest.mark.parametrize("racks", ["aab", "baa"])
@pytest.mark.parametrize("row", ["rack-disks", "two-nodes-disk"])
def test_a_majority_of_voters_that_returns_empty_loses_the_metadata(racks: str, row: str) -> None:
    spec = cluster(Shape(combined=True, racks=tuple(racks)))
    layout = layout_of(AdviceSubject(spec))
    scenario = next(one for one in scenarios(layout, only_key=True)[row] if len(one.last) == 2)
    outcome = scenario_run.simulate(scenario_run.ScenarioTask(spec, layout, scenario))
    assert (outcome.records, outcome.offsets, outcome.evidence.gaps) == (DataLoss.METADATA, DataLoss.METADATA, [])


def test_lost_metadata_stops_the_service_permanently_even_without_a_copy() -> None:
    spec = replace(cluster(Shape(combined=True)), producer_properties={"acks": "1"})
    outcome = outcome_of(AdviceSubject(spec), "two-nodes-disk")
    assert (outcome.records, outcome.writes_us, outcome.groups_us) == (DataLoss.NO_COPY, PERMANENT_US, PERMANENT_US)


def test_a_dynamic_quorum_that_loses_two_of_three_disks_is_lost() -> None:
    spec = cluster(Shape(combined=True), fencepost_quorum_dynamic="true")
    assert outcome_of(AdviceSubject(spec), "two-nodes-disk").records == DataLoss.METADATA


@pytest.mark.parametrize(("release", "loss"), [("4.0", DataLoss.COPY_LEFT), ("4.1.0", DataLoss.KEPT)])
def test_eligible_leader_replicas_follow_the_release(release: str, loss: DataLoss) -> None:
    spec = with_release_defaults(cluster(), release_of("kraft", release, None))
    assert outcome_of(AdviceSubject(spec), "disk-several-down").records == loss


# --- exit codes ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("gates", "code"),
    [
        ((), 1),
        (("--must-survive", "broker"), 0),
        (("--must-survive", "broker,power-everywhere"), 1),
        (("--must-stay-writable", "broker"), 0),
        (("--must-survive", "broker", "--must-stay-writable", "power-everywhere"), 1),
    ],
)
def test_only_the_rows_of_a_gate_decide(advise: Advise, gates: tuple[str, ...], code: int) -> None:
    assert advise("broker,power-everywhere", *gates)[0] == code


def test_a_minimum_of_all_replicas_stops_writes_until_the_repair(advise: Advise) -> None:
    code, printed, _ = advise("broker", "--json", "--must-stay-writable", "broker", min_insync_replicas="3")
    assert (code, json.loads(printed)["verdict"]) == (1, "valid")
    assert rows_of(printed)["broker"]["writes"] == {"resumes": "after-repair", "seconds": None}


def test_downtime_is_in_the_seconds_of_the_users_timeouts(advise: Advise) -> None:
    printed = advise("broker", "--json", broker_session_timeout_ms="20000")[1]
    assert 18 < rows_of(printed)["broker"]["writes"]["seconds"] < 25


def _crash(*_: object) -> None:
    raise RuntimeError("broken model")


@pytest.mark.parametrize("gate", ["--must-survive", "--must-stay-writable"])
@pytest.mark.parametrize(
    ("method", "broken", "reason"),
    [
        ("cannot", lambda *_: "no such fault here", "kill was not injected"),
        ("kill", _crash, "the model crashed"),
        ("start", lambda _: None, None),
    ],
)
def test_a_row_without_evidence_is_unknown(
    advise: Advise, monkeypatch: pytest.MonkeyPatch, gate: str, method: str, broken: Any, reason: str | None
) -> None:
    """The last cluster has no clients, so nothing is acknowledged."""
    monkeypatch.setattr(SimulatedCluster, method, broken)
    monkeypatch.setattr(scenario_run, "_pickled_start", scenario_run._pickled_start.__wrapped__)
    code, printed, _ = advise("broker", gate, "broker", "--verbose")
    (row,) = (line for line in printed.splitlines() if line.startswith("broker "))
    assert (code, "UNKNOWN" in row, "kept" in row) == (2, True, False)
    assert (reason or "no record was acknowledged") in printed


def test_ctrl_c_leaves_the_other_rows_unknown(advise: Advise, monkeypatch: pytest.MonkeyPatch) -> None:
    def once() -> Iterator[FailureOutcome]:
        yield FailureOutcome(Evidence({"acknowledged records": 1}))
        raise KeyboardInterrupt

    outcomes = once()
    monkeypatch.setattr(simulator, "simulate", lambda _: next(outcomes))
    code, printed, _ = advise("broker,disk", "--json", "--must-survive", "disk")
    assert (code, json.loads(printed)["interrupted"]) == (2, True)
    assert [row["records"] for row in rows_of(printed).values()] == ["kept", "unknown", "unknown"]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--must-survive", "broker,disc"), "disc: there is no such row; did you mean disk?"),
        (
            ("--must-stay-writable", "rack"),
            "rack: this cluster has no such row, because it needs brokers with broker.rack",
        ),
        (("--must-survive", ""), "a row's name is empty"),
        (("--must-stay-writable", "random"), "has no downtime"),
        (("--kafka-version", "7.6"), "must be a release of Apache Kafka"),
        (("--kafka-version", "4.0", "--mode", "zk"), "have no ZooKeeper mode"),
        (("--migration", "--must-survive", "broker"), "cannot be used with --migration"),
    ],
)
def test_a_bad_option_is_refused_before_any_work(
    command: Command, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...], message: str
) -> None:
    monkeypatch.setattr(assessment, "advise", _crash)
    code, printed, error = command("advise", *options)
    assert (code, printed, error.count("\n"), message in error) == (254, "", 1, True)


def test_a_gate_holds_over_all_topics(advise: Advise, tmp_path: Path) -> None:
    topics = written(
        tmp_path / "topics.txt",
        "".join(
            f"Topic: {name}\tPartitionCount: 1\tReplicationFactor: {len(brokers.split(','))}\tConfigs: {configs}\n"
            f"\tTopic: {name}\tPartition: 0\tLeader: 1\tReplicas: {brokers}\tIsr: {isr}\n"
            for name, brokers, isr, configs in (
                ("logs", "1,2", "1", "min.insync.replicas=1"),
                ("ledger", "1,2,3", "1,2,3", "min.insync.replicas=3"),
            )
        ),
    )
    code, printed, _ = advise("broker", "--cluster-file", topics, "--must-stay-writable", "broker", "--verbose")
    assert code == 1
    assert printed.index("Topic logs: 1 replica") < printed.index("Topic ledger: 3 replicas, min.insync.replicas=3")
    assert "logs-0: only 1 of 2 replicas in sync" in printed


@pytest.mark.parametrize(
    ("storage", "replicas", "gate", "code"),
    [
        ("persistent-claim", 1, "broker", 0),
        ("ephemeral", 1, "broker", 2),
        ("ephemeral", 3, "broker", 0),
        ("ephemeral", 3, "full-restart", 2),
    ],
)
def test_a_restart_on_ephemeral_storage_passes_only_if_the_loss_of_the_disk_does(
    command: Command, advise: Advise, tmp_path: Path, storage: str, replicas: int, gate: str, code: int
) -> None:
    advise(f"{gate},disk", "--help")  # only selects the rows
    path = written(
        tmp_path / "kafka.yaml",
        (
            "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nspec:\n  kafka:\n    replicas: 3\n"
            f"    storage: {{type: {storage}}}\n    config: {{default.replication.factor: {replicas}}}\n"
        ),
    )
    found, printed, _ = command(
        "advise",
        "--cluster-file",
        path,
        "--must-survive",
        gate,
        "--assume=right-guesses",
        "--jobs",
        1,
        "--runs",
        1,
        "--budget",
        0,
        "--store",
        tmp_path / "store",
    )
    assert (found, "Use persistent storage" in printed) == (code, storage == "ephemeral")


@pytest.mark.parametrize(("controllers", "code"), [(3, 1), (5, 0)])
def test_two_lost_disks_pass_a_gate_only_as_a_minority_of_voters(advise: Advise, controllers: int, code: int) -> None:
    assert advise("two-nodes-disk", "--controllers", controllers, "--must-survive", "two-nodes-disk")[0] == code


@pytest.mark.parametrize(
    ("values", "is_ephemeral"),
    [
        ("controller: {replicaCount: 3, persistence: {enabled: false}}", True),
        ("controller: {replicaCount: 3, persistence: {enabled: true}}", False),
        ("broker: {replicaCount: 0, persistence: {enabled: false}}", False),
        ("broker: {replicaCount: 3, persistence: {enabled: false}}", True),
        ("{replicaCount: 3, persistence: {enabled: false}}", True),
        ("{replicaCount: 3, zookeeper: {persistence: {enabled: false}}}", True),
    ],
)
def test_helm_values_without_persistence_are_ephemeral(values: str, is_ephemeral: bool) -> None:
    assert (
        read_helm(yaml_documents(values, "values.yaml"), Path("values.yaml"), ChartOptions()).is_ephemeral
        == is_ephemeral
    )


@pytest.mark.soak
def test_the_header_and_the_changes_are_about_the_given_topics(advise: Advise, tmp_path: Path) -> None:
    topics = written(
        tmp_path / "topics.txt",
        (
            "Topic: logs\tPartitionCount: 1\tReplicationFactor: 2\tConfigs: min.insync.replicas=1,"
            "unclean.leader.election.enable=true\n\tTopic: logs\tPartition: 0\tLeader: 1\tReplicas: 1,3\tIsr: 1,3\n"
        ),
    )
    text = " ".join(
        advise(
            "full-restart,disk-during-maintenance",
            "--cluster-file",
            topics,
            "--brokers",
            3,
            "--verbose",
            changes=True,
            default_replication_factor="1",
            auto_create_topics_enable="false",
        )[1].split()
    )
    assert [part for part in ("default.replication.factor", "divided by", "sometimes 1 or 0") if part in text] == []
    assert "3 replicas for logs (is 2)" in text
    assert "(is true; a topic's own unclean.leader.election.enable=true overrides" in text
    assert "default.replication.factor=3" in advise("broker", "--verbose")[1]


# --- changes ------------------------------------------------------------------------------------------------------


def test_a_change_is_listed_with_what_it_saves_and_what_it_costs(advise: Advise) -> None:
    printed = advise("crash-during-maintenance,power-several-down", "--verbose", changes=True, min_insync_replicas="1")[
        1
    ]
    assert "1.       min.insync.replicas=2 (is 1)\n    helps  no loss in power-several-down\n" in printed
    assert "costs  writes stop while nodes are down in crash-during-maintenance\n" in printed
    assert "log.flush.interval.messages=1" not in printed, "nothing is left to save"
    assert "while only 1 broker has it" in printed


@pytest.mark.soak
def test_more_replicas_bring_rows_in_which_a_higher_minimum_helps(advise: Advise) -> None:
    printed = advise(
        "disk-during-maintenance,disk-several-down",
        "--verbose",
        changes=True,
        default_replication_factor="2",
        offsets_topic_replication_factor="2",
        min_insync_replicas="1",
    )[1]
    assert "min.insync.replicas=2 (is 1)\n    helps  a copy is left in disk-several-down\n" in printed


def test_changes_that_help_only_together_are_listed_together(advise: Advise, tmp_path: Path) -> None:
    producer = written(tmp_path / "producer.properties", "acks=1\n")
    data = json.loads(
        advise(
            "disk",
            "--json",
            "--producer-properties",
            producer,
            changes=True,
            default_replication_factor="1",
            min_insync_replicas="1",
        )[1]
    )
    wanted = [
        {"name": "acks", "value": "all", "before": "1"},
        {"name": "default.replication.factor", "value": "3", "before": "1"},
    ]
    assert [(one["changes"], one["saves"]) for one in data["groups"][0]["improvements"]] == [(wanted, ["disk"])]
    threat = data["threats"][0]
    assert (threat["threat"], threat["runs"], threat["lost"], threat["changes"], threat["still_lost"]) == (
        "disk-of-one",
        1,
        1,
        wanted,
        0,
    )
    assert {"verdict", "judged", "shrunk", "away", "other_rules", "interrupted", "may_decide"} <= set(data)


@pytest.mark.parametrize(("wanted", "found"), [("ac", "ac"), ("b", "b"), ("", "")])
def test_unneeded_changes_are_dropped(wanted: str, found: str) -> None:
    assert "".join(needed("abc", lambda some: set(wanted) <= set(some))) == found


@pytest.mark.parametrize("shape", [Shape(), Shape(1, 1, combined=True), Shape(1, 2, racks=("a", "b"))])
def test_nothing_is_left_to_change_after_all_changes(shape: Shape) -> None:
    weak = replace(
        cluster(shape, default_replication_factor="1", min_insync_replicas="1"),
        topic_config={"unclean.leader.election.enable": "true", "flush.messages": "500"},
        producer_properties={"acks": "0"},
    )
    release = release_of("kraft", None, None)
    changes = [change for together in possible_changes(AdviceSubject(weak), release) for change in together]
    assert possible_changes(changed(AdviceSubject(weak), changes), release) == []


# --- the rest of the answer ---------------------------------------------------------------------------------------


def test_flaws_depend_on_the_release_and_the_configuration() -> None:
    def flaws(release: str, mode: str = "kraft", **properties: str) -> dict[str, bool]:
        known = release_of(mode, release, None)
        found = exposures(known, [AdviceSubject(with_release_defaults(cluster(mode=mode, **properties), known))])
        assert {flaw.id for flaw in found} <= set(all_entries())
        return {flaw.id: flaw.confirmed for flaw in found}

    assert (flaws("4.1")["ELR-CLEARED"], "ELR-CLEARED" in flaws("4.0")) == (True, False)
    assert ("KAFKA-18106" in flaws("3.9"), "KAFKA-18106" in flaws("4.0")) == (True, False)
    assert [flaws(release)["LATE-ALTER-PARTITION"] for release in ("3.9.1", "3.6")] == [True, False]
    assert "LATE-ALTER-PARTITION" not in flaws("4.0", default_replication_factor="1")
    assert (flaws("3.9", "zk")["ZK-STARTED-BROKER"], flaws("0.10", "zk")["KAFKA-1211"]) == (False, True)
    assert flaws("2.8")["KIP-841"]
    assert ["KAFKA-20634" in flaws(release) for release in ("3.9", "4.3", "4.3.1")] == [False, True, False]


@pytest.mark.parametrize(
    ("release", "producer", "consumer", "expected"),
    [
        ("4.4", {"transactional.id": "pay"}, {}, {"TXN-UNREPLICATED-DECISION": True}),
        ("3.9", {"transactional.id": "pay"}, {}, {"KAFKA-17754": True, "TXN-UNREPLICATED-DECISION": False}),
        ("4.4", {}, {"group.protocol": "consumer"}, {"LATE-GROUP-HEARTBEAT": True}),
    ],
)
def test_flaws_depend_on_the_clients(
    release: str, producer: dict[str, str], consumer: dict[str, str], expected: dict[str, bool]
) -> None:
    known = release_of("kraft", release, None)
    spec = with_release_defaults(cluster(), known)
    usual = exposures(known, [AdviceSubject(spec)])
    found = exposures(known, [AdviceSubject(replace(spec, producer_properties=producer, consumer_properties=consumer))])
    assert {flaw.id: flaw.confirmed for flaw in found if flaw not in usual}.items() >= expected.items()
    assert set(expected) <= set(all_entries())


def test_the_answer_fits_80_columns_and_its_loss_replays(
    advise: Advise, command: Command, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("COLUMNS", "80")
    consumer = written(tmp_path / "consumer.properties", "auto.offset.reset=earliest\n")
    code, printed, _ = advise(
        "disk,crash-during-maintenance",
        "--consumer-properties",
        consumer,
        "--budget",
        "1ms",
        "--verbose",
        offsets_topic_replication_factor="1",
        offsets_retention_minutes="60",
    )
    assert (code, "crash-during-maintenance  kept     kept     no    while down   while down" in printed) == (1, True)
    text = " ".join(printed.split())
    for part in (
        "mildest disk: one broker loses its disk. Offsets are lost: no copy is left.",
        "no members for 1 hour",
        "__consumer_offsets has only 1 replica. A lost commit (disk)",
        "reads every retained record again",
    ):
        assert part in text
    (stored,) = (tmp_path / "store").glob("*-shrunk")
    assert "LeaderCompleteness" in (stored / "results.json").read_text()
    assert command("replay", stored)[1].startswith("identical")


def test_markdown_has_a_table_and_keeps_names_whole(advise: Advise) -> None:
    printed = advise("broker", "--format", "markdown", "--must-survive", "broker")[1]
    assert "| broker | kept | kept | no | 10 s | 10 s | ok | one broker stops or crashes |" in printed
    assert ("\\_\\_consumer\\_offsets" in printed, "**Gates** PASSED" in printed) == (True, True)


def test_random_faults_have_their_own_row(advise: Advise, monkeypatch: pytest.MonkeyPatch) -> None:
    def with_a_known_loss(spec: RunSpec) -> FailureOutcome:
        assert (spec.faults, spec.draw_from, spec.duration_us) == (None, "power-loss", 3_000_000)
        faults = [{**fault, "at_us": 2_000_000} for fault in POWER_LOSS]
        return check_run(with_steady_workload(replace(spec, faults=faults)))

    monkeypatch.setattr(simulator, "check_run", with_a_known_loss)
    code, printed, _ = advise(
        "broker,random",
        "--json",
        "--faults",
        "power-loss",
        "--duration",
        "3s",
        "--clients",
        2,
        default_replication_factor="1",
        min_insync_replicas="1",
    )
    assert (code, [row["records"] for row in rows_of(printed).values()]) == (1, ["kept", "lost-no-copy"])
    assert rows_of(printed)["random"]["faults"] == ["power-loss"]


def test_a_crashed_checker_in_one_random_run_leaves_the_row_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    faults = [{"kind": "kill", "at_us": 1_000_000, "duration_us": 100_000, "target": {"role": "node", "id": 1}}]
    spec = replace(cluster(offsets_topic_num_partitions="1"), duration_us=2_000_000, faults=faults)
    good, idle = check_run(spec), check_run(replace(spec, faults=[]))
    monkeypatch.setattr(ClientGuarantees, "finish", _crash)
    rows = ((good, idle), (good, idle, idle), (good, check_run(spec)))
    assert [RowResult(outcomes).verdict for outcomes in rows] == ["valid", "unknown", "unknown"]
