"""Remarks about the events of a partition: how the replicas' logs and the controller's metadata stood."""

from collections.abc import Collection, Iterable, Iterator, Sequence

from fencepost.harness.analysis.facts.logs import Log
from fencepost.harness.analysis.facts.past import (
    CONTEXT,
    CONTRARY,
    UNUSUAL,
    Past,
    Remark,
    at,
    changed_partition,
    epoch_of,
    records_of,
)
from fencepost.harness.analysis.sentences import record_partition
from fencepost.harness.text.words import joined
from fencepost.histories.durations import rounded_duration, seconds
from fencepost.histories.event import Event
from fencepost.histories.plurals import count

#: A healthy node reacts well within this time.
_PATIENCE_US = 500_000


def _lack(log: Log, committed: Log) -> str | None:
    """Say which committed records a replica lacks, if any."""
    offset = log.differs_from(committed)
    if offset is not None:
        return f"had other records from offset {offset} on"
    end = log.end if log.topic_id == committed.topic_id else 0
    return f"had a log that ended at offset {end}" if end < committed.end else None


def _unfit(past: Past, event: Event, partition: str, members: Iterable[int]) -> Iterator[Remark]:
    """Remark on the members that lack committed records, are down or are fenced."""
    logs, committed = past.logs(partition).after(event.index), past.logs(partition).committed(event.index)
    is_kraft = event.node in past.quorum or not past.header.get("zookeepers")
    for member in members:
        name, lack = past.names(member), _lack(logs.get(member, Log()), committed)
        stop, (change, broker) = past.stopped(member, event.index), past.metadata(member, event.index)
        if lack is not None:
            # If the leader lacks them too, they were lost before, and this is only a consequence.
            leader = next((log for log in logs.values() if log.role == "leader"), committed)
            is_origin = event.f in ("leader-start", "metadata-write") or _lack(leader, committed) is None
            yield Remark(
                CONTRARY if is_origin else CONTEXT,
                f"{name} {lack}, but the records below offset {committed.end} were committed",
            )
        elif stop is not None:
            yield Remark(UNUSUAL + 1, f"{name} had been down since {seconds(stop.time_us)}")
        elif change is not None and is_kraft and (broker.get("fenced") or broker.get("in_controlled_shutdown")):
            state = "fenced" if broker.get("fenced") else "shutting down"
            yield Remark(UNUSUAL, f"{name} had been {state} since {seconds(change.time_us)}")


def _proposal(past: Past, event: Event) -> Event | None:
    """Return the leader's last ISR proposal, if the controller's response to it has not arrived."""
    for earlier in past.earlier(event.index, "isr-proposed", "isr-changed", node=event.node, key=event.key):
        if earlier.f == "isr-proposed":
            return earlier if epoch_of(earlier) == epoch_of(event) else None
        if earlier.value["why"] != "metadata" or event.f == "isr-changed":
            break
    return None


def high_watermark(past: Past, event: Event) -> Iterator[Remark]:
    key, value = str(event.key), event.value
    logs = past.logs(key).after(event.index)
    own = logs[event.node or 0]._replace(end=value["high_watermark"])
    if value["role"] != "leader":
        offset = own.differs_from(past.logs(key).committed(event.index))
        if offset is not None:
            yield Remark(UNUSUAL, f"its record at offset {offset} was not the committed one")
        return
    isr, proposal = past.metadata(key, event.index)[1].get("isr", ()), _proposal(past, event)
    for member in dict.fromkeys([*isr, *value["maximal_isr"], *(proposal.value["isr"] if proposal else ())]):
        lack = _lack(logs.get(member, Log()), own)
        if lack is not None:
            where = (
                f"the controller's ISR {list(isr)}"
                if member in isr
                else f"the ISR that it had proposed {at(proposal)}"
                if proposal
                else "its own ISR"
            )
            view = "" if member in value["isr"] else f"; the leader's own ISR was {list(value['isr'])}"
            yield Remark(CONTRARY, f"{past.names(member)}, a member of {where}, {lack}{view}", proposal)
    if len(value["isr"]) < value["min_isr"]:
        yield Remark(UNUSUAL, f"its ISR {list(value['isr'])} was smaller than min.insync.replicas={value['min_isr']}")


def _divergence(past: Past, event: Event) -> str | None:
    """Say where a follower's log differs from its leader's, if it does."""
    logs = past.logs(str(event.key)).after(event.index)
    start = past.last(event.index + 1, "follower-start", node=event.node, key=event.key)
    if start is None or start.value["leader"] not in logs:
        return None
    own, leader = logs[event.node or 0], logs[start.value["leader"]]
    offset = own.differs_from(leader)
    ours, theirs = (None, None) if offset is None else (own.at(offset), leader.at(offset))
    return (
        ours
        and theirs
        and (
            f"at offset {offset} it had {ours.record} of epoch {ours.epoch}, but its leader, "
            f"{past.names(start.value['leader'])}, had {theirs.record} of epoch {theirs.epoch}"
        )
    )


def follower_start(past: Past, event: Event) -> Iterator[Remark]:
    before = past.last(event.index, "follower-start", "leader-start", node=event.node, key=event.key)
    missed = [
        start
        for start in past.earlier(event.index, "leader-start", key=event.key)
        if before is not None and epoch_of(before) < epoch_of(start) < epoch_of(event)
    ]
    divergence = _divergence(past, event)
    if missed:
        yield Remark(
            UNUSUAL if divergence else CONTEXT,
            f"it had missed leader epoch {epoch_of(missed[0])} of {past.names(missed[0].node or 0)}",
            missed[0],
        )
    if divergence:
        yield Remark(CONTEXT + 1, divergence)


def log_append(past: Past, event: Event) -> Iterator[Remark]:
    previous = past.last(event.index, "log-append", "follower-start", "log-truncate", node=event.node, key=event.key)
    own = past.logs(str(event.key)).after(event.index)[event.node or 0]
    if own.isr == (event.node,) and own.high_watermark == event.value["base_offset"]:
        yield from _waiting_records(past, event, own.isr)
    if event.value["role"] == "follower" and previous is not None and previous.f != "log-append":
        divergence = _divergence(past, event)
        if divergence:
            how = "had truncated too little" if previous.f == "log-truncate" else "had not truncated"
            yield Remark(CONTRARY, f"it {how} before it fetched: {divergence}")


def log_shortened(past: Past, event: Event) -> Iterator[Remark]:
    partition = past.logs(str(event.key).partition("/")[0])
    before, after = (partition.after(index).get(event.node or 0, Log()) for index in (event.index - 1, event.index))
    committed = partition.committed(event.index)
    lost = sum(before.at(offset) == committed.at(offset) for offset in range(after.end, min(before.end, committed.end)))
    if not lost or before.topic_id != committed.topic_id or past.deletion(before.topic_id, event.index):
        return
    if event.f == "disk-lost":
        yield Remark(UNUSUAL, f"{count(lost, 'committed record')} went with them")
    elif event.f == "log-truncate":
        known = "" if before.high_watermark >= committed.end else f", but a leader's had reached {committed.end}"
        yield Remark(
            CONTRARY,
            f"this removed {count(lost, 'committed record')}: its own high watermark was "
            f"{before.high_watermark}{known}",
        )
    elif event.f == "log-opened":
        yield Remark(
            CONTRARY,
            f"its log had reached offset {before.end} before, and no fault had destroyed it, so "
            f"the broker itself removed {count(lost, 'committed record')}",
        )


def topic_identity(past: Past, event: Event) -> Iterator[Remark]:
    topic_id = event.value.get("topic_id")
    deletion = past.deletion(topic_id, event.index)
    earlier = past.last(event.index, "log-opened", node=event.node, key=event.key)
    if deletion is not None:
        yield Remark(
            CONTEXT if event.f == "replica-stopped" else UNUSUAL + 1,
            f"this replica belonged to the topic that was deleted {at(deletion)}",
        )
    elif event.f == "log-opened" and earlier and (old := past.deletion(earlier.value["topic_id"], event.index)):
        yield Remark(UNUSUAL, f"its previous log of that name belonged to the topic that was deleted {at(old)}")


def replica_stopped(past: Past, event: Event) -> Iterator[Remark]:
    state = past.metadata(str(event.key), event.index)[1]
    if state.get("topic_id") == event.value["topic_id"] and event.node in state.get("replicas", ()):
        yield Remark(
            CONTRARY - 1,
            "the replica that it stopped belonged to the current topic, whose replicas were "
            f"still {list(state['replicas'])}",
        )
    yield Remark(CONTEXT, "it deleted the log") if event.value["deleted"] else Remark(UNUSUAL, "it kept the log")


def leader_start(past: Past, event: Event) -> Iterator[Remark]:
    before = past.logs(str(event.key)).after(event.index - 1).get(event.node or 0, Log())
    if (before.role, before.epoch) != ("leader", epoch_of(event)):
        yield from _unfit(past, event, str(event.key), [event.node or 0])
    outside = [member for member in event.value["isr"] if member not in event.value["replicas"]]
    if outside:
        yield Remark(
            UNUSUAL,
            f"{past.names.all(outside)} was in the ISR, but no longer among the replicas "
            f"{list(event.value['replicas'])}",
        )


def isr_request(past: Past, event: Event) -> Iterator[Remark]:
    key, value = str(event.key), event.value
    if event.error is not None:
        return
    known = (
        past.logs(key).after(event.index)[event.node or 0].isr
        if event.f == "isr-proposed"
        else past.metadata(key, event.index)[1].get("isr", ())
    )
    added = [member for member in value["isr"] if member not in known]
    yield from _unfit(past, event, key, added)
    for member, epoch in zip(value["isr"], value.get("broker_epochs") or (), strict=False):
        change, broker = past.metadata(member, event.index)
        if member in added and change is not None and 0 <= epoch < broker.get("broker_epoch", -1):
            yield Remark(
                CONTRARY,
                f"the proposal had broker epoch {epoch} for {past.names(member)}, which had "
                f"registered again with epoch {broker['broker_epoch']}",
            )


def isr_changed(past: Past, event: Event) -> Iterator[Remark]:
    proposal, value = _proposal(past, event), event.value
    if proposal is not None and not set(proposal.value["isr"]) <= set(value["maximal_isr"]):
        if value["why"] == "metadata":
            weight = CONTRARY if epoch_of(proposal, "partition_epoch") == epoch_of(event, "partition_epoch") else 0
            yield Remark(
                weight,
                f"because of metadata with partition epoch {epoch_of(event, 'partition_epoch')}, it "
                f"dropped its proposal {list(proposal.value['isr'])}, which was still unanswered",
                proposal,
            )
        else:
            yield Remark(UNUSUAL, f"it gave up its proposal {list(proposal.value['isr'])}")
    yield from _waiting_records(past, event, value["maximal_isr"])


def _waiting_records(past: Past, event: Event, isr: Sequence[int]) -> Iterator[Remark]:
    """Remark if every member of a leader's ISR has records that the high watermark does not pass for long."""
    logs = past.logs(str(event.key)).after(event.index)
    own, reached = logs[event.node or 0], min(logs.get(member, Log()).end for member in isr)
    moved = past.following(event, "high-watermark", key=event.key)
    if reached > own.high_watermark and (moved is None or moved.time_us - event.time_us > _PATIENCE_US):
        until = "" if moved is None else f" until {seconds(moved.time_us)}"
        known = past.last(event.index + 1, "leader-start", "high-watermark", node=event.node, key=event.key)
        min_isr = known and known.value.get("min_isr")
        limit = f" (with min.insync.replicas={min_isr} in its last report)" if min_isr else ""
        yield Remark(
            UNUSUAL + 1,
            f"its whole ISR {list(isr)} had the records below offset {reached}{limit}, but its "
            f"high watermark stayed at {own.high_watermark}{until}",
        )
        for member, log in logs.items():
            if member not in isr and log.topic_id == own.topic_id and log.end == own.high_watermark:
                stop = past.stopped(member, event.index)
                down = "" if stop is None else f" and had been down since {seconds(stop.time_us)}"
                yield Remark(
                    CONTEXT, f"that offset was the log end of {past.names(member)}, which was outside the ISR{down}"
                )


def _never_leads(past: Past, write: Event, partition: str, leader: int) -> Iterator[Remark]:
    """Remark if a running broker does not take the leadership that a write gives it."""
    until_us = write.time_us + _PATIENCE_US
    soon = [
        one
        for one in past.all("leader-start", "node-stopped", "node-paused", node=leader)
        if write.time_us - _PATIENCE_US < one.time_us < until_us and one.key in (None, partition)
    ]
    if soon or past.stopped(leader, write.index) or past.events[-1].time_us < until_us:
        return
    sent = {
        one.value["request"]: None
        for one in past.all("control-request", node=write.node)
        if one.value["to"] == leader and write.time_us <= one.time_us < until_us
    }
    told = f"; in that time the controller sent it {joined(sent) if sent else 'no request'}"
    yield Remark(
        UNUSUAL + 1,
        f"{past.names(leader)} did not become the leader of {partition} in the next "
        f"{rounded_duration(_PATIENCE_US)}{told if past.all('control-request') else ''}",
    )


def metadata_write(past: Past, event: Event, partitions: Collection[str]) -> Iterator[Remark]:
    """Remark on the replicas that a write makes or leaves eligible in these partitions."""
    records = records_of(event)
    registered = [record["broker_id"] for kind, record in records if kind == "RegisterBrokerRecord"]
    for partition in partitions:
        before = after = past.metadata(partition, event.index)[1]
        is_whole = False
        for kind, record in records:
            if record_partition(record) == partition:
                after, is_whole = changed_partition(after, kind, record), is_whole or kind == "PartitionRecord"
        isr, elr = after.get("isr", ()), after.get("eligible_leader_replicas", ())
        if after.get("topic_id") == before.get("topic_id"):
            new = [
                member
                for member in isr
                if is_whole
                or member not in before.get("isr", ())
                or member == after.get("leader") != before.get("leader")
            ]
            yield from _unfit(past, event, partition, new)
        if after.get("leader", -1) >= 0 and (after["leader"], after["topic_id"]) != (
            before.get("leader"),
            before.get("topic_id"),
        ):
            yield from _never_leads(past, event, partition, after["leader"])
        for broker in registered:
            stop = past.last(event.index, "node-stopped", node=broker)
            if broker in (*isr, *elr) and stop is not None and stop.value["how"] != "shutdown":
                where = "in the ISR" if broker in isr else "an eligible leader replica"
                yield Remark(
                    CONTRARY - 1,
                    f"{past.names(broker)} had stopped uncleanly {at(stop)} "
                    f"({stop.value['how']}), and stayed {where} of {partition}",
                )
        if before.get("eligible_leader_replicas") and not elr and not isr:
            yield Remark(
                CONTRARY,
                f"this left {partition} with no ISR and no eligible leader replica; "
                f"{list(before['eligible_leader_replicas'])} had been eligible",
            )
