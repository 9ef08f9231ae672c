"""Quotas and SCRAM credentials in the workload of a migration. They must be migrated and then dual-written."""

from fencepost.harness.simulation.timing import Phases
from fencepost.harness.simulation.workload import Operations, RandomSource
from fencepost.model.controller.client_control import QUOTAS
from fencepost.model.metadata.records import SCRAM_MECHANISMS

#: (entity, name). ZooKeeper stores a user's quotas and credentials in one znode, and defaults under a special name.
_SETTINGS = (
    ("user:alice", QUOTAS[0]),
    ("user:alice", SCRAM_MECHANISMS[0]),
    ("user:bob", SCRAM_MECHANISMS[1]),
    ("user:", QUOTAS[1]),
    ("client:reports", QUOTAS[1]),
)
_CHANGES = 12


def generate_client_settings(rng: RandomSource, clients: int, times: Phases) -> Operations:
    """Return operations that set each value before the faults, and change or delete some later. Values are unique."""
    first = [(times.faults_us // 2, *setting, True) for setting in _SETTINGS]
    later = [
        (rng.between(times.faults_us, times.heal_us), *rng.choice(_SETTINGS), rng.chance(3, 4)) for _ in range(_CHANGES)
    ]
    return [
        {
            "at_us": at_us,
            "client": rng.below(clients),
            "f": "alter-client",
            "key": entity,
            "name": name,
            "value": str(1_000_000 + place) if is_set else None,
        }
        for place, (at_us, entity, name, is_set) in enumerate([*first, *later])
    ]
