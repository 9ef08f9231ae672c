"""Each scenario of KRaft mode must give the same transcript on a real cluster and on the model.

`make conformance` runs some of them; `make conformance-all` runs all, on every version.
"""

from collections.abc import Callable

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from model_side import release_39
from model_side.releases import patches_of
from scenarios import (
    broker_fenced,
    combined_node_killed,
    combined_node_shut_down,
    controller_paused,
    coordinator_moved,
    generation_recurs,
    last_isr_member,
    registration_late,
)
from sequences.settings import LONG, compared_versions, jars_or_skip
from testbeds.kraft import KRaftTestbed
from testbeds.kraft_nodes import kraft_nodes
from testbeds.model_kraft import ModelKRaftTestbed
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.configuration.shape import Shape

ISOLATED = Shape(controllers=3, brokers=2)
PAIR = {"min.insync.replicas": "1", "offsets.topic.replication.factor": "2"}
COMBINED = Shape(controllers=3, brokers=3, combined=True)
TRIO = {"min.insync.replicas": "2", "offsets.topic.replication.factor": "3"}

Scenario = Callable[[KRaftTestbed], None]
FEW: tuple[Scenario, ...] = (controller_paused.run, coordinator_moved.run)
ALL: tuple[Scenario, ...] = (*FEW, generation_recurs.run, broker_fenced.run, last_isr_member.run, registration_late.run)

#: 3.9 has no PreVote (KIP-996).
WITHOUT_PREVOTE = {"fencepost.raft.prevote": "false"}


def model(version: str, shape: Shape, properties: dict[str, str]) -> KRaftTestbed:
    """Return the model's testbed, patched to behave like that version."""
    older = WITHOUT_PREVOTE if version == release_39.VERSION else {}
    return ModelKRaftTestbed(shape, {**properties, **older}, patches_of(version))


def transcript_of(scenario: Scenario, bed: KRaftTestbed) -> list[str]:
    """Run the scenario and return its transcript."""
    scenario(bed)
    return bed.transcript


@pytest.mark.conformance
@pytest.mark.parametrize("version", compared_versions())
def test_controllers_and_brokers_act_alike(version: str) -> None:
    schemas = MetadataSchemas(jars_or_skip(version))
    with kraft_nodes(version, ISOLATED, PAIR) as nodes:
        for scenario in ALL if LONG else FEW:
            real = transcript_of(scenario, RealKRaftTestbed(nodes, schemas))
            assert real == transcript_of(scenario, model(version, ISOLATED, PAIR))


@pytest.mark.conformance
@pytest.mark.parametrize("version", compared_versions())
def test_combined_nodes_act_alike(version: str) -> None:
    schemas = MetadataSchemas(jars_or_skip(version))
    with kraft_nodes(version, COMBINED, TRIO) as nodes:
        for scenario in (combined_node_killed.run, combined_node_shut_down.run):
            real = transcript_of(scenario, RealKRaftTestbed(nodes, schemas))
            assert real == transcript_of(scenario, model(version, COMBINED, TRIO))


#: A known bug -> a scenario that exposes it.
BUGS: dict[str, Scenario] = {
    "KAFKA-20634": coordinator_moved.run,
    "OFFSET-COMMIT-FENCING-GENERATION": coordinator_moved.run,
    "LATE-REGISTRATION": registration_late.run,
}


@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_changes_the_transcript(bug: str) -> None:
    scenario = BUGS[bug]
    broken = ModelKRaftTestbed(ISOLATED, PAIR, all_bugs()[bug].patches)
    assert transcript_of(scenario, broken) != transcript_of(scenario, ModelKRaftTestbed(ISOLATED, PAIR))
