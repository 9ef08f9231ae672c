"""One run on real servers: clients work while faults are injected, the cluster recovers, and the history is checked.

Three parts run side by side: the clients, an observer that polls the servers' state, and the nemesis, which injects
the faults from callbacks of the cluster's clock. The heal ends all faults, and begins the recovery period. A gap, as
`give_up` records one, is a reason why the run cannot be called valid.
"""

import sys
import threading
from collections.abc import Callable, Sequence
from functools import partial
from typing import Protocol, runtime_checkable

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.redaction import RedactedError, redacted
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.spec.contents import forced_in_header
from fencepost.histories.errors import FencepostError
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode
from fencepost.histories.store import THREADS
from fencepost.histories.text.durations import seconds
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import members
from fencepost.nemesis.kinds.kind import servers
from fencepost.nemesis.kinds.process import REBOOT_US, PowerLoss
from fencepost.nemesis.schedule.injector import Injector

_POLL_INTERVAL_US = 250_000
#: How long clients get to finish their current operation. It exceeds all their timeouts.
STOP_S = 60.0
#: How late the heal may come: faults are injected one at a time, and a user's command may take a minute.
_LATE_HEAL_US = 600_000_000
#: Clients keep trying a little longer than the recovery period, so that their last failure lies after its end.
_BEYOND_RECOVERY_US = 1_000_000
#: The servers get at least this long to show that they work, even if the clients have used up the recovery period.
_EXAMINATION_US = 10_000_000


class Scheduled(Protocol):
    """What a run needs of its spec, in real or in virtual time."""

    @property
    def mode(self) -> HistoryMode: ...
    @property
    def seed(self) -> int: ...
    @property
    def duration_us(self) -> int: ...
    @property
    def schedule(self) -> Sequence[Fault]: ...


class Clients(Protocol):
    """The clients of a run. Each runs on its own host and records its operations."""

    def prepare(self) -> None:
        """Create what the clients need, before the clock starts."""

    def start(self) -> None:
        """Start the clients, each in its own thread."""

    def begin_recovery(self) -> None:
        """Let each client do its final operations and end. Called when the faults are over."""

    @property
    def have_ended(self) -> bool:
        """Whether all clients have finished or failed."""

    def stop(self, limit_s: float) -> list[str]:
        """Stop the clients, waiting at most `limit_s`. Return one sentence for each that failed or is stuck."""

    def afterwards(self) -> None:
        """Send the last requests of a run that was not cut short."""


@runtime_checkable
class ScriptedClients(Protocol):
    """Clients that inject their own faults, and end the fault period before its duration is over."""

    def direct(self, injector: Injector, heal: Callable[[], None]) -> None:
        """Take the nemesis and the function that heals. Both may be used only in callbacks of the clock."""


@runtime_checkable
class Prolonging(Protocol):
    """Clients whose work can outlast the faults."""

    @property
    def delays_heal(self) -> bool:
        """Whether the heal must wait for this work. This must become False eventually."""


def execute(
    cluster: RealCluster,
    clients: Clients,
    spec: Scheduled,
    recovery_us: int,
    watch: ProgressListener,
    interrupted: threading.Event,
    end_us: int | None = None,
) -> None:
    """Run the faults and the clients on started servers. The history goes to the cluster's recorder.

    recovery_us: the time within which all clients must be served after the faults.
    interrupted: ends the run early. However the run ends, the nemesis and the clients are stopped and the cluster is
        restored. An exception of the nemesis is raised again.
    end_us: the run is given up at this time, if it lasts so long.
    """
    phases = _Phases(cluster, clients, spec, recovery_us, watch, interrupted)
    phases.schedule_faults()
    if end_us is not None:
        cluster.clock.schedule(end_us, phases.abandon)
    cluster.clock.interrupted = interrupted
    cluster.clock.begin()
    try:
        cluster.begin_observing()
        clients.start()
        phases.wait_for_heal()
        if phases.is_healed:
            phases.wait_for_recovery()
        cluster.keep_stacks()
        if interrupted.is_set():
            cluster.give_up(f"it was interrupted at {seconds(cluster.clock.now_us)}")
        elif phases.is_abandoned:
            cluster.give_up(f"it was ended at {seconds(cluster.clock.now_us)}, as planned")
            cluster.recovery_checked = False
        elif cluster.doubts:
            cluster.recovery_checked = False
        elif not phases.is_healed:
            cluster.give_up(f"it was ended at {seconds(cluster.clock.now_us)}, before all faults were over")
    finally:
        watch.begin("stopping the clients")
        _stop(cluster, clients)
    if cluster.recovery_checked:
        clients.afterwards()
    cluster.record_exits()
    cluster.read_final_state()
    cluster.recorder.fault(0, "quiet-end", None, cluster.describe())


class _Phases:
    """The fault period and the recovery period of one run. The clock's thread heals, and the caller's thread waits."""

    def __init__(
        self,
        cluster: RealCluster,
        clients: Clients,
        spec: Scheduled,
        recovery_us: int,
        watch: ProgressListener,
        interrupted: threading.Event,
    ) -> None:
        self._cluster = cluster
        self._clock = cluster.clock
        self._clients = clients
        self._duration_us = spec.duration_us
        self._recovery_us = recovery_us
        self._watch = watch
        self._interrupted = interrupted
        self._healed = threading.Event()
        self.is_abandoned = False
        self._faults = list(spec.schedule)
        seed = spec.seed if cluster.seed_of_faults is None else cluster.seed_of_faults
        self._injector = Injector(cluster, self._faults, lambda index: Stream(seed, f"fault {index}"))

    @property
    def is_healed(self) -> bool:
        return self._healed.is_set()

    def abandon(self) -> None:
        """End all waits."""
        self.is_abandoned = True

    def schedule_faults(self) -> None:
        """Put the faults and the heal on the clock, which has not begun yet."""
        self._cluster.fired_faults = self._injector.fired
        self._cluster.take_nemesis(self._injector)
        _skip_missing_nodes(self._cluster, self._faults, self._injector)
        if isinstance(self._clients, ScriptedClients):
            self._clients.direct(self._injector, self._heal)
        self._clock.schedule(0, self._injector.start)
        self._clock.schedule(self._duration_us, self._heal_when_due)
        for index, fault in enumerate(self._faults):
            if fault.kind == PowerLoss.name and fault.is_generated and fault.duration_us >= REBOOT_US:
                self._clock.schedule(max(0, self._duration_us - REBOOT_US + 1), self._cancel_reboot, index)

    def _cancel_reboot(self, index: int) -> None:
        """Leave out a power loss that still waits for its point. The heal would end it sooner than a machine boots."""
        if index not in self._injector.fired and not self._faults[index].is_required:
            self._injector.leave_out(index)

    def wait_for_heal(self) -> None:
        """Wait for the end of the fault period. Return without a heal if the clients end, or if it is too late."""
        if isinstance(self._clients, ScriptedClients):
            self._watch.begin("taking the steps")
        else:
            self._watch.begin("injecting faults", "seconds", self._duration_us / 1_000_000)
        self._wait(self._is_fault_period_over, self._duration_us)
        if self._is_heal_delayed():
            self._watch.begin("finishing the upgrade")
            self._wait(lambda: self._clients.have_ended or not self._is_heal_delayed(), sys.maxsize)
        self._wait(self._is_fault_period_over, max(self._clock.now_us, self._duration_us) + _LATE_HEAL_US)

    def wait_for_recovery(self) -> None:
        """Let the clients do their final operations, and wait for them and the cluster, up to the time limit."""
        self._watch.begin("recovering", limit_s=self._recovery_us / 1_000_000)
        self._clients.begin_recovery()
        until_us = self._clock.now_us + self._recovery_us + _BEYOND_RECOVERY_US
        self._wait(self._poll_recovery, until_us)
        if self._cluster.recovery_checked and not self._is_cut_short:
            until_us = max(until_us, self._clock.now_us + _EXAMINATION_US)
            self._cluster.examine(self._injector.outside(), partial(self._await_examination, until_us))

    def _await_examination(self, until_us: int, has_passed: Callable[[], bool]) -> bool:
        def poll() -> bool:
            self._cluster.restart_exited(self._injector.outside())
            return has_passed()

        self._wait(poll, until_us)
        return not self._is_cut_short

    @property
    def _is_cut_short(self) -> bool:
        return self._interrupted.is_set() or self.is_abandoned or bool(self._cluster.doubts)

    def _heal(self) -> None:
        if not self.is_healed:
            self._injector.heal(self._recovery_us)
        self._healed.set()

    def _heal_when_due(self) -> None:
        if self._is_heal_delayed():
            self._clock.schedule(_POLL_INTERVAL_US, self._heal_when_due)
        else:
            self._heal()

    def _is_heal_delayed(self) -> bool:
        return isinstance(self._clients, Prolonging) and self._clients.delays_heal

    def _is_fault_period_over(self) -> bool:
        return self.is_healed or self._clients.have_ended

    def _poll_recovery(self) -> bool:
        """Restart the servers that have exited, and return whether the recovery is complete."""
        cluster = self._cluster
        cluster.restart_exited(self._injector.outside())
        return self._clients.have_ended and (not cluster.recovery_checked or cluster.has_recovered())

    def _wait(self, is_over: Callable[[], bool], until_us: int) -> None:
        clock = self._clock
        while not (is_over() or self._is_cut_short) and clock.now_us < until_us:
            if clock.failure is not None:
                raise clock.failure
            is_injecting = clock.now_us < self._duration_us and not self.is_healed
            if is_injecting and not isinstance(self._clients, ScriptedClients):
                self._watch.at(clock.now_us / 1_000_000, f"{len(self._cluster.recorder.events):,} events")
            clock.sleep(_POLL_INTERVAL_US)


def _skip_missing_nodes(cluster: RealCluster, faults: Sequence[Fault], injector: Injector) -> None:
    """Skip faults that name an unknown node. They would hit an empty host and count as injected."""
    if (
        any(has_trait(fault.kind, Trait.CHANGES_VOTERS | Trait.CHANGES_BROKERS) for fault in faults)
        and cluster.may_grow
    ):
        return
    nodes = {*servers(cluster), *cluster.client_ids}
    for index, fault in enumerate(faults):
        missing = [
            target["id"]
            for target in (*members(fault.target), *members(fault.other or {}))
            if target.get("role") == "node" and target["id"] not in nodes
        ]
        if missing:
            injector.leave_out(index)
            cluster.recorder.fault(
                0, fault.kind, None, {"fault": index, "nodes": []}, f"the cluster has no node {missing[0]}"
            )


def _stop(cluster: RealCluster, clients: Clients) -> None:
    """Stop the nemesis, the clients and the observer. The user's brokers are restored first, in case time is short."""
    if not cluster.clock.stop():
        cluster.give_up("the injection of a fault did not end")
    cluster.restore()
    cluster.give_up(*clients.stop(STOP_S))
    cluster.end_observing()


def start_servers(cluster: RealCluster, clients: Clients) -> None:
    """Start the servers and prepare the clients. Raises FencepostError, in which a server may quote its settings."""
    try:
        cluster.start()
        clients.prepare()
    except FencepostError as error:
        raise RedactedError(error, cluster.secrets) from None
    for host in cluster.hosts.values():
        host.disk.mark_synced()


def recorded_history(cluster: RealCluster, spec: Scheduled) -> tuple[Header, list[Event]]:
    """Kill the servers, so that the checkers have the whole machine, and return the history."""
    for host in cluster.hosts.values():
        host.kill()
    begun = dict(cluster.recorder.begun)  # first, because a client that hangs may still add events
    events = list(cluster.recorder.events)  # a client that did not stop may still write
    header = Header(
        mode=spec.mode,
        seed=spec.seed,
        controllers=list(cluster.controllers),
        brokers=list(cluster.brokers),
        zookeepers=list(cluster.zookeepers),
        clients=list(cluster.client_ids),
        coordinator_hash=cluster.coordinator_hash,
        begun_operations=begun,
        fired_faults=sorted(cluster.fired_faults),
        gaps=list(dict.fromkeys(cluster.gaps)),
        recovery_checked=cluster.recovery_checked,
        repeats_final_reads=True,
    )
    if cluster.doubts:
        header.doubts = cluster.doubts
    return header.updated(forced_in_header(spec.schedule)), events


def logs_of(cluster: RealCluster) -> dict[str, str]:
    """Return each server's log and the stacks of its threads, without the secrets, by the names of their files."""
    files = {f"{node}.log": host.log_text() for node, host in cluster.hosts.items()}
    files |= {f"{node}{THREADS}": text for node, text in cluster.stacks.items()}
    return {name: redacted(text, cluster.secrets) for name, text in files.items() if text}
