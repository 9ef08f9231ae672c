"""Real KRaft clusters with three controllers, either separate from the brokers or combined with them."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from real_side.controller_proxy import ControllerProxy
from real_side.node import format_storage, free_ports, java, write_properties
from real_side.processes import Processes

from fencepost.model.configuration.shape import Shape
from testbeds.kraft import MODELLED

HEAP_MB = 160
_LISTENERS = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "controller.listener.names": "CONTROLLER",
    "inter.broker.listener.name": "PLAINTEXT",
}
#: Settings that are not compared: they keep the nodes small, and turn off background activity.
SMALL = {
    "auto.create.topics.enable": "false",
    "log.cleaner.enable": "false",
    "num.network.threads": "1",
    "num.io.threads": "2",
    "log.index.size.max.bytes": "4096",
    "num.recovery.threads.per.data.dir": "1",
    "log.retention.ms": "-1",
}


class KRaftNodes:
    """The nodes of one cluster.

    controller_ports, broker_ports: by node id.
    proxies: between the last broker and each controller, unless the nodes are combined.
    """

    def __init__(
        self, version: str, shape: Shape, properties: dict[str, str], processes: Processes, stack: ExitStack
    ) -> None:
        self.shape = shape
        self._version = version
        self._properties = properties
        self._processes = processes
        self.controllers, self.brokers = shape.controller_ids(), shape.broker_ids()
        ports = iter(free_ports(len(self.controllers) + len(self.brokers)))
        self.controller_ports = {node: next(ports) for node in self.controllers}
        self.broker_ports = {node: next(ports) for node in self.brokers}
        self.proxies = (
            {}
            if shape.combined
            else {node: stack.enter_context(ControllerProxy(port)) for node, port in self.controller_ports.items()}
        )

    def start_all(self, formatting: tuple[str, ...] | None = None) -> None:
        """Format every node's storage, start all of them, and wait until they listen."""
        nodes = sorted({*self.controllers, *self.brokers})
        for node in nodes:
            self._write_settings(node)
            format_storage(self._version, node, self.data(node), formatting)
        for node in nodes:
            self.act("start", node)
        for node, port in (*self.controller_ports.items(), *self.broker_ports.items()):
            self._processes.await_listener(str(node), port)

    def act(self, act: str, node: int) -> None:
        """pause, resume, kill, terminate or start a node."""
        if act == "start":
            self._processes.start(
                str(node), java(self._version, "kafka.Kafka", str(self._settings(node)), heap_mb=HEAP_MB)
            )
        else:
            getattr(self._processes, act)(str(node))
            if act == "terminate":
                self._processes.await_end(str(node))

    def answers(self, node: int) -> bool:
        """Return whether the node's process is alive and not paused."""
        return str(node) not in self._processes.paused and self._processes.runs(str(node))

    # --- storage ------------------------------------------------------------------------------------------------------

    def _settings(self, node: int) -> Path:
        return self._processes.folder / f"{node}.properties"

    def data(self, node: int) -> Path:
        return self._processes.folder / f"{node}.data"

    def add_directories(self, node: int) -> list[Path]:
        """Give a stopped node two new log directories, and keep its old one for the metadata log."""
        folders = [self._processes.folder / f"{node}.{name}" for name in "ab"]
        for folder in folders:
            format_storage(self._version, node, folder)
            shutil.rmtree(folder / "__cluster_metadata-0", ignore_errors=True)
        self.set_directories(node, folders)
        return folders

    def set_directories(self, node: int, folders: list[Path]) -> None:
        """Replace the log.dirs of a stopped node. Its metadata log stays where it is."""
        with self._settings(node).open("a") as settings:
            settings.write(f"metadata.log.dir={self.data(node)}\nlog.dirs={','.join(map(str, folders))}\n")

    def _write_settings(self, node: int) -> None:
        listeners, roles = [], []
        if node in self.broker_ports:
            roles.append("broker")
            listeners.append(f"PLAINTEXT://127.0.0.1:{self.broker_ports[node]}")
        if node in self.controller_ports:
            roles.append("controller")
            listeners.append(f"CONTROLLER://127.0.0.1:{self.controller_ports[node]}")
        voters = self.controller_ports
        if self.proxies and node == self.brokers[-1]:
            voters = {voter: proxy.port for voter, proxy in self.proxies.items()}
        settings = {
            **_LISTENERS,
            **SMALL,
            **MODELLED,
            **self._properties,
            "process.roles": ",".join(roles),
            "node.id": str(node),
            "listeners": ",".join(listeners),
            "log.dirs": str(self.data(node)),
            "controller.quorum.voters": ",".join(f"{voter}@127.0.0.1:{port}" for voter, port in voters.items()),
        }
        if node in self.broker_ports:
            settings["advertised.listeners"] = listeners[0]
        else:
            del settings["inter.broker.listener.name"]
        write_properties(self._settings(node), settings)


@contextmanager
def kraft_nodes(
    version: str, shape: Shape, properties: dict[str, str], formatting: tuple[str, ...] | None = None
) -> Iterator[KRaftNodes]:
    """Start a cluster of that version, with these properties and `MODELLED`; it ends with the block."""
    with ExitStack() as stack, Processes() as processes:
        nodes = KRaftNodes(version, shape, properties, processes, stack)
        nodes.start_all(formatting)
        yield nodes
