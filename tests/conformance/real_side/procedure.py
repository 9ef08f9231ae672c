"""Takes the steps of a procedure on real servers on the loopback address, and reports what has become of them."""

import contextlib
import json
import re
import shutil
import socket
import subprocess
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from pathlib import Path

from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, NewTopic
from kazoo.client import KazooClient
from testbeds.kraft_nodes import HEAP_MB, SMALL

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.zookeeper.session import QUIET
from fencepost.model.procedures import settings as names
from fencepost.model.procedures.settings import first_settings, listed_ids, settings_of_new
from fencepost.model.procedures.steps import RELEASE, Action, Condition, ProcedureStep
from real_side.node import CLUSTER_ID, format_storage, free_ports, java, write_properties
from real_side.processes import Processes

_PATIENCE_S = 180
_OTHER_CLUSTER_ID = "YW5vdGhlci1jbHVzdGVyIQ"
_LOGGING = """log4j.rootLogger=WARN, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.SimpleLayout
log4j.logger.org.apache.kafka.metadata.migration=INFO
log4j.logger.kafka.server.BrokerLifecycleManager=INFO
log4j.logger.kafka.server.KafkaServer=INFO
log4j.logger.kafka.server.KafkaRaftServer=INFO
"""
_COMMON = {
    **SMALL,
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "initial.broker.registration.timeout.ms": "600000",
    "controlled.shutdown.enable": "false",
}


class RealProcedure:
    """Steps must name their nodes by ids. A wait that does not end raises TimeoutError."""

    def __init__(self, processes: Processes, spec: RunSpec, version: str) -> None:
        self._processes, self._spec, self._version = processes, spec, version
        self._settings = first_settings(spec.procedure, spec.mode, spec.shape, is_dynamic=False)
        unused = iter(free_ports(30))
        #: node -> its port for clients, and two for ZooKeeper's quorum
        self._ports: dict[int, list[int]] = defaultdict(lambda: [next(unused) for _ in range(3)])
        self._log_offsets: dict[int, int] = {}
        #: The output of the last change of a feature, if that was refused.
        self.refusal = ""
        #: node -> the address of a proxy, through which it reaches the only controller
        self.routes: dict[int, str] = {}
        (processes.folder / "log4j.properties").write_text(_LOGGING)

    def begin(self, topic: str) -> None:
        """Start the cluster, and create a topic."""
        nodes = [
            node for node, own in self._settings.items() if self._spec.mode != "migration" or not own.is_controller
        ]
        if zookeepers := tuple(node for node in nodes if self._settings[node].is_zookeeper):
            self.take(ProcedureStep(Action.START, zookeepers))
            with self._shell() as shell:
                shell.create("/cluster/id", json.dumps({"version": "1", "id": CLUSTER_ID}).encode(), makepath=True)
        self.take(ProcedureStep(Action.START, tuple(node for node in nodes if node not in zookeepers)))
        self.await_brokers()
        admin = self.admin()
        admin.create_topics([NewTopic(topic, 1, 1)])[topic].result(_PATIENCE_S)
        self.await_value(lambda: self.has_topic(topic))

    def take(self, step: ProcedureStep) -> None:
        """Take one step."""
        if step.action is Action.DELETE_ZNODE:
            with self._shell() as shell:
                shell.delete(step.path)
        if step.feature:
            direction = "upgrade" if step.action is Action.UPGRADE_FEATURE else "downgrade"
            self.refusal = self._tool("FeatureCommand", direction, "--feature", f"{step.feature}={step.level}")
        if step.action is Action.UNREGISTER_BROKER:
            assert not self._tool("ClusterTool", "unregister", "--id", str(step.nodes[0]))
            return
        for node in step.nodes:
            if self._processes.runs(str(node)):
                self._processes.terminate(str(node))
                self._processes.await_end(str(node))
            before = settings_of_new(step.role, self._settings) if step.role else self._settings[node]
            self._settings[node] = before.changed(step.settings)
            if step.action is Action.FORMAT:
                shutil.rmtree(self._data(node))
            elif step.action not in (Action.STOP, Action.REMOVE):
                self._start(node)
        if step.until is Condition.DUAL_WRITES:
            self.await_value(lambda: any("to DUAL_WRITE" in self.log(node) for node in self._running()))
        elif step.action in (Action.START, Action.ADD, Action.RESTART) and step.until is not Condition.STARTED:
            nodes = self._running() if step.until is Condition.CAUGHT_UP else step.nodes
            self.await_value(lambda: all(map(self._has_settled, nodes)))

    def _tool(self, name: str, command: str, *arguments: str) -> str:
        """Run a tool of the first broker's release. Return its output if it fails, and otherwise ""."""
        broker = self._spec.shape.broker_ids()[0]
        server = ("--bootstrap-server", self.address(broker))
        words = (*server, command) if name == "FeatureCommand" else (command, *server)
        line = java(self._release(broker), f"org.apache.kafka.tools.{name}", *words, *arguments)
        done = subprocess.run(line, capture_output=True, text=True, timeout=_PATIENCE_S)
        return done.stdout + done.stderr if done.returncode else ""

    def _release(self, node: int) -> str:
        return self._settings[node][RELEASE] or self._version

    def exited(self) -> tuple[int, ...]:
        """Return the nodes that were started, and do not run."""
        return tuple(sorted(self._log_offsets.keys() - self._running()))

    def log(self, node: int) -> str:
        """Return a node's output since its last start."""
        return self._processes.log(str(node)).read_bytes()[self._log_offsets[node] :].decode(errors="replace")

    def leaders(self) -> list[int]:
        """Return the running leaders of ZooKeeper if there is an ensemble, or else those of the quorum."""
        if self._spec.mode != "kraft":
            return [node for node in self._running() if self._zookeeper_mode(node) in ("leader", "standalone")]
        return [node for node in self._running() if self._known_leader(node) == node]

    def has_topic(self, topic: str) -> bool:
        """Return whether ZooKeeper has the topic, or without ZooKeeper the log of the quorum's leader."""
        if self._spec.mode == "kraft":
            logs = [
                log
                for node in self.await_value(self.leaders)
                for log in self._data(node).glob("__cluster_metadata-0/*.log")
            ]
            return any(topic.encode() in log.read_bytes() for log in logs)
        with self._shell() as shell:
            return bool(shell.exists(f"/brokers/topics/{topic}"))

    def await_brokers(self) -> None:
        """Wait until the first broker's metadata has all brokers."""
        self.await_value(
            lambda: self._live_brokers() == [node for node, own in self._settings.items() if own.is_broker]
        )

    def _live_brokers(self) -> list[int]:
        with contextlib.suppress(KafkaException):
            return sorted(self.admin().list_topics(timeout=5).brokers)
        return []

    def admin(self) -> AdminClient:
        """Return a client of the first broker."""
        return AdminClient({"bootstrap.servers": self.address(self._spec.shape.broker_ids()[0]), "log_level": 0})

    @contextlib.contextmanager
    def _shell(self) -> Iterator[KazooClient]:
        shell = KazooClient(self.address(self._spec.shape.zookeeper_ids()[0]), logger=QUIET)
        shell.start(timeout=_PATIENCE_S)
        try:
            yield shell
        finally:
            shell.stop()
            shell.close()

    def await_value(self, read: Callable):
        """Return the first true result of `read`."""
        deadline_s = time.monotonic() + _PATIENCE_S
        while not (value := read()):
            if time.monotonic() > deadline_s:
                raise TimeoutError({node: self.log(node)[-600:] for node in self._log_offsets})
            time.sleep(0.5)
        return value

    def _running(self) -> list[int]:
        return [node for node in self._settings if self._processes.runs(str(node))]

    def _has_settled(self, node: int) -> bool:
        """Return whether a node works, has exited, or was refused."""
        if not self._processes.runs(str(node)) or "INCONSISTENT_CLUSTER_ID" in self.log(node):
            return True
        if self._settings[node].is_zookeeper:
            return self._zookeeper_mode(node) is not None
        has_started = re.search(r"Kafka Server started|\] started", self.log(node)) is not None
        return has_started and (self._settings[node].is_broker or self._is_caught_up(node))

    def _is_caught_up(self, node: int) -> bool:
        """The leader appends a record twice a second, so a follower may lack a few hundred bytes."""
        if (leader := self._known_leader(node)) not in self._running() or self._known_leader(leader) != leader:
            return False
        own, leaders = (
            sum(log.stat().st_size for log in self._data(each).glob("*-0/*.log")) for each in (node, leader)
        )
        return own > max(0, leaders - 300)

    def _known_leader(self, node: int) -> int | None:
        with contextlib.suppress(FileNotFoundError):
            return json.loads((self._data(node) / "__cluster_metadata-0" / "quorum-state").read_text())["leaderId"]
        return None

    def _zookeeper_mode(self, node: int) -> str | None:
        if not self._settings[node].is_zookeeper:
            return None
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self._ports[node][0]), 5) as server:
            server.sendall(b"srvr")
            with server.makefile() as answer:
                return next((line.split()[1] for line in answer if line.startswith("Mode:")), None)
        return None

    def _data(self, node: int) -> Path:
        return self._processes.folder / f"{node}.data"

    def address(self, node: int) -> str:
        """Return the host and the port on which a node listens."""
        return f"127.0.0.1:{self._ports[node][0]}"

    def _start(self, node: int) -> None:
        is_zookeeper, folder, log = (
            self._settings[node].is_zookeeper,
            self._processes.folder,
            self._processes.log(str(node)),
        )
        file = folder / f"{node}.properties"
        write_properties(file, self._prepare_zookeeper(node) if is_zookeeper else self._prepare_kafka(node))
        log.touch()
        self._log_offsets[node] = log.stat().st_size
        main = "org.apache.zookeeper.server.quorum.QuorumPeerMain" if is_zookeeper else "kafka.Kafka"
        logging = (f"-Dlog4j.configuration=file:{folder}/log4j.properties",)
        self._processes.start(str(node), java(self._release(node), main, str(file), heap_mb=HEAP_MB, options=logging))

    def _prepare_zookeeper(self, node: int) -> dict[str, str]:
        self._data(node).mkdir(exist_ok=True)
        (self._data(node) / "myid").write_text(str(node))
        servers = listed_ids(self._settings[node][names.SERVERS])
        return {
            **{f"server.{server}": "127.0.0.1:{1}:{2}".format(*self._ports[server]) for server in servers},
            "dataDir": str(self._data(node)),
            "clientPort": str(self._ports[node][0]),
            "clientPortAddress": "127.0.0.1",
            "admin.enableServer": "false",
            "tickTime": "2000",
            "initLimit": "10",
            "syncLimit": "5",
        }

    def _prepare_kafka(self, node: int) -> dict[str, str]:
        settings, data = self._settings[node], self._data(node)
        if settings[names.ROLES] and not data.exists():
            format_storage(self._release(node), node, data)
            if settings[names.CLUSTER_ID]:
                identity = data / "meta.properties"
                identity.write_text(identity.read_text().replace(CLUSTER_ID, _OTHER_CLUSTER_ID))
        properties = {
            "node.id" if settings[names.ROLES] else "broker.id": str(node),
            "log.dirs": str(data),
            "listeners": f"{'CONTROLLER' if settings.is_controller else 'PLAINTEXT'}://{self.address(node)}",
            "controller.listener.names": settings[names.VOTERS] and "CONTROLLER",
            names.ROLES: settings[names.ROLES],
            names.MIGRATION: settings[names.MIGRATION],
            names.VOTERS: ",".join(
                f"{voter}@{self.routes.get(node) or self.address(voter)}"
                for voter in listed_ids(settings[names.VOTERS])
            ),
            names.CONNECT: ",".join(map(self.address, listed_ids(settings[names.CONNECT]))),
        }
        return _COMMON | settings.over({}) | {name: value for name, value in properties.items() if value}
