"""The figures that are printed with the verdict, counted from the history.

They show how much a run on real Kafka has tested, as in "written  950 of 1,000 records acknowledged". They do not
affect the verdict. As in Jepsen, each operation has an INVOKE event, and then OK, FAIL or INFO (indeterminate).
"""

from collections import Counter
from collections.abc import Sequence

from fencepost.checkers.core.observations import is_read_committed
from fencepost.checkers.kafka.black_box.refusals import is_denied
from fencepost.histories.event import FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import FinalRead, Produce, Txn

#: The operations that `--rate` counts.
_LOAD = ("produce", "poll", "commit-offsets")


def figures(header: Header, events: Sequence[Event]) -> dict[str, list[str]]:
    """Return lines by label: Kafka's release, the outcomes of the writes, and what slowed the clients down."""
    written = Counter(event.type for event in events if isinstance(event, Produce) for _ in event.records)
    unknown = f"; {written[INFO]:,} indeterminate" if INFO in written else ""
    denied = sorted({event.f for event in events if is_denied(event.error)})
    lines = {
        "release": [f"Kafka {header.release}"] if header.release else [],
        "written": [f"{written[OK]:,} of {count(written[INVOKE], 'record')} acknowledged{unknown}"] if written else [],
    }
    lines |= _transactions(events)
    if header.workload == "tiered":
        reads = {event.key: event for event in events if isinstance(event, FinalRead) and event.type == OK}.values()
        remote = sum(read.remote_records for read in reads)
        total = count(sum(len(read.records) for read in reads), "record")
        lines["tiered"] = [f"the final reads got {remote:,} of {total} from the remote store"]
    if low_rate := _low_rate(header, events):
        lines["rate"] = low_rate
    if denied:
        lines["denied"] = [f"the user lacks the rights for {', '.join(denied)}"]
    return lines


def _transactions(events: Sequence[Event]) -> dict[str, list[str]]:
    """Return the outcomes of the transactions, and how many of their records the final reads have returned."""
    ended = [event for event in events if isinstance(event, Txn) and event.type != INVOKE and event.sends]
    if not ended:
        return {}
    finals = (event for event in events if isinstance(event, FinalRead) and event.type == OK)
    read = {record for final in finals if is_read_committed(final) for _, record in final.records}
    lines = []
    for type_, outcome in ((OK, "committed"), (FAIL, "aborted"), (INFO, "indeterminate")):
        sends = [event.sends for event in ended if event.type == type_]
        # A record has reached the log if its offset was acknowledged, or if it was read.
        records = [record for sent in sends for _, record, offset in sent if offset is not None or record in read]
        if sends:
            lines.append(
                f"{len(sends):,} {outcome}: read_committed returns {len(read.intersection(records)):,} of "
                f"their {count(len(records), 'written record')}"
            )
    return {"txns": lines}


def _low_rate(header: Header, events: Sequence[Event]) -> list[str]:
    """Return a warning if the clients began less than half of the requested operations."""
    load = header.load  # the rate that --rate asked for, and its period
    if not load or not events:
        return []
    begin_us, end_us = load["begin_us"], min(load["end_us"], events[-1].time_us)
    if end_us <= begin_us:
        return []
    begun = [
        event for event in events if event.type == INVOKE and event.f in _LOAD and begin_us <= event.time_us < end_us
    ]
    per_second = len(begun) * 1_000_000 / (end_us - begin_us)
    if 2 * per_second >= load["rate"]:
        return []
    return [
        f"only {per_second:.1f} writes and reads a second, of --rate {load['rate']}: each client waits for its "
        "answer, so faults or a busy machine slow it down; --clients adds more"
    ]
