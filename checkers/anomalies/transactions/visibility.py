"""Which writes a read must not miss under monotonic atomic view, read atomic and causal consistency.

All three levels have one axiom (Biswas and Enea, OOPSLA 2019): if a read of key x returns the write of T1, and another
transaction T2 that wrote x is *visible* to that read, then T2 committed before T1. They differ in what is visible:

- monotonic atomic view: what earlier reads of the same transaction observed;
- read atomic: what any read of the transaction observed and, with sessions, the earlier transactions of its process;
- causal consistency: the transitive closure of that.

Transactions are numbers. The `source` of a read is the transaction whose write it returned, or INITIAL. For each
transaction, `seen` has its `reads`, the keys that it has `written`, and the writers that it has `observed`, each with
the index of the first read that shows it. Its *parents* are the transactions that are directly visible to it.

The functions here yield `(T2, read)`. They leave out pairs that follow from others, as in Møldrup and Pavlogiannis,
*AWDIT* (PLDI 2025).
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.transactions.observations import INITIAL
from fencepost.checkers.anomalies.transactions.observed import CommittedRead, Observed
from fencepost.checkers.core.budget import Spend, paced
from fencepost.histories.event import OK

#: A transaction that wrote the key of the read, is visible to it, and is not its source.
type Visible = tuple[int, CommittedRead]

#: Transactions whose visibility is computed together, one bit each. Vector clocks would need an entry for every
#: process, and Jepsen starts a new process after every timeout; without sessions they do not apply at all.
BLOCK = 4096


def directly_visible(seen: Observed, *, atomic: bool, sessions: bool, spend: Spend) -> Iterator[Visible]:
    """Yield (visible writer, read) pairs under read atomic (`atomic`) or monotonic atomic view.

    A writer is paired only with the first read of the key that it is visible to. The source of that read is in turn
    paired with the next read of the key.
    """
    last_writers: dict[Any, dict[Any, int]] = {}
    all_written = seen.written
    for node, reads in enumerate(paced(seen.reads, spend)):
        by_key: dict[Any, list[int]] = {}
        for index, read in enumerate(reads):
            if read.key in by_key:
                if (earlier := reads[by_key[read.key][-1]].source) not in (INITIAL, read.source):
                    yield earlier, read
                by_key[read.key].append(index)
            else:
                by_key[read.key] = [index]
        for writer, first in seen.observed[node].items():
            written = all_written[writer]
            fewer_keys = written if len(written) <= len(by_key) else by_key
            for key in fewer_keys:
                if key in by_key and key in written:
                    indexes = by_key[key]
                    start = 0 if atomic else bisect_right(indexes, first)
                    if start < len(indexes) and reads[indexes[start]].source != writer:
                        yield writer, reads[indexes[start]]
        if atomic and sessions and seen.transactions[node].type == OK:
            own = last_writers.setdefault(seen.transactions[node].process, {})
            for key, indexes in by_key.items():
                if key in own and reads[indexes[0]].source != own[key]:
                    yield own[key], reads[indexes[0]]
            for key in all_written[node]:
                own[key] = node


class _Query(NamedTuple):
    """A query for the visible writers of a read's key, among positions `first` to `last` of the order."""

    read: CommittedRead
    first: int
    last: int


class CausalPast:
    """The transitive closure of `parents`, computed only for the ranges of `order` that reads need.

    order: all transactions, each after its parents.
    place: the position of each transaction in `order`.
    """

    def __init__(
        self, seen: Observed, parents: Sequence[list[int]], order: list[int], place: list[int], spend: Spend
    ) -> None:
        self._seen, self._parents, self._order, self._place, self._spend = seen, parents, order, place, spend
        observed = {parent for some in parents for parent in some}
        self._writers: dict[Any, list[int]] = {}
        for at, node in enumerate(paced(order, spend)):
            if node in observed:
                for key in seen.written[node]:
                    self._writers.setdefault(key, []).append(at)

    def visible(self, floors: Mapping[int, int] | None = None) -> Iterator[Visible]:
        """Yield the (writer, read) pairs whose writer comes after the read's source in the order.

        floors: source -> a position. If given, yield only pairs of these sources, with writers at or after that
        position.
        """
        waiting: dict[int, list[_Query]] = {}
        for query in self._queries(floors):
            waiting.setdefault(query.first // BLOCK, []).append(query)
        open_: list[_Query] = []
        for begin in range(0, len(self._order), BLOCK):
            open_ = [query for query in open_ if query.last >= begin] + waiting.pop(begin // BLOCK, [])
            if open_:
                yield from self._answers(open_, begin)

    def _queries(self, floors: Mapping[int, int] | None) -> Iterator[_Query]:
        for node, reads in enumerate(paced(self._seen.reads, self._spend)):
            for read in reads:
                if floors is None:
                    floor = 0 if read.source == INITIAL else self._place[read.source] + 1
                elif read.source in floors:
                    floor = floors[read.source]
                else:
                    continue
                writers = self._writers.get(read.key, ())
                first, end = bisect_left(writers, floor), bisect_left(writers, self._place[node])
                if first < end:
                    yield _Query(read, writers[first], writers[end - 1])

    def _answers(self, queries: list[_Query], begin: int) -> Iterator[Visible]:
        """Yield the (writer, read) pairs whose writer is in the block from `begin`.

        Ancestors of other such writers are left out.
        """
        place = self._place
        past = self._past(begin, max(place[query.read.reader] for query in queries))
        masks: dict[Any, int] = {}
        known: dict[int, int] = {}  # source -> the transactions that are known to come before it
        for read, first, last in paced(queries, self._spend):
            if read.key not in masks:
                writers = self._writers[read.key]
                within = writers[bisect_left(writers, begin) : bisect_left(writers, begin + BLOCK)]
                masks[read.key] = sum(1 << (at - begin) for at in within)
            low, high = max(first - begin, 0), min(last - begin + 1, BLOCK)
            # The reader's ancestors that wrote the key, within the range of the query.
            bits = past.get(read.reader, 0) & masks[read.key] & ((1 << high) - (1 << low))
            if not bits:
                continue
            before = known.get(read.source) or past.get(read.source, 0)
            while bits := bits & ~before:
                writer = self._order[begin + bits.bit_length() - 1]
                known[read.source] = before = before | past[writer]
                yield writer, read

    def _past(self, begin: int, last: int) -> dict[int, int]:
        """For each transaction up to position `last`, return a bit set of itself and its ancestors in the block."""
        past: dict[int, int] = {}
        self._spend(last - begin)
        for offset, node in enumerate(paced(self._order[begin : last + 1], self._spend)):
            bits = 1 << offset if offset < BLOCK else 0
            for parent in self._parents[node]:
                if parent in past:
                    bits = bits | past[parent] if bits else past[parent]
            if bits:
                past[node] = bits
        return past
