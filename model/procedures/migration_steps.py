"""The stages of a migration (KIP-866), as the event `migration-step` names them, and the settings of each."""

from fencepost.model.migration.mixed_cluster import HYBRID, KRAFT, ZOOKEEPER
from fencepost.model.procedures.settings import ALL_CONTROLLERS, MIGRATION, ROLES, VOTERS, NodeSettings
from fencepost.model.procedures.steps import Changes, NodeRole

#: A broker's stage has the name of the mode in which it starts.
START, AWAIT, FINALISE = "start-controller", "await-dual-writes", "finalise-controller"
REMOVE, REMOVE_ALL, DELETE = "remove-controller", "remove-quorum", "delete-znodes"
#: How the file of a node changes at a stage that restarts it.
SETTINGS_AT: dict[str, Changes] = {
    ZOOKEEPER: {ROLES: None, MIGRATION: None, VOTERS: None},
    HYBRID: {ROLES: None, MIGRATION: "true", VOTERS: ALL_CONTROLLERS},
    KRAFT: {ROLES: NodeRole.BROKER, MIGRATION: None, VOTERS: ALL_CONTROLLERS},
    FINALISE: {MIGRATION: None},
}


def stage_of(settings: NodeSettings) -> str:
    """Return the stage that the file of a broker or a controller belongs to."""
    if settings.is_controller:
        return START if settings.is_migrating else FINALISE
    return KRAFT if settings[ROLES] else HYBRID if settings.is_migrating else ZOOKEEPER
