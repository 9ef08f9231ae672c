"""A pair of real brokers in ZooKeeper mode, and a real ZooKeeper of the version that comes with them."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from real_side.node import free_ports, java, write_properties
from real_side.processes import Processes
from real_side.zk_proxy import ZkProxy

from testbeds.kraft_nodes import HEAP_MB, SMALL
from testbeds.zk import ENSEMBLE, MODELLED

VERSION = "3.9.1"
BROKERS = (1, 2)
_ZOOKEEPER = "zookeeper"


class ZkNodes:
    """The brokers and their ZooKeeper.

    broker_ports: by broker. zookeeper_port, zookeeper_data: the server's port and folder.
    proxies: by broker, the proxy between it and ZooKeeper.
    own_settings: by broker, further settings for its next start.
    """

    def __init__(self, processes: Processes, stack: ExitStack, brokers: tuple[int, ...] = BROKERS) -> None:
        self._processes = processes
        self.zookeeper_port, *ports = free_ports(1 + len(brokers))
        self.broker_ports = dict(zip(brokers, ports, strict=True))
        self.proxies = {broker: stack.enter_context(ZkProxy(self.zookeeper_port)) for broker in brokers}
        self.own_settings: dict[int, dict[str, str]] = {}
        self.zookeeper_data = processes.folder / "zookeeper.data"

    def start_all(self) -> None:
        """Start ZooKeeper, then the brokers one after the other, so that the first is the controller."""
        self.start_zookeeper()
        for broker, port in self.broker_ports.items():
            self.act("start", broker)
            self._processes.await_listener(str(broker), port)

    def start_zookeeper(self) -> None:
        """Start it, and wait until it listens."""
        settings = self._processes.folder / "zoo.cfg"
        write_properties(
            settings,
            {
                **ENSEMBLE,
                "dataDir": str(self.zookeeper_data),
                "clientPort": str(self.zookeeper_port),
                "clientPortAddress": "127.0.0.1",
                "admin.enableServer": "false",
                "maxClientCnxns": "0",
            },
        )
        self._processes.start(
            _ZOOKEEPER,
            java(VERSION, "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(settings), heap_mb=HEAP_MB),
        )
        self._processes.await_listener(_ZOOKEEPER, self.zookeeper_port)

    def act(self, act: str, broker: int) -> None:
        """pause, resume, kill, terminate or start a broker."""
        if act == "start":
            self.start_process(broker)
            return
        getattr(self._processes, act)(str(broker))
        if act == "terminate":
            self._processes.await_end(str(broker))

    def start_process(self, broker: int) -> None:
        """Write the broker's settings, and start it."""
        settings = self._processes.folder / f"{broker}.properties"
        listener = f"PLAINTEXT://127.0.0.1:{self.broker_ports[broker]}"
        write_properties(
            settings,
            {
                **SMALL,
                **MODELLED,
                "broker.id": str(broker),
                "listeners": listener,
                "advertised.listeners": listener,
                "log.dirs": str(self._processes.folder / f"{broker}.data"),
                "zookeeper.connect": f"127.0.0.1:{self.proxies[broker].port}",
                **self.own_settings.get(broker, {}),
            },
        )
        self._processes.start(str(broker), java(VERSION, "kafka.Kafka", str(settings), heap_mb=HEAP_MB))

    def answers(self, broker: int) -> bool:
        """Return whether the broker's process is alive and not paused."""
        return str(broker) not in self._processes.paused and self._processes.runs(str(broker))


@contextmanager
def zk_nodes(own_settings: dict[int, dict[str, str]] | None = None) -> Iterator[ZkNodes]:
    """Start ZooKeeper and the brokers; they end with the block.

    own_settings: by broker, for other brokers than `BROKERS`.
    """
    with ExitStack() as stack:
        nodes = ZkNodes(stack.enter_context(Processes()), stack, tuple(own_settings or BROKERS))
        nodes.own_settings = own_settings or {}
        nodes.start_all()
        yield nodes


def start_lone_broker(processes: Processes, broker: int, zookeeper: str, session_s: int) -> int:
    """Start the process "broker" with this id on an existing ensemble, and return its port."""
    (port,), settings = free_ports(1), processes.folder / "server.properties"
    own = {
        "broker.id": str(broker),
        "listeners": f"PLAINTEXT://127.0.0.1:{port}",
        "log.dirs": str(processes.folder / f"{broker}.data"),
        "zookeeper.connect": zookeeper,
        "zookeeper.session.timeout.ms": str(session_s * 1_000),
    }
    write_properties(settings, {**SMALL, **own})
    processes.start("broker", java(VERSION, "kafka.Kafka", str(settings), heap_mb=HEAP_MB))
    processes.await_listener("broker", port)
    return port
