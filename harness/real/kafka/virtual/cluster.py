"""A Kafka cluster inside the JVM: KRaft nodes, or brokers with a ZooKeeper ensemble."""

from collections import deque
from collections.abc import Callable, Sequence
from typing import Any

from fencepost.harness.java.class_paths import jar_of
from fencepost.harness.jvm.virtual_jvm import VirtualJvm
from fencepost.harness.real.hosts.server_host import ServerError
from fencepost.harness.real.kafka import servers
from fencepost.harness.real.kafka.observation.cluster import goal_holds
from fencepost.harness.real.kafka.virtual.client_process import ClientProcess
from fencepost.harness.real.kafka.virtual.metadata_files import MetadataFiles
from fencepost.harness.real.kafka.virtual.observer import CONTROLLER_READER_HOST, OBSERVER_HOST, VirtualObserver
from fencepost.harness.real.kafka.virtual.programs import ProgramCluster
from fencepost.harness.real.kafka.virtual.setup import VirtualSetup
from fencepost.harness.real.zookeeper import servers as zookeeper
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.modes import Mode
from fencepost.histories.workload import Op

_OPERATORS_HOST, _FORMATTING_HOST = 65_003, 65_004
_START_US = 120_000_000
#: The settings in the sample that comes with ZooKeeper, and smaller steps in which its log grows.
_ZOOKEEPER = {"tickTime": "2000", "initLimit": "10", "syncLimit": "5", "preAllocSize": "1024"}


def unsupported_in(mode: Mode) -> dict[str, str]:
    """Return the kinds of fault that a cluster in virtual time does not get, each with the reason."""
    failed_writes = dict.fromkeys(kinds_with(Trait.FAILS_WRITES), "writes cannot fail in virtual time")
    return failed_writes | (servers.NOT_ON_ZOOKEEPER if mode == "zk" else servers.NOT_ON_KRAFT)


class VirtualCluster(ProgramCluster):
    """The servers start through their own main classes, as Kafka's scripts start them."""

    observer: VirtualObserver

    def __init__(self, setup: VirtualSetup, jvm: VirtualJvm, class_path: str) -> None:
        super().__init__(setup, jvm)
        shape = setup.shape
        self.brokers, self.client_ids = shape.broker_ids(), shape.client_ids()
        if setup.mode == "zk":
            self.zookeepers = shape.zookeeper_ids()
        else:
            self.controllers = shape.controller_ids()
        self._unsupported = unsupported_in(setup.mode)
        self.observer = VirtualObserver(self, MetadataFiles(jar_of(class_path, "kafka-metadata")))
        self._operators = ClientProcess(self, self.host(_OPERATORS_HOST)).new_lane(OPERATORS_PROCESS, 1)
        self._operators.on_end = self._settle_request
        #: For each request of the operators, the index of its fault's event, or None if it undoes a fault.
        self._requests: deque[int | None] = deque()

    # --- the start ----------------------------------------------------------------------------------------------------

    def start(self) -> None:
        nodes = list(dict.fromkeys((*self.controllers, *self.brokers)))
        self.start_program(OBSERVER_HOST)
        self.start_program(_OPERATORS_HOST)
        if self.zookeepers:
            self._start_ensemble()
        else:
            self._format(nodes)
        for node in nodes:
            servers.write_server_properties(self.host(node), {**self.setup.servers, **self._identity(node)})
            self.start_node(node)
        observer, brokers = self.observer, len(self.brokers)
        self._await(nodes, lambda node: node not in self.brokers or observer.known_brokers.get(node) == brokers)
        self._await(nodes, lambda _: observer.controller is not None)

    def _identity(self, node: int) -> dict[str, str]:
        if self.zookeepers:
            return servers.zookeeper_identity(self.host(node), self._connect_string)
        return servers.kraft_identity(self, node)

    @property
    def _connect_string(self) -> str:
        return ",".join(f"{self.host(node).address}:{zookeeper.CLIENT_PORT}" for node in self.zookeepers)

    def _start_ensemble(self) -> None:
        zookeeper.write_files([self.host(node) for node in self.zookeepers], _ZOOKEEPER, self.setup.zookeeper)
        for node in self.zookeepers:
            self.start_node(node)
        self._await(self.zookeepers, lambda node: self.observer.zookeeper_states.get(node) not in (None, "looking"))
        self.host(CONTROLLER_READER_HOST).start(["fencepost.kafka.ControllerReader", self._connect_string])

    def _format(self, nodes: Sequence[int]) -> None:
        host = self.host(_FORMATTING_HOST)
        storage = host.disk.folder / "storage"
        host.start(servers.format_command(storage, {**self.setup.servers, **servers.FORMATTED_NODE}, self.setup.levels))
        self.clock.wait_for(lambda: not host.is_running, _START_US)
        if self.doubts:
            return
        if host.exit_code != 0:
            raise servers.refused_settings("\n".join(line for _, line in self.clock.jvm.log_of(host.node_id)))
        for node in nodes:
            servers.copy_storage(storage, self.host(node))

    def _await(self, nodes: Sequence[int], is_ready: Callable[[int], bool]) -> None:
        """Wait until each node is ready. Raises ServerError if one exits, or takes too long."""

        def exited() -> list[int]:
            return [node for node in nodes if not self.is_running(node)]

        self.clock.wait_for(lambda: self.doubts or exited() or all(map(is_ready, nodes)), _START_US)
        if self.doubts:
            return
        if failed := exited():
            raise ServerError(f"server {failed[0]} has exited", self.host(failed[0]))
        if late := [node for node in nodes if not is_ready(node)]:
            raise ServerError(f"server {late[0]} is not ready after {_START_US // 1_000_000} s", self.host(late[0]))

    def command(self, node_id: int) -> Sequence[str]:
        if node_id in self.programs:
            return self.programs[node_id].command()
        folder = self.host(node_id).disk.folder
        if node_id in self.zookeepers:
            return [zookeeper.MAIN_CLASS, str(folder / zookeeper.CONFIGURATION_FILE)]
        return [servers.MAIN_CLASS, str(folder / servers.SERVER_PROPERTIES)]

    def start_node(self, node_id: int) -> None:
        was_running = self.is_running(node_id)
        super().start_node(node_id)
        if node_id in self.programs and not was_running:
            self.programs[node_id].has_started()

    # --- what is observed ---------------------------------------------------------------------------------------------

    def begin_observing(self) -> None:
        """Do nothing: the observer has polled since the start."""

    def roles(self) -> dict[str, list[int]]:
        if not self.zookeepers:
            return super().roles()
        leading = [node for node, state in sorted(self.observer.zookeeper_states.items()) if state == "leading"]
        return {"active-controller": super().roles()["active-controller"], "zookeeper-leader": leading}

    def read_final_state(self) -> None:
        if self.zookeepers and not self.doubts:
            self.record_znodes()

    def describe(self) -> dict[str, Any]:
        """Return the hash of all that was sent, so that the history's digest covers it."""
        return {"nodes": {}, "network_digest": self.clock.jvm.digest}

    # --- faults -------------------------------------------------------------------------------------------------------

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        if node_id in self.client_ids and kind in kinds_with(Trait.DELAYS_FSYNC):
            return "a client has no disk"
        return self._unsupported.get(kind)

    def delete_controller(self) -> bool:
        return self.observer.delete_controller()

    def administer(self, operation: Op) -> None:
        """Queue an operator's request. Its fault counts as injected once it has succeeded, or if its goal holds."""
        fault = self.recorder.fault_under_way
        if fault is not None:
            self.recorder.amend_fault(fault, "the request was not answered before the run ended")
        self._requests.append(fault)
        self._operators.add([operation | Op(at_us=self.now_us, insist=operation.retry)])

    def _settle_request(self, operation: Op, error: str | None) -> None:
        if error and goal_holds(operation, error, self.recorder.events):
            error = None
        if (fault := self._requests.popleft()) is not None:
            self.recorder.amend_fault(fault, error and f"the request ended with {error}")

    def restore(self) -> None:
        self._operators.is_abandoned = True
        self.host(_OPERATORS_HOST).kill()
