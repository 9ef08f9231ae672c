"""Collects what the clients of a real cluster have written to each offset, topic and setting."""

from collections.abc import Mapping
from typing import Any

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.black_box.written_values import (
    OffsetPlace,
    Place,
    Read,
    SettingPlace,
    Special,
    TopicPlace,
    Write,
    normalised,
    offsets_of,
    topic_value,
)
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.header import Header

Writing = ev.CommitOffsets | ev.CreateTopic | ev.DeleteTopic | ev.AlterConfig | ev.Txn


class ClientWrites:
    """The writes of each place, and what is known about its value before them."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._state = state
        self.commits_automatically = header.consumer_properties.get("enable.auto.commit") == "true"
        #: Whether only the history's clients make topics and settings. The header of an existing cluster does not say.
        self.is_complete = header.properties.get("auto.create.topics.enable") == "false"
        self.of: dict[Place, list[Write]] = {}
        self._creations: list[tuple[ev.CreateTopic, Event | None]] = []
        #: The topics that a client has asked for -> whether they were absent until then
        self._was_absent: dict[str, bool] = {}
        #: By topic, the first listing of each id.
        self._listings: dict[Place, dict[str, Event]] = {}
        #: By group, the index of the first commit whose offsets the history lacks.
        self._unseen_commits: dict[str | None, int] = {}

    def take(self, write: Writing, completion: Event | None) -> None:
        """Take an operation, with its completion unless it has none."""
        if isinstance(write, ev.CreateTopic):
            has_existed = completion is not None and completion.error == "TOPIC_ALREADY_EXISTS"
            self._was_absent.setdefault(write.key, self.is_complete or not has_existed)
            self.of.setdefault(TopicPlace(write.key), [])
        if completion is None or completion.type != FAIL:
            answer = completion if completion is not None and completion.type == OK else None
            self._note_write(write, completion, answer)
            # An earlier attempt got no response, and is an indeterminate write of its own.
            if isinstance(answer, Writing) and answer.may_act_later:
                self._note_write(write, completion, None)

    def take_poll(self, invocation: Event, poll: ev.Poll) -> None:
        """Take the positions that auto-commit may write after a poll."""
        if self.commits_automatically:
            positions = {partition: records[-1][0] + 1 for partition, records in poll.records.items() if records}
            self._note(offsets_of(poll.group, positions), invocation, None)
            self._note(offsets_of(poll.group, poll.advanced), invocation, None)

    def _note_write(self, write: Writing, completion: Event | None, answer: Event | None) -> None:
        values: dict[Place, Any]
        if isinstance(write, ev.CommitOffsets | ev.Txn):
            group, offsets = write.group if isinstance(write, ev.Txn) else write.key, _committed(write, completion)
            if offsets is None:
                self._unseen_commits[group] = min(write.index, self._unseen_commits.get(group, NEVER))
            values = offsets_of(group, offsets or {})
        elif isinstance(write, ev.AlterConfig):
            values = {SettingPlace(write.key, write.name): _written(write.value_)}
        elif isinstance(write, ev.CreateTopic):
            values = {TopicPlace(write.key): topic_value(answer.topic_id if isinstance(answer, ev.CreateTopic) else "")}
            self._creations.append((write, answer))
            for name in write.configs or {}:
                self.of.setdefault(SettingPlace(write.key, name), [])
        else:
            values = {TopicPlace(write.key): Special.ABSENT}
        self._note(values, write, answer)

    def _note(self, values: dict[Place, Any], invocation: Event, answer: Event | None) -> None:
        for place, value in values.items():
            self.of.setdefault(place, []).append(Write(value, invocation, answer))

    def finish(self) -> None:
        """Let each creation write all settings of its topic."""
        for place in self.of:
            if isinstance(place, SettingPlace):
                is_only_life = not self._state.lives.of(place.topic)[0].is_deleted
                self.of[place] += [
                    Write(_written((creation.configs or {}).get(place.name)), creation, answer, is_only_life)
                    for creation, answer in self._creations
                    if creation.key == place.topic
                ]

    def was_absent(self, topic: str) -> bool:
        """Whether the topic is known not to have existed before the history."""
        return self._was_absent.get(topic, self.is_complete)

    def may_lack_commit(self, place: OffsetPlace, read: Read) -> bool:
        """Whether a commit that the history does not show can explain a read.

        Auto-commit writes 0 after a reset, and a consumer can begin at any later position that it has written.
        """
        if self.commits_automatically and (read.is_start or read.value == 0):
            return True
        return read.value >= 0 and self._unseen_commits.get(place.group, NEVER) < read.ended.index

    def may_be_deleted(self, topic: str, invoked: int) -> bool:
        """Whether a topic's deletion can have taken with it an offset that was written from this event on.

        A coordinator deletes offsets when it learns of the deletion, which can be after the next creation.
        """
        life = self._state.lives.lasting(topic)
        return life is None or invoked < life.known_from

    def learn_from(self, read: Read) -> None:
        """Note a listed id. Take a read of a value that only indeterminate writes have as their acknowledgement."""
        if isinstance(read.place, TopicPlace) and isinstance(read.value, str):
            self._listings.setdefault(read.place, {}).setdefault(read.value, read.ended)
        elif isinstance(read.place, OffsetPlace) and not self.may_lack_commit(read.place, read):
            self._acknowledge(read, read.value)
        elif isinstance(read.place, SettingPlace) and isinstance(read.ended, ev.DescribeConfig):
            is_override = read.place.name in (read.ended.overrides or ())
            if is_override and self.was_absent(read.place.topic):
                self._acknowledge(read, normalised(read.value))

    def _acknowledge(self, read: Read, value: object) -> None:
        writes = [write for write in self.of.get(read.place, ()) if write.value == value]
        first = min(writes, key=lambda write: write.invocation.index, default=None)
        if first and first.invocation.index < read.ended.index and not any(write.answer for write in writes):
            self.of[read.place].append(first._replace(answer=read.ended))

    def before(self, read: Read) -> list[Write]:
        """Return the writes that a read can have seen. An offset that a deletion may have taken is indeterminate."""
        place = read.place
        writes = [write for write in self.of.get(place, ()) if write.invocation.index < read.ended.index]
        if isinstance(place, TopicPlace) and self.was_absent(place.topic):
            listed = {id_: one for id_, one in self._listings.get(place, {}).items() if one.index <= read.ended.index}
            writes = _identified(writes, listed)
            if read.value not in listed:
                return writes
            return writes + _makers(writes, read.value, listed[read.value], self.of[place])
        if not isinstance(place, OffsetPlace) or read.ended.index < self._state.lives.of(place.topic)[0].end:
            return writes
        return [
            write._replace(answer=None) if self.may_be_deleted(place.topic, write.invocation.index) else write
            for write in writes
        ]


def _identified(writes: list[Write], listed: Mapping[str, Event]) -> list[Write]:
    """Return a topic's writes, with an id for the creations since its last deletion. Only one of them succeeds."""
    deletions = [write.answer for write in writes if write.value is Special.ABSENT]
    if None in deletions:
        return writes
    deleted = max(filter(None, deletions), default=None)
    old = [write for write in writes if deleted and write.invocation.index < deleted.index]
    new = [write for write in writes if write not in old]
    topic_id = next((write.value for write in new if isinstance(write.value, str)), None)
    if topic_id is not None:
        # An older creation has had its effect before the deletion, or else it has had none.
        old = [write._replace(answer=write.answer or deleted) for write in old]
    elif new and all(write.value is not Special.PRESENT for write in old):
        topic_id = next((id_ for id_ in listed if all(write.value != id_ for write in old)), None)
        if topic_id is not None:
            new.append(min(new, key=lambda write: write.invocation.index)._replace(answer=listed[topic_id]))
    return old + [one._replace(value=topic_id) if topic_id and one.value is Special.PRESENT else one for one in new]


def _makers(writes: list[Write], topic_id: str, listing: Event, of_run: list[Write]) -> list[Write]:
    """Return the creations that can have made a topic whose id no write has. They took effect by its first listing.

    of_run: all writes of the topic, also those after the read.
    """
    if any(write.value == topic_id for write in writes):
        return []
    return [
        Write(topic_id, write.invocation, min(write.answer or listing, listing))
        for write in writes
        if write.invocation.index < listing.index
        if write.value is Special.PRESENT or _may_have_created_twice(write, of_run)
    ]


def _may_have_created_twice(write: Write, of_run: list[Write]) -> bool:
    """A broker forwards a request again if the response is lost. That succeeds if a deletion has come in between."""
    return isinstance(write.value, str) and any(
        other.value is Special.ABSENT
        and other.invocation.index < (write.answer.index if write.answer else NEVER)
        and (other.answer is None or other.answer.index > write.invocation.index)
        for other in of_run
    )


def _committed(write: ev.CommitOffsets | ev.Txn, completion: Event | None) -> Mapping[str, int] | None:
    """Return the offsets that an operation may have committed, or None if the history lacks them."""
    if isinstance(completion, ev.Txn):
        return {} if completion.end == "abort" else completion.offsets
    if isinstance(write, ev.Txn):
        return None
    if not isinstance(completion, ev.CommitOffsets):
        return write.offsets
    offsets = write.offsets if completion.offsets is None else completion.offsets
    return offsets and {key: offset for key, offset in offsets.items() if key not in completion.refused}


def _written(setting: object) -> str | Special:
    return Special.DEFAULT if setting is None else normalised(setting)
