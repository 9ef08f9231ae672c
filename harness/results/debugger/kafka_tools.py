"""Kafka's command-line tools for the cluster of a stored run, with the output columns of Kafka 4.0.

`kafka-topics --bootstrap-server 2` shows broker 2's view, which may be stale. Without that option it shows the
committed metadata. Differences from Kafka:

- Log end offsets are the true ones, not the last ones that the leader saw.
- Values that the model lacks (hosts, directory ids) are left out, or shown as Kafka shows unknown values.
- A topic's configs include only its own overrides.
- Two spaces replace a tab.
"""

import json
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.harness.results.debugger.transactions import coordinated
from fencepost.harness.simulation.cluster_state import ClusterState, topic_in
from fencepost.histories.errors import InputError
from fencepost.histories.partition_names import split_partition
from fencepost.model.broker.groups.consumer.conversion import by_name
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol.group import partition_name
from fencepost.model.raft.metadata_log import LOG_FILE

#: The header lines, as Kafka prints them.
_QUORUM_HEADER = "NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status"
_GROUP_HEADER = "GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG CONSUMER-ID HOST CLIENT-ID"
_TRANSACTION_HEADER = (
    "CoordinatorId TransactionalId ProducerId ProducerEpoch TransactionState TransactionTimeoutMs "
    "CurrentTransactionStartTimeMs TransactionDurationMs TopicPartitions"
)
#: tool -> (its flags, its options that take a value)
TOOLS: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "kafka-topics": (("--describe",), ("--topic", "--bootstrap-server")),
    "kafka-consumer-groups": (("--describe", "--all-groups"), ("--group",)),
    "kafka-transactions": (("list", "describe"), ("--transactional-id",)),
    "kafka-metadata-quorum": (("describe", "--status", "--replication"), ()),
}


class _DescribedPartition(NamedTuple):
    """One line of `kafka-topics --describe`."""

    number: int
    leader: int
    replicas: Sequence[int]
    isr: Sequence[int]
    eligible: Sequence[int]


def run_tool(state: ClusterState, tool: str, words: Sequence[str]) -> list[str]:
    """Return the lines that a tool prints. Raises InputError for unsupported or invalid arguments."""
    flags, options = TOOLS[tool]
    given: dict[str, str] = {}
    rest = iter(words)
    for word in rest:
        name, equals, value = word.partition("=")
        if name in options:
            given[name] = value if equals else next(rest, "")
        elif word not in flags:
            raise InputError(f"{tool} {word}: not supported; the debugger accepts {', '.join((*flags, *options))}")
    if tool == "kafka-topics":
        return list(_topics(state, given.get("--topic"), _server(state, given.get("--bootstrap-server"))))
    if tool == "kafka-consumer-groups":
        return _groups(state, given.get("--group"))
    if tool == "kafka-transactions":
        return _transactions(state, given.get("--transactional-id"), "describe" in words)
    if not isinstance(state.cluster, KRaftCluster):
        raise InputError("kafka-metadata-quorum: this cluster has no quorum; ZooKeeper keeps its metadata")
    return _replication(state) if "--replication" in words else _status(state)


def _server(state: ClusterState, given: str | None) -> int | None:
    if given is None:
        return None
    number = split_partition(given)[1]
    running = state.cluster.running_brokers()
    if not number.isdecimal() or int(number) not in running:
        raise InputError(
            f"--bootstrap-server {given}: this is not a running broker; "
            f"the running ones are {', '.join(map(str, running)) or 'none'}. `metadata NODE` shows a controller's view"
        )
    return int(number)


def _topics(state: ClusterState, only: str | None, server: int | None) -> Iterator[str]:
    """Yield the lines that `kafka-topics --describe` would print.

    server: the broker whose view is shown; None for the committed metadata.
    """
    image = None if server is None else state.cluster.running_brokers()[server].image
    known = _partitions_by_topic(state, image)
    if only is not None and only not in known:
        raise InputError(f"kafka-topics --topic {only}: does not exist; there are {', '.join(sorted(known)) or 'none'}")
    in_quorum = isinstance(state.cluster, KRaftCluster)
    for topic in sorted(known):
        if only in (None, topic):
            topic_id, settings = state.topic(topic) if image is None else topic_in(image, topic)
            yield (
                f"Topic: {topic}  TopicId: {topic_id.partition('@')[2]}  PartitionCount: {len(known[topic])}  "
                f"ReplicationFactor: {len(known[topic][0].replicas)}  "
                f"Configs: {','.join(f'{name}={value}' for name, value in settings.items())}"
            )
            for index, leader, replicas, isr, eligible in known[topic]:
                yield (
                    f"  Topic: {topic}  Partition: {index}  Leader: {leader if leader >= 0 else 'none'}  "
                    f"Replicas: {_ids(replicas)}  Isr: {_ids(isr)}  "
                    + (f"Elr: {_ids(eligible)}  LastKnownElr: " if in_quorum else "Elr: N/A  LastKnownElr: N/A")
                )


def _partitions_by_topic(state: ClusterState, image: MetadataImage | None) -> dict[str, list[_DescribedPartition]]:
    """Return the partitions in a broker's metadata, or without that the committed ones."""
    topics: dict[str, list[_DescribedPartition]] = {}
    if image is None:
        for committed in map(state.partition, state.partitions):
            topic, index = split_partition(committed.name)
            partition = _DescribedPartition(
                int(index), committed.leader, committed.replicas, committed.isr, committed.eligible_leader_replicas
            )
            topics.setdefault(topic, []).append(partition)
    else:
        for (topic_id, number), view in sorted(image.partitions.items()):
            partition = _DescribedPartition(number, view.leader, view.replicas, view.isr, view.eligible_leader_replicas)
            topics.setdefault(image.topic_names[topic_id], []).append(partition)
    return topics


def group_ids(state: ClusterState) -> list[str]:
    """Return the groups that a running broker coordinates, sorted."""
    brokers = state.cluster.running_brokers().values()
    return sorted({group.group_id for broker in brokers for _, group in broker.coordinator.served()})


def _groups(state: ClusterState, only: str | None) -> list[str]:
    rows = []
    everywhere = [
        (shard, group, broker.image)
        for broker in state.cluster.running_brokers().values()
        for shard, group in broker.coordinator.served()
    ]
    # A deposed coordinator may still serve a group, so the one with the highest epoch is used.
    everywhere.sort(key=lambda served: served[0].epoch)
    newest = {group.group_id: (shard, group, image) for shard, group, image in everywhere}
    known = group_ids(state)
    if only is not None and only not in known:
        raise InputError(
            f"kafka-consumer-groups --group {only}: no broker coordinates this group now; "
            f"there are {', '.join(known) or 'none'}"
        )
    for _, (shard, group, image) in sorted(newest.items()):
        if only not in (None, group.group_id):
            continue
        if isinstance(group, ConsumerGroup):
            owners = {
                partition: name for name, member in group.current.items() for partition in by_name(member.held, image)
            }
        else:
            owners = {
                partition: member.member_id for member in group.members.values() for partition in member.assignment
            }
        offsets = {
            partition: commit.offset for (owner, partition), commit in shard.latest.items() if owner == group.group_id
        }
        for partition in sorted({*owners, *offsets}):
            offset, end = offsets.get(partition), _log_end(state, partition_name(partition))
            lag = None if offset is None or end is None else end - offset
            cells = group.group_id, *partition, offset, end, lag, owners.get(partition), None, None
            rows.append(["-" if cell is None else cell for cell in cells])
    return _table(_GROUP_HEADER, rows) if rows else ["no group has members or offsets"]


def _transactions(state: ClusterState, only: str | None, describes: bool) -> list[str]:
    newest = {transaction.transactional_id: transaction for transaction in coordinated(state)}
    if only is not None and only not in newest:
        raise InputError(
            f"kafka-transactions --transactional-id {only}: no broker coordinates this id now; "
            f"there are {', '.join(newest) or 'none'}"
        )
    transactions = [transaction for key, transaction in newest.items() if only in (None, key)]
    if not describes:
        listed = [
            (transaction.transactional_id, transaction.broker, transaction.value.producer_id, transaction.value.state)
            for transaction in transactions
        ]
        return _table("TransactionalId Coordinator ProducerId TransactionState", listed)
    rows = []
    for key, broker, _, _, value in transactions:
        times = (value.start_us // 1000, (state.time_us - value.start_us) // 1000) if value.partitions else (None, None)
        producer = value.producer_id, value.producer_epoch
        partitions = ",".join(map(partition_name, value.partitions))
        rows.append((broker, key, *producer, value.state, value.timeout_us // 1000, *times, partitions))
    return _table(_TRANSACTION_HEADER, rows)


def _log_end(state: ClusterState, name: str) -> int | None:
    """Return the leader's high watermark, which is the end of the log for consumers."""
    if name not in state.partitions:
        return None
    partition = state.partition(name)
    replica = partition.on.get(partition.leader)
    return None if replica is None or replica["high_watermark"] is None else int(replica["high_watermark"])


def _status(state: ClusterState) -> list[str]:
    leader, voters, observers = _quorum(state)
    ends = state.nodes[leader]["raft"]
    behind = min(end for _, end in voters)
    facts = (
        ("LeaderId", leader),
        ("LeaderEpoch", ends["epoch"]),
        ("HighWatermark", -1 if ends["high_watermark"] is None else ends["high_watermark"]),
        ("MaxFollowerLag", ends["log_end_offset"] - behind),
        ("CurrentVoters", json.dumps([{"id": node} for node, _ in voters])),
        ("CurrentObservers", json.dumps([{"id": node} for node, _ in observers])),
    )
    return [f"{f'{name}:':<24}{value}" for name, value in facts]


def _replication(state: ClusterState) -> list[str]:
    leader, voters, observers = _quorum(state)
    end = dict([*voters, *observers])[leader]
    members = [(leader, end, "Leader")]
    for status, nodes in (("Follower", voters), ("Observer", observers)):
        members += [(node, offset, status) for node, offset in nodes if node != leader]
    rows = [(node, "-", offset, end - offset, -1, -1, status) for node, offset, status in members]
    return _table(_QUORUM_HEADER, rows)


def _quorum(state: ClusterState) -> tuple[int, list[tuple[int, int]], list[tuple[int, int]]]:
    """Return the leader, and the voters and observers with the end offsets of the logs on their disks."""
    leading = [
        (node["raft"]["epoch"], node_id)
        for node_id, node in state.nodes.items()
        if node.get("raft", {}).get("state") == "leader"
    ]
    if not leading:
        raise InputError("kafka-metadata-quorum: the quorum has no leader now, so Kafka's tool would wait")
    ends = [(node_id, state.cluster.node(node_id).disk.log(LOG_FILE).end_offset) for node_id in state.nodes]
    voter_ids = state.cluster.voters() or state.cluster.controllers
    voters = [(node_id, end) for node_id, end in ends if node_id in voter_ids]
    observers = [(node_id, end) for node_id, end in ends if node_id not in voter_ids]
    _, newest_leader = max(leading)
    return newest_leader, voters, observers


def _ids(nodes: Sequence[int]) -> str:
    return ",".join(map(str, nodes))


def _table(header: str, rows: Sequence[Sequence[object]]) -> list[str]:
    lines = [header.split(), *([str(cell) for cell in row] for row in rows)]
    widths = [max(map(len, cells)) for cells in zip(*lines, strict=True)]
    return ["  ".join(cell.ljust(width) for cell, width in zip(line, widths, strict=True)).rstrip() for line in lines]
