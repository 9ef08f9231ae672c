"""Says what is unusual about an event of a partition, for the explanation of a violation.

Example: broker 2 becomes the leader. The remark is "broker 2 had a log that ended at offset 57, but the records below
offset 58 were committed".
"""

from collections.abc import Collection, Iterable, Iterator, Sequence

from fencepost.checkers.state.metadata_view import PartitionMetadata, partition_after
from fencepost.checkers.state.roles import LEADER, Replica
from fencepost.checkers.state.snapshots import Log
from fencepost.harness.results.analysis.history_index import (
    CONTEXT,
    CONTRARY,
    UNUSUAL,
    HistoryIndex,
    Remark,
    at,
    record_partition,
)
from fencepost.harness.runtime.text.words import joined
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import rounded_duration, seconds
from fencepost.histories.text.plurals import count

#: A healthy node reacts well within this time.
_PATIENCE_US = 500_000
_NO_PARTITION = PartitionMetadata((), (), -1, -1, -1, (), ())


def _committed(history_index: HistoryIndex, partition: str, before: int) -> PartitionMetadata:
    return history_index.metadata.at(before - 1).partitions.get(partition, _NO_PARTITION)


def _missing_records(log: Log, committed: Log) -> str | None:
    """Say which committed records a replica lacks, if any."""
    offset = log.differs_from(committed)
    if offset is not None:
        return f"had other records from offset {offset} on"
    end = log.end if log.topic_id == committed.topic_id else 0
    return f"had a log that ended at offset {end}" if end < committed.end else None


def _unfit(history_index: HistoryIndex, event: Event, partition: str, members: Iterable[int]) -> Iterator[Remark]:
    """Remark on the members of an ISR that lack committed records, are down or are fenced."""
    logs, metadata = history_index.logs(partition).at(event.index), history_index.metadata.at(event.index - 1)
    leaders = [
        logs.of(node) for node, replica in history_index.replicas(partition).at(event.index).items() if replica.leads
    ]
    # If the leader lacks them too, they were lost before, and this is only a consequence.
    is_origin = isinstance(event, ev.LeaderStart | ev.MetadataWrite) or not (
        leaders and _missing_records(leaders[0], logs.committed)
    )
    is_kraft = event.node in history_index.quorum or not history_index.header.zookeepers
    for member in members:
        name, broker = history_index.names(member), metadata.brokers.get(member)
        if missing := _missing_records(logs.of(member), logs.committed):
            words = f"{name} {missing}, but the records below offset {logs.committed.end} were committed"
            yield Remark(CONTRARY if is_origin else CONTEXT, words)
        elif stop := history_index.stopped(member, event.index):
            yield Remark(UNUSUAL + 1, f"{name} had been down since {seconds(stop.time_us)}")
        elif is_kraft and broker is not None and not broker.eligible:
            state = "fenced" if broker.fenced else "shutting down"
            yield Remark(UNUSUAL, f"{name} had been {state} since {seconds(metadata.changed[member].time_us)}")


def _proposal(history_index: HistoryIndex, event: ev.HighWatermark | ev.IsrChanged) -> ev.IsrProposed | None:
    """Return the leader's last ISR proposal, if the controller's response to it has not arrived."""
    for earlier in history_index.earlier(event.index, ev.IsrProposed, ev.IsrChanged, node=event.node, key=event.key):
        if isinstance(earlier, ev.IsrProposed):
            return earlier if earlier.leader_epoch == event.leader_epoch else None
        if isinstance(event, ev.IsrChanged) or (isinstance(earlier, ev.IsrChanged) and earlier.why != "metadata"):
            break
    return None


def high_watermark(history_index: HistoryIndex, event: ev.HighWatermark) -> Iterator[Remark]:
    """Remark if a high watermark covers a divergent record, or records that a present or proposed ISR member lacks."""
    logs = history_index.logs(event.key).at(event.index)
    own = logs.of(event.node)._replace(end=event.high_watermark)
    if event.role != LEADER:
        if (offset := own.differs_from(logs.committed)) is not None:
            yield Remark(UNUSUAL, f"its record at offset {offset} was not the committed one")
        return
    isr, own_isr, proposal = (
        _committed(history_index, event.key, event.index).isr,
        list(event.isr or ()),
        _proposal(history_index, event),
    )
    pending = f"the ISR that it had proposed {at(proposal)}" if proposal else "its own ISR"
    members = [*isr, *(event.maximal_isr or ())]
    if proposal:
        members += proposal.isr
    for member in dict.fromkeys(members):
        if missing := _missing_records(logs.of(member), own):
            where = f"the controller's ISR {list(isr)}" if member in isr else pending
            # Whole Kafka does not report a leader's own ISR, so it is empty there.
            view = f"; the leader's own ISR was {own_isr}" if own_isr and member not in own_isr else ""
            yield Remark(CONTRARY, f"{history_index.names(member)}, a member of {where}, {missing}{view}", proposal)
    if len(own_isr) < (event.min_isr or 0):
        yield Remark(UNUSUAL, f"its ISR {own_isr} was smaller than min.insync.replicas={event.min_isr}")


def _divergence(history_index: HistoryIndex, event: ev.ReplicaEvent) -> str | None:
    """Say where a follower's log differs from its leader's, if it does."""
    logs = history_index.logs(event.key).at(event.index)
    start = history_index.last(event.index + 1, ev.FollowerStart, node=event.node, key=event.key)
    if start is None or (offset := logs.of(event.node).differs_from(logs.of(start.leader))) is None:
        return None
    ours, theirs = (logs.of(node).entries[offset] for node in (event.node, start.leader))
    had, but = (f"had {entry.record} of epoch {entry.epoch}" for entry in (ours, theirs))
    return f"at offset {offset} it {had}, but its leader, {history_index.names(start.leader)}, {but}"


def follower_start(history_index: HistoryIndex, event: ev.FollowerStart) -> Iterator[Remark]:
    before = history_index.replicas(event.key).at(event.index - 1).get(event.node, Replica())
    starts = history_index.earlier(event.index, ev.LeaderStart, key=event.key) if before.start else ()
    missed = next((start for start in starts if before.epoch < start.leader_epoch < event.leader_epoch), None)
    divergence = _divergence(history_index, event)
    if missed:
        words = f"it had missed leader epoch {missed.leader_epoch} of {history_index.names(missed.node)}"
        yield Remark(UNUSUAL if divergence else CONTEXT, words, missed)
    if divergence:
        yield Remark(CONTEXT + 1, divergence)


def log_append(history_index: HistoryIndex, event: ev.LogAppend) -> Iterator[Remark]:
    previous = history_index.last(
        event.index, ev.LogAppend, ev.FollowerStart, ev.LogTruncate, node=event.node, key=event.key
    )
    isr = history_index.replicas(event.key).at(event.index).get(event.node, Replica()).isr
    # A leader that is alone in its ISR should commit this append at once.
    if (
        isr == (event.node,)
        and history_index.logs(event.key).at(event.index).of(event.node).high_watermark == event.base_offset
    ):
        yield from _waiting_records(history_index, event, isr)
    if (
        event.role == "follower"
        and isinstance(previous, ev.LogPosition)
        and (divergence := _divergence(history_index, event))
    ):
        how = "had truncated too little" if isinstance(previous, ev.LogTruncate) else "had not truncated"
        yield Remark(CONTRARY, f"it {how} before it fetched: {divergence}")


def log_shortened(history_index: HistoryIndex, event: ev.DiskLost | ev.LogTruncate | ev.LogOpened) -> Iterator[Remark]:
    """Remark if a replica has lost committed records, unless their topic was deleted."""
    logs = history_index.logs(key_of(event.key))
    before, after = (logs.at(index).of(event.node) for index in (event.index - 1, event.index))
    committed = logs.at(event.index).committed
    lost = sum(before.at(offset) is committed.at(offset) for offset in range(after.end, min(before.end, committed.end)))
    if not lost or before.topic_id != committed.topic_id or history_index.deletion(before.topic_id, event.index):
        return
    records = count(lost, "committed record")
    if isinstance(event, ev.DiskLost):
        yield Remark(UNUSUAL, f"{records} went with them")
    elif isinstance(event, ev.LogTruncate):
        known = "" if before.high_watermark >= committed.end else f", but a leader's had reached {committed.end}"
        own = f": its own high watermark was {before.high_watermark}{known}"
        yield Remark(CONTRARY, f"this removed {records}{'' if history_index.header.is_tapped else own}")
    else:
        reached = f"its log had reached offset {before.end} before, and no fault had destroyed it"
        yield Remark(CONTRARY, f"{reached}, so the broker itself removed {records}")


def topic_identity(history_index: HistoryIndex, event: ev.ReplicaEvent) -> Iterator[Remark]:
    earlier = history_index.last(event.index, ev.LogOpened, node=event.node, key=event.key)
    if deletion := history_index.deletion(event.topic_id, event.index):
        weight = CONTEXT if isinstance(event, ev.ReplicaStopped) else UNUSUAL + 1
        yield Remark(weight, f"this replica belonged to the topic that was deleted {at(deletion)}")
    elif isinstance(event, ev.LogOpened) and earlier and (old := history_index.deletion(earlier.topic_id, event.index)):
        yield Remark(UNUSUAL, f"its previous log of that name belonged to the topic that was deleted {at(old)}")


def replica_stopped(history_index: HistoryIndex, event: ev.ReplicaStopped) -> Iterator[Remark]:
    state = _committed(history_index, event.key, event.index)
    if state.topic_id == event.topic_id and event.node in state.replicas:
        words = "the replica that it stopped belonged to the current topic"
        yield Remark(CONTRARY - 1, f"{words}, whose replicas were still {list(state.replicas)}")
    yield Remark(CONTEXT, "it deleted the log") if event.deleted else Remark(UNUSUAL, "it kept the log")


def leader_start(history_index: HistoryIndex, event: ev.LeaderStart) -> Iterator[Remark]:
    before = history_index.replicas(event.key).at(event.index - 1).get(event.node, Replica())
    if (before.role, before.epoch) != (LEADER, event.leader_epoch):
        yield from _unfit(history_index, event, event.key, [event.node])
    if outside := [member for member in event.isr if member not in event.replicas]:
        brokers = history_index.names.all(outside)
        words = f"{brokers} was in the ISR, but no longer among the replicas {list(event.replicas)}"
        yield Remark(UNUSUAL, words)


def isr_request(history_index: HistoryIndex, event: ev.IsrProposed | ev.AlterPartition) -> Iterator[Remark]:
    if event.error is not None:
        return
    known = _committed(history_index, event.key, event.index).isr
    if isinstance(event, ev.IsrProposed):
        known = history_index.replicas(event.key).at(event.index)[event.node].isr
    added = [member for member in event.isr if member not in known]
    yield from _unfit(history_index, event, event.key, added)
    for member, epoch in zip(event.isr, event.broker_epochs or (), strict=False):
        broker = history_index.metadata.at(event.index - 1).brokers.get(member)
        if member in added and broker is not None and epoch is not None and 0 <= epoch < broker.broker_epoch:
            words = f"the proposal had broker epoch {epoch} for {history_index.names(member)}"
            yield Remark(CONTRARY, f"{words}, which had registered again with epoch {broker.broker_epoch}")


def isr_changed(history_index: HistoryIndex, event: ev.IsrChanged) -> Iterator[Remark]:
    proposal = _proposal(history_index, event)
    if proposal is not None and not set(proposal.isr) <= set(event.maximal_isr):
        if event.why == "metadata":
            weight = CONTRARY if proposal.partition_epoch == event.partition_epoch else CONTEXT
            dropped = f"it dropped its proposal {list(proposal.isr)}, which was still unanswered"
            yield Remark(
                weight, f"because of metadata with partition epoch {event.partition_epoch}, {dropped}", proposal
            )
        else:
            yield Remark(UNUSUAL, f"it gave up its proposal {list(proposal.isr)}")
    yield from _waiting_records(history_index, event, event.maximal_isr)


def _waiting_records(history_index: HistoryIndex, event: ev.ReplicaEvent, isr: Sequence[int]) -> Iterator[Remark]:
    """Remark if a leader's high watermark stays behind for long, although its whole ISR has further records."""
    if history_index.header.is_tapped:  # a real leader shows its high watermark only when it answers a fetch
        return
    logs = history_index.logs(event.key).at(event.index)
    own, reached = logs.of(event.node), min(logs.of(member).end for member in isr)
    moved = history_index.following(event, ev.HighWatermark, key=event.key)
    if reached <= own.high_watermark or (moved is not None and moved.time_us - event.time_us <= _PATIENCE_US):
        return
    until = "" if moved is None else f" until {seconds(moved.time_us)}"
    known = history_index.last(event.index + 1, ev.LeaderStart, ev.HighWatermark, node=event.node, key=event.key)
    min_isr = known.min_isr if isinstance(known, ev.LeaderStart | ev.HighWatermark) else None
    limit = f" (with min.insync.replicas={min_isr} in its last report)" if min_isr else ""
    had = f"its whole ISR {list(isr)} had the records below offset {reached}{limit}"
    yield Remark(UNUSUAL + 1, f"{had}, but its high watermark stayed at {own.high_watermark}{until}")
    for member, log in logs.replicas.items():
        if member not in isr and log.topic_id == own.topic_id and log.end == own.high_watermark:
            stop, name = history_index.stopped(member, event.index), history_index.names(member)
            down = "" if stop is None else f" and had been down since {seconds(stop.time_us)}"
            yield Remark(CONTEXT, f"that offset was the log end of {name}, which was outside the ISR{down}")


def _never_leads(history_index: HistoryIndex, write: Event, partition: str, leader: int) -> Iterator[Remark]:
    """Remark if a running broker does not take the leadership that a write gives it."""
    if history_index.header.is_tapped:
        return  # such a history has a role only from the node's first action in it
    until_us = write.time_us + _PATIENCE_US
    reactions = history_index.all(ev.LeaderStart, ev.NodeStopped, ev.NodePaused, node=leader)
    reacts = any(
        abs(reaction.time_us - write.time_us) < _PATIENCE_US and reaction.key in (None, partition)
        for reaction in reactions
    )
    if reacts or history_index.stopped(leader, write.index) or history_index.end_us < until_us:
        return
    requests = history_index.all(ev.ControlRequest, node=write.node)
    sent = {
        request.request: None
        for request in requests
        if request.to == leader and write.time_us <= request.time_us < until_us
    }
    name = history_index.names(leader)
    words = f"{name} did not become the leader of {partition} in the next {rounded_duration(_PATIENCE_US)}"
    if history_index.all(ev.ControlRequest):
        words += f"; in that time the controller sent it {joined(sent) if sent else 'no request'}"
    yield Remark(UNUSUAL + 1, words)


def metadata_write(
    history_index: HistoryIndex, event: ev.MetadataWrite, partitions: Collection[str]
) -> Iterator[Remark]:
    """Remark on a metadata write that endangers one of these partitions.

    Examples: it elects a replica that lacks committed records, keeps a broker electable after an unclean stop, or
    leaves no replica that can be elected.
    """
    registered = [record["broker_id"] for kind, record in event.records if kind == "RegisterBrokerRecord"]
    for partition in partitions:
        before = after = _committed(history_index, partition, event.index)
        is_whole = False  # the write states the whole partition, so every member of its ISR counts as new
        for kind, record in event.records:
            if record_partition(record) == partition:
                after = partition_after(after, kind, record) or after
                is_whole = is_whole or kind == "PartitionRecord"
        if after.topic_id == before.topic_id:
            elected = None if after.leader == before.leader else after.leader
            new = [member for member in after.isr if is_whole or member not in before.isr or member == elected]
            yield from _unfit(history_index, event, partition, new)
        if after.leader >= 0 and (after.leader, after.topic_id) != (before.leader, before.topic_id):
            yield from _never_leads(history_index, event, partition, after.leader)
        for broker in filter(after.may_elect, registered):
            stop = history_index.node(broker).at(event.index).stop
            if stop is not None and stop.how != "shutdown":
                where = "in the ISR" if broker in after.isr else "an eligible leader replica"
                stopped = f"{history_index.names(broker)} had stopped uncleanly {at(stop)} ({stop.how})"
                weight = UNUSUAL if list(after.isr) == [broker] else CONTRARY - 1  # the last member may stay
                yield Remark(weight, f"{stopped}, and stayed {where} of {partition}")
        if before.eligible_leader_replicas and not after.eligible_leader_replicas and not after.isr:
            left = f"this left {partition} with no ISR and no eligible leader replica"
            yield Remark(CONTRARY, f"{left}; {list(before.eligible_leader_replicas)} had been eligible")
