"""A real cluster in real time. Each server is a process of this machine, on a host of a sandbox."""

import errno
import threading
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT, CONTROLLER_PORT
from fencepost.harness.engines.servers.links import Links
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.engines.servers.zookeeper_servers import CLIENT_PORT
from fencepost.harness.runtime.deadlines import still_running
from fencepost.harness.tools.real_time.hosts.host import Host
from fencepost.harness.tools.real_time.hosts.preload import library
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.network import packet_delay, resets
from fencepost.harness.tools.real_time.network.proxies import LIMITS
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.fault_traits import Trait, has_trait

_LINKS = Trait.CUTS_LINKS | Trait.LOSES_PACKETS
_SLOW = Trait.DELAYS_MESSAGES | Trait.HOLDS_MESSAGES
_NETWORK = _LINKS | _SLOW | Trait.RESETS_CONNECTIONS
#: All threads of a process have got a signal after this time.
_SIGNAL_S = 0.2
_POLL_INTERVAL_S = 0.25
_OBSERVER_STOP_S = 10.0
_NO_COMPILER = "for network faults, install a C compiler and reinstall Fencepost"


class SandboxCluster(RealCluster):
    """A subclass defines what can be observed from outside, in `poll_state`."""

    clock: WallClock

    def __init__(self, sandbox: Sandbox, clock: WallClock, recorder: RunRecorder) -> None:
        super().__init__(None if sandbox.link_control is None else Links(sandbox.link_control), clock, recorder)
        self.sandbox = sandbox
        self._poller = threading.Thread(target=self._poll_until_stopped, name="observer", daemon=True)

    def host(self, node_id: int) -> Host:
        return self.sandbox.hosts.get(node_id) or self.sandbox.add_host(node_id)

    @property
    def hosts(self) -> Mapping[int, Host]:
        return self.sandbox.hosts

    # --- the observer -------------------------------------------------------------------------------------------------

    def poll_state(self) -> None:
        """Record changes; the observer thread calls this repeatedly. The base class records exited processes."""
        self.record_exits()

    def begin_observing(self) -> None:
        self._poller.start()

    def end_observing(self) -> None:
        # The observer may hang on a broker that stays paused, and nothing depends on it.
        still_running([self._poller], _OBSERVER_STOP_S)

    def _poll_until_stopped(self) -> None:
        try:
            while not self.clock.stopped:
                self.poll_state()
                time.sleep(_POLL_INTERVAL_S)
        except Exception as error:
            self.gaps.append(f"the observer of the servers failed: {type(error).__name__}: {error}")

    # --- faults -------------------------------------------------------------------------------------------------------

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        if kind in self.UNSUPPORTED:
            return self.UNSUPPORTED[kind]
        if has_trait(kind, _NETWORK | Trait.FILLS_DISK) and self.sandbox.why_no_network is not None:
            # Without namespaces no disk can be filled, and only the links between servers can fail, through proxies.
            by_proxies = self._links is not None and has_trait(kind, _NETWORK) and node_id not in self.client_ids
            return None if by_proxies else self.sandbox.why_no_network
        if has_trait(kind, _SLOW):
            return packet_delay.why_not()
        if has_trait(kind, Trait.RESETS_CONNECTIONS):
            return resets.why_not()
        if has_trait(kind, _LINKS):
            return None
        if node_id in self.client_ids:
            return "clients are threads of Fencepost, not processes"
        if has_trait(kind, Trait.NEEDS_PRELOAD) and library() is None:
            return "the preload library is missing; install a C compiler, then reinstall Fencepost"
        return None

    @property
    def limits(self) -> list[str]:
        if (why := self.sandbox.why_no_network) is None:
            return []
        return [f"hosts are loopback addresses: {why}; {LIMITS if self.sandbox.link_control else _NO_COMPILER}"]

    def is_running(self, node_id: int) -> bool:
        """Return whether the node's process is alive. Clients are threads, and always are."""
        return node_id in self.client_ids or super().is_running(node_id)

    def pause(self, node_id: int) -> None:
        super().pause(node_id)
        self._expect_silence(node_id, "paused")

    def kill(self, node_id: int) -> None:
        super().kill(node_id)
        self._expect_silence(node_id, "killed")

    def _expect_silence(self, node_id: int, how: str) -> None:
        """A signal can miss the server, as when `java` is a script that starts it elsewhere."""
        host = self.host(node_id)
        port = (
            CLIENT_PORT if node_id in self.zookeepers else BROKER_PORT if node_id in self.brokers else CONTROLLER_PORT
        )
        wakings = host.wakings

        def probe() -> None:
            time.sleep(_SIGNAL_S)
            if host.reacts(port) and host.wakings == wakings:
                self.gaps.append(f"server {node_id} still answered after it was {how}; give a `java` that is the JVM")

        threading.Thread(target=probe, name=f"probe {node_id}", daemon=True).start()

    def resume(self, node_id: int) -> None:
        if node_id not in self.client_ids:
            super().resume(node_id)

    def power_off(self, node_id: int) -> None:
        with self._processes:
            self.record_exits()
            self.host(node_id).cut_power()
            self._ended(node_id, "power-loss")

    def fail_disk(self, node_id: int, failure: str) -> None:
        if failure == "full":
            self.host(node_id).disk.fill()
        else:
            self.host(node_id).fail_writes(errno.EIO)

    def repair_disk(self, node_id: int) -> None:
        super().repair_disk(node_id)
        self.host(node_id).fail_writes(0)


class SandboxTarget:
    """The base of the targets whose clusters are in a sandbox."""

    sandbox: Callable[[], Any] = Sandbox

    def cluster(self, sandbox: Sandbox, clock: WallClock) -> SandboxCluster:
        """Return the cluster, not yet started."""
        raise NotImplementedError

    @contextmanager
    def open_cluster(self, seed: int) -> Iterator[SandboxCluster]:
        with self.sandbox() as sandbox:
            yield self.cluster(sandbox, WallClock())
