"""Every copy of the metadata is checked: a dropped, invented or altered entry of any kind makes a run INVALID.

The table comes from the model's classes of records and znodes. A new class fails until a scenario writes it and a rule
notices its mistakes, or until `HARMLESS` says why none can do harm.
"""

import random
from contextlib import ExitStack
from functools import cache
from typing import NamedTuple

import pytest
from mistakes.copy_mistakes.copies import COPIES, Mistake
from mistakes.copy_mistakes.entries import CHANGES, DROP, correct_run
from mistakes.copy_mistakes.scenarios import SCENARIOS, fault

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge, run
from fencepost.harness.spec.run_spec import RunSpec


class Cell(NamedTuple):
    copy: str
    kind: str
    change: str
    has_pause: bool


class Harmless(NamedTuple):
    reason: str
    kinds: str
    copies: tuple[str, ...] = tuple(COPIES)
    changes: tuple[str, ...] = CHANGES


OF_CLIENTS = "ClientQuotaRecord UserScramCredentialRecord ProducerIdsRecord"
REMOVALS = "RemoveUserScramCredentialRecord RemoveAccessControlEntryRecord"
HARMLESS = [
    Harmless("They leave no entry in any copy.", "NoOpRecord LeaderChange KRaftVersionRecord"),
    Harmless(
        "Only a quorum has such entries.",
        "BrokerRegistrationChangeRecord OfflineReplicasRecord FeatureLevelRecord ZkBrokerRecord "
        "ZkMigrationStateRecord VotersRecord SupportedLevelRecord",
        ("broker cache", "controller context", "handover", "dual writes"),
    ),
    Harmless(
        "ZooKeeper has whole states, which the cells of PartitionRecord cover.",
        "PartitionChangeRecord",
        ("broker cache", "controller context", "handover"),
    ),
    Harmless("A broker reads them from ZooKeeper, and caches none.", OF_CLIENTS, ("broker cache",), (DROP,)),
    Harmless(
        "The context has only brokers, topics and partitions.",
        f"ConfigRecord AccessControlEntryRecord {OF_CLIENTS} {REMOVALS}",
        ("controller context",),
    ),
    Harmless(
        "Brokers register with each side themselves.",
        "RegisterBrokerRecord UnregisterBrokerRecord",
        ("handover", "dual writes"),
    ),
    Harmless("Only entries that exist are copied.", f"RemoveTopicRecord {REMOVALS}", ("handover",)),
    Harmless(
        "One znode has the one block, so there is no other key.", "ProducerIdsRecord", ("dual writes",), ("invent",)
    ),
]
#: The rules that compare a copy with the committed history.
RULES = {
    *("MetadataMatchesRecords", "IndexMatchesSource", "ZkTotalOrder", "GroupStateMatchesLog"),
    *("MetadataArrivesWhole", "WrittenBehind", "WrittenUpToOffset", "MetadataWritesLinearizable"),
}
CELLS = [
    Cell(name, kind, change, has_pause)
    for name, copy in COPIES.items()
    for kind in copy.kinds
    for change in CHANGES
    for has_pause in (False, True)
    if not any(kind in one.kinds.split() and name in one.copies and change in one.changes for one in HARMLESS)
]
SAMPLE = [random.Random(name).choice([cell for cell in CELLS if cell.copy == name]) for name in COPIES]


def scenario_of(cell: Cell) -> str | None:
    return next((name for name in COPIES[cell.copy].scenarios if cell.kind in correct_run(name).samples), None)


@cache
def valid_spec(name: str, victim: int | None, restarts: bool, has_pause: bool) -> RunSpec:
    """Return the run of a cell, which must be VALID without the mistake."""
    scenario, roles = SCENARIOS[name], correct_run(name).roles
    faults = [fault("kill", victim, scenario.quiet_us + 10_000, 100_000)] if restarts else []
    if has_pause:
        bystanders = roles["standby-controller" if scenario.mode == "kraft" else "zookeeper-follower"]
        start_us = 2_000_000 if victim is None else scenario.quiet_us - 100_000
        faults.append(fault("pause", bystanders[-1], start_us, scenario.quiet_us + 500_000 - start_us))
    result = run(scenario.spec(*faults))
    assert result.verdict == "valid", (result.gaps, [one.violations for one in result.results if one.violations])
    return result.spec


def test_a_scenario_writes_each_kind_of_record_and_znode():
    assert not {(cell.copy, cell.kind) for cell in CELLS if scenario_of(cell) is None}


@pytest.mark.parametrize(
    "cell",
    [pytest.param(cell, marks=[] if cell in SAMPLE else [pytest.mark.soak]) for cell in CELLS],
    ids=lambda cell: "-".join((*cell[:3], "paused" if cell.has_pause else "alone")),
)
def test_a_mistake_in_a_copy_of_the_metadata_is_invalid(cell: Cell):
    copy, scenario = COPIES[cell.copy], scenario_of(cell)
    correct = correct_run(scenario)
    victim = correct.roles[copy.role][0] if copy.role else None
    simulation = CheckedExecution(valid_spec(scenario, victim, copy.restarts, cell.has_pause), RULES)
    cluster = simulation.execution.cluster
    with ExitStack() as patches:
        mistake = Mistake(cell.kind, cell.change, correct.samples[cell.kind], patches)
        at_us = SCENARIOS[scenario].quiet_us if victim else 0
        cluster.schedule(at_us, lambda: copy.plant(mistake, cluster.servers.get(victim)))
        result = judge(simulation)
    assert mistake.is_made, result.crash
    assert result.verdict == "invalid", result.crash
    assert RULES & {violation.rule for one in result.results for violation in one.violations}
