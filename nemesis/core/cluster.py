"""The `Cluster` protocol: everything that the nemesis can do to a simulated or a real cluster.

All network partitions are built from `cut` and `uncut` of directed links.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Literal, NamedTuple, Protocol

from fencepost.histories.group_partitions import CoordinatorHash
from fencepost.histories.modes import Mode
from fencepost.histories.workload import Op

#: The name of each mode in messages.
MODE_WORDS = {"kraft": "KRaft", "zk": "ZooKeeper", "migration": "migration"}


def supports_mode(modes: Collection[Mode], mode: Mode) -> bool:
    """Return whether a feature of `modes` exists in `mode`. A migration has the features of all modes."""
    return mode in modes or (mode == "migration" and bool(modes))


class Recorder(Protocol):
    """The part of the history's recorder that the nemesis uses."""

    @property
    def events(self) -> Sequence[Any]:
        """The history so far."""

    def last_action(self, node: int, time_us: int) -> str:
        """Return the name of the last event if the node has observed it in this instant, or else ""."""

    def fault(self, time_us: int, f: str, node: int | None, value: Any, error: str | None = None) -> None:
        """Record a fault. `error` is the reason why it was skipped."""


class ProtocolFaults(Protocol):
    """The brokers' listeners for real clients. A fault is a `kinds.protocol.ActiveFault`."""

    def begin(self, index: int, fault: Any) -> None:
        """Activate the fault with this position in the schedule."""

    def end(self, index: int) -> Any:
        """Deactivate a fault, and return it."""


class AccessFault(NamedTuple):
    """A fault of single reads or writes of one server's files.

    log: it hits only the files of this log; None for all files.
    first, times: the number of the first access that it hits, from 1, and how many it hits. None: all later ones.
    delay_us: each of them takes up to this much longer. With 0 it fails with EIO.
    """

    node: int
    access: Literal["read", "write"]
    log: str | None
    first: int
    times: int | None
    delay_us: int


class AccessFaults(Protocol):
    """The disks of a cluster whose servers have real files."""

    def begin(self, index: int, fault: AccessFault) -> None:
        """Activate the fault that was just recorded. It counts as skipped until it has hit an access."""

    def end(self, index: int, node: int) -> bool:
        """Deactivate a fault on one of its nodes. Return whether it has hit an access."""


class Cluster(Protocol):
    """The nodes, links, disks and clocks of a cluster. Several nodes may claim the same role at once."""

    @property
    def controllers(self) -> Sequence[int]:
        """The ids of the KRaft controllers. Empty in ZooKeeper mode, where any broker can be the controller."""

    @property
    def brokers(self) -> Sequence[int]: ...

    @property
    def zookeepers(self) -> Sequence[int]:
        """The ids of the ZooKeeper servers. Empty in KRaft mode."""

    @property
    def stores(self) -> Sequence[int]:
        """The id of the store, if tiered storage is simulated."""

    @property
    def client_ids(self) -> Sequence[int]: ...

    @property
    def racks(self) -> Mapping[int, str]:
        """The rack of each node that has one."""

    @property
    def coordinator_hash(self) -> CoordinatorHash:
        """The formula that gives a group or a transactional id its partition."""

    @property
    def recorder(self) -> Recorder: ...

    @property
    def protocol_faults(self) -> ProtocolFaults | None:
        """None unless real clients connect to simulated brokers."""

    @property
    def dependency_faults(self) -> ProtocolFaults | None:
        """Like `protocol_faults`, for the proxies of dependencies. A fault is a `kinds.dependencies.CallFault`."""

    @property
    def access_faults(self) -> AccessFaults | None:
        """None except on whole Kafka."""

    @property
    def has_stopped_machines(self) -> bool:
        """Whether a server's disk and power can fail while its process is down."""

    @property
    def now_us(self) -> int:
        """Microseconds since the start of the run."""

    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> Any:
        """Call `callback(*args)` after `delay_us`."""

    def on_point(self, hook: Callable[[str, int], None] | None) -> None:
        """Call `hook(point, node id)` whenever a node reaches a failpoint. None removes all hooks."""

    def on_general_points(self, points: Sequence[str], hook: Callable[[str, int, int | None, Any], None]) -> None:
        """Call `hook(point, node id, peer, socket)` at these points (see `events` and `targets.Occurrence`)."""

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """Return why this kind of fault is not possible in this cluster or on that node, or None."""

    def roles(self) -> dict[str, list[int]]:
        """Return the nodes that claim each role: `active-controller`, and `raft-leader` or `zookeeper-leader`."""

    def leaders_of(self, partition: str) -> list[int]:
        """Return the brokers that believe they lead the partition."""

    def replicas_of(self, partition: str) -> list[int]: ...

    def is_running(self, node_id: int) -> bool:
        """Return whether the process exists. A paused process counts as running."""

    def start_node(self, node_id: int) -> None:
        """Start the process if it is stopped."""

    def kill(self, node_id: int) -> None:
        """Kill the process (SIGKILL). The page cache survives."""

    def power_off(self, node_id: int) -> None:
        """Cut the host's power. Unsynced writes are lost."""

    def change_address(self, node_id: int) -> bool:
        """Let the node's next process have another address behind the same name. Return False if that is impossible."""

    def pause(self, node_id: int) -> None:
        """Pause the process (SIGSTOP)."""

    def resume(self, node_id: int) -> None:
        """Resume the process (SIGCONT)."""

    def shut_down(self, node_id: int) -> None:
        """Begin a controlled shutdown (SIGTERM)."""

    def expire_session(self, node_id: int) -> bool:
        """End the node's ZooKeeper session now. Return False if it has none, or no server can end it."""

    def delete_controller(self) -> bool:
        """Delete the /controller znode. Return False if it does not exist, or no server can delete it."""

    def hold_migration(self, node_id: int | None, held: bool) -> bool:
        """While `held`, make the operator skip this broker (None: every step). Return False without a migration."""

    def rush_migration(self, broker_id: int, rushed: bool) -> str | None:
        """While `rushed`, make the operator restart the broker in KRaft mode too early. Return why not, or None."""

    def roll_back_migration(self, is_hasty: bool = False) -> str | None:
        """Make the operator return to ZooKeeper, in the wrong order if `is_hasty`. Return why not, or None."""

    def slow_controller(self, node_id: int, delay_us: int) -> bool:
        """Delay each event of the node's controller by `delay_us`. Return False if it has no controller."""

    def fail_controller(self, node_id: int) -> bool:
        """Make the next request of the node's KRaft controller throw. Return False if it is not active."""

    def add_broker(self) -> int:
        """Start a new broker with an empty disk, and return its id."""

    def add_controller(self) -> int:
        """Start a new controller with an empty disk, and return its id. It is not a voter yet."""

    def move_controller(self, node_id: int) -> None:
        """Restart the controller at another address, with its disk."""

    def lose_store_answers(self, broker: int, faults: int) -> None:
        """Let the store carry out the broker's writes without an answer; a negative number undoes that."""

    def expire_records(self, partition: str, position: int) -> int | None:
        """Move the log's start halfway from an offset to the high watermark. Return it, or None if it cannot move."""

    def is_found(self, node_id: int) -> bool:
        """Return whether the other voters know this voter's current address."""

    def voters(self) -> dict[int, str]:
        """Return the log directory id of each voter. Empty for a static quorum."""

    def directory_of(self, node_id: int) -> str:
        """Return the id that a controller's log directory has, or will have when the controller starts."""

    def administer(self, operation: Op) -> None:
        """Make the operator's client run an operation, given by `f`, `key` and its other fields.

        The answer is recorded in the history.
        """

    def withdraw(self, operation: Op) -> None:
        """Cancel an operation that was passed to `administer`, unless it has begun."""

    def slow_disk(self, node_id: int, delay_us: int) -> None:
        """Add `delay_us` to each fsync of the node. A negative value removes the delay."""

    def stall_disk(self, node_id: int) -> None:
        """Block every fsync of the node. Each call needs its own `release_disk`."""

    def release_disk(self, node_id: int) -> None:
        """Undo one `stall_disk`."""

    def fail_disk(self, node_id: int, failure: str) -> None:
        """Make every write fail because the disk is `full` or `broken`. The process stops at its next write."""

    def repair_disk(self, node_id: int) -> None:
        """Make writes succeed again. A stopped process is not started."""

    def lose_log_directory(self, node_id: int) -> None:
        """Remove the node's log directory until `repair_disk`. The process stops."""

    def log_directories(self, node_id: int) -> dict[int, list[str]]:
        """Return the partitions in each working log directory of a broker, by the directory's index."""

    def fail_log_directory(self, node_id: int, index: int, is_lost: bool) -> bool:
        """Fail one log directory, and destroy its data if `is_lost`. Return whether the broker keeps running."""

    def repair_log_directory(self, node_id: int, index: int) -> None:
        """Repair a failed log directory of a stopped broker."""

    def runs_without(self, node_id: int, index: int) -> bool:
        """Return whether a broker can run without one of its working log directories."""

    def remove_log_directory(self, node_id: int, index: int) -> None:
        """Take a failed log directory of a stopped broker out of its `log.dirs`."""

    def power_off_in_write(self, node_id: int) -> None:
        """Cut the host's power in the middle of a write. Earlier writes survive."""

    def logs_on(self, node_id: int) -> list[str]:
        """Return the node's logs that have records, sorted: `orders-0/<topic id>`, `__cluster_metadata-0`, ..."""

    def last_copy_on(self, node_id: int, log: str | None) -> str | None:
        """Return why losing that log (None: the whole disk) could lose committed data, or None if it could not."""

    def corrupt_record(self, node_id: int, log: str, number: int, is_anywhere: bool) -> None:
        """Flip a bit in the record that the random `number` selects. Unless `is_anywhere`, recovery checks that one."""

    def undo_lasting_damage(self, node_id: int) -> None:
        """Undo the corruption that recovery would skip, or whose truncation would now lose committed data."""

    def wipe_disk(self, node_id: int) -> None:
        """Cut the host's power, and replace its disk with an empty one."""

    def cut(self, source: int, destination: int) -> None:
        """Block all traffic from source to destination. Each call needs its own `uncut`."""

    def uncut(self, source: int, destination: int) -> None:
        """Undo one `cut`."""

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        """Add `latency_us` to the directed link. A negative value removes it."""

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        """Drop `per_mille` more of every 1,000 messages on the directed link. A negative value undoes that."""

    def hold(self, source: int, destination: int) -> None:
        """Keep messages from source unread in the destination's sockets. Only open connections are affected."""

    def release(self, source: int, destination: int) -> None:
        """Undo one `hold`. The held messages are handled at once, even if their sender has timed out."""

    def hold_socket(self, socket: Any) -> bool:
        """Keep messages unread in one socket. Return False if it is held already, or its connection is gone."""

    def release_socket(self, socket: Any) -> None:
        """Undo `hold_socket`. The held messages are handled at once."""

    def reset_socket(self, socket: Any) -> bool:
        """Break a connection in place of the message that was just sent. Return False if that is held or lost."""

    def reset_connections(self, one: int, other: int) -> None:
        """Break every connection between two nodes. Both ends notice it."""

    def stall_threads(self, node_id: int, timer_lag_us: int = 0, full_queues: int = 0) -> None:
        """Delay the process's timers, or block its request queue. Negative values undo that."""

    def slow_node(self, node_id: int, delay_us: int) -> None:
        """Add `delay_us` to the handling of each message. A negative value removes it."""

    def move_clock(self, node_id: int, by_us: int) -> None:
        """Move the host's wall clock forward, or back if negative. Monotonic time does not change."""

    def heal_network(self, isolated: Sequence[int] = ()) -> None:
        """Undo every cut, loss, delay and hold, except the cuts around the `isolated` nodes."""
