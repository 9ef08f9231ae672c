"""Real brokers on their way from ZooKeeper to KRaft, a real ZooKeeper, and a quorum of one controller."""

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from kazoo.client import KazooClient
from real_kafka import CLUSTER_ID, START_S, format_storage, free_ports, java, write_properties
from scenarios.migration_stage import MODELLED
from scenarios.processes import Processes
from scenarios.real_nodes import HEAP_MB, SMALL, await_listener
from scenarios.zk_nodes import BROKERS, VERSION, ZkNodes

from fencepost.harness.real.zookeeper.session import QUIET
from fencepost.model.migration.steps import HYBRID, KRAFT, ZOOKEEPER

CONTROLLER_ID = 101
_LISTENERS = {"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
              "controller.listener.names": "CONTROLLER"}
_ACLS_IN_ZOOKEEPER = "kafka.security.authorizer.AclAuthorizer"
_ACLS_IN_METADATA = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
#: The driver tells its states at this level.
_LOGGING = """log4j.rootLogger=WARN, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=[%d] %p %m (%c)%n
log4j.logger.org.apache.kafka.metadata.migration=INFO
"""


class MigrationNodes(ZkNodes):
    """`ZkNodes` whose processes can be set up anew.

    controller_port: where the controller listens. modes: how each node is started next; a controller is `HYBRID` with
    the migration, `KRAFT` without. zookeeper: a client. stack: what is closed with the nodes.
    """

    def __init__(self, processes: Processes, stack: ExitStack) -> None:
        super().__init__(processes, stack)
        self.stack = stack
        (self.controller_port,) = free_ports(1)
        self.modes = {**dict.fromkeys(BROKERS, ZOOKEEPER), CONTROLLER_ID: HYBRID}
        self._logging = processes.folder / "log4j.properties"
        self._logging.write_text(_LOGGING)

    def start_zookeeper(self) -> None:
        """See `ZkNodes`. The cluster's id is there first, so that the quorum can be formatted with it."""
        super().start_zookeeper()
        self.zookeeper = KazooClient(f"127.0.0.1:{self.zookeeper_port}", logger=QUIET)
        self.stack.callback(self.zookeeper.close)
        self.stack.callback(self.zookeeper.stop)
        self.zookeeper.start(timeout=START_S)
        self.zookeeper.create("/cluster/id", json.dumps({"version": "1", "id": CLUSTER_ID}).encode(), makepath=True)

    def start_process(self, node: int) -> None:
        """See `ZkNodes`."""
        data = self._processes.folder / f"{node}.data"
        if node == CONTROLLER_ID and not data.exists():
            format_storage(VERSION, node, data)
        settings = self._processes.folder / f"{node}.properties"
        write_properties(settings, {**SMALL, **MODELLED, **self._identity(node), "log.dirs": str(data)})
        self._processes.start(str(node), java(
            VERSION, "kafka.Kafka", str(settings), heap_mb=HEAP_MB,
            options=(f"-Dlog4j.configuration=file:{self._logging}",)))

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
            settings.update({
                "node.id": str(node), "process.roles": "controller" if node == CONTROLLER_ID else "broker"})
        if node == CONTROLLER_ID:
            return {**settings, "listeners": f"CONTROLLER://127.0.0.1:{self.controller_port}"}
        listener = f"PLAINTEXT://127.0.0.1:{self.broker_ports[node]}"
        return {**settings, "listeners": listener, "advertised.listeners": listener}

    def await_controller(self) -> None:
        """Until it listens."""
        await_listener(self._processes, str(CONTROLLER_ID), self.controller_port)

    def said(self, node: int) -> list[str]:
        """Every line that a node has said."""
        log = self._processes.log(str(node))
        return log.read_text(errors="replace").splitlines() if log.exists() else []


@contextmanager
def migration_nodes() -> Iterator[MigrationNodes]:
    """Start ZooKeeper and the brokers on it; everything ends with the block."""
    with ExitStack() as stack:
        nodes = MigrationNodes(stack.enter_context(Processes()), stack)
        nodes.start_all()
        yield nodes
