"""A procedure as data: the steps of an operator, and the settings with which the nodes begin."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from fencepost.histories.text.durations import duration
from fencepost.model.configuration.features import KRAFT_VERSION, level_words

#: Changes to a node's file, by Kafka's or ZooKeeper's names. None deletes a line.
Changes = Mapping[str, str | None]
#: Among the changes: the release on which the node starts, such as "4.1.1".
RELEASE = "release"
#: The value of /controller_epoch that the manual of the rollback asks for.
ABOVE_QUORUM = "above-quorum"


class Action(StrEnum):
    """What a step does."""

    START = "start"
    STOP = "stop"
    KILL = "kill"
    RESTART = "restart"
    ADD = "add"
    REMOVE = "remove"
    DRAIN = "drain"
    ADD_VOTER = "add-voter"
    REMOVE_VOTER = "remove-voter"
    STOP_QUORUM = "stop-quorum"
    FORMAT = "format"
    WIPE = "wipe"
    BACK_UP = "back-up"
    RESTORE = "restore"
    SET_ZNODE = "set-znode"
    DELETE_ZNODE = "delete-znode"
    WAIT = "wait"
    UPGRADE_FEATURE = "upgrade-feature"
    DOWNGRADE_FEATURE = "downgrade-feature"
    # These have the names and fields of the faults of administration, but nothing undoes them.
    REASSIGN_PARTITION = "reassign-partition"
    ELECT_LEADER = "elect-leader"
    CREATE_TOPIC = "create-topic"
    ADD_PARTITION = "add-partition"
    DELETE_TOPIC = "delete-topic"
    ALTER_CONFIG = "alter-config"
    REMOVE_BROKER = "remove-broker"
    UNREGISTER_BROKER = "unregister-broker"
    MOVE_CONTROLLER = "move-controller"


#: The actions after which a node is no longer a part of the cluster.
REMOVALS = (Action.REMOVE, Action.REMOVE_BROKER)


class Condition(StrEnum):
    """What a step can wait for."""

    STARTED = "started"
    READY = "ready"
    LEADER = "quorum-has-leader"
    CAUGHT_UP = "quorum-caught-up"
    IN_SYNC = "replicas-in-sync"
    FULL_ISRS = "no-under-replicated-partitions"
    DUAL_WRITES = "dual-writes"


class Group(StrEnum):
    """Nodes that a step names by their role when it begins."""

    BROKERS = "brokers"
    CONTROLLERS = "controllers"
    ZOOKEEPERS = "zookeepers"
    ACTIVE_CONTROLLER = "active-controller"
    STANDBY_CONTROLLERS = "standby-controllers"
    ZOOKEEPER_LEADER = "zookeeper-leader"


class NodeRole(StrEnum):
    """What a node is."""

    BROKER = "broker"
    CONTROLLER = "controller"
    COMBINED = "broker,controller"
    ZOOKEEPER = "zookeeper"


class Files(StrEnum):
    """The part of a disk that a step deletes or restores."""

    ALL = "all"
    METADATA_LOG = "metadata-log"
    QUORUM_STATE = "quorum-state"
    META_PROPERTIES = "meta.properties"


@dataclass(frozen=True, slots=True)
class ProcedureStep:
    """One step. An action has only some of the fields."""

    action: Action
    nodes: tuple[int, ...] | Group = ()
    settings: Changes = field(default_factory=dict)
    role: NodeRole | None = None
    until: Condition | None = None
    duration_us: int = 0
    #: The first voters of a dynamic quorum, as for `kafka-storage format --initial-controllers`.
    initial_voters: tuple[int, ...] = ()
    files: Files | None = None
    #: The node whose copy is restored, if it is another.
    source: int | None = None
    path: str = ""
    #: The text of a znode, or some fields of its JSON.
    value: str | Mapping[str, Any] | None = None
    #: In place of `nodes`: a target as a fault has it, such as "leader orders-0".
    target: str = ""
    #: The fields of an action that is one admin request, as the fault of that name has them.
    request: Mapping[str, Any] = field(default_factory=dict)
    #: The operator goes on after its timeout, even if `until` does not hold. Only a generated migration sets this.
    may_time_out: bool = False
    feature: str = ""
    #: None asks for the highest that the active controller supports.
    level: int | None = None

    @property
    def words(self) -> str:
        """The step in a message, such as "restart 1, 2"."""
        if self.action is Action.WAIT:
            return f"wait until {self.until}" if self.until else f"wait {duration(self.duration_us)}"
        if self.feature:
            return f"{self.action} {self.feature if self.level is None else level_words(self.feature, self.level)}"
        nodes = self.nodes if isinstance(self.nodes, Group) else ", ".join(map(str, self.nodes))
        subject = self.path or self.target or self.request.get("partition") or self.request.get("topic") or nodes
        release = self.settings.get(RELEASE)
        return f"{self.action} {subject}".strip() + (f" on {release}" if release else "")

    def to_data(self) -> dict[str, Any]:
        """Return the step as a schedule has it."""
        data = {
            "do": str(self.action),
            "node": str(self.nodes) if isinstance(self.nodes, Group) else self.target or list(self.nodes),
            "as": self.role and str(self.role),
            "settings": dict(self.settings),
            "until": self.until and str(self.until),
            "for_us": self.duration_us,
            "initial_voters": list(self.initial_voters),
            "files": self.files and str(self.files),
            "path": self.path,
            "value": self.value,
            "feature": self.feature,
        }
        numbers = {
            name: number for name, number in (("from", self.source), ("level", self.level)) if number is not None
        }
        return {name: value for name, value in data.items() if value} | numbers | dict(self.request)


@dataclass(frozen=True, slots=True)
class Procedure:
    """The steps, with what the user's files say beyond the settings that all nodes share."""

    steps: tuple[ProcedureStep, ...]
    #: node -> how its file differs at the start
    nodes: Mapping[int, Changes] = field(default_factory=dict)
    cluster_id: str = "original"
    chroot: str = ""
    #: The user's release if it is not simulated, such as "3.7". It still decides whether a node starts.
    other_release: str = ""
    #: The seed chooses how long each node takes to start and to catch up.
    varies_starts: bool = False
    #: The workload's operations up to this time are repeated until the steps are done. 0 repeats nothing.
    load_period_us: int = 0
    #: The level with which the cluster was formatted. 0 is the highest of its release.
    metadata_version: int = 0
    #: A sentence for each part of the input that bears on the steps and is not simulated. It prevents a pass.
    untested: tuple[str, ...] = ()
    #: The topics that must stay writable during the steps.
    writable_topics: tuple[str, ...] = ()

    @property
    def releases(self) -> list[str]:
        """The releases on which steps start nodes, and those that nodes have of their own at the start."""
        files = (*(step.settings for step in self.steps), *self.nodes.values())
        return list(dict.fromkeys(filter(None, (file.get(RELEASE) for file in files))))

    @property
    def follows_levels(self) -> bool:
        """Whether the nodes can differ in the feature levels that they support, or have replayed."""
        return bool(self.metadata_version or self.releases or any(step.feature for step in self.steps))

    @property
    def upgrades_quorum(self) -> bool:
        """Whether a static quorum can become dynamic."""
        return any(step.feature == KRAFT_VERSION for step in self.steps)

    @property
    def changes_hosts(self) -> bool:
        """Whether nodes have their own files, or a step acts on a node, a znode or a feature."""
        return (
            bool(self.nodes)
            or self.follows_levels
            or any(step.nodes or step.target or step.path for step in self.steps)
        )

    def to_data(self) -> dict[str, Any]:
        """Return the procedure as `spec.json` stores it."""
        return {
            "steps": [step.to_data() for step in self.steps],
            "nodes": {str(node): dict(changes) for node, changes in self.nodes.items()},
            "cluster_id": self.cluster_id,
            "chroot": self.chroot,
            "other_release": self.other_release,
            "varies_starts": self.varies_starts,
            "load_period_us": self.load_period_us,
            "metadata_version": self.metadata_version,
            **({"untested": list(self.untested)} if self.untested else {}),
            **({"writable_topics": list(self.writable_topics)} if self.writable_topics else {}),
        }
