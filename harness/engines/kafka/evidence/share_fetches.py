"""The records that brokers lock for the members of share groups, from their ShareFetch responses.

This also names the share-partition of a record in `__share_group_state`.
"""

import struct
from collections.abc import Iterator
from uuid import UUID

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription, parts_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import SHARE_TOPIC, escaped, share_partition_key

#: The layout of ShareSnapshotKey and ShareUpdateKey: their type and the group id's length, and what follows the id.
_BEFORE_GROUP, _AFTER_GROUP = struct.Struct(">hH"), struct.Struct(">16si")
#: The layout of ShareSnapshotValue up to the number of its batches, plus 1: its version, three epochs, its start
#: offset and two timestamps.
_SNAPSHOT, _SNAPSHOT_TYPE = struct.Struct(">hiiiqqqB"), b"\0\0"


def is_initial_state(key: bytes | None, value: bytes | None) -> bool:
    """Return whether a share coordinator's record is a snapshot without any progress."""
    if key is None or value is None or not key.startswith(_SNAPSHOT_TYPE) or len(value) < _SNAPSHOT.size:
        return False
    *_, start_offset, _, _, batches = _SNAPSHOT.unpack_from(value)
    return bool(start_offset <= 0 and batches == 1)


def share_partition_in(key: bytes | None) -> str | None:
    """Return "group:topic id:partition" for the key of a share coordinator's record, and None for any other key."""
    if key is None or len(key) < _BEFORE_GROUP.size:
        return None
    group_end = _BEFORE_GROUP.size + _BEFORE_GROUP.unpack_from(key)[1]
    if len(key) != group_end + _AFTER_GROUP.size:
        return None
    topic_id, index = _AFTER_GROUP.unpack_from(key, group_end)
    return f"{escaped(key[_BEFORE_GROUP.size : group_end].decode(errors='replace'))}:{UUID(bytes=topic_id)}:{index}"


class ShareFetches:
    """Follows the responses, also those that no application sees because its consumer closes first."""

    def __init__(self, journal: Journal) -> None:
        self._journal = journal

    def subscriptions(self) -> Iterator[Subscription]:
        yield ("ShareFetch",), Moment.RESPONSE_WRITTEN, self._take_response

    def _take_response(self, exchange: Exchange) -> None:
        for place, part in parts_of(exchange.response):
            if acquired := part.get("acquiredRecords"):
                group = exchange.request["groupId"]
                owner = share_partition_key(group, place.topic_id, place.index)
                value = {
                    "group": group,
                    "state_log": self._journal.metadata.home(SHARE_TOPIC, owner),
                    "client": exchange.client,
                    "asked": exchange.read_index,
                    "ranges": [
                        [acquired_range["firstOffset"], acquired_range["lastOffset"], acquired_range["deliveryCount"]]
                        for acquired_range in acquired
                    ],
                }
                key = f"{self._journal.topic_name(place.topic_id)}-{place.index}"
                self._journal.add(ev.ShareFetched, exchange.server, key, value)
