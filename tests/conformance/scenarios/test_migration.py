"""The move from ZooKeeper to KRaft comes out alike on real nodes of 3.9 and on the model's.

`make conformance` plays it on real nodes, which takes minutes; `make test` on the model alone, with and without bugs.
"""


import pytest

pytest.importorskip("kio", reason="kio is not installed, so nothing can be asked of a real Kafka")
pytest.importorskip("kazoo", reason="kazoo is not installed, so nothing can be asked of a real ZooKeeper")

from release_39 import VERSION
from scenarios import migration
from scenarios.migration_nodes import migration_nodes
from scenarios.migration_stage import MigrationStage
from scenarios.model_migration_stage import ModelMigrationStage
from scenarios.real_migration_stage import RealMigrationStage
from sequences import jars_or_skip

from fencepost.harness.real.kafka.observation.metadata_records import MetadataSchemas
from fencepost.model.bugs.catalogue import all_bugs


def told(stage: MigrationStage) -> list[str]:
    """What is told of the migration on that stage."""
    migration.play(stage)
    return stage.told


@pytest.mark.conformance
def test_the_migration_goes_alike() -> None:
    schemas = MetadataSchemas(jars_or_skip(VERSION))
    with migration_nodes() as nodes:
        real = told(RealMigrationStage(nodes, schemas))
        assert real == told(ModelMigrationStage(all_bugs()["MIG-QUOTA-REMOVAL"].patches))


@pytest.mark.parametrize("bug", ["KAFKA-15552", "MIG-QUOTA-REMOVAL"])
def test_a_missing_guard_is_told(bug: str) -> None:
    assert told(ModelMigrationStage(all_bugs()[bug].patches)) != told(ModelMigrationStage())
