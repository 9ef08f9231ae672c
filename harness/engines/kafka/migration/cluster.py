"""A cluster of whole Kafka that begins on ZooKeeper, and that its operator migrates to KRaft."""

from collections.abc import Container, Sequence
from pathlib import Path
from typing import Any

from fencepost.checkers.state.event_index import EventIndex
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.evidence.migration import DRIVERS_HOST
from fencepost.harness.engines.kafka.jvm.virtual_jvm import VirtualJvm
from fencepost.harness.engines.kafka.log_directories import LogDirectories
from fencepost.harness.engines.kafka.migration.hosts import Server, ServerFiles
from fencepost.harness.engines.kafka.migration.operator import KafkaOperator
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers import kafka_servers as servers
from fencepost.harness.engines.servers.node_settings import AUTHORIZER, AUTHORIZERS
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.randomness import Stream
from fencepost.model.procedures.migration_plan import CHECKED_PHASES, MigrationPlan
from fencepost.model.procedures.operated import Faults
from fencepost.model.procedures.settings import CONNECT, MIGRATION, NODE_ID, ROLES

_PROTOCOL_VERSION = "inter.broker.protocol.version"


class MigratingCluster(VirtualCluster):
    """Implements `MigratedCluster`. The controllers are formatted at the start, and the operator starts them."""

    def __init__(self, setup: VirtualSetup, jvm: VirtualJvm, class_path: str, has_evidence: bool = True) -> None:
        super().__init__(setup, jvm, class_path)  # the operator reads the evidence
        assert self.evidence is not None
        assert self.evidence.migration is not None
        self._migration, spec = self.evidence.migration, setup.spec
        self.listeners[DRIVERS_HOST] = self._migration.take_driver_state
        self.points.is_near = self._migration.is_near
        self._files = ServerFiles(self, spec.shape, self._write_settings)
        self._removed: set[int] = set()
        self._operator = KafkaOperator(self, self._files, self._migration)
        pauses = Stream(spec.seed, "operator")
        self._plan = MigrationPlan(self, self._operator, pauses, spec.duration_us, CHECKED_PHASES)

    @property
    def config(self) -> KafkaConfig:
        return self.setup.config.kafka

    @property
    def is_on_zookeeper(self) -> bool:
        return not self._migration.metadata.is_migrated

    @property
    def is_stuck(self) -> bool:
        return not self._plan.is_done

    # --- files --------------------------------------------------------------------------------------------------------

    def _start(self) -> None:
        super()._start()
        if self.doubts:
            return
        self._format()
        if self.doubts:
            return
        for node in self.controllers:
            self._directories[node] = LogDirectories(self.host(node), 1, 0, self._formatted)
            self._directories[node].format(keeps_voters=True)
            self._write_settings(node)

    def _first_servers(self) -> list[int]:
        return list(self.brokers)

    def _format_command(self, storage: Path) -> Sequence[str]:
        """The quorum gets the id of the cluster in ZooKeeper, and the brokers' protocol as its metadata version."""
        self._formatted, settings = storage, self._settings_of(self.controllers[0]) | servers.FORMATTED_NODE
        command = servers.format_command(storage, settings, {}, self.clock.jvm.path_of, self._migration.cluster_id)
        return [*command, f"--release-version={self._settings_of(self.brokers[0])[_PROTOCOL_VERSION]}"]

    def _settings_of(self, node: int) -> dict[str, str]:
        settings = super()._settings_of(node)
        if not self.node(node).settings[ROLES]:
            # A broker on ZooKeeper refuses the migration unless its file has this.
            return {_PROTOCOL_VERSION: self.setup.kafka.release.rpartition(".")[0], **settings}
        settings.pop(_PROTOCOL_VERSION, None)
        if settings.get(AUTHORIZER) == AUTHORIZERS["zk"]:
            settings[AUTHORIZER] = AUTHORIZERS["kraft"]
        return settings

    def _identity(self, node: int) -> dict[str, str]:
        file, in_kraft = self.node(node).settings, servers.kraft_identity(self, node)
        migrating = {MIGRATION: "true", CONNECT: self._connect_string} if file.is_migrating else {}
        if file[ROLES]:
            return in_kraft | migrating
        of_quorum = {name: text for name, text in in_kraft.items() if migrating and name not in (ROLES, NODE_ID)}
        return of_quorum | super()._identity(node) | migrating

    def _write_settings(self, node: int) -> None:
        super()._write_settings(node)
        self.clock.jvm.write_back(node)

    # --- processes ----------------------------------------------------------------------------------------------------

    def node(self, node_id: int) -> Server:
        return self._files.nodes[node_id]

    @property
    def retired(self) -> list[int]:
        return [node for node, server in self._files.nodes.items() if not server.is_enabled or node in self._removed]

    def start_node(self, node_id: int) -> None:
        if node_id not in self.retired:
            super().start_node(node_id)

    def restart_exited(self, outside: Sequence[int]) -> None:
        super().restart_exited([*outside, *self.retired])

    def _ended(self, node_id: int, how: str, **fields: Any) -> None:
        """The takeover needs every server. If one that exits waited for the heal, no fault would meet the takeover."""
        super()._ended(node_id, how, **fields)
        if fields.get("exit_code") is not None and node_id in self._files.nodes:
            self.schedule(
                self.setup.config.zookeeper_session_timeout_us, self._supervise, node_id, self.starts[node_id]
            )

    def _supervise(self, node_id: int, incarnation: int) -> None:
        nemesis = self._operator.nemesis
        is_free = node_id not in (*nemesis.kept_down(), *nemesis.outside())
        if is_free and self.starts[node_id] == incarnation and self.now_us < self.setup.spec.duration_us:
            self.start_node(node_id)

    def is_removed(self, node_id: int) -> bool:
        return node_id in self._removed

    def set_removed(self, node_id: int, is_removed: bool) -> None:
        self._removed = self._removed | {node_id} if is_removed else self._removed - {node_id}

    def dual_writers(self) -> list[int]:
        return self._migration.dual_writers()

    def has_written_everything(self, node_id: int) -> bool:
        written = self._migration.migration
        is_own = written.kraft_controller_id == node_id
        return is_own and written.kraft_metadata_offset >= self._migration.last_committed_offset

    def stored_epoch(self, node_id: int) -> int:
        return self._migration.epoch_of(node_id)

    # --- the operator -------------------------------------------------------------------------------------------------

    def take_nemesis(self, nemesis: Faults) -> None:
        self._operator.nemesis = nemesis
        self._plan.start()

    def hold_migration(self, node_id: int | None, held: bool) -> bool:
        self._plan.hold(node_id, held)
        return True

    def rush_migration(self, broker_id: int, rushed: bool) -> str | None:
        return self._plan.rush(broker_id, rushed)

    def roll_back_migration(self, is_hasty: bool = False) -> str | None:
        return self._plan.roll_back(is_hasty)

    def delete_controller(self) -> bool:
        """Delete /controller, unless the quorum has claimed it: that would be an unintended rollback."""
        return not self._migration.is_claimed and super().delete_controller()

    # --- what is observed ---------------------------------------------------------------------------------------------

    def roles(self) -> dict[str, list[int]]:
        return {**super().roles(), "raft-leader": self._migration.leaders()}

    def _shows_recovery(self, events: EventIndex, removed: Container[str] = ()) -> bool:
        return self._plan.is_done and super()._shows_recovery(events, removed)

    def read_final_state(self) -> None:
        """The rules tolerate a step that needs a lost node. But the user has asked for a whole migration."""
        super().read_final_state()
        lost = list(self._operator.nemesis.outside())
        if self.is_stuck and lost and not self.setup.kafka.has_generated_faults:
            step = self._plan.describe()["next"]
            self.gaps.append(f"the migration did not get past the step {step}, and the nodes {lost} never returned")

    def describe(self) -> dict[str, Any]:
        return {**super().describe(), "operator": self._plan.describe(), "retired": self.retired}
