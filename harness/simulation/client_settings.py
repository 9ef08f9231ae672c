"""Quotas and SCRAM credentials in the workload of a migration: they have to come over, and to be written back."""

from fencepost.harness.simulation.timing import Phases
from fencepost.harness.simulation.workload import Operations, RandomSource
from fencepost.model.controller.client_control import QUOTAS
from fencepost.model.metadata.records import SCRAM_MECHANISMS

#: (entity, name). ZooKeeper keeps a user's quotas and credentials in one znode, and a default under a name of its own.
_SETTINGS = (
    ("user:alice", QUOTAS[0]), ("user:alice", SCRAM_MECHANISMS[0]), ("user:bob", SCRAM_MECHANISMS[1]),
    ("user:", QUOTAS[1]), ("client:reports", QUOTAS[1]))
_CHANGES = 12


def generate_client_settings(draws: RandomSource, clients: int, times: Phases) -> Operations:
    """Each is set before the faults begin; then some change or go, up to the heal. No value is used twice."""
    first = [(times.faults_us // 2, *setting, True) for setting in _SETTINGS]
    later = [(draws.between(times.faults_us, times.heal_us), *draws.choice(_SETTINGS), draws.chance(3, 4))
             for _ in range(_CHANGES)]
    return [
        {"at_us": at_us, "client": draws.below(clients), "f": "alter-client", "key": entity, "name": name,
         "value": str(1_000_000 + place) if is_set else None}
        for place, (at_us, entity, name, is_set) in enumerate([*first, *later])]
