"""A procedure as data: the steps of an operator, and the settings with which the nodes begin."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from fencepost.histories.text.durations import duration

#: Changes to a node's file, by Kafka's or ZooKeeper's names. None deletes a line.
Changes = Mapping[str, str | None]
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


class Role(StrEnum):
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
class Step:
    """One step. An action has only some of the fields."""

    action: Action
    nodes: tuple[int, ...] | Group = ()
    settings: Changes = field(default_factory=dict)
    role: Role | None = None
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

    @property
    def words(self) -> str:
        """The step in a message, such as "restart 1, 2"."""
        if self.action is Action.WAIT:
            return f"wait until {self.until}" if self.until else f"wait {duration(self.duration_us)}"
        nodes = self.nodes if isinstance(self.nodes, Group) else ", ".join(map(str, self.nodes))
        subject = self.path or self.target or self.request.get("partition") or self.request.get("topic") or nodes
        return f"{self.action} {subject}".strip()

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
        }
        source = {} if self.source is None else {"from": self.source}
        return {name: value for name, value in data.items() if value} | source | dict(self.request)


@dataclass(frozen=True, slots=True)
class Procedure:
    """The steps, with what the user's files say beyond the settings that all nodes share."""

    steps: tuple[Step, ...]
    #: node -> how its file differs at the start
    nodes: Mapping[int, Changes] = field(default_factory=dict)
    cluster_id: str = "original"
    chroot: str = ""
    #: The release compares the voters of a node's file with those on its disk, as those before 3.8 do.
    checks_stored_voters: bool = False
    #: The seed chooses how long each node takes to start and to catch up.
    varies_starts: bool = False
    #: The workload's operations up to this time are repeated until the steps are done. 0 repeats nothing.
    load_period_us: int = 0

    @property
    def changes_hosts(self) -> bool:
        """Whether nodes have their own files, or a step acts on a node or a znode."""
        return bool(self.nodes) or any(step.nodes or step.target or step.path for step in self.steps)

    def to_data(self) -> dict[str, Any]:
        """Return the procedure as `spec.json` stores it."""
        return {
            "steps": [step.to_data() for step in self.steps],
            "nodes": {str(node): dict(changes) for node, changes in self.nodes.items()},
            "cluster_id": self.cluster_id,
            "chroot": self.chroot,
            "checks_stored_voters": self.checks_stored_voters,
            "varies_starts": self.varies_starts,
            "load_period_us": self.load_period_us,
        }
