"""The servers of a cluster in virtual time: their settings and log directories, and how they join it."""

from collections.abc import Sequence
from pathlib import Path

from fencepost.harness.engines.kafka.jvm.virtual_jvm import VirtualJvm, name_of
from fencepost.harness.engines.kafka.log_directories import LogDirectories
from fencepost.harness.engines.kafka.observer import VirtualObserver
from fencepost.harness.engines.kafka.principals import principals_of, with_principals
from fencepost.harness.engines.kafka.programs import ProgramCluster
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers import kafka_servers as servers
from fencepost.harness.engines.servers.zookeeper_servers import CLIENT_PORT
from fencepost.harness.java.properties import write_properties
from fencepost.histories.partition_names import in_base64
from fencepost.histories.vocabulary import RaftVoters

_COMING_VOTERS = 4


class MemberCluster(ProgramCluster):
    """The part of the nemesis's `Cluster` that adds servers, and that fails their log directories.

    first_voters: the controllers at the start.
    """

    observer: VirtualObserver
    may_grow = True

    def __init__(self, setup: VirtualSetup, jvm: VirtualJvm) -> None:
        super().__init__(setup, jvm)
        shape = setup.spec.shape
        self.racks = shape.node_racks()
        self.brokers, self.client_ids = shape.broker_ids(), shape.client_ids()
        if setup.spec.mode != "kraft":
            self.zookeepers = shape.zookeeper_ids()
        if setup.spec.mode != "zk":
            self.controllers = shape.controller_ids()
        self.first_voters = self.controllers
        self._is_dynamic = setup.config.kafka.quorum_dynamic and not self.zookeepers
        self._storage: Path | None = None
        self._directories: dict[int, LogDirectories] = {}

    # --- settings and formatting --------------------------------------------------------------------------------------

    @property
    def _connect_string(self) -> str:
        return ",".join(f"{self.host(node).address}:{CLIENT_PORT}" for node in self.zookeepers)

    def _identity(self, node: int) -> dict[str, str]:
        if self.zookeepers:
            return servers.zookeeper_identity(self.host(node), self._connect_string)
        identity = servers.kraft_identity(self, node)
        if self._is_dynamic:
            del identity["controller.quorum.voters"]
            identity["listeners"] = identity["listeners"].replace(name_of(node), self.listening_name(node))
            identity["controller.quorum.bootstrap.servers"] = ",".join(map(self._controller_address, self._bootstrap()))
        return identity

    def _bootstrap(self) -> list[int]:
        """Generated faults can replace all first voters. A node finds no leader if its list has none of the others."""
        first_new = max(*self.first_voters, *self.setup.spec.shape.broker_ids()) + 1
        coming = range(first_new, first_new + _COMING_VOTERS) if self.setup.kafka.has_generated_faults else ()
        return sorted({*self.controllers, *coming})

    def _controller_address(self, node: int) -> str:
        return f"{self.host(node).address}:{servers.CONTROLLER_PORT}"

    def _format_command(self, storage: Path) -> Sequence[str]:
        """Return the command that formats the directory of which all servers get copies."""
        self._storage, setup, path_of = storage, self.setup, self.clock.jvm.path_of
        if not self._is_dynamic:
            return servers.format_command(storage, {**setup.servers(), **servers.FORMATTED_NODE}, setup.levels, path_of)
        voters = ",".join(
            f"{node}@{self._controller_address(node)}:{in_base64(servers.directory_id(node))}"
            for node in self.controllers
        )
        command = servers.format_command(
            storage, {**setup.servers(), **self._identity(self.controllers[0])}, setup.levels, path_of
        )
        return [*command, f"--initial-controllers={voters}"]

    def _install(self, node: int) -> None:
        """Give a Kafka server its directories and its settings."""
        config, is_broker = self.setup.config.kafka, node in self.brokers
        count, index = (config.log_directories, config.metadata_log_directory) if is_broker else (1, 0)
        self._directories[node] = LogDirectories(self.host(node), count, index, self._storage)
        self._directories[node].format(keeps_voters=not self._is_dynamic or node in self.first_voters)
        self._write_settings(node)

    def _settings_of(self, node: int) -> dict[str, str]:
        return self.setup.servers(node)

    def _write_settings(self, node: int) -> None:
        identity = self._identity(node)
        if principals_of(self.setup.spec):
            identity = with_principals(identity, self.host(node).address, node in self.brokers)
        settings = {**self._settings_of(node), **identity, **self._directories[node].properties}
        write_properties(self.host(node).disk.folder / servers.SERVER_PROPERTIES, settings)

    # --- brokers and voters -------------------------------------------------------------------------------------------

    def add_broker(self) -> int:
        node = max(self.brokers) + 1
        while node in (*self.controllers, *self.zookeepers):
            node += 1
        self.brokers = (*self.brokers, node)
        return self._join(node)

    def add_controller(self) -> int:
        node = max(*self.controllers, *self.brokers) + 1
        self.controllers = (*self.controllers, node)
        return self._join(node)

    def _join(self, node: int) -> int:
        self._install(node)
        self.start_node(node)
        self.observer.watch(node)
        return node

    def move_controller(self, node_id: int) -> None:
        self.kill(node_id)
        self.moves[node_id] += 1
        self.clock.jvm.move(node_id)
        self._write_settings(node_id)
        self.start_node(node_id)

    def is_found(self, node_id: int) -> bool:
        """Return whether the voter set in the leader's log has the node's present name."""
        sets = (event for event in reversed(self.recorder.events) if isinstance(event, RaftVoters))
        newest = next((voter_set.voters for voter_set in sets if voter_set.node == self.observer.controller), ())
        return not self.moves[node_id] or any(voter[2] == self.listening_name(node_id) for voter in newest)

    def voters(self) -> dict[int, str]:
        return self.observer.voters if self._is_dynamic else {}

    def directory_of(self, node_id: int) -> str:
        return self._directories[node_id].directory_id

    def wipe_disk(self, node_id: int) -> None:
        """Replace the disk. Its directories get new ids, so a dynamic quorum takes the server for another replica."""
        super().wipe_disk(node_id)
        if node_id in self._directories:
            self._directories[node_id].format(keeps_voters=not self._is_dynamic)
            self._write_settings(node_id)

    # --- log directories ----------------------------------------------------------------------------------------------

    def log_directories(self, node_id: int) -> dict[int, list[str]]:
        return self._directories[node_id].partitions()

    def runs_without(self, node_id: int, index: int) -> bool:
        return self._directories[node_id].is_spare(index)

    def fail_log_directory(self, node_id: int, index: int, is_lost: bool) -> bool:
        """The broker notices it at its next access. If it cannot run without that directory, it is killed at once."""
        directories = self._directories[node_id]
        if not (survives := directories.is_spare(index)):
            self.kill(node_id)
        self.clock.jvm.fail_folder(node_id, directories.folder(index), True)
        self.clock.run_jvm()
        directories.fail(index, is_lost)
        if is_lost:
            self._lose_files(node_id, directories.folder(index))
        return survives

    def repair_log_directory(self, node_id: int, index: int) -> None:
        self.clock.jvm.fail_folder(node_id, self._directories[node_id].folder(index), False)
        self._directories[node_id].repair(index)

    def remove_log_directory(self, node_id: int, index: int) -> None:
        self._lose_files(node_id, self._directories[node_id].folder(index))
        self._directories[node_id].remove(index)
        self._write_settings(node_id)
