"""The migration from ZooKeeper to KRaft must give the same transcript on real nodes of 3.9 and on the model.

`make conformance` runs it on real nodes, which takes minutes. CI runs only the model, with and without bugs.
"""

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from model_side.release_39 import VERSION
from scenarios import migration
from sequences.settings import jars_or_skip
from testbeds.migration import MigrationTestbed
from testbeds.migration_nodes import migration_nodes
from testbeds.model_migration import ModelMigrationTestbed
from testbeds.real_migration import RealMigrationTestbed

from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.bugs.catalogue import all_bugs


def transcript_of(bed: MigrationTestbed) -> list[str]:
    """Run the migration and return its transcript."""
    migration.run(bed)
    return bed.transcript


@pytest.mark.conformance
def test_the_migration_goes_alike() -> None:
    schemas = MetadataSchemas(jars_or_skip(VERSION))
    with migration_nodes() as nodes:
        real = transcript_of(RealMigrationTestbed(nodes, schemas))
        assert real == transcript_of(ModelMigrationTestbed(all_bugs()["MIG-QUOTA-REMOVAL"].patches))


@pytest.mark.parametrize("bug", ["KAFKA-15552", "MIG-QUOTA-REMOVAL"])
def test_a_bug_changes_the_transcript(bug: str) -> None:
    assert transcript_of(ModelMigrationTestbed(all_bugs()[bug].patches)) != transcript_of(ModelMigrationTestbed())
