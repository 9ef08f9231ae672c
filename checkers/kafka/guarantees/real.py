"""Reads the history of a real cluster, which has only what clients wrote and read.

The verdict is UNKNOWN if a partition has gaps, or records that this run did not send. Markers leave gaps in a partition
that transactions write to. A topic that a client asked to delete is checked with the operations that had ended before.
An unclean election that an administrator requested may lose the records that are sent before all replicas are in sync.

The base class collects each partition's `sends` (one for each record) and `reads`, and the `finals`: the reads of whole
partitions at the end. `finish` builds from them what the checks of lost, duplicate and reordered records compare. A
send with a `promise` must be in the final read. Those checks call the `why_` methods for the cause of a finding.
`self.gaps` are the reasons for UNKNOWN.
"""

from itertools import pairwise

from fencepost.checkers.core.claims import Count
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.guarantees.operations import Absence, OperationReader, final_log
from fencepost.checkers.kafka.guarantees.traffic import Partition, Send
from fencepost.checkers.policy.causes import DELETED_TOPIC, Cause
from fencepost.checkers.state.failovers import setting_behind_loss
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.unclean_elections import unclean_elections
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import ACKS_ALL


class RealReader(OperationReader):
    """Collects the sends and reads in the history of a real cluster.

    The brokers' reports of their leaders only explain a loss.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: process -> its open request; the requests for deletions that have not failed
        self._asking: dict[int | None, Event] = {}
        self._requests: list[Event] = []
        self._leaders: dict[str, list[ev.LeaderStart | ev.LeaderSeen]] = {}

    @handles()
    def _on_leader(self, event: ev.LeaderSeen) -> None:
        self._leaders.setdefault(event.key, []).append(event)

    @handles()
    def _on_request(self, event: ev.DeleteTopic) -> None:
        if event.type == INVOKE:
            self._asking[event.process] = event
            self._requests.append(event)
        elif (request := self._asking.pop(event.process, None)) is not None and event.type == FAIL:
            self._requests.remove(request)

    def finish(self) -> list[Partition]:
        keys = {*self.sends, *self.reads, *(read.key for _, read in self.finals)}
        return [self._partition(key) for key in sorted(keys)]

    def _partition(self, key: str) -> Partition:
        partition = Partition(key, leaders=self._leaders.get(key, []))
        deletion = next((request for request in self._requests if request.key == partition.topic), None)
        partition.is_deleted = deletion is not None
        end = NEVER if deletion is None else deletion.index
        partition.sends = [send for send in self.sends.get(key, ()) if send.sent.index < end]
        partition.reads = [read for read in self.reads.get(key, ()) if read.answer.index < end]
        for send in partition.sends:
            if send.answer is not None and send.answer.index > end:
                send.answer = None
            if send.is_acknowledged and send.acks in self.promised_acks and not send.is_transactional:
                send.promise = send.answer
        sends = {send.records[0]: send for send in partition.sends}
        logs = [final_log(asked, read, sends) for asked, read in self.finals if read.key == key and read.index < end]
        # Of each isolation level, only the last read counts.
        last = {log.is_read_committed: log for log in logs}
        partition.finals = [log for log in logs if log in last.values()]
        partition.log = logs[-1] if logs else None
        if not partition.is_deleted:
            self._check_completeness(partition)
        return partition

    def _check_completeness(self, partition: Partition) -> None:
        self._gap(len(self.unsent(partition.key)), f"read from {partition.key} that no client of this run sent there")
        log = partition.log
        if log is None or any(send.is_transactional for send in partition.sends):
            return
        offsets = [log.start_offset - 1, *(batch.offset for batch in log.batches)]
        self._gap(
            sum(after != before + 1 for before, after in pairwise(offsets)),
            f"in the final read of {partition.key} with a gap in the offsets before them",
        )
        beyond = {
            offset
            for read in partition.reads
            if read.answer.index < log.began
            for offset in read.offsets
            if offset >= log.end_offset
        }
        self._gap(len(beyond), f"read from {partition.key} before, and missing beyond the end of its final read")

    def _gap(self, records: int, words: str) -> None:
        if records:
            self.gaps.append(f"{count(records, 'record')} {words}")

    def why_absent(self, key: str, send: Send, read: Event | None) -> Absence | None:
        if any(request.key == Partition(key).topic for request in self._requests):
            return Absence(Count.NOT_READ, DELETED_TOPIC)
        return super().why_absent(key, send, read)

    def why_lost(self, partition: Partition, send: Send) -> tuple[Cause, Event | None]:
        assert send.promise is not None
        before = [leader for leader in partition.leaders if leader.index < send.promise.index]
        epoch = max((one.leader_epoch for one in before), default=-1)
        successor = next((leader for leader in partition.leaders if leader.leader_epoch > epoch), None)
        return self._cause(partition, send.sent, send.acks), successor

    def why_replaced(self, partition: Partition, *records: str) -> Cause:
        sent = (send.sent for send in partition.sends if any(record in records for record in send.records))
        return self._cause(partition, min(sent, default=None), ACKS_ALL)

    def _cause(self, partition: Partition, sent: Event | None, acks: int) -> Cause:
        """Explain the loss of a record.

        sent: the event that sent it, if that is known.
        """
        for election in unclean_elections(self.state.timeline, partition.key):
            if sent is None or sent.index < election.end:
                return election.cause
        sent_us = 0 if sent is None else sent.time_us
        return Cause(
            setting=setting_behind_loss(self.header, self.state.timeline, partition.key, acks=acks, sent_us=sent_us)
        )
