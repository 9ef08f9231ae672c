"""Asks a partition's leader where its local log starts and its remote segments end (KIP-405, KIP-1005)."""

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.model.protocol.data import EARLIEST_LOCAL, LATEST_TIERED

_TIMEOUT_S = 5.0


class Tiers(NamedTuple):
    """A leader's host:port, the start of its local log, and the exclusive end of its remote segments."""

    leader: str
    local_start_offset: int
    remote_end_offset: int


def tiers_of(brokers: Sequence[str], topic: str, index: int) -> Tiers | None:
    """Return the answer of the first broker (host:port) that leads the partition, or None."""
    for broker in brokers:
        address, _, port = broker.rpartition(":")
        with suppress(OSError), Connection(int(port), _TIMEOUT_S, address) as connection:
            local_start = listed_offset(connection, topic, index, EARLIEST_LOCAL)
            last_remote = listed_offset(connection, topic, index, LATEST_TIERED)
            if local_start is not None and last_remote is not None:
                return Tiers(broker, local_start, last_remote + 1)
    return None


def listed_offset(connection: Connection, topic: str, index: int, timestamp: int) -> int | None:
    """Return the offset that ListOffsets gives, or None for an error. Raises OSError."""
    api = schema("list_offsets", 9)
    partitions = (api.ListOffsetsPartition(partition_index=index, timestamp=timestamp),)
    topics = (api.ListOffsetsTopic(name=topic, partitions=partitions),)
    response = connection.ask(api.ListOffsetsRequest(replica_id=-1, isolation_level=0, topics=topics))
    answer = response.topics[0].partitions[0]
    return None if answer.error_code else int(answer.offset)
