"""Remarks about transactions: how a partition's record or marker compares with the coordinator's state."""

from collections.abc import Iterator

from fencepost.harness.analysis.facts.past import CONTEXT, CONTRARY, UNUSUAL, Past, Remark, at, epoch_of
from fencepost.histories.durations import rounded_duration, seconds
from fencepost.histories.event import OK, Event

#: A record is normally committed, and a decided transaction complete, well within these times.
_COMMIT_US, _COMPLETION_US = 200_000, 1_000_000


def producer_of(event: Event) -> int | None:
    """Return the producer id of a leader's transactional batch or marker."""
    value = event.value
    is_transactional = event.f == "log-append" and (value.get("transactional") or value.get("marker"))
    return value["producer"][0] if is_transactional and value.get("role") == "leader" else None


def _state(past: Past, producer: int, before: int) -> Event | None:
    return next(
        (one for one in past.earlier(before, "txn-state-written") if epoch_of(one, "producer_id") == producer), None
    )


def _appends(past: Past, partition: str | None, producer: int, before: int) -> Iterator[Event]:
    return (one for one in past.earlier(before, "log-append", key=partition) if producer_of(one) == producer)


def append(past: Past, event: Event) -> Iterator[Remark]:
    producer = producer_of(event)
    if producer is None:
        return
    _, epoch, sequence = event.value["producer"]
    last, state = next(_appends(past, event.key, producer, event.index), None), _state(past, producer, event.index)
    if last is not None and last.value["producer"][1] > epoch:
        yield Remark(
            CONTRARY,
            f"its log already had epoch {last.value['producer'][1]} of that producer, at offset "
            f"{last.value['base_offset']}",
            last,
        )
    if event.value.get("marker"):
        yield from _marker(past, event, state, last)
        return
    if sequence > 0 and (last is None or last.value["producer"][1] < epoch):
        yield Remark(
            CONTRARY, f"this was the producer's first batch of epoch {epoch} here, but had sequence {sequence}"
        )
    if state is not None and (state.value["state"] != "Ongoing" or event.key not in state.value["partitions"]):
        yield Remark(
            CONTRARY - 1,
            f"the coordinator's state of {state.key} was {state.value['state']} in epoch "
            f"{epoch_of(state, 'producer_epoch')}, with no open transaction on this partition",
            state,
        )


def _marker(past: Past, event: Event, state: Event | None, last: Event | None) -> Iterator[Remark]:
    if state is None:
        return
    if state.value["state"].upper() != f"PREPARE{event.value['marker'][0]}":
        is_open = last is not None and not last.value.get("marker")
        ended = f"; the marker ended the records that were appended {at(last)}" if last and is_open else ""
        yield Remark(
            CONTRARY if is_open else CONTEXT,
            f"the coordinator's state of {state.key} was {state.value['state']}{ended}",
            state,
        )
    elif past.logs(state.value["partition"]).committed(event.index).end <= state.value["record_offset"]:
        yield Remark(CONTRARY, f"the coordinator's decision was not yet committed in {state.value['partition']}", state)


def state_written(past: Past, event: Event) -> Iterator[Remark]:
    value, epoch = event.value, epoch_of(event, "producer_epoch")
    before = past.last(event.index, "txn-state-written", key=event.key)
    if before is not None:
        is_same = epoch_of(before, "producer_id") == epoch_of(event, "producer_id")
        if value["why"] in ("fence", "timeout") and is_same and epoch <= epoch_of(before, "producer_epoch"):
            yield Remark(CONTRARY, f"it did not raise the producer's epoch, which stayed {epoch}")
        elif is_same and epoch > epoch_of(before, "producer_epoch") + 1:
            yield Remark(UNUSUAL + 1, f"the last epoch that was written was {epoch_of(before, 'producer_epoch')}")
        if before.value["state"] == value["state"] == "PrepareAbort" and epoch > epoch_of(before, "producer_epoch"):
            yield Remark(CONTRARY, f"it had written PrepareAbort {at(before)}, and now raised the epoch once more")
        if before.value["state"].startswith("Prepare") and value["state"][-5:] != before.value["state"][-5:]:
            yield Remark(
                CONTRARY - 1, f"{past.names(before.node or 0)} had written {before.value['state']} {at(before)}", before
            )
    commit = next(
        (
            one
            for one in past.all("high-watermark", key=value["partition"])
            if one.time_us >= event.time_us and one.value["high_watermark"] > value["record_offset"]
        ),
        None,
    )
    if (commit or past.events[-1]).time_us - event.time_us > _COMMIT_US:
        until = "never committed" if commit is None else f"not committed until {seconds(commit.time_us)}"
        yield Remark(UNUSUAL + 1, f"its append to {value['partition']} was {until}")
    elif value["state"].startswith("Prepare"):
        later = next((one for one in past.all("txn-state-written", key=event.key) if one.index > event.index), None)
        if (later or past.events[-1]).time_us - event.time_us > _COMPLETION_US:
            until = "to the end of the run" if later is None else f"until {seconds(later.time_us)}"
            yield Remark(UNUSUAL, f"the transaction stayed in {value['state']} {until}")


def loaded(past: Past, event: Event) -> Iterator[Remark]:
    """Remark on the decided transactions that a new coordinator takes over and does not complete."""
    states = [one for one in past.all("txn-state-written") if one.value["partition"] == event.key]
    for key, last in {one.key: one for one in states if one.index < event.index}.items():
        later = next((one for one in states if one.key == key and one.index > event.index), None)
        is_loaded = last.value["state"].startswith("Prepare") and last.value["record_offset"] < event.value["loaded_to"]
        if is_loaded and (later or past.events[-1]).time_us - event.time_us > _COMPLETION_US:
            until = "again" if later is None else f"until {seconds(later.time_us)}"
            yield Remark(
                UNUSUAL + 1,
                f"it took over the transaction of {key} in {last.value['state']}, and that "
                f"state did not change {until}",
            )


def producers_expired(past: Past, event: Event) -> Iterator[Remark]:
    for producer in event.value["producer_ids"]:
        last = next(_appends(past, event.key, producer, event.index), None)
        if last is not None:
            yield Remark(
                UNUSUAL,
                f"the last {'marker' if last.value.get('marker') else 'batch'} of producer "
                f"{producer} was {rounded_duration(event.time_us - last.time_us)} old",
                last,
            )


def completion(past: Past, event: Event) -> Iterator[Remark]:
    unsent = [record for _, record, offset in event.value.get("sends", ()) if offset is None]
    if event.type == OK and unsent:
        yield Remark(CONTRARY, f"its send of {unsent[0]} had not succeeded, and it committed all the same")
