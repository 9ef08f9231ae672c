"""A KRaft cluster whose voters can change (KIP-853), and the requests that a script sends to its controllers."""

import shutil
from contextlib import suppress
from datetime import timedelta
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.kafka_servers import CLUSTER_ID, CONTROLLER_PORT, directory_id
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.histories.partition_names import in_base64

_FIRST_VOTERS = 3
_TIMEOUT = timedelta(seconds=5)


class QuorumView(NamedTuple):
    """What a leader of the quorum reports. caught_up: the voters and observers that have its whole log."""

    leader: int
    voters: frozenset[int]
    caught_up: frozenset[int]


class DynamicQuorumCluster(KafkaCluster):
    """The first three controllers are voters, and the others begin as observers."""

    def prepare(self) -> None:
        super().prepare()
        for node in self.servers:
            if node not in self.controllers[:_FIRST_VOTERS]:  # as with --no-initial-controllers
                shutil.rmtree(self._log_folder(node))

    def log_bytes(self, node: int) -> int:
        """Return the size of a node's metadata log."""
        return sum(segment.stat().st_size for segment in self._log_folder(node).glob("*.log"))

    def _log_folder(self, node: int) -> Path:
        return self.host(node).folder / "data" / "__cluster_metadata-0"

    def formatting(self) -> tuple[dict[str, str], list[str]]:
        first = self.controllers[:_FIRST_VOTERS]
        listed = ",".join(f"{node}@{self._address(node)}:{in_base64(directory_id(node))}" for node in first)
        return self.identity(first[0]), [f"--initial-controllers={listed}"]

    def identity(self, node: int) -> dict[str, str]:
        properties = super().identity(node)
        del properties["controller.quorum.voters"]
        return properties | {"controller.quorum.bootstrap.servers": ",".join(map(self._address, self.controllers))}

    def _address(self, node: int) -> str:
        return f"{self.host(node).address}:{CONTROLLER_PORT}"

    def ask(self, node: int, request: Any) -> Any:
        """Send a request to a controller, and return the response. Raises OSError."""
        with Connection(CONTROLLER_PORT, _TIMEOUT.total_seconds(), self.host(node).address) as connection:
            return connection.ask(request)

    def view_of(self, *nodes: int) -> QuorumView | None:
        """Return the view of the first of these controllers that leads, if any does."""
        api = schema("describe_quorum", 1)
        topic = api.TopicData(topic_name="__cluster_metadata", partitions=(api.PartitionData(partition_index=0),))
        for node in nodes:
            with suppress(OSError):
                answer = self.ask(node, api.DescribeQuorumRequest(topics=(topic,))).topics[0].partitions[0]
                if not answer.error_code:
                    ends = {
                        current_voter.replica_id: current_voter.log_end_offset
                        for current_voter in (*answer.current_voters, *answer.observers)
                    }
                    voters = frozenset(current_voter.replica_id for current_voter in answer.current_voters)
                    return QuorumView(
                        node, voters, frozenset(voter for voter, end in ends.items() if end == ends[node])
                    )
        return None

    def change_voter(self, leader: int, node: int, is_voter: bool) -> bool:
        """Ask the leader once to add or remove a voter. Return whether its voter set is as wanted afterwards."""
        fields = {"cluster_id": CLUSTER_ID, "voter_id": node, "voter_directory_id": directory_id(node)}
        if is_voter:
            api = schema("add_raft_voter", 0)
            listener = api.Listener(name="CONTROLLER", host=self.host(node).address, port=CONTROLLER_PORT)
            request = api.AddRaftVoterRequest(timeout=_TIMEOUT, listeners=(listener,), **fields)
        else:
            request = schema("remove_raft_voter", 0).RemoveRaftVoterRequest(**fields)
        with suppress(OSError):
            self.ask(leader, request)
        view = self.view_of(leader)
        return view is not None and (node in view.voters) == is_voter
