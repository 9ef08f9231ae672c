"""What an operator needs of a cluster. The model has it, and so has whole Kafka."""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Protocol

from fencepost.histories.recorder import Recorder
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.procedures.settings import NodeSettings
from fencepost.model.procedures.steps import Changes


class Process(Protocol):
    """The process of a host. `incarnation` counts its starts."""

    @property
    def running(self) -> bool: ...
    @property
    def paused(self) -> bool: ...
    @property
    def incarnation(self) -> int: ...


class OperatedNode(Protocol):
    """A host's file, and whether the operator wants its process to run."""

    settings: NodeSettings
    is_enabled: bool


class OperatedHosts(Protocol):
    """The hosts that are not removed."""

    @property
    def nodes(self) -> Mapping[int, OperatedNode]: ...

    def configure(self, node_id: int, changes: Changes) -> None:
        """Edit a host's file."""


class OperatedCluster(Protocol):
    """The processes and the clock. The methods are those of the nemesis's `Cluster`."""

    @property
    def brokers(self) -> Sequence[int]: ...
    @property
    def controllers(self) -> Sequence[int]: ...
    @property
    def config(self) -> KafkaConfig: ...
    @property
    def recorder(self) -> Recorder: ...
    @property
    def now_us(self) -> int: ...
    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> object: ...
    def node(self, node_id: int) -> Process: ...
    def start_node(self, node_id: int) -> None: ...
    def shut_down(self, node_id: int) -> None: ...
    def kill(self, node_id: int) -> None: ...


class Faults(Protocol):
    """What the nemesis keeps the operator from doing."""

    def kept_down(self) -> Collection[int]:
        """Return the nodes that a fault has stopped, and will start at its end."""

    def outside(self) -> Collection[int]:
        """Return the nodes that a fault has removed for good."""
