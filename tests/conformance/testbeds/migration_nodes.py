"""The real nodes of a migration: two brokers, ZooKeeper, and a quorum of one controller."""

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from kazoo.client import KazooClient
from real_side.node import CLUSTER_ID, format_storage, free_ports, java, write_properties
from real_side.processes import START_S, Processes

from fencepost.harness.tools.real_time.zookeeper.session import QUIET
from fencepost.model.migration.mixed_cluster import HYBRID, KRAFT, ZOOKEEPER
from testbeds.kraft_nodes import HEAP_MB, SMALL
from testbeds.migration import MODELLED
from testbeds.zk_nodes import BROKERS, VERSION, ZkNodes

CONTROLLER_ID = 101
_LISTENERS = {
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "controller.listener.names": "CONTROLLER",
}
_ACLS_IN_ZOOKEEPER = "kafka.security.authorizer.AclAuthorizer"
_ACLS_IN_METADATA = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#: The migration driver logs its states at level INFO.
_LOGGING = """log4j.rootLogger=WARN, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=[%d] %p %m (%c)%n
log4j.logger.org.apache.kafka.metadata.migration=INFO
"""


class MigrationNodes(ZkNodes):
    """`ZkNodes` whose processes can be restarted in another mode.

    modes: each node's mode at its next start; a controller is `HYBRID` with the migration, and `KRAFT` without.
    zookeeper: a client. stack: resources that are closed with the nodes.
    """

    def __init__(self, processes: Processes, stack: ExitStack) -> None:
        super().__init__(processes, stack)
        self.stack = stack
        (self.controller_port,) = free_ports(1)
        self.modes = {**dict.fromkeys(BROKERS, ZOOKEEPER), CONTROLLER_ID: HYBRID}
        self._logging = processes.folder / "log4j.properties"
        self._logging.write_text(_LOGGING)

    def start_zookeeper(self) -> None:
        """Also create the cluster id, so that the controller can be formatted with it."""
        super().start_zookeeper()
        self.zookeeper = KazooClient(f"127.0.0.1:{self.zookeeper_port}", logger=QUIET)
        self.stack.callback(self.zookeeper.close)
        self.stack.callback(self.zookeeper.stop)
        self.zookeeper.start(timeout=START_S)
        self.zookeeper.create("/cluster/id", json.dumps({"version": "1", "id": CLUSTER_ID}).encode(), makepath=True)

    def start_process(self, node: int) -> None:
        data = self._processes.folder / f"{node}.data"
        if node == CONTROLLER_ID and not data.exists():
            format_storage(VERSION, node, data)
        settings = self._processes.folder / f"{node}.properties"
        write_properties(settings, {**SMALL, **MODELLED, **self._identity(node), "log.dirs": str(data)})
        self._processes.start(
            str(node),
            java(
                VERSION,
                "kafka.Kafka",
                str(settings),
                heap_mb=HEAP_MB,
                options=(f"-Dlog4j.configuration=file:{self._logging}",),
            ),
        )

    def _identity(self, node: int) -> dict[str, str]:
        mode = self.modes[node]
        quorum = {**_LISTENERS, "controller.quorum.voters": f"{CONTROLLER_ID}@127.0.0.1:{self.controller_port}"}
        settings = {"super.users": "User:ANONYMOUS", "authorizer.class.name": _ACLS_IN_METADATA}
        if mode != ZOOKEEPER:
            settings.update(quorum)
        if mode != KRAFT:
            port = self.zookeeper_port if node == CONTROLLER_ID else self.proxies[node].port
            settings["zookeeper.connect"] = f"127.0.0.1:{port}"
        if mode == HYBRID:
            settings["zookeeper.metadata.migration.enable"] = "true"
        if mode != KRAFT and node != CONTROLLER_ID:
            settings.update({"broker.id": str(node), "authorizer.class.name": _ACLS_IN_ZOOKEEPER})
        else:
            settings.update(
                {"node.id": str(node), "process.roles": "controller" if node == CONTROLLER_ID else "broker"}
            )
        if node == CONTROLLER_ID:
            return {**settings, "listeners": f"CONTROLLER://127.0.0.1:{self.controller_port}"}
        listener = f"PLAINTEXT://127.0.0.1:{self.broker_ports[node]}"
        return {**settings, "listeners": listener, "advertised.listeners": listener}

    def await_controller(self) -> None:
        """Wait until the controller listens."""
        self._processes.await_listener(str(CONTROLLER_ID), self.controller_port)

    def log_lines(self, node: int) -> list[str]:
        """Return all lines of a node's log."""
        log = self._processes.log(str(node))
        return log.read_text(errors="replace").splitlines() if log.exists() else []


@contextmanager
def migration_nodes() -> Iterator[MigrationNodes]:
    """Start ZooKeeper and the brokers on it; everything ends with the block."""
    with ExitStack() as stack:
        nodes = MigrationNodes(stack.enter_context(Processes()), stack)
        nodes.start_all()
        yield nodes
