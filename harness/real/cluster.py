"""Real servers as the nemesis sees a cluster: `fencepost.nemesis.core.cluster.Cluster` over the hosts of a site.

A subclass says what Kafka's or ZooKeeper's own is: which nodes there are, how one is started (`command`), who leads
what, and what can be seen of them from outside (`look`). What cannot be done to real servers is said by `cannot`, and
such a fault is recorded as skipped.
"""

import errno
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, ClassVar

from fencepost.harness.real import late_packets, resets
from fencepost.harness.real.hindrances import library
from fencepost.harness.real.host import Host
from fencepost.harness.real.links import Links
from fencepost.harness.real.site import Site
from fencepost.harness.real.wall_clock import WallClock, WallRecorder
from fencepost.histories.fault_traits import Trait, has_trait, kinds_with

_LINKS = Trait.CUTS_LINKS | Trait.LOSES_PACKETS
_SLOW = Trait.DELAYS_MESSAGES | Trait.HOLDS_MESSAGES
_NETWORK = _LINKS | _SLOW | Trait.RESETS_CONNECTIONS
_FROM_OUTSIDE = "real servers cannot be had to do that from outside"


class RealCluster:
    """Controllers, brokers and ZooKeeper servers, each on a host of its own, and clients on theirs.

    controllers, brokers, zookeepers, client_ids: node ids, to be set by the subclass.
    clock, recorder: of the run; their time is real.
    gaps: what did not go as planned, a sentence each; the verdict then cannot be VALID.
    recovery_checked: false once clients may go unserved for a reason that is not the servers'.
    warnings: lines for the user that are not stored.
    """

    controllers: Sequence[int] = ()
    brokers: Sequence[int] = ()
    zookeepers: Sequence[int] = ()
    client_ids: Sequence[int] = ()
    racks: Mapping[int, str] = MappingProxyType({})
    #: Why it cannot have faults of what it has not; nobody need be told.
    NOT_THERE: ClassVar[str] = "there is no Kafka here"
    #: Kind of fault -> why it cannot be had; a subclass adds its own, or takes some out.
    CANNOT: ClassVar[dict[str, str]] = {
        **dict.fromkeys(kinds_with(Trait.SIMULATION_ONLY), _FROM_OUTSIDE),
        **dict.fromkeys(kinds_with(Trait.FAILS_LOG_DIRECTORY), "real brokers run with one log directory"),
    }

    def __init__(self, site: Site, clock: WallClock, recorder: WallRecorder) -> None:
        self.site = site
        self.clock = clock
        self.recorder = recorder
        self.gaps: list[str] = []
        self.recovery_checked = True
        self.warnings: list[str] = []
        self._links = None if site.wires is None else Links(site.wires)
        #: Those that run as far as the history tells -> how often they were started.
        self._running: dict[int, int] = {}
        self._starts: Counter[int] = Counter()

    def host(self, node_id: int) -> Host:
        """A node's host; made when it is first asked for."""
        return self.site.hosts.get(node_id) or self.site.add_host(node_id)

    def give_up(self, *reasons: str) -> None:
        """Record gaps after which it proves nothing that clients are not served."""
        self.gaps += reasons
        self.recovery_checked = self.recovery_checked and not reasons

    # --- what a subclass says -----------------------------------------------------------------------------------------

    def start(self) -> None:
        """Start all servers for the first time and wait until they serve. Raises ServerError."""
        raise NotImplementedError

    def describe(self) -> dict[str, Any]:
        """The state of every server at the end, as plain data: {nodes: {id: {...}}}."""
        raise NotImplementedError

    def command(self, node_id: int) -> Sequence[str]:
        """The command line that starts a server, at first and again after its death."""
        raise NotImplementedError

    def look(self) -> None:
        """Write down what has changed and can be seen; called again and again by a thread of its own. Here: who has
        ended by itself, or as it was asked to."""
        for node_id in list(self._running):
            if not self.host(node_id).is_running:
                self._ended(node_id, "shutdown")

    def look_back(self) -> None:
        """Write down what can be read once the trial is over."""

    def restore(self) -> None:
        """The nemesis has stopped, for whatever reason: undo what must not outlast the run."""

    def clean_up(self) -> list[str]:
        """The clients have stopped, too: remove what they have made; what stays, a line each."""
        return []

    def roles(self) -> dict[str, list[int]]:
        """See `Cluster`."""
        raise NotImplementedError

    def leaders_of(self, partition: str) -> list[int]:
        """See `Cluster`."""
        return []

    def replicas_of(self, partition: str) -> list[int]:
        """See `Cluster`."""
        return []

    def last_copy_on(self, node_id: int, log: str | None) -> str | None:
        """See `Cluster`."""
        return "whether others hold all that is committed cannot be seen from outside"

    def administer(self, operation: dict[str, Any]) -> None:
        """See `Cluster`."""
        raise NotImplementedError

    def withdraw(self, operation: dict[str, Any]) -> None:
        """See `Cluster`."""

    def add_broker(self) -> int:
        """See `Cluster`."""
        raise NotImplementedError

    def voters(self) -> dict[int, str]:
        """See `Cluster`: nobody changes those of a real quorum yet."""
        return {}

    def directory_of(self, node_id: int) -> str:
        """See `Cluster`."""
        raise NotImplementedError

    def is_found(self, node_id: int) -> bool:
        """See `Cluster`."""
        raise NotImplementedError

    def add_controller(self) -> int:
        """See `Cluster`."""
        raise NotImplementedError

    def move_controller(self, node_id: int) -> None:
        """See `Cluster`."""
        raise NotImplementedError

    def expire_session(self, node_id: int) -> bool:
        """See `Cluster`."""
        return False

    def delete_controller(self) -> bool:
        """See `Cluster`."""
        return False

    def hold_migration(self, node_id: int | None, held: bool) -> bool:
        """See `Cluster`."""
        return False

    def rush_migration(self, broker_id: int, rushed: bool) -> str | None:
        """See `Cluster`."""
        return "nobody migrates this cluster"

    def roll_back_migration(self, is_hasty: bool = False) -> str | None:
        """See `Cluster`."""
        return "nobody migrates this cluster"

    # --- time ---------------------------------------------------------------------------------------------------------

    @property
    def now_us(self) -> int:
        """Microseconds since the start of the run."""
        return self.clock.now_us

    def schedule(self, delay_us: int, callback: Callable[..., None], *args: Any) -> None:
        """See `Cluster`."""
        self.clock.schedule(delay_us, callback, *args)

    def on_point(self, hook: Callable[[str, int], None] | None) -> None:
        """Nobody sees from outside which point a real server passes."""

    # --- what can be done ---------------------------------------------------------------------------------------------

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """See `Cluster`."""
        if kind in self.CANNOT:
            return self.CANNOT[kind]
        if has_trait(kind, _NETWORK | Trait.FILLS_DISK) and self.site.why_no_network is not None:
            by_proxies = self._links is not None and has_trait(kind, _NETWORK) and node_id not in self.client_ids
            return None if by_proxies else self.site.why_no_network
        if has_trait(kind, _SLOW):
            return late_packets.why_not()
        if has_trait(kind, Trait.RESETS_CONNECTIONS):
            return resets.why_not()
        if has_trait(kind, _LINKS):
            return None
        if node_id in self.client_ids:
            return "the clients are threads of Fencepost"
        if has_trait(kind, Trait.NEEDS_PRELOAD) and library() is None:
            return "it needs a library that is compiled when Fencepost is installed, if there is a C compiler"
        return None

    # --- processes ----------------------------------------------------------------------------------------------------

    def is_running(self, node_id: int) -> bool:
        """See `Cluster`; the clients always do."""
        return node_id in self.client_ids or self.host(node_id).is_running

    def start_node(self, node_id: int) -> None:
        """See `Cluster`."""
        if node_id in self.client_ids or self.host(node_id).is_running:
            return
        self._ended(node_id, "shutdown")
        self.host(node_id).start(self.command(node_id))
        self._starts[node_id] += 1
        self._running[node_id] = self._starts[node_id]
        self.observe("node-started", node_id, epochs={"incarnation": self._starts[node_id]})

    def kill(self, node_id: int) -> None:
        """See `Cluster`."""
        self.host(node_id).kill()
        self._ended(node_id, "kill")

    def power_off(self, node_id: int) -> None:
        """See `Cluster`."""
        self.host(node_id).cut_power()
        self._ended(node_id, "power-loss")

    def _ended(self, node_id: int, how: str) -> None:
        if self._running.pop(node_id, None) is not None:
            self.observe("node-stopped", node_id, {"how": how})

    def pause(self, node_id: int) -> None:
        """See `Cluster`."""
        self.host(node_id).pause()
        self.observe("node-paused", node_id)

    def resume(self, node_id: int) -> None:
        """See `Cluster`; harmless if it was not paused."""
        if node_id not in self.client_ids and self.host(node_id).resume():
            self.observe("node-resumed", node_id)

    def observe(self, f: str, node_id: int, value: Any = None, epochs: dict[str, int] | None = None) -> None:
        """Write a fact about a server down (see `fencepost.histories.vocabulary`)."""
        self.recorder.observe(0, f, node_id, None, {} if value is None else value, None, epochs)

    def shut_down(self, node_id: int) -> None:
        """See `Cluster`."""
        self.host(node_id).terminate()

    # --- links --------------------------------------------------------------------------------------------------------

    @property
    def _network(self) -> Links:
        assert self._links is not None, "see `cannot`"
        return self._links

    def cut(self, source: int, destination: int) -> None:
        """See `Cluster`."""
        self._network.cut(source, destination)

    def uncut(self, source: int, destination: int) -> None:
        """See `Cluster`."""
        self._network.cut(source, destination, -1)

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        """See `Cluster`."""
        self._network.lose(source, destination, per_mille)

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        """See `Cluster`."""
        self._network.slow_down(source, destination, latency_us)

    def hold(self, source: int, destination: int) -> None:
        """See `Cluster`."""
        self._network.hold(source, destination)

    def release(self, source: int, destination: int) -> None:
        """See `Cluster`."""
        self._network.hold(source, destination, -1)

    def reset_connections(self, one: int, other: int) -> None:
        """See `Cluster`."""
        assert self.site.wires is not None, "see `cannot`"
        self.site.wires.reset((one, other))

    def heal_network(self, isolated: Sequence[int] = ()) -> None:
        """See `Cluster`."""
        if self._links is not None:
            self._links.heal(isolated)

    # --- clocks and disks ---------------------------------------------------------------------------------------------

    def move_clock(self, node_id: int, by_us: int) -> None:
        """See `Cluster`."""
        self._hinder(node_id, clock_us=by_us)

    def slow_disk(self, node_id: int, delay_us: int) -> None:
        """See `Cluster`."""
        self._hinder(node_id, fsync_us=delay_us)

    def stall_disk(self, node_id: int) -> None:
        """See `Cluster`."""
        self._hinder(node_id, stalls=1)

    def release_disk(self, node_id: int) -> None:
        """See `Cluster`."""
        self._hinder(node_id, stalls=-1)

    def _hinder(self, node_id: int, **more: int) -> None:
        hindrances = self.host(node_id).hindrances
        for name, number in more.items():
            setattr(hindrances, name, getattr(hindrances, name) + number)
        hindrances.apply()

    def fail_disk(self, node_id: int, failure: str) -> None:
        """See `Cluster`."""
        if failure == "full":
            self.host(node_id).disk.fill()
        else:
            self._hinder(node_id, error=errno.EIO)

    def repair_disk(self, node_id: int) -> None:
        """See `Cluster`."""
        host = self.host(node_id)
        host.disk.mend()
        self._hinder(node_id, error=-host.hindrances.error)

    def lose_log_directory(self, node_id: int) -> None:
        """See `Cluster`."""
        self.kill(node_id)
        self.host(node_id).disk.take_away()

    def wipe_disk(self, node_id: int) -> None:
        """See `Cluster`."""
        self.kill(node_id)
        self.host(node_id).disk.wipe()

    # --- what `cannot` has refused ------------------------------------------------------------------------------------

    def _refused(self, *_: Any, **__: Any) -> Any:
        raise AssertionError("`cannot` refuses this fault")

    power_off_in_write = slow_node = slow_controller = fail_controller = stall_threads = _refused
    logs_on = corrupt_record = repair_last_copies = _refused
    log_directories = fail_log_directory = repair_log_directory = _refused
