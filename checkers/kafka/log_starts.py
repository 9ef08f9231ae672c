"""Decides whether a setting or a request explains that a real partition begins behind an acknowledged record.

Example: no client has sent DeleteRecords, retention is seven days, and the final read of orders-0 begins at offset 6.
The records before it are lost.

Only on a cluster that Fencepost has started are all settings and requests known. A value counts wherever it was set,
even if another one takes precedence. A limit of size always counts, because the sizes of segments are not known.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.topic_lives import Life, Request, requests_in
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

#: The settings of retention by time, without a broker's prefix `log.`, and their units.
_UNITS_US = {"retention.ms": 1_000, "retention.minutes": 60_000_000, "retention.hours": 3_600_000_000}
_DEFAULT_RETENTION = ("retention.hours", "168")
#: Without faults, every broker has applied a change of a setting after this time.
_PROPAGATION_US = 5_000_000


class LogStarts:
    """The settings and requests that can have moved the start of one partition, in one life of its topic."""

    def __init__(self, header: Header, state: SharedState, key: str, life: Life) -> None:
        self._header, self._timeline, self._topic, self._life = header, state.timeline, topic_of(key), life
        self._deletions = [
            request
            for request in requests_in(state.timeline, ev.DeleteRecords, key)
            if request.last_effect > life.asked
        ]
        self._faults = [fault for fault in state.timeline.all(ev.Injected) if fault.error is None]
        self._settings = list(self._all_settings())
        #: How far faults can have moved a broker's clock, and the workload a timestamp.
        self._shift_us = state.clocks.largest_skew_us + sum(
            abs(fault.offset_us) + abs(fault.rate_ppm) * fault.duration_us // 1_000_000 for fault in self._faults
        )

    def may_have_removed(self, sent: Event, offset: int, read: Event) -> bool:
        """Whether the record that was sent with that event, and written at this offset, may be gone before the read."""
        if ev.NodeStarted.F not in (self._header.observations or ()):  # someone else's cluster
            return True
        age_us = read.time_us - sent.time_us + self._shift_us
        return any(_deletes(request, sent, offset, read) for request in self._deletions) or any(
            sent.time_us < until_us and _removes(name, value, age_us) for name, value, until_us in self._settings
        )

    def was_deleted(self, acknowledged: Event, offset: int, start_offset: int) -> bool:
        """Whether a DeleteRecords, sent after that event, has removed the record at an offset.

        It was acknowledged, or else the log starts at exactly the offset that it has asked for.
        """
        return any(
            isinstance(asked := request.asked, ev.DeleteRecords)
            and (request.is_acknowledged or asked.offset == start_offset)
            and acknowledged.index < asked.index
            and (asked.offset < 0 or offset < asked.offset)
            for request in self._deletions
        )

    def _all_settings(self) -> Iterator[tuple[str, str, int]]:
        """Yield each value that the partition can have had, and the time from which no broker had it any more."""
        timeline, life = self._timeline, self._life
        fixed: list[Mapping[str, Any]] = [
            dict([_DEFAULT_RETENTION]),
            self._header.properties,
            self._header.topic_config,
        ]
        for creation in requests_in(timeline, ev.CreateTopic, self._topic):
            if isinstance(creation.asked, ev.CreateTopic) and creation.last_effect > life.asked:
                fixed.append(creation.asked.configs or {})
        yield from ((name, str(value), NEVER) for settings in fixed for name, value in settings.items())
        of_topic = [
            call for call in requests_in(timeline, ev.AlterConfig, self._topic) if call.last_effect > life.asked
        ]
        changes = [*of_topic, *requests_in(timeline, ev.AlterBrokerConfig)]
        for change in changes:
            if isinstance(asked := change.asked, ev.AlterConfig | ev.AlterBrokerConfig) and asked.value_ is not None:
                successors = (
                    other.answer
                    for other in changes
                    if isinstance(other.asked, ev.AlterConfig | ev.AlterBrokerConfig)
                    and (other.asked.f, other.asked.key, other.asked.name) == (asked.f, asked.key, asked.name)
                    and other.is_acknowledged
                    and other.asked.index > change.last_effect
                )
                yield asked.name, str(asked.value_), self._replaced_us(next(successors, None))

    def _replaced_us(self, replaced: Event | None) -> int:
        """Return when every broker with this partition had applied a change that was acknowledged with that event."""
        if replaced is None:
            return NEVER
        creations = requests_in(self._timeline, ev.CreateTopic, self._topic)
        own = [creation.asked.index for creation in creations if creation.last_effect > self._life.asked]
        if own and replaced.index < min(own):
            return 0  # the metadata log has the change before the topic
        applied_us = replaced.time_us + _PROPAGATION_US
        return NEVER if any(fault.time_us < applied_us for fault in self._faults) else applied_us


def has_expired(state: SharedState, key: str, record: str) -> bool:
    """Return whether the replicas' files, if the history has them, show that a record was deleted and not lost.

    OnlyExpiredPrefixDeleted checks that deletion.
    """
    return any(
        (deletion := ledger.expiry_of(entry.offset)) is not None
        and deletion.batch_age_us is not None
        and ledger.loss_of(entry) is None
        for ledger, entry in state.ledger.written(key, record)
    )


def is_in_lasting_log(state: SharedState, key: str, record: str, offset: int | None) -> bool:
    """Return whether the replicas' files, if the history has them, show a record only in a topic that still exists.

    offset: the one that was acknowledged. A deleted topic may have a copy at another offset, from before a retry.
    """
    written = state.ledger.written(key, record)
    topic_ids = {ledger.topic_id for ledger, entry in written if offset in (None, -1, entry.offset)}
    return bool(topic_ids) and topic_ids.isdisjoint(state.metadata.removed)


def was_lost(state: SharedState, key: str, record: str) -> bool:
    """Return whether the replicas' files, if the history has them, show that a leader began without a record."""
    return any(ledger.loss_of(entry) is not None for ledger, entry in state.ledger.written(key, record))


def _deletes(request: Request, sent: Event, offset: int, read: Event) -> bool:
    asked = request.asked
    assert isinstance(asked, ev.DeleteRecords)
    is_covered = offset < asked.offset if asked.offset >= 0 else sent.index < request.last_effect
    return is_covered and asked.index < read.index


def _removes(name: str, value: str, age_us: int) -> bool:
    """Whether a setting of a topic or a broker lets Kafka remove a record of this age."""
    name, value = name.removeprefix("log."), value.strip().removeprefix("+")
    if name == "cleanup.policy":
        return "compact" in value
    if name == "retention.bytes":
        return value.isdecimal()
    return name in _UNITS_US and value.isdecimal() and int(value) * _UNITS_US[name] <= age_us
