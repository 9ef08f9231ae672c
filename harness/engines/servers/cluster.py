"""The base class of real clusters: `fencepost.nemesis.core.cluster.Cluster`, implemented on hosts and links.

A subclass defines the hosts, the nodes' command lines (`command`), their roles, and what can be observed from outside.
`cannot` names the faults that it does not support; these are recorded as skipped.

The nemesis, which injects the faults, calls the same methods on simulated and on real clusters. Here they become
signals to processes, and changes of network links, clocks and disks.
"""

import threading
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, ClassVar

from fencepost.harness.engines.servers.clock import RunClock
from fencepost.harness.engines.servers.links import Links
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.engines.servers.redaction import redacted
from fencepost.harness.engines.servers.server_host import ServerHost
from fencepost.histories.fault_traits import NEEDS_WHOLE_KAFKA, Trait, kinds_with
from fencepost.histories.group_partitions import ABSOLUTE, CoordinatorHash
from fencepost.histories.workload import Op
from fencepost.model.procedures.operated import Faults
from fencepost.nemesis.core.cluster import AccessFaults

#: Kind of fault -> why no real server gets it.
NOT_ON_SERVERS: Mapping[str, str] = {
    **dict.fromkeys(kinds_with(Trait.SIMULATION_ONLY), "only the simulation can inject this fault"),
    **dict.fromkeys(kinds_with(Trait.FAILS_LOG_DIRECTORY), "real brokers run with one log directory"),
    **dict.fromkeys(kinds_with(Trait.MEETS_ACCESSES), NEEDS_WHOLE_KAFKA),
}
#: How much of its log is recorded when a server exits.
_TAIL_LINES, _TAIL_COLUMNS = 3, 200
#: How long each restart of a server that exits after the heal waits for the one before. Together they outlast a
#: ZooKeeper session: a broker exits while the session of its killed process still has its id.
_RESTART_DELAYS_US = (0, 3_000_000, 6_000_000, 12_000_000, 24_000_000)


class RealCluster:
    """Controllers, brokers, ZooKeeper servers and clients, each on its own host.

    controllers, brokers, zookeepers, client_ids: node ids, set by the subclass.
    links: None if no network fault is possible.
    clock, recorder: of the run.
    gaps: one sentence for each thing that did not go as planned. With a gap, the verdict cannot be VALID.
    recovery_checked: false once clients may go unserved for a reason other than the servers.
    warnings: lines for the user that are not stored.
    may_grow: faults can add servers. `cannot` then refuses a node that does not exist yet.
    seed_of_faults: that of the faults' random choices, if it is not the run's.
    secrets: the values that are removed from what servers have logged.
    stacks: those of each node's threads at the end of the run, if they can be seen.
    """

    controllers: Sequence[int] = ()
    brokers: Sequence[int] = ()
    zookeepers: Sequence[int] = ()
    client_ids: Sequence[int] = ()
    racks: Mapping[int, str] = MappingProxyType({})
    secrets: Sequence[str] = ()
    stacks: Mapping[int, str] = MappingProxyType({})
    may_grow = False
    seed_of_faults: int | None = None
    protocol_faults = None
    dependency_faults = None
    access_faults: AccessFaults | None = None
    has_stopped_machines = False
    stores: tuple[int, ...] = ()
    coordinator_hash: CoordinatorHash = ABSOLUTE
    #: The reason for faults that make no sense on this cluster. It is not printed before a run.
    NOT_APPLICABLE: ClassVar[str] = "there is no Kafka here"
    #: Kind of fault -> why it is not supported. A subclass may add and remove entries.
    UNSUPPORTED: ClassVar[dict[str, str]] = dict(NOT_ON_SERVERS)

    def __init__(self, links: Links | None, clock: RunClock, recorder: RunRecorder) -> None:
        self.clock = clock
        self.recorder = recorder
        self.gaps: list[str] = []
        #: The positions of the faults whose time has come.
        self.fired_faults: list[int] = []
        self.recovery_checked = True
        self.warnings: list[str] = []
        self._links = links
        #: The nodes that run according to the history -> how often each was started.
        self._running: dict[int, int] = {}
        #: How often each server was started.
        self.starts: Counter[int] = Counter()
        #: When each server was started again after it had exited.
        self._restarts_us: dict[int, list[int]] = {}
        #: The nodes whose current process has got SIGTERM.
        self._terminated: set[int] = set()
        #: Keeps the observer from taking a kill by the nemesis for an exit.
        self._processes = threading.RLock()

    def give_up(self, *reasons: str) -> None:
        """Record the reasons why the clients' recovery can no longer be checked."""
        self.gaps += reasons
        self.recovery_checked = self.recovery_checked and not reasons

    @property
    def doubts(self) -> list[str]:
        """Why the history may not show what the servers do. The run then ends, and is UNKNOWN even with violations."""
        return []

    # --- defined by the subclass --------------------------------------------------------------------------------------

    def host(self, node_id: int) -> ServerHost:
        """Return the node's host, creating it on first use."""
        raise NotImplementedError

    @property
    def hosts(self) -> Mapping[int, ServerHost]:
        """The hosts that were created, by node id."""
        raise NotImplementedError

    def begin_observing(self) -> None:
        """Begin to record the servers' state. That goes on until the clock is stopped."""
        raise NotImplementedError

    def end_observing(self) -> None:
        """Wait for the last observation."""

    def start(self) -> None:
        """Start all servers for the first time and wait until they serve. Raises ServerError."""
        raise NotImplementedError

    def describe(self) -> dict[str, Any]:
        """Return the final state of every server as plain data: {nodes: {id: {...}}}."""
        raise NotImplementedError

    def command(self, node_id: int) -> Sequence[str]:
        """Return the command line that starts or restarts a server."""
        raise NotImplementedError

    def has_recovered(self) -> bool:
        """Return whether the servers have recovered after the heal.

        A subclass overrides this if successful client operations are not enough to show that.
        """
        return True

    def examine(self, outside: Sequence[int], wait: Callable[[Callable[[], bool]], bool]) -> None:
        """Record whether each server still does its work, at the end of recovery.

        outside: the nodes that need not.
        wait: lets time pass until a condition holds or the recovery period is over. It returns False if the run has
            ended early instead.
        """

    def keep_stacks(self) -> None:
        """Set `stacks`, while all processes still run."""

    def read_final_state(self) -> None:
        """Record what can be read only after the run."""

    def restore(self) -> None:
        """Undo the faults that must not outlast the run. Called when the nemesis has stopped, for any reason."""

    def clean_up(self) -> list[str]:
        """Remove what the clients created, after they have stopped. Return one line for each leftover."""
        return []

    def roles(self) -> dict[str, list[int]]:
        raise NotImplementedError

    def leaders_of(self, partition: str) -> list[int]:
        return []

    def replicas_of(self, partition: str) -> list[int]:
        return []

    def last_copy_on(self, node_id: int, log: str | None) -> str | None:
        """Return why the node's data must not be destroyed. A real node may always have the last copy."""
        return "it cannot be seen from outside whether other replicas have all committed data"

    def administer(self, operation: Op) -> None:
        raise NotImplementedError

    def withdraw(self, operation: Op) -> None:
        """Do nothing: a request that was sent to real servers cannot be withdrawn."""

    def add_broker(self) -> int:
        raise NotImplementedError

    def voters(self) -> dict[int, str]:
        """Return no voters, because changes of a real quorum are not supported."""
        return {}

    def directory_of(self, node_id: int) -> str:
        raise NotImplementedError

    def lose_store_answers(self, broker: int, faults: int) -> None:
        raise NotImplementedError

    def expire_records(self, partition: str, position: int) -> int | None:
        raise NotImplementedError

    def is_found(self, node_id: int) -> bool:
        raise NotImplementedError

    def add_controller(self) -> int:
        raise NotImplementedError

    def move_controller(self, node_id: int) -> None:
        raise NotImplementedError

    def expire_session(self, node_id: int) -> bool:
        return False

    def change_address(self, node_id: int) -> bool:
        return False

    def delete_controller(self) -> bool:
        return False

    def take_nemesis(self, nemesis: Faults) -> None:
        """Get what injects the faults, just before the run's clock begins."""

    def hold_migration(self, node_id: int | None, held: bool) -> bool:
        return False

    def rush_migration(self, broker_id: int, rushed: bool) -> str | None:
        return "this cluster is not being migrated"

    def roll_back_migration(self, is_hasty: bool = False) -> str | None:
        return "this cluster is not being migrated"

    # --- time ---------------------------------------------------------------------------------------------------------

    @property
    def now_us(self) -> int:
        """Microseconds since the start of the run."""
        return self.clock.now_us

    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> None:
        self.clock.schedule(delay_us, callback, *args)

    def on_point(self, hook: Callable[[str, int], None] | None) -> None:
        """Do nothing: real servers have no failpoints."""

    def on_general_points(self, points: Sequence[str], hook: Callable[[str, int, int | None, Any], None]) -> None:
        """Do nothing: the messages and fsyncs of real servers are not visible."""

    def hold_socket(self, socket: Any) -> bool:
        return False

    def reset_socket(self, socket: Any) -> bool:
        return False

    def release_socket(self, socket: Any) -> None:
        """Do nothing, because no socket is held."""

    # --- supported faults ---------------------------------------------------------------------------------------------

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """Return why this kind of fault cannot be injected at this node, or None if it can."""
        return self.UNSUPPORTED.get(kind)

    @property
    def limits(self) -> list[str]:
        """Sentences for the user about what this machine keeps the cluster from doing."""
        return []

    # --- processes ----------------------------------------------------------------------------------------------------

    def is_running(self, node_id: int) -> bool:
        """Return whether the node's process is alive."""
        return self.host(node_id).is_running

    def is_working(self, node_id: int) -> bool:
        """Return whether a server's process is alive, and neither paused nor shutting down."""
        host = self.host(node_id)
        return host.is_running and not host.is_paused and node_id not in self._terminated

    def start_node(self, node_id: int) -> None:
        if self.is_running(node_id):
            return
        with self._processes:
            self.record_exits()
            self._terminated.discard(node_id)
            self.host(node_id).start(self.command(node_id))
            self.starts[node_id] += 1
            self._running[node_id] = self.starts[node_id]
            self.observe("node-started", node_id, epochs={"incarnation": self.starts[node_id]})

    def restart_exited(self, outside: Sequence[int]) -> None:
        """Start the servers that have exited, as a supervisor would.

        outside: those that must stay down.
        """
        for node_id in self.starts:
            earlier_us = self._restarts_us.setdefault(node_id, [])
            if node_id in outside or self.is_running(node_id) or len(earlier_us) == len(_RESTART_DELAYS_US):
                continue
            if self.clock.now_us >= max(earlier_us, default=0) + _RESTART_DELAYS_US[len(earlier_us)]:
                earlier_us.append(self.clock.now_us)
                self.start_node(node_id)

    def kill(self, node_id: int) -> None:
        with self._processes:
            self.record_exits()
            self.host(node_id).kill()
            self._ended(node_id, "kill")

    def record_exits(self) -> None:
        """Record the processes that have ended since the last call."""
        with self._processes:
            for node_id in list(self._running):
                host = self.host(node_id)
                if host.is_running:
                    continue
                if node_id in self._terminated:
                    self._ended(node_id, "shutdown")
                else:
                    self._ended(node_id, "shutdown", exit_code=host.exit_code, log_tail=self._last_messages(host))

    def forget(self, nodes: Sequence[int]) -> None:
        """Record no end of these nodes' processes, because the run is over."""
        for node_id in nodes:
            self._running.pop(node_id, None)

    def _last_messages(self, host: ServerHost) -> list[str]:
        """Return the end of the log, without the indented frames of stack traces."""
        lines = [line for line in redacted(host.log_text(), self.secrets).splitlines() if line[:1].strip()]
        return [line[:_TAIL_COLUMNS] for line in lines[-_TAIL_LINES:]]

    def _ended(self, node_id: int, how: str, **fields: Any) -> None:
        if self._running.pop(node_id, None) is not None:
            self.observe("node-stopped", node_id, {"how": how, **fields})

    def pause(self, node_id: int) -> None:
        self.host(node_id).pause()
        self.observe("node-paused", node_id)

    def resume(self, node_id: int) -> None:
        if self.host(node_id).resume():
            self.observe("node-resumed", node_id)

    def observe(self, f: str, node_id: int, value: Any = None, epochs: dict[str, int] | None = None) -> None:
        """Record an observation about a server (see `fencepost.histories.vocabulary`)."""
        self.recorder.observe(
            time_us=0,  # the recorder sets the time
            f=f,
            node=node_id,
            key=None,
            value={} if value is None else value,
            error=None,
            epochs=epochs,
        )

    def shut_down(self, node_id: int) -> None:
        with self._processes:
            self.record_exits()
            self._terminated.add(node_id)
            self.host(node_id).terminate()

    # --- links --------------------------------------------------------------------------------------------------------

    @property
    def _network(self) -> Links:
        assert self._links is not None, "see `cannot`"
        return self._links

    def cut(self, source: int, destination: int) -> None:
        self._network.cut(source, destination)

    def uncut(self, source: int, destination: int) -> None:
        self._network.cut(source, destination, -1)

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        self._network.lose(source, destination, per_mille)

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        self._network.slow_down(source, destination, latency_us)

    def hold(self, source: int, destination: int) -> None:
        self._network.hold(source, destination)

    def release(self, source: int, destination: int) -> None:
        self._network.hold(source, destination, -1)

    def reset_connections(self, one: int, other: int) -> None:
        self._network.reset(one, other)

    def heal_network(self, isolated: Sequence[int] = ()) -> None:
        if self._links is not None:
            self._links.heal(isolated)

    # --- clocks and disks ---------------------------------------------------------------------------------------------

    def move_clock(self, node_id: int, by_us: int) -> None:
        self.host(node_id).move_clock(by_us)

    def slow_disk(self, node_id: int, delay_us: int) -> None:
        self.host(node_id).slow_disk(delay_us)

    def stall_disk(self, node_id: int) -> None:
        self.host(node_id).stall_disk(1)

    def release_disk(self, node_id: int) -> None:
        self.host(node_id).stall_disk(-1)

    def repair_disk(self, node_id: int) -> None:
        self.host(node_id).disk.repair()

    def lose_log_directory(self, node_id: int) -> None:
        self.kill(node_id)
        self.host(node_id).disk.hide()

    def wipe_disk(self, node_id: int) -> None:
        self.kill(node_id)
        self.host(node_id).disk.wipe()

    # --- unsupported faults -------------------------------------------------------------------------------------------

    def _refused(self, *_: Any, **__: Any) -> Any:
        raise AssertionError("`cannot` refuses this fault")

    def power_off(self, node_id: int) -> None:
        self._refused()

    def fail_disk(self, node_id: int, failure: str) -> None:
        self._refused()

    power_off_in_write = slow_node = slow_controller = fail_controller = stall_threads = _refused
    logs_on = corrupt_record = undo_lasting_damage = _refused

    def log_directories(self, node_id: int) -> dict[int, list[str]]:
        raise NotImplementedError

    def fail_log_directory(self, node_id: int, index: int, is_lost: bool) -> bool:
        raise NotImplementedError

    def repair_log_directory(self, node_id: int, index: int) -> None:
        raise NotImplementedError

    def runs_without(self, node_id: int, index: int) -> bool:
        raise NotImplementedError

    def remove_log_directory(self, node_id: int, index: int) -> None:
        raise NotImplementedError
