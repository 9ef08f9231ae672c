"""The description of a running cluster. This module needs kafka-python.

`advise --bootstrap-server` sends only ApiVersions, Metadata, DescribeCluster, DescribeConfigs, DescribeQuorum,
DescribeLogDirs, ListPartitionReassignments and the SASL login, with a 10 s timeout each. None of them changes anything,
and Metadata asks for all topics, so it creates none. It needs the extra `real`, access to every live broker, and
Describe and DescribeConfigs on the cluster and topics. An unreadable setting is an error, never a default.

- Kafka hides topics that you may not describe.
- Dedicated controllers are assumed to have the first broker's settings and no rack.
- A broker that is down is simulated as running; before Kafka 4.0, in the smallest rack.
- The minor release is inferred from the API versions.
- `--migration` needs the brokers' files to check ids and listeners.
"""

import contextlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from kafka import KafkaAdminClient
from kafka.errors import for_code
from kafka.protocol.admin import (
    DescribeClusterRequest,
    DescribeConfigsRequest,
    DescribeLogDirsRequest,
    DescribeQuorumRequest,
    ListPartitionReassignmentsRequest,
)
from kafka.protocol.metadata import ApiVersionsRequest, MetadataRequest

from fencepost.harness.engines.servers.connection.bootstrap import connect
from fencepost.harness.engines.servers.connection.connector import Connector, api_keys, send
from fencepost.harness.engines.servers.connection.failures import FAILURES, name_of
from fencepost.harness.options.cluster_files.described.description import (
    ASSUMED,
    RACK,
    Description,
    Platform,
    counted_nodes,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import FactName, shown, without_source
from fencepost.harness.options.cluster_files.described.storage import DIRECTORY_SETTINGS, note_host_storage
from fencepost.harness.options.cluster_files.described.topics import (
    MIN_ISR,
    OF_RETENTION,
    DescribedTopic,
    Partition,
    usual_replicas,
)
from fencepost.harness.options.cluster_files.described.volumes import BrokerVolumes
from fencepost.harness.options.cluster_files.reports.running import Reported, broker_properties, reported_topic_settings
from fencepost.harness.runtime.deadlines import within
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.configuration.cluster.precedence import ELR
from fencepost.model.configuration.cluster.unmodelled import OF_TOPICS
from fencepost.model.configuration.known import DYNAMIC_QUORUM, RELEASES, TOPIC_PROPERTIES, reading_release
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.configuration.node import zookeeper_servers
from fencepost.model.configuration.properties_file import Property

#: How long one request may take, in seconds.
TIMEOUT_S = 10.0
_TOPICS_PER_REQUEST = 500
#: The resource types of DescribeConfigs, and its config source for a value that was not set.
_TOPIC, _BROKER = 2, 4
_DEFAULT_CONFIG = 5
#: Kafka's error codes.
_UNKNOWN_TOPIC, _LEADER_NOT_AVAILABLE = 3, 5
#: Features of the cluster -> the model's property.
_FEATURES = {"eligible.leader.replicas.version": ELR, "kraft.version": DYNAMIC_QUORUM}


def read_running_cluster(
    bootstrap: Sequence[str],
    security: Mapping[str, Any],
    watch: ProgressListener = NO_PROGRESS,
    timeout_s: float = TIMEOUT_S,
) -> Description:
    """Connect to a running cluster, and return its description.

    bootstrap: HOST:PORT each.
    security: see `command_config`.
    Raises InputError, in one line, for a cluster that does not answer, a refused login or a missing right.
    """
    timeout_us = int(timeout_s * 1_000_000)
    clients = ClientConfig(request_timeout_us=timeout_us, default_api_timeout_us=timeout_us)
    watch.begin(f"connecting to {bootstrap[0]}")
    client = connect(Connector(bootstrap, security, clients, clients, {}))
    try:
        return _ClusterReader(client, bootstrap[0], watch, timeout_s).description()
    finally:
        with contextlib.suppress(*FAILURES):
            within(timeout_s, client.close)


class _ClusterReader:
    """Queries one cluster.

    source: the cluster's name in messages and origins.
    """

    def __init__(self, client: KafkaAdminClient, source: str, watch: ProgressListener, timeout_s: float) -> None:
        self._client = client
        self._source = source
        self._watch = watch
        self._timeout_s = timeout_s
        self._notes: list[str] = []
        #: The names of each broker's properties.
        self._names: list[set[str]] = []

    def description(self) -> Description:
        """Read the brokers, the quorum and the topics."""
        metadata = self._ask(MetadataRequest(topics=None, allow_auto_topic_creation=False, min_version=1))
        racks = {broker.node_id: broker.rack for broker in metadata.brokers}
        if not racks:
            raise InputError(f"{self._source}: the cluster lists no broker; it may be starting, so try again")
        self._watch.begin("reading settings", "brokers", len(racks))
        settings = {broker: self._broker_settings(broker) for broker in self._watch.each(sorted(racks))}
        values = values_of(next(iter(settings.values())))
        description = Description(
            is_whole=True, notes=self._notes, topics=list(self._topics(metadata.topics)), platform=Platform.RUNNING
        )
        self._add_reassignments(description, metadata.controller_id if metadata.controller_id in racks else None)
        if all(topic.name != OFFSETS_TOPIC for topic in description.topics):
            self._notes.append(
                f"{self._source}: {OFFSETS_TOPIC} does not exist yet, or this user may not describe it; "
                "topics that the user may not describe are not listed"
            )
        elif values.get("authorizer.class.name"):
            self._notes.append(f"{self._source}: topics that this user may not describe are not listed")
        self._add_brokers_that_are_down(settings, racks, description.placed_brokers)
        if values.get("process.roles"):
            members = self._kraft_members(settings, has_racks=any(racks.values()))
            description.nodes = counted_nodes(self._source, members)
        else:
            connect_string = values.get("zookeeper.connect", "")
            if not zookeeper_servers(connect_string):
                raise InputError(
                    f"{self._source}: the brokers show neither process.roles nor zookeeper.connect, so "
                    "their controllers are not known; give their files with --cluster-file instead"
                )
            description.nodes = counted_nodes(
                self._source, [(broker, "", own) for broker, own in settings.items()], connect_string
            )
        description.release = self._release()
        description.volumes = [volume for broker in sorted(racks) for volume in self._volumes(broker)]
        note_host_storage(description)
        if len({broker.host for broker in metadata.brokers}) < len(racks):
            finding = "brokers advertise the same host, which may be their machine or a proxy"
            names = (FactName.MACHINES, FactName.DISKS)
            description.facts += [without_source(name, finding, self._source, "check where they run") for name in names]
        return description

    def _add_reassignments(self, description: Description, controller: int | None) -> None:
        """Apply the running reassignments to the topics, and record that they are known.

        Without an answer, as before Kafka 2.4, nothing is recorded. `advise` then reports that one may be running.
        """
        if ListPartitionReassignmentsRequest.API_KEY not in api_keys(self._client):
            return
        request = ListPartitionReassignmentsRequest(timeout_ms=int(self._timeout_s * 1000), topics=None)
        response = self._ask(request, controller)
        if response.error_code:
            return
        moves = {
            (topic.name, partition.partition_index): (partition.adding_replicas, partition.removing_replicas)
            for topic in response.topics
            for partition in topic.partitions
        }
        for position, topic in enumerate(description.topics):
            own = tuple(
                partition.reassigning(*moves.get((topic.name, partition.number), ((), ())))
                for partition in topic.placement
            )
            description.topics[position] = replace(topic, placement=own, replicas=usual_replicas(own))
        description.facts.append(shown(FactName.NO_REASSIGNMENT, "no replicas are being removed", self._source))

    def _volumes(self, broker: int) -> Iterator[BrokerVolumes]:
        """Yield a broker's volumes, if it reports their sizes (KIP-827)."""
        if DescribeLogDirsRequest.API_KEY not in api_keys(self._client):
            return
        response = self._ask(DescribeLogDirsRequest(topics=[]), broker)
        if response.error_code:
            raise self._refusal(f"the volumes of broker {broker}", response.error_code, "Describe on the cluster")
        # Directories on one file system report the same two numbers.
        sizes = sorted(
            {(result.total_bytes, result.usable_bytes) for result in response.results if result.total_bytes > 0}
        )
        if sizes:
            used = max(1 - usable / total for total, usable in sizes)
            yield BrokerVolumes(tuple(total for total, _ in sizes), self._source, broker_id=broker, used=used)

    def _release(self) -> str:
        """Return the library's guess from the API versions, or a later release whose properties every broker has."""
        guess = ".".join(map(str, self._client._manager.broker_version[:2]))
        return reading_release(set.intersection(*self._names), "broker", guess) if guess in RELEASES else guess

    def _ask(self, request: Any, broker: int | None = None) -> Any:
        try:
            return within(2 * self._timeout_s, lambda: send(self._client, request, broker))
        except FAILURES as failure:
            target = "the cluster" if broker is None else f"broker {broker}"
            raise InputError(
                f"{self._source}: {target} did not answer {type(request).__name__.removesuffix('Request')} "
                f"({name_of(failure)}); each broker must be reachable at the address that it advertises"
            ) from None

    def _refusal(self, what: str, code: int, right: str) -> InputError:
        name = name_of(for_code(code)())
        remedy = (
            f"this user needs the right {right}"
            if "AUTHORIZATION" in name
            else ("try again, or give the cluster's files with --cluster-file")
        )
        return InputError(f"{self._source}: {what} cannot be read ({name}); {remedy}")

    def _reported(self, result: Any) -> list[Reported]:
        return [
            Reported(
                Property(config.name, config.value, self._source),
                config.config_source == _DEFAULT_CONFIG or bool(config.is_default),
            )
            for config in result.configs
            if config.value is not None and not config.is_sensitive
        ]

    def _broker_settings(self, broker: int) -> list[Property]:
        request = DescribeConfigsRequest(resources=[(_BROKER, str(broker), None)], include_synonyms=False)
        for result in self._ask(request, broker).results:
            if result.error_code:
                raise self._refusal(
                    f"the settings of broker {broker}", result.error_code, "DescribeConfigs on the cluster"
                )
            reported = self._reported(result)
            if any(item.name == MIN_ISR for item, *_ in reported):
                self._names.append({item.name for item, *_ in reported})
                return broker_properties(reported)
        raise InputError(
            f"{self._source}: broker {broker} does not show {MIN_ISR}; a hosted service may hide its "
            "settings, so give what you know of them with --cluster-file instead"
        )

    def _topics(self, listed: Sequence[Any]) -> Iterator[DescribedTopic]:
        for topic in listed:
            if topic.error_code not in (0, _UNKNOWN_TOPIC, _LEADER_NOT_AVAILABLE):
                raise self._refusal(f"the topic {topic.name}", topic.error_code, "Describe on it")
        placements = {
            topic.name: tuple(
                sorted(
                    (
                        Partition(
                            partition.partition_index,
                            tuple(partition.replica_nodes),
                            tuple(partition.isr_nodes),
                            None if partition.leader_id < 0 else partition.leader_id,
                        )
                        for partition in topic.partitions
                    ),
                    key=lambda partition: partition.number,
                )
            )
            for topic in listed
            if topic.partitions
        }
        names = sorted(placements)
        self._watch.begin("reading settings", "topics", len(names))
        for first in range(0, len(names), _TOPICS_PER_REQUEST):
            self._watch.at(first)
            batch = names[first : first + _TOPICS_PER_REQUEST]
            results = {
                result.resource_name: result
                for result in self._ask(
                    DescribeConfigsRequest(
                        resources=[(_TOPIC, name, [*TOPIC_PROPERTIES, *OF_TOPICS, *OF_RETENTION]) for name in batch],
                        include_synonyms=False,
                    )
                ).results
            }
            for name in batch:
                result, placement = results.get(name), placements[name]
                if result is not None and result.error_code == _UNKNOWN_TOPIC:
                    continue  # deleted in the meantime
                if result is not None and result.error_code:
                    raise self._refusal(
                        f"the settings of the topic {name}", result.error_code, "DescribeConfigs on all topics"
                    )
                reported = [] if result is None else self._reported(result)
                settings = reported_topic_settings(reported)
                if MIN_ISR not in dict(settings):
                    raise InputError(
                        f"{self._source}: the topic {name} does not show {MIN_ISR}; give the cluster's "
                        "files with --cluster-file instead"
                    )
                yield DescribedTopic(
                    name,
                    len(placement),
                    usual_replicas(placement),
                    settings,
                    placement,
                    self._source,
                    other_settings=[entry.item for entry in reported],
                )

    def _add_brokers_that_are_down(
        self, settings: dict[int, list[Property]], racks: dict[int, str | None], placed: Sequence[int]
    ) -> None:
        """Add the brokers that have replicas but are not listed. Kafka 4.0 and later still knows their racks."""
        down = [broker for broker in placed if broker not in racks]
        known: dict[int, str | None] = {}
        if down and DescribeClusterRequest.API_KEY in api_keys(self._client):
            response = self._ask(
                DescribeClusterRequest(include_cluster_authorized_operations=False, include_fenced_brokers=True)
            )
            known = {broker.broker_id: broker.rack for broker in response.brokers}
        model = next(iter(settings))
        sizes = Counter(rack for rack in racks.values() if rack)
        for broker in down:
            rack, origin = known.get(broker), self._source
            if not rack and sizes:
                rack, origin = min(sorted(sizes), key=sizes.__getitem__), ASSUMED
                sizes[rack] += 1
            settings[broker] = [
                *(item for item in settings[model] if item.name != RACK),
                *([Property(RACK, rack, origin)] if rack else []),
            ]
            self._notes.append(
                f"{self._source}: broker {broker} is down; it is simulated as running, with the "
                f"settings of broker {model}{f', in rack {rack}' if origin == ASSUMED else ''}"
            )

    def _kraft_members(
        self, settings: dict[int, list[Property]], has_racks: bool
    ) -> list[tuple[int, str, Sequence[Property]]]:
        """Return (node id, process.roles, settings) of each broker, then of each dedicated controller."""
        self._watch.begin("reading the quorum")
        voters = self._voters()
        versions = self._ask(
            ApiVersionsRequest(client_software_name="fencepost", client_software_version="1", min_version=3)
        )
        enabled = [
            _FEATURES[feature.name]
            for feature in versions.finalized_features or ()
            if feature.name in _FEATURES and feature.max_version_level > 0
        ]
        # An upgraded cluster has no eligible leader replicas, although a new one of its release would.
        features = [Property(name, str(name in enabled).lower(), self._source) for name in sorted({ELR, *enabled})]
        members: list[tuple[int, str, Sequence[Property]]] = [
            (broker, "broker,controller" if broker in voters else "broker", [*own, *features])
            for broker, own in sorted(settings.items())
        ]
        isolated = [voter for voter in voters if voter not in settings]
        if isolated:
            self._notes.append(
                f"{self._source}: brokers do not show the settings of the controllers {', '.join(map(str, isolated))}; "
                f"those of broker {members[0][0]} are assumed{', and no rack' if has_racks else ''}"
            )
        common = [item for item in members[0][2] if item.name not in (RACK, *DIRECTORY_SETTINGS)]
        return [*members, *((voter, "controller", common) for voter in isolated)]

    def _voters(self) -> list[int]:
        asked = DescribeQuorumRequest.TopicData(
            topic_name="__cluster_metadata",
            partitions=[DescribeQuorumRequest.TopicData.PartitionData(partition_index=0)],
        )
        response = self._ask(DescribeQuorumRequest(topics=[asked]))
        partitions = [partition for topic in response.topics for partition in topic.partitions]
        code = response.error_code or next((partition.error_code for partition in partitions), 0)
        voters = sorted(voter.replica_id for partition in partitions for voter in partition.current_voters)
        if code or not voters:
            raise self._refusal("the quorum", code or -1, "Describe on the cluster")
        return voters
