"""A cluster inside the JVM, as far as Fencepost's own Java programs concern it: the clients and the observer."""

import json
from collections import Counter
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Protocol

from fencepost.harness.engines.kafka.access_faults import JvmAccessFaults
from fencepost.harness.engines.kafka.clock import VirtualClock
from fencepost.harness.engines.kafka.evidence.collector import EvidenceCollector
from fencepost.harness.engines.kafka.hosts import VirtualHost, VirtualLinks
from fencepost.harness.engines.kafka.jvm.virtual_jvm import (
    FileChange,
    FileChanged,
    Message,
    Said,
    Syncing,
    VirtualJvm,
    name_of,
)
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT
from fencepost.harness.engines.servers.observation.cluster import ObservedCluster
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.histories import vocabulary as ev
from fencepost.model.kernel.disk import BROKEN


class Program(Protocol):
    """The counterpart of a Java program that Fencepost has written."""

    def command(self) -> list[str]:
        """Return the main class and the arguments of its next process."""

    def has_started(self) -> None:
        """Take note that a process has started."""

    def has_exited(self, code: int) -> None:
        """Take note that the process has ended by itself."""

    def receive(self, message: Mapping[str, Any]) -> None:
        """Take a message of the process."""


class ProgramCluster(ObservedCluster):
    """Has the hosts, and passes each message of the JVM to its host's program.

    programs: by the id of their host.
    listeners: get the JSON that the tap sends in the name of a host.
    evidence: records the servers' messages and files. It is None only to measure what that costs.
    moves: how often each server has moved to a host with another name.
    """

    clock: VirtualClock
    access_faults: JvmAccessFaults
    has_stopped_machines = True

    def __init__(self, setup: VirtualSetup, jvm: VirtualJvm) -> None:
        clock = VirtualClock(jvm, self._receive)
        super().__init__(VirtualLinks(jvm), clock, RunRecorder(clock))
        self.setup = setup
        self.access_faults = JvmAccessFaults(jvm, self.recorder)
        self.programs: dict[int, Program] = {}
        self.listeners: dict[int, Callable[[Any], None]] = {}
        self.evidence: EvidenceCollector | None = None
        self.moves = Counter[int]()
        self._hosts: dict[int, VirtualHost] = {}
        self._doubts: list[str] = []
        #: How each failing disk fails, and the nodes at which a write has met that.
        self._disk_failures: dict[int, str] = {}
        self._failed_writers: set[int] = set()

    def host(self, node_id: int) -> VirtualHost:
        if node_id not in self._hosts:
            self._hosts[node_id] = VirtualHost(node_id, self.clock)
        return self._hosts[node_id]

    @property
    def hosts(self) -> Mapping[int, VirtualHost]:
        return self._hosts

    @property
    def bootstrap_servers(self) -> str:
        """The addresses of all brokers."""
        return ",".join(f"{self.host(broker).address}:{BROKER_PORT}" for broker in self.brokers)

    @property
    def is_on_zookeeper(self) -> bool:
        """Whether ZooKeeper has the metadata that counts. A migration changes that."""
        return bool(self.zookeepers)

    @property
    def is_stuck(self) -> bool:
        """After the recovery period, whether an operator has steps left."""
        return False

    def start_program(self, host_id: int) -> None:
        """Start a program on a host that is no node of the cluster."""
        self.host(host_id).start(self.programs[host_id].command())

    def distrust(self, why: str) -> None:
        """End the run, because one of Fencepost's own programs has failed."""
        self._doubts.append(why)

    @property
    def doubts(self) -> list[str]:
        escape = self.clock.jvm.escape
        return self._doubts if escape is None else [escape, *self._doubts]

    def _ended(self, node_id: int, how: str, **fields: Any) -> None:
        super()._ended(node_id, how, **fields)
        if self.evidence is not None:
            self.evidence.stop(node_id)

    def power_off(self, node_id: int) -> None:
        self.record_exits()
        self.clock.jvm.power_off(node_id)
        self.host(node_id).kill()
        self._ended(node_id, "power-loss")
        self._lose_unsynced(node_id)

    def _lose_unsynced(self, node_id: int) -> None:
        self.clock.jvm.lose_unsynced(node_id)
        self.clock.run_jvm()
        if self.evidence is not None:
            self.evidence.read_again(node_id, self.host(node_id).disk.folder)

    def fail_disk(self, node_id: int, failure: str) -> None:
        self._disk_failures[node_id] = failure
        self.clock.jvm.fail_disk(node_id, failure)

    def repair_disk(self, node_id: int) -> None:
        """A server that has outlived a failed write is stopped, because only a restart brings its directory back."""
        failure = self._disk_failures.pop(node_id, None)
        if node_id in self._failed_writers:
            self._failed_writers.remove(node_id)
            self.kill(node_id)
            if failure == BROKEN:
                self._lose_unsynced(node_id)
        self.clock.jvm.repair_disk(node_id)
        super().repair_disk(node_id)

    def _take_failed_write(self, failed: FileChanged) -> None:
        if failed.host not in self._failed_writers:
            self._failed_writers.add(failed.host)
            value = {"failure": self._disk_failures[failed.host]}
            self.recorder.observe(
                time_us=0, f=ev.DiskFailed.F, node=failed.host, key=failed.path, value=value, error=None, epochs=None
            )

    def lose_log_directory(self, node_id: int) -> None:
        self.kill(node_id)
        self._lose_unsynced(node_id)
        super().lose_log_directory(node_id)

    def listening_name(self, node: int) -> str:
        """Return a server's present name. Lists of bootstrap servers keep its first one, which follows it."""
        return name_of(node, self.moves[node])

    def change_address(self, node_id: int) -> bool:
        self.clock.jvm.change_address(node_id)
        return True

    def wipe_disk(self, node_id: int) -> None:
        super().wipe_disk(node_id)
        self._lose_files(node_id, self.host(node_id).disk.folder)

    def _lose_files(self, node_id: int, folder: Path) -> None:
        """Take note that the files in this folder of a host are gone."""
        within = "".join(f"{name}/" for name in folder.relative_to(self.host(node_id).disk.folder).parts)
        self.clock.jvm.forget_files(node_id, within)
        if self.evidence is not None:
            self.evidence.wipe(node_id, within)

    def sync_reached(self, sync: Syncing) -> None:
        """Take note of the beginning or the end of a sync, while a fault waits for one."""

    def _take_file(self, changed: FileChanged) -> None:
        if changed.change is FileChange.FAILED:
            self._take_failed_write(changed)
        elif changed.change is FileChange.HIT:
            self.access_faults.take_hit(changed)
        else:
            assert self.evidence is not None
            self.evidence.take_file(changed)

    def _receive(self, message: Message) -> None:
        if isinstance(message, FileChanged):
            self._take_file(message)
            return
        if isinstance(message, Syncing):
            self.sync_reached(message)
            return
        if isinstance(message, Said) and message.host in self.listeners:
            self.listeners[message.host](json.loads(message.text))
            return
        program = self.programs.get(message.host)
        if isinstance(message, Said):
            assert program is not None
            program.receive(json.loads(message.text))
            return
        self.host(message.host).has_exited(message.code)
        if program is not None:
            program.has_exited(message.code)
        self.record_exits()
