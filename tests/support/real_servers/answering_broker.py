"""A cluster of three brokers behind one socket on loopback, which answers read requests in Kafka's protocol."""

import socketserver
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from typing import Any

from kafka.protocol import admin, metadata

API_VERSIONS, METADATA, DESCRIBE_CONFIGS, DESCRIBE_QUORUM, DESCRIBE_CLUSTER = 18, 3, 32, 55, 60
LIST_REASSIGNMENTS, DESCRIBE_LOG_DIRS = 46, 35
_MESSAGES = {
    DESCRIBE_LOG_DIRS: (admin.DescribeLogDirsRequest, admin.DescribeLogDirsResponse),
    LIST_REASSIGNMENTS: (admin.ListPartitionReassignmentsRequest, admin.ListPartitionReassignmentsResponse),
    API_VERSIONS: (metadata.ApiVersionsRequest, metadata.ApiVersionsResponse),
    METADATA: (metadata.MetadataRequest, metadata.MetadataResponse),
    DESCRIBE_CONFIGS: (admin.DescribeConfigsRequest, admin.DescribeConfigsResponse),
    DESCRIBE_QUORUM: (admin.DescribeQuorumRequest, admin.DescribeQuorumResponse),
    DESCRIBE_CLUSTER: (admin.DescribeClusterRequest, admin.DescribeClusterResponse),
}
#: Key -> highest version. Fetch 17 shows Kafka 3.9.
_VERSIONS = {
    API_VERSIONS: 4,
    METADATA: 12,
    DESCRIBE_CONFIGS: 4,
    DESCRIBE_QUORUM: 1,
    DESCRIBE_CLUSTER: 2,
    LIST_REASSIGNMENTS: 0,
    DESCRIBE_LOG_DIRS: 4,
    1: 17,
}


class AnsweringBroker(socketserver.ThreadingTCPServer):
    """requests, keys: all that arrived, and their API keys. silent: the keys that get no answer.

    errors: a resource's name, "quorum" or "reassignments" -> its error code.
    racks: of the brokers that are up. fenced: of those that only DescribeCluster lists.
    topics: name -> (its settings, (replicas, ISR) of each partition).
    removing: a topic -> the replicas that its first partition is losing.
    """

    daemon_threads = True

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Connection)
        self.address = f"127.0.0.1:{self.server_address[1]}"
        self.requests: list[Any] = []
        self.keys: set[int] = set()
        self.errors: dict[str, int] = {}
        self.silent: set[int] = set()
        self.racks = {1: "a", 2: "a", 3: "b"}
        self.fenced: dict[int, str] = {}
        self.removing: dict[str, list[int]] = {}
        self.voters = [1, 2, 3]
        self.settings = {"process.roles": "broker,controller", "min.insync.replicas": "2"}
        self.topics: dict[str, tuple[dict[str, str], list[tuple[list[int], list[int]]]]] = {}

    def answer(self, key: int, request: Any, kind: Any) -> Any:
        host, port = self.server_address[:2]
        if key == API_VERSIONS:
            return kind(
                api_keys=[
                    kind.ApiVersion(api_key=one, min_version=0, max_version=most) for one, most in _VERSIONS.items()
                ],
                finalized_features=[
                    kind.FinalizedFeatureKey(
                        name="eligible.leader.replicas.version", min_version_level=1, max_version_level=1
                    )
                ],
            )
        if key == DESCRIBE_CLUSTER:
            return kind(
                brokers=[
                    kind.DescribeClusterBroker(broker_id=one, host=host, port=port, rack=rack)
                    for one, rack in (self.racks | self.fenced).items()
                ]
            )
        if key == DESCRIBE_QUORUM:
            partition = kind.TopicData.PartitionData
            return kind(
                error_code=self.errors.get("quorum", 0),
                topics=[
                    kind.TopicData(
                        partitions=[
                            partition(
                                current_voters=[partition.ReplicaState(replica_id=voter) for voter in self.voters],
                                observers=[],
                            )
                        ]
                    )
                ],
            )
        if key == LIST_REASSIGNMENTS:
            moves = [(name, [(0, self.topics[name][1][0][0], [], leaving)]) for name, leaving in self.removing.items()]
            return kind(error_code=self.errors.get("reassignments", 0), topics=moves)
        if key == DESCRIBE_LOG_DIRS:
            return kind(results=[kind.DescribeLogDirsResult(topics=[], total_bytes=10 * 2**30, usable_bytes=2**30)])
        if key == DESCRIBE_CONFIGS:
            return kind(results=[self._configs(kind.DescribeConfigsResult, one) for one in request.resources])
        topic = kind.MetadataResponseTopic
        return kind(
            controller_id=1,
            cluster_id="c",
            brokers=[
                kind.MetadataResponseBroker(node_id=one, host=host, port=port, rack=rack)
                for one, rack in self.racks.items()
            ],
            topics=[
                topic(
                    name=name,
                    partitions=[
                        topic.MetadataResponsePartition(
                            partition_index=number,
                            leader_id=isr[0] if isr else -1,
                            replica_nodes=replicas,
                            isr_nodes=isr,
                            offline_replicas=[],
                        )
                        for number, (replicas, isr) in enumerate(partitions)
                    ],
                )
                for name, (_, partitions) in self.topics.items()
                if request.topics is None
            ],
        )

    def _configs(self, kind: Any, resource: Any) -> Any:
        name = resource.resource_name
        settings = (
            {**self.settings, "broker.rack": self.racks[int(name)]}
            if resource.resource_type == 4
            else (self.topics[name][0])
        )
        return kind(
            error_code=self.errors.get(name, 0),
            resource_type=resource.resource_type,
            resource_name=name,
            configs=[
                kind.DescribeConfigsResourceResult(name=key, value=value, config_source=4, synonyms=[])
                for key, value in settings.items()
                if name not in self.errors
            ],
        )


class _Connection(socketserver.StreamRequestHandler):
    server: AnsweringBroker

    def handle(self) -> None:
        with suppress(ConnectionError):
            while size := self.rfile.read(4):
                frame = self.rfile.read(struct.unpack(">i", size)[0])
                key, version, correlation = struct.unpack(">hhi", frame[:8])
                self.server.keys.add(key)
                asked, answered = _MESSAGES[key]
                request = asked.decode(frame, version=version, header=True)
                self.server.requests.append(request)
                if key not in self.server.silent:
                    response = self.server.answer(key, request, answered)
                    response.API_VERSION = version
                    response.with_header(correlation_id=correlation)
                    self.wfile.write(response.encode(header=True, framed=True))


@contextmanager
def answering_broker() -> Iterator[AnsweringBroker]:
    """The broker, which listens already."""
    with AnsweringBroker() as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
