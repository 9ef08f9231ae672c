"""Remembers the record that a `sticky` fault has refused, so that each retry of it gets the same error."""

from collections.abc import Sequence

from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.payloads.schemas import KnownSchemas
from fencepost.nemesis.kinds.protocol import ActiveFault

#: A retry may have a new time in its value. A record whose size differs by more was shortened or replaced.
_RESTAMPED_BYTES = 3


class RefusedRecords:
    """Recognises a record in later batches: by its bytes, or by its id and its size."""

    def __init__(self, contents: ContentSpec) -> None:
        self._contents = contents
        self._refused: dict[ActiveFault, tuple[str, ClientRecord]] = {}

    def is_among(self, fault: ActiveFault, topic: str, records: Sequence[ClientRecord]) -> bool:
        """Return whether a batch contains the record that this fault refuses, which is the first that it saw."""
        own_topic, refused = self._refused.setdefault(fault, (topic, records[0]))
        return topic == own_topic and any(self._is_same(topic, refused, record) for record in records)

    def _is_same(self, topic: str, one: ClientRecord, other: ClientRecord) -> bool:
        if one.key != other.key or abs(len(one.value or b"") - len(other.value or b"")) > _RESTAMPED_BYTES:
            return False
        # No schema is fetched, because a replay must decide alike.
        own_id, other_id = self._contents.ids_of([one, other], topic, KnownSchemas()).found
        return one.value == other.value or (topic in self._contents.id_topics and own_id == other_id is not None)
