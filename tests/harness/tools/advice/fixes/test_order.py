"""The order of changes that `advise` gives is safe on the model with the flaw switched on, and another is not."""

import json

import pytest
from advising.advice_clusters import cluster

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.judging.run import run
from fencepost.harness.spec.release_defaults import release_of, with_release_defaults
from fencepost.harness.spec.schedules.bug_reproductions import FOLDER, reproduction_from_data
from fencepost.harness.tools.advice.assessing.changes import SettingChange
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.fixes.order import safe_order
from fencepost.harness.tools.advice.fixes.proposals import Proposal

MINIMUM = "min.insync.replicas"
RAISE, LOWER = SettingChange(MINIMUM, "2", "1"), SettingChange(MINIMUM, "2", "3")
REPLICAS, ENABLE = (
    SettingChange("default.replication.factor", "3", "1"),
    SettingChange("eligible.leader.replicas.enable", "true", ""),
)


@pytest.mark.parametrize(
    ("mode", "name", "changes", "flaws"),
    [
        ("kraft", "4.4", (REPLICAS, RAISE), "REASSIGNMENT-CHANGED ELR-REMOVED-REPLICA ELR-CLEARED ELR-RAISED-MINIMUM"),
        ("kraft", "4.1", (LOWER,), "ELR-CLEARED"),
        ("kraft", "4.0", (RAISE, ENABLE), "ELR-RAISED-MINIMUM"),
        ("kraft", None, (RAISE,), "ELR-RAISED-MINIMUM"),
        ("kraft", "3.9", (RAISE,), ""),
        ("zk", "3.9", (REPLICAS, RAISE), "ZK-REASSIGNMENT-CHANGED"),
    ],
)
def test_the_steps_follow_the_release_and_the_changes(mode, name, changes, flaws):
    release = release_of(mode, name, None)
    proposal = Proposal(changes, AdviceSubject(with_release_defaults(cluster(mode=mode), release)), "")
    assert [step.flaw for step in safe_order([proposal], release)] == flaws.split()


def test_the_first_screen_has_the_order(advise):
    printed = advise("disk-several-down", "--kafka-version", "4.4", changes=True, min_insync_replicas="1")[1]
    assert "pause writes until all brokers have applied it (flaw ELR-RAISED-MINIMUM" in " ".join(printed.split())


def pause_writes(data):
    """The change falls between two writes. The leader still gets it late, but before the second write."""
    del data["faults"][2]["at_point"]
    data["faults"][2]["at"] = "1700ms"
    data["faults"].append(
        {"kind": "hold", "at": "1690ms", "duration": "150ms", "target": "node 1", "others": "controllers"}
    )


def change_with_a_leader(data):
    data["faults"][2]["at"] = "1200ms"


def add_replicas_first(data):
    """The partition moves under its old minimum, which is raised once it has its replicas."""
    data["workload"][0]["configs"][MINIMUM] = "1"
    data["workload"] += [
        {"at": "6s", "client": 0, "f": "reassign", "key": "orders-0", "replicas": [2, 1]},
        {"at": "8s", "client": 0, "f": "alter-config", "key": "orders", "name": MINIMUM, "value": "2"},
    ]
    data["duration"] = "9s"


def let_it_finish(data):
    """The last reassignment waits until the stopped broker is back, which the one before it needs."""
    data["workload"][-1]["at"], data["duration"] = "20s", "22s"


def cancel_first(data):
    data["workload"].insert(-1, {**data["workload"][-1], "replicas": None})


@pytest.mark.parametrize(
    ("flaw", "follow"),
    [
        ("ELR-RAISED-MINIMUM", pause_writes),
        ("ELR-CLEARED", change_with_a_leader),
        ("ELR-REMOVED-REPLICA", add_replicas_first),
        ("REASSIGNMENT-CHANGED", let_it_finish),
        ("REASSIGNMENT-CHANGED", cancel_first),
        ("ZK-REASSIGNMENT-CHANGED", let_it_finish),
        ("ZK-REASSIGNMENT-CHANGED", cancel_first),
    ],
)
def test_the_same_faults_do_no_harm_in_the_safe_order(flaw, follow):
    def harm():
        result = run(reproduction_from_data(data, flaw, flaw).run)
        assert len(injected_faults(result.events)) == len(data["faults"])
        return {violation.rule for one in result.results for violation in one.violations}

    data = json.loads((FOLDER / f"{flaw}.json").read_text())
    assert harm()
    follow(data)
    assert not harm()
