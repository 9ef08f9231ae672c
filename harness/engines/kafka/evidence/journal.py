"""Records the events that the evidence shows, and keeps the committed metadata that they have shown."""

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any, cast

from fencepost.checkers.kafka.migration.merged_log import MergedMetadataLog
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.harness.engines.kafka.evidence.messages import Exchange, StaleEpoch
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import ABSOLUTE
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder
from fencepost.histories.seen_epochs import FENCING_ERRORS, FencedEpoch
from fencepost.histories.vocabulary.declaration import Declared
from fencepost.model.cluster.epoch_witness import stale_obeyed


class Journal:
    """What all parts of the evidence share.

    metadata: the committed metadata so far. In a migration it is that of the side which decides.
    of_quorum, of_zookeeper: that of one side.
    obeyed_controllers: by ZooKeeper-mode broker, the newest controller epoch that its process has obeyed.
    refused: the stale requests that were refused, by their `FencedEpoch`.
    """

    def __init__(
        self, recorder: Recorder, wall_us: Callable[[], int], zookeepers: Sequence[int], is_migration: bool
    ) -> None:
        self._wall_us, self._has_zookeeper = wall_us, bool(zookeepers)
        migrated_from = zookeepers if is_migration else ()
        self.metadata = self.of_quorum = self.of_zookeeper = MetadataView(Header(coordinator_hash=ABSOLUTE))
        self._migrated_from = migrated_from
        self._merge = MergedMetadataLog(Header(zookeepers=list(migrated_from)))
        if migrated_from:
            self.of_quorum, self.of_zookeeper = (MetadataView(Header(coordinator_hash=ABSOLUTE)) for _ in range(2))
        self.obeyed_controllers: dict[int, int] = {}
        self.refused = Counter[str]()
        self._recorder = recorder
        self._fenced: set[tuple[object, ...]] = set()
        #: By topic id, also of topics whose creation is not committed.
        self._topic_names: dict[str, str] = {}

    @property
    def next_index(self) -> int:
        """The index that the next event will have."""
        return len(self._recorder.events)

    @property
    def wall_us(self) -> int:
        """What a wall clock shows that no fault has moved, since 1970."""
        return self._wall_us()

    def add[E: Declared](
        self, kind: type[E], node: int, key: str | None, value: Any, error: str | None = None, **epochs: int
    ) -> E:
        """Record an observation, and return it."""
        self._recorder.observe(0, kind.F, node, key, value, error, epochs or None)  # the recorder sets the time
        return cast(E, self._recorder.events[-1])

    def write(self, node: int, offsets: range, records: Sequence[Any], controller_epoch: int) -> None:
        """Record what a controller has written, as [offset, type, fields] of each record."""
        named = [[kind, self._with_topic_name(kind, fields)] for _, kind, fields in records]
        value = {"base_offset": offsets.start, "end_offset": offsets.stop, "records": named}
        self.add(ev.MetadataWrite, node, None, value, controller_epoch=controller_epoch)

    def _with_topic_name(self, kind: str, fields: ev.RecordFields) -> ev.RecordFields:
        """Add `topic_name` for the reader of a report. Unlike the model's, Kafka's topic ids do not contain it."""
        if kind == "TopicRecord":
            self._topic_names[fields["topic_id"]] = fields["name"]
        name = self._topic_names.get(fields.get("topic_id", ""))
        return fields if name is None else {**fields, "topic_name": name}

    def topic_name(self, topic_id: str) -> str:
        """Return the name of a topic that a controller has created."""
        return self._topic_names[topic_id]

    def commit(self, node: int, end_offset: int, records: Sequence[Any], digest: str = "", **epochs: int) -> None:
        """Record committed metadata, as [offset, type, fields] of each record."""
        named = [[offset, kind, self._with_topic_name(kind, fields)] for offset, kind, fields in records]
        value = {"end_offset": end_offset, "digest": digest, "role": "controller", "records": named}
        applied = self.add(ev.MetadataApplied, node, None, value, None, **epochs)
        (self.of_zookeeper if node in self._migrated_from else self.of_quorum).take(applied)
        if self._migrated_from:
            self._take_merged(applied)

    def release(self, server: int) -> None:
        """Record that the quorum's /controller is deleted, so that ZooKeeper decides again."""
        self._take_merged(self.add(ev.MigrationReleased, server, None, {}))

    def _take_merged(self, event: Event) -> None:
        if isinstance(merged := self._merge(event), ev.MetadataApplied):
            self.metadata.take(merged)

    def may_be_deleted(self, topic: str) -> bool:
        """Whether a broker can know that a topic of this name was deleted. On ZooKeeper, it does before the commit."""
        if not self._has_zookeeper:
            return any(topic_id in self.metadata.removed for topic_id in self.metadata.ids_of(topic))
        return any(isinstance(event, ev.DeleteTopic) and event.key == topic for event in self._recorder.events)

    def obeyed(self, exchange: Exchange, stale: StaleEpoch) -> None:
        """Record that a request was accepted in spite of a stale epoch."""
        value = stale_obeyed(f"{exchange.api}Request", exchange.client, stale.kind, "accepted", stale.seen.event)
        epochs = {"message_epoch": stale.sent, "seen_epoch": stale.seen.epoch}
        self.add(ev.StaleObeyed, exchange.server, stale.key, value, None, **epochs)

    def answered(self, exchange: Exchange, error: str | None, key: str | None = None, **epochs: int) -> None:
        """Take note of a response's error, which may be the refusal of a stale epoch."""
        if error in FENCING_ERRORS:
            self.fenced(exchange, FENCING_ERRORS[error], error, key, **epochs)

    def fenced(
        self, exchange: Exchange, kind: FencedEpoch, error: str | None, key: str | None = None, **epochs: int
    ) -> None:
        """Count a refusal of a stale epoch. Of equal ones, only the first is an event."""
        self.refused[kind.value] += 1
        refusal = exchange.api, exchange.client, exchange.server, key, *epochs.values()
        if refusal not in self._fenced:
            self._fenced.add(refusal)
            value = {"request": exchange.api, "from": exchange.client}
            self.add(ev.RequestFenced, exchange.server, key, value, error, **epochs)
