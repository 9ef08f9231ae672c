"""Two real controllers of a dynamic quorum (kraft.version 1). The first is its only voter, the second an observer."""

import subprocess
import time
import uuid
from base64 import urlsafe_b64decode
from datetime import timedelta
from pathlib import Path
from typing import Any

from kio.records.readers import read_batch
from steps.voters import FETCH_TIMEOUT_S, FIRST, SECOND, Change, VotersStatus
from testbeds.kraft_nodes import HEAP_MB

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import LOGGING
from real_side.controller import METADATA_TOPIC_ID, error_name
from real_side.node import CLUSTER_ID, FORMAT, format_storage, free_ports, java, write_properties
from real_side.processes import Processes

_TIMEOUT = timedelta(seconds=30)
_CONTROL_BATCH = 0x20
#: The types of control records (ControlRecordType).
_CONTROL_RECORDS = {2: "LeaderChange", 5: "KRaftVersionRecord", 6: "VotersRecord"}
_UNKNOWN_DIRECTORY = uuid.UUID(int=77)


class RealVoters:
    """Starts the controllers. They end with `processes`."""

    def __init__(self, version: str, processes: Processes) -> None:
        self._processes = processes
        self._version = version
        self._folder = processes.folder
        self._ports = dict(zip((FIRST, SECOND), free_ports(2), strict=True))
        for node in self._ports:
            self._write_settings(node)
        (self._folder / "log4j.properties").write_text(LOGGING)
        format_storage(version, SECOND, self._data(SECOND))
        done = subprocess.run(
            java(
                version,
                "kafka.tools.StorageTool",
                "format",
                "-t",
                CLUSTER_ID,
                "-c",
                str(self._settings(FIRST)),
                "--standalone",
                *FORMAT.get(version, ()),
            ),
            capture_output=True,
            text=True,
        )
        if done.returncode:
            raise RuntimeError(f"the storage cannot be formatted:\n{done.stdout}{done.stderr}")
        self.start_all()

    def now_s(self) -> float:
        return time.monotonic()

    def let_time_pass(self) -> None:
        time.sleep(0.05)

    def kill(self, node: int) -> None:
        """SIGKILL."""
        self._processes.kill(str(node))

    def start(self, node: int) -> None:
        """Start a controller, and do not wait for it."""
        options = (f"-Dlog4j.configuration=file:{self._folder / 'log4j.properties'}",)
        command = java(self._version, "kafka.Kafka", str(self._settings(node)), heap_mb=HEAP_MB, options=options)
        self._processes.start(str(node), command)

    def start_all(self) -> None:
        """Start the controllers that do not run, and wait until all listen."""
        for node in self._ports:
            if not self._processes.runs(str(node)):
                self.start(node)
        for node, port in self._ports.items():
            self._processes.await_listener(str(node), port)

    def ask(self, change: Change) -> str:
        """Send the change. Return the error's name, or "ok"."""
        directory = self._directory(change.node) if change.right_directory else _UNKNOWN_DIRECTORY
        if change.adds:
            api = schema("add_raft_voter", 0)
            listener = api.Listener(name="CONTROLLER", host="127.0.0.1", port=self._ports.get(change.node, 1))
            request = api.AddRaftVoterRequest(
                cluster_id=CLUSTER_ID,
                timeout=_TIMEOUT,
                voter_id=change.node,
                voter_directory_id=directory,
                listeners=(listener,),
            )
        else:
            request = schema("remove_raft_voter", 0).RemoveRaftVoterRequest(
                cluster_id=CLUSTER_ID, voter_id=change.node, voter_directory_id=directory
            )
        return error_name(self._ask(change.asked, request).error_code) or "ok"

    def status(self) -> VotersStatus | None:
        """Return the leader and the voters; None while there is no leader."""
        api = schema("describe_quorum", 0)
        topic = api.TopicData(topic_name="__cluster_metadata", partitions=(api.PartitionData(partition_index=0),))
        for node in self._ports:
            try:
                answer = self._ask(node, api.DescribeQuorumRequest(topics=(topic,))).topics[0].partitions[0]
            except OSError:
                continue
            if error_name(answer.error_code) is None:
                return VotersStatus(
                    answer.leader_id, tuple(sorted(voter.replica_id for voter in answer.current_voters))
                )
        return None

    def control_records(self, leader: int) -> list[str]:
        """Return the types of all control records in the leader's log, in order."""
        found: list[str] = []
        offset = last_epoch = epoch = 0
        while True:
            data = self._fetch(leader, epoch, offset, last_epoch)
            if data.error_code.value:
                epoch = data.current_leader.leader_epoch
                continue
            content, at = data.records or b"", 0
            if not content:
                return found
            while at < len(content):
                batch, size = read_batch(content, at)
                at += size
                if batch.attributes & _CONTROL_BATCH:
                    found += [_CONTROL_RECORDS[int.from_bytes(record.key[2:4])] for record in batch.records]
                offset, last_epoch = batch.base_offset + batch.last_offset_delta + 1, batch.partition_leader_epoch

    def _fetch(self, node: int, epoch: int, offset: int, last_epoch: int) -> Any:
        api = schema("fetch", 13)
        partition = api.FetchPartition(
            partition=0,
            current_leader_epoch=epoch,
            fetch_offset=offset,
            last_fetched_epoch=last_epoch,
            log_start_offset=0,
            partition_max_bytes=1 << 20,
        )
        return (
            self._ask(
                node,
                api.FetchRequest(
                    cluster_id=CLUSTER_ID,
                    replica_id=-1,
                    max_wait=timedelta(0),
                    min_bytes=0,
                    topics=(api.FetchTopic(topic_id=METADATA_TOPIC_ID, partitions=(partition,)),),
                    forgotten_topics_data=(),
                ),
            )
            .responses[0]
            .partitions[0]
        )

    def _ask(self, node: int, request: Any) -> Any:
        with Connection(self._ports[node]) as connection:
            return connection.ask(request)

    # --- storage ----------------------------------------------------------------------------------------------------

    def log_folder(self, node: int) -> Path:
        """Return the folder with a controller's metadata log and its file quorum-state."""
        return self._data(node) / "__cluster_metadata-0"

    def _settings(self, node: int) -> Path:
        return self._folder / f"{node}.properties"

    def _data(self, node: int) -> Path:
        return self._folder / f"{node}.data"

    def _directory(self, node: int) -> uuid.UUID:
        if node not in self._ports:
            return _UNKNOWN_DIRECTORY
        lines = (self._data(node) / "meta.properties").read_text().splitlines()
        text = next(line.partition("=")[2] for line in lines if line.startswith("directory.id="))
        return uuid.UUID(bytes=urlsafe_b64decode(text.replace("\\", "") + "=="))

    def _write_settings(self, node: int) -> None:
        listener = f"CONTROLLER://127.0.0.1:{self._ports[node]}"
        write_properties(
            self._settings(node),
            {
                "process.roles": "controller",
                "node.id": str(node),
                "listeners": listener,
                "advertised.listeners": listener,
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.fetch.timeout.ms": str(FETCH_TIMEOUT_S * 1000),
                "listener.security.protocol.map": "CONTROLLER:PLAINTEXT",
                "log.dirs": str(self._data(node)),
                "controller.quorum.bootstrap.servers": ",".join(f"127.0.0.1:{port}" for port in self._ports.values()),
            },
        )
