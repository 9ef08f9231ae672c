"""Which release has which flaw, and that each confirmed flaw fails as that release."""

from dataclasses import replace

import pytest

from fencepost.harness.judging.attribution import name_flaws
from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.as_released import as_released
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories.errors import InputError
from fencepost.model.broker.transactions.coordinator import TransactionCoordinator
from fencepost.model.broker.transactions.state import TxnValue
from fencepost.model.bugs.affected import Affected, Evidence, Product
from fencepost.model.bugs.behaviours import WaitsForEveryReplica
from fencepost.model.bugs.catalogue import all_bugs, all_entries, behaviour_patches, composer_with
from fencepost.model.bugs.released import flaws_of
from fencepost.model.configuration.releases import TABLE
from fencepost.model.controller.partition_change import PartitionChangeBuilder


@pytest.mark.parametrize(
    ("flaw", "mode", "having", "lacking"),
    [
        ("KAFKA-20732", "kraft", "3.9 4.3 4.3.1", "3.8 4.3.2 4.4"),
        ("KAFKA-20734", "kraft", "4.3 4.3.1 4.4", "3.9.2 4.0 4.2.1"),
        ("KAFKA-13141", "zk", "2.7.1 2.8", "2.7.2 2.8.1 3.1"),
        ("KAFKA-6119", "zk", "0.11 0.11.0.1", "0.10.2 0.11.0.2 1.0"),
        ("KIP-903", "kraft", "3.4", "3.5"),
        ("KIP-903", "zk", "3.9", ""),
        ("ZOOKEEPER-3911", "zk", "2.8 3.5 3.9.2", ""),
        ("ZOOKEEPER-3642", "zk", "2.8", "3.0"),
        ("ZK-STRAY-TOPIC", "migration", "3.9", ""),
        ("ZK-STRAY-TOPIC", "kraft", "", "3.9"),
        ("KAFKA-20332", "kraft", "", "4.0 4.2"),  # of the client
        ("COMPACTED-TAIL", "kraft", "3.9 3.9.1 4.4", "3.9.2 4.0 4.2 4.3.2"),
        ("ELR-ENABLED-OFFLINE", "kraft", "4.1.1 4.4", "4.1"),
        ("OBSERVER-BUSY-LOOP", "kraft", "4.2 4.4", "4.1.2"),
        ("REFUSED-JOIN-HIDES-OFFSETS", "kraft", "4.0 4.4", "3.9.2"),
        ("KAFKA-17375", "kraft", "3.9.2 4.4", ""),
        ("ZOMBIE-CTRL", "zk", "", "0.8 3.9"),
    ],
)
def test_a_release_has_a_flaw_until_its_branch_is_fixed(flaw: str, mode: str, having: str, lacking: str) -> None:
    releases = [*having.split(), *lacking.split()]
    assert [name for name in releases if flaw in [own.bug.bug_id for own in flaws_of(name, mode)]] == having.split()


def test_a_flaw_without_a_fix_is_assumed_outside_its_evidence() -> None:
    affected = Affected(first="3.3", seen=("3.9.1",), read=("4.1",))
    assert affected.includes("4.4")
    assert [affected.is_assumed(release) for release in ("3.3", "4.0", "4.1.2", "4.2")] == [True, False, False, True]
    assert not replace(affected, fixed=("4.3.0",)).is_assumed("4.2")


@pytest.mark.parametrize(("release", "mode"), [(name, mode) for name in TABLE for mode in TABLE[name].modes])
def test_the_flaws_of_a_release_compose_and_change_no_setting(release: str, mode: str) -> None:
    spec = RunSpec(3, mode, draws_cluster=True).with_release(release)
    flawed, repaired = Execution(as_released(spec)), Execution(spec)
    assert flawed.spec.flaws
    assert replace(flawed.spec, flaws=None) == repaired.spec
    assert flawed.header.properties == repaired.header.properties
    assert all(flaw.bug.harm for flaw in flaws_of(release, mode))


def test_two_overrides_of_one_method_both_take_effect() -> None:
    coordinator = object.__new__(composer_with(["KAFKA-20310", "KAFKA-20357"], "kraft")(TransactionCoordinator))
    stored = coordinator.stored(TxnValue(*[7] * len(TxnValue._fields)))
    assert (stored.producer_id, stored.next_producer_id, stored.last_epoch) == (7, -1, -1)


def test_bugs_that_contradict_each_other_are_refused() -> None:
    with pytest.raises(InputError, match="contradict each other in is_deleted"):
        composer_with(["KAFKA-5202"], "zk", ["ZK-SKIPPED-MARKER"])


def reproduction_as(bug_id: str, release: str) -> RunSpec:
    reproduction = bug_reproduction(bug_id)
    spec = reproduction.run_without_bug
    properties = dict(all_bugs()[bug_id].kafka_config) | spec.properties
    return as_released(replace(spec, properties=properties).with_release(release))


#: A release of the model has the flaws of its servers. Only whole Kafka runs its Java clients.
OF_SERVERS = [bug for bug in all_bugs().values() if bug.releases.product is not Product.CLIENT]


@pytest.mark.soak
@pytest.mark.parametrize("bug_id", [bug.bug_id for bug in OF_SERVERS if bug.releases.evidence is Evidence.REAL])
def test_a_confirmed_flaw_is_named_as_the_release_that_showed_it(bug_id: str) -> None:
    releases = all_bugs()[bug_id].releases
    result = run(reproduction_as(bug_id, releases.seen[-1] if releases.product is Product.KAFKA else "3.9.1"))
    name_flaws(result)
    assert result.verdict == "invalid"
    assert (bug_id,) in result.flaws_by_rule.values()


@pytest.mark.parametrize(
    ("bug_id", "flawed", "fixed"),
    [("KAFKA-20732", "4.3.1", "4.3.2"), ("KAFKA-20634", "4.3", "4.3.1"), ("KAFKA-20734", "4.3", "4.2.1")],
)
def test_a_release_without_the_flaw_is_valid(bug_id: str, flawed: str, fixed: str) -> None:
    assert [run(reproduction_as(bug_id, release)).verdict for release in (flawed, fixed)] == ["invalid", "valid"]


def test_an_unknown_first_release_is_assumed_unless_its_branch_was_patched() -> None:
    affected = Affected(fixed=("4.0.1", "4.1.0"))
    assert [affected.is_assumed(release) for release in ("3.9.1", "4.0.0")] == [True, False]
    assert not replace(affected, first="3.9").is_assumed("3.9.1")


@pytest.mark.parametrize(
    ("release", "behaviours"),
    [
        ("3.9.2", ["CLASSIC-GROUP-COORDINATOR", "FENCED-REPLACED", "KAFKA-19975"]),
        ("4.0.2", ["KAFKA-19130", "KAFKA-19975"]),
        ("4.2.1", ["KAFKA-19975"]),
        ("4.3.0", []),
    ],
)
def test_a_release_has_its_behaviours_in_both_models(release: str, behaviours: list[str]) -> None:
    assert behaviour_patches(release) == tuple(patch for one in behaviours for patch in all_entries()[one].patches)
    spec = RunSpec(1).with_release(release)
    for one in (spec, as_released(spec)):
        builder = Execution(one).cluster.nodes[1].composer(PartitionChangeBuilder)
        assert issubclass(builder, WaitsForEveryReplica) == ("KAFKA-19975" in behaviours)


def test_a_flaw_that_came_back_is_fixed_only_for_its_earlier_interval() -> None:
    affected = all_entries()["COMPACTED-TAIL"].releases
    assert [affected.next_fix(release) for release in ("3.9.1", "4.4.0")] == ["3.9.2", None]
    assert affected.range_words() == "from 3.9, fixed in 3.9.2, 4.0.0; again from 4.4, no known fix"


def test_a_merged_fix_is_named_but_repairs_no_release() -> None:
    affected = Affected(first="4.0", seen=("4.4.0",), ticket="KAFKA-1", merged=("4.4", "trunk"))
    assert (affected.includes("4.4.0"), affected.next_fix("4.4.0")) == (True, None)
    assert "fix merged on 4.4, trunk" in affected.words()
    assert "Confirmed by Kafka's fix (KAFKA-1)" in affected.words()
    assert "Confirmed in part" in replace(affected, remains="a case is left").words()
    assert "Confirmed" not in replace(affected, merged=()).words()


def test_each_merged_fix_has_a_ticket() -> None:
    assert [bug.bug_id for bug in all_entries().values() if bug.releases.merged and not bug.ticket] == []
