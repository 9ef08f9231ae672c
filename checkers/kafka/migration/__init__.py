"""The checkers of a migration from ZooKeeper to KRaft: all that judge either mode, and rules of its own.

What sees which side is told in `sides`.
"""

from typing import Any

from fencepost.checkers.core.findings import Checker
from fencepost.checkers.kafka.clients import access, evidence, validation
from fencepost.checkers.kafka.clients import metadata as client_metadata
from fencepost.checkers.kafka.clients import offsets as client_offsets
from fencepost.checkers.kafka.metadata import (
    authorisation,
    broker_admission,
    consistency,
    epoch_fencing,
    reads,
    single_controller,
)
from fencepost.checkers.kafka.migration.dual_writes import DualWrites
from fencepost.checkers.kafka.migration.handover import HandOver
from fencepost.checkers.kafka.migration.line import MergedMetadataLog
from fencepost.checkers.kafka.migration.progress import DuringMigration, MigrationProgress
from fencepost.checkers.kafka.migration.sides import (
    of_mode,
    on_ensemble,
    on_quorum,
    on_side,
    once_migrated,
    once_rolled_back,
)
from fencepost.checkers.kafka.migration.strays import Strays
from fencepost.checkers.kafka.quorum import check_quorum, elections, pre_vote, snapshots
from fencepost.checkers.kafka.quorum import log as quorum_log
from fencepost.checkers.kafka.recovery.liveness import Liveness
from fencepost.checkers.kafka.recovery.liveness_zookeeper import ZkLiveness
from fencepost.checkers.kafka.replication import commitment
from fencepost.checkers.kafka.zookeeper import eligible_members, registration, sessions, write_fencing
from fencepost.checkers.kafka.zookeeper import log as zookeeper_log
from fencepost.checkers.suite import data_plane, requested_faults

#: The builders of what judges one side, of one or the other mode.
_OF_QUORUM = (
    elections, quorum_log, snapshots, check_quorum, pre_vote, single_controller, broker_admission, consistency,
    authorisation)
_OF_ENSEMBLE = (
    single_controller, write_fencing, consistency, authorisation, registration, eligible_members, zookeeper_log,
    sessions)
#: Of what both sides hand on to each other, in the order in which they are to be fed.
_OF_BOTH = (reads, access, data_plane, commitment, client_offsets, client_metadata)


def build(header: dict[str, Any]) -> list[Checker]:
    """The checkers for the history of a migration."""
    quorum, ensemble = on_quorum(header), on_ensemble(header)
    as_kraft, as_zk = of_mode(header, "kraft", "zk-"), of_mode(header, "zk", "raft-")
    line = MergedMetadataLog(header)
    return [
        *(checker for module in _OF_QUORUM for checker in on_side(module.build(as_kraft), quorum)),
        *(checker for module in _OF_ENSEMBLE for checker in on_side(module.build(as_zk), ensemble, "-in-zookeeper")),
        *(checker for module in _OF_BOTH for checker in on_side(module.build(header), line)),
        *epoch_fencing.build(header), *validation.build(header), *evidence.build(header),
        *on_side([Liveness(as_kraft)], once_migrated(quorum)),
        *on_side([ZkLiveness(as_zk)], once_rolled_back(ensemble), "-in-zookeeper"),
        *on_side([DuringMigration(header)], line),
        *requested_faults.build(header),
        HandOver(header), DualWrites(header), MigrationProgress(header), Strays(header),
    ]
