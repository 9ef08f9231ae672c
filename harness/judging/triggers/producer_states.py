"""Finds the trigger of the flaw with which a replica forgets that a transaction has ended."""

from collections.abc import Iterator

from fencepost.checkers.core.observations import NEVER, is_read_committed
from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import History, Sign, finds, name_of, only
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event

_FLAW = "REOPENED-TRANSACTION"
#: Kafka's default of producer.id.expiration.ms.
_EXPIRATION_MS = 86_400_000


@finds(_FLAW)
def _truncations_without_producers(history: History) -> Iterator[Sign]:
    """The history has no producer snapshots, so the proof is a last stable offset at a finished transaction."""
    expiration_us = 1_000 * int(history.header.properties.get("producer.id.expiration.ms", _EXPIRATION_MS))
    for cut in history.all(ev.LogTruncate):
        appends = history.all(ev.LogAppend, node=cut.node, key=cut.key)
        of_producers = [
            append for append in appends if append < cut and append.producer and name_of(append) == name_of(cut)
        ]
        if not of_producers or cut.time_us - of_producers[-1].time_us < expiration_us:
            continue
        first_offsets = _finished_transactions(of_producers)
        for read in history.later(cut.index, ev.ListOffsets, ev.FinalRead, key=cut.key):
            leader = history.last(read.index, ev.LeaderStart, key=cut.key)
            if not (first_offsets and is_read_committed(read) and leader and leader > cut and leader.node == cut.node):
                continue
            if read.type == OK and _stable_offset(read) in first_offsets:
                yield Sign(leader, _FLAW, cut.key, events=only(read))
                yield Sign(leader, _FLAW, name_of(cut), DamageKind.PARTITION, NEVER, rules=())
            elif read.type == FAIL:
                yield Sign(cut, _FLAW, cut.key, events=only(read), is_proof=False)


def _stable_offset(read: Event) -> int | None:
    return read.offset if isinstance(read, ev.ListOffsets) else getattr(read, "stable_offset", None)


def _finished_transactions(appends: list[ev.LogAppend]) -> set[int]:
    """Return the first offset of each transaction whose marker is among these appends."""
    begun: dict[int, int] = {}
    finished: set[int] = set()
    for append in appends:
        assert append.producer is not None
        if append.marker and append.producer[0] in begun:
            finished.add(begun.pop(append.producer[0]))
        elif append.is_of_transaction and not append.marker:
            begun.setdefault(append.producer[0], append.base_offset)
    return finished
