"""Answers the checkers' questions about an application's requests, such as why a record was lost.

`requests` has sorted the history by partition and by group. A *send* is one batch in a Produce request.
"""

import copy
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import cached_property

from fencepost.checkers.core.observations import NEVER, weak_settings
from fencepost.checkers.kafka.application.effects import FoundEffects, Severity
from fencepost.checkers.kafka.application.process_ends import ProcessEnds
from fencepost.checkers.kafka.application.requests import Contents, RequestReader
from fencepost.checkers.kafka.guarantees.traffic import (
    Partition,
    Send,
    Stored,
)
from fencepost.checkers.kafka.transaction_flaw import flawed_batches
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import ACKS_ALL


class ApplicationReader(RequestReader):
    """An application's writes, reads and commits, with the questions that several checks ask about them.

    effects: where the input must arrive if no pipeline is declared, as runs without faults have shown.
    has_tokens_as_ids: this is the view `by_tokens`.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self.effects = FoundEffects.from_data(self.app_header.effects or {})
        self.has_tokens_as_ids = False
        #: (output topic, number of known batches) -> id -> the input partitions that have it
        self._origins: dict[tuple[str, int], dict[str | None, set[str]]] = {}

    @cached_property
    def by_tokens(self) -> ApplicationReader:
        """A view of the history in which the undeclared outputs are pipelines. Use it only at the end.

        A record's id there is that of the input whose unique values (tokens) it contains.
        """
        effects = self.effects
        checked = [pipeline for pipeline in effects.pipelines if pipeline.missing != Severity.NOTE or pipeline.question]
        view = copy.copy(self)
        view.has_tokens_as_ids = True
        view._origins = {}
        view.app_header = replace(
            self.app_header,
            pipelines=[[pipeline.source, ",".join(pipeline.topics)] for pipeline in checked],
            owners={f"{pipeline.source}:{','.join(pipeline.topics)}": pipeline.service for pipeline in checked},
            expect="each",
            baseline_ids=None,
            accepted_ids=list(effects.accepted_us),
            accepted_us=effects.accepted_us,
            unsure_ids=effects.unsure,
        )
        view.contents = {}
        for batch, owners in effects.owners.items():
            ids = [names[0] if len(names) == 1 else None for names in owners]
            view.contents[self._sends[batch]] = Contents(ids, effects.keys[batch], (), {})
        return view

    def is_output(self, topic: str) -> bool:
        """Return whether a pipeline writes this topic, so that its records are compared with the inputs."""
        return self._is_found_output(topic) or any(topic in pipeline.outputs for pipeline in self.app_header.described)

    def _is_found_output(self, topic: str) -> bool:
        return topic in self._found_outputs

    @cached_property
    def _found_outputs(self) -> set[str]:
        return {
            topic for pipeline in self.effects.pipelines if pipeline.extra != Severity.NOTE for topic in pipeline.topics
        }

    @property
    def checked_inputs(self) -> set[str]:
        """The input topics whose records are compared with the application's outputs."""
        return {topic for sources, _ in self.app_header.topics for topic in sources}.union(self.effects.sources)

    @property
    def ends(self) -> ProcessEnds:
        """The kills and exits of the application's processes so far."""
        return ProcessEnds(self.stops, self.app_header.exits)

    def is_same_process(self, earlier: Send, later: Send) -> bool:
        has_ended = self.has_ended_since(earlier.owner, earlier.sent.index, later.sent.index)
        return (earlier.owner, earlier.life) == (later.owner, later.life) and not has_ended

    def refused_for_good(self) -> list[Send]:
        """Return the application's batches that a fault makes the brokers refuse for ever, in their order."""
        errors = {fault.event.answers_with for fault in self.faults.values() if fault.event.sticky}
        sends = (
            send
            for partition in self.partitions.values()
            if errors
            for send in partition.sends
            if send.owner is not None
        )
        return sorted(
            (send for send in sends if send.answer and send.answer.error in errors), key=lambda send: send.number
        )

    def has_ended_since(self, instance: int | None, index: int, before: int = NEVER) -> bool:
        """Whether a process of an instance has been stopped by a fault, or has exited, between these events."""
        end = self.ends.after(instance, index)
        return end is not None and end.event <= before

    def partition_of(self, record: Stored) -> Partition:
        """Return the partition that has a record, also if its topic was deleted."""
        return next(partition for partition in self.finish() if record.send in partition.sends)

    def was_aborted(self, send: Send) -> bool:
        """Whether the log has a batch as aborted, or its producer's request to abort its transaction has succeeded."""
        end = self.end_of_transaction(send)
        is_marked = any(aborted is send for _, aborted in self.aborted.get(str(send.sent.key), ()))
        return is_marked or (end is not None and end.type == OK and not end.commit)

    def end_of_transaction(self, send: Send) -> ev.AppEndTransaction | None:
        """Return the first EndTxn that may have ended the transaction of a batch, if there is one."""
        producer = send.sequenced[:2] if send.is_transactional and send.sequenced else None
        ends = (end for end in self.transaction_ends if tuple(end.producer) == producer)
        return next((end for end in ends if end.index > send.sent.index), None)

    def keys_of(self, send: Send) -> Sequence[str | None]:
        """Return the key of each record of a batch; nothing if they are not known."""
        recorded_keys = self.contents[send].keys if send in self.contents else ()
        return (self.app_header.batch_keys or {}).get(send.name or "", recorded_keys)

    def have_same_key(self, record: Stored, other: Stored) -> bool | None:
        keys = self.keys_of(record.send)
        other_keys = self.keys_of(other.send)
        if not keys or not other_keys:
            return None
        return keys[record.place] is not None and keys[record.place] == other_keys[other.place]

    def may_overtake(self, record: Stored, other: Stored, is_made_again: bool) -> bool:
        """Return whether two output records may be in either order.

        They may if they share no key, and come from overlapping HTTP requests or from different input partitions.
        """
        if not self.has_tokens_as_ids and self._is_found_output(topic_of(str(record.send.sent.key))):
            return self.by_tokens.may_overtake(record, other, is_made_again)
        if self.app_header.expect != "each" or record.send not in self.contents or other.send not in self.contents:
            return False
        first, second = self.contents[record.send], self.contents[other.send]
        if self.have_same_key(record, other) or not (first.ids and second.ids):
            return False
        topic, accepted_us = topic_of(str(record.send.sent.key)), self.app_header.accepted_us
        origins, name = self._origins_of(topic), second.ids[other.place]
        takes_requests = any(topic in sinks and not sources for sources, sinks in self.app_header.topics)
        if accepted_us is not None and takes_requests and name not in origins:
            if name is None or name == first.ids[record.place]:
                return False
            return name not in accepted_us or accepted_us[name] > record.send.sent.time_us
        first_origins, others = origins.get(first.ids[record.place]), origins.get(name)
        return is_made_again and first_origins is not None and others is not None and first_origins.isdisjoint(others)

    def _origins_of(self, output: str) -> dict[str | None, set[str]]:
        key = output, len(self.contents)
        if key not in self._origins:
            partitions_by_id = self._origins[key] = {}
            inputs = [topic for sources, sinks in self.app_header.topics if output in sinks for topic in sources]
            for partition in self.of_topics(inputs):
                for send in self.contents.keys() & partition.sends:
                    for name in filter(None, self.contents[send].ids):
                        partitions_by_id.setdefault(name, set()).add(partition.key)
        return self._origins[key]

    def of_topics(self, topics: list[str]) -> list[Partition]:
        """Return the partitions of these topics. A deleted topic counts unless it was created and used again."""
        used = {partition.topic for partition in self.partitions.values() if partition.sends}
        return [
            partition
            for partition in (*self._deleted, *self.partitions.values())
            if partition.topic in topics and partition.sends and not (partition.is_deleted and partition.topic in used)
        ]

    def acknowledged_ids(self, topics: list[str]) -> set[str | None]:
        """Return the ids of the records in these topics that were acknowledged, or committed in a transaction."""
        sends = (send for partition in self.of_topics(topics) for send in partition.sends if send.promise is not None)
        return {name for send in sends if send in self.contents for name in self.contents[send].ids}

    def count_in(self, topics: list[str]) -> int:
        """Return the number of committed records in these topics."""
        return sum(
            len(batch.records)
            for partition in self.of_topics(topics)
            if partition.log is not None
            for batch in partition.log.batches
        )

    @cached_property
    def flawed(self) -> dict[Send, Cause]:
        """The sends whose transaction a delayed EndTxn has ended (KAFKA-17754), each with that cause.

        The result is cached, so read it only at the end of the history.
        """
        return {self._sends[name]: cause for name, cause in flawed_batches(self.state.timeline).items()}

    def flaw_behind(self, ids: Iterable[str]) -> Cause:
        """Return the known flaw of the protocol if it has hit an output with each of these ids."""
        sends = [send for send in self.flawed if send in self.contents]
        hit = {name: self.flawed[send] for send in sends for name in self.contents[send].ids}
        causes = [hit.get(name, NO_CAUSE) for name in ids]
        return causes[0] if causes and NO_CAUSE not in causes else NO_CAUSE

    def why_misplaced(self, partition: Partition, send: Send) -> Cause:
        return self.flawed.get(send, NO_CAUSE)

    def why_lost(self, partition: Partition, send: Send) -> tuple[Cause, ev.LeaderStart | None]:
        """Return the setting or flaw behind the loss of a send, and the leader that started without it, if known."""
        if send in self.flawed and (send.offset, send) in self.aborted.get(partition.key, ()):
            return self.flawed[send], None
        end_offset = NEVER if send.offset is None else send.offset + len(send.records)
        later = (
            leader
            for leader in partition.leaders
            if isinstance(leader, ev.LeaderStart) and leader.index > send.sent.index
        )
        leader = next((start for start in later if start.end_offset < end_offset), None)
        # With acks=1, a deposed leader can acknowledge a record after its successor has started.
        is_exposed = leader is not None or send.acks == 0 or (send.acks == 1 and len(partition.leaders) > 1)
        setting = next(iter(weak_settings(self.header, send.acks)), None) if is_exposed else None
        if leader is not None and send.acks == ACKS_ALL and len(leader.replicas) == 1:
            setting = "replication.factor=1"
        elif leader is not None and setting is None and leader.min_isr == 1:
            setting = "min.insync.replicas=1"
        return Cause(setting=setting), leader
