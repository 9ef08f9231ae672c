"""The graph of what must happen before what, for one level.

Its nodes are *events*. A transaction takes its snapshot at its *start*, and its writes become visible at its *commit*.
Under serializability these are one event. The edges are:

- a writer commits before its reader starts;
- with session order or real time, a transaction commits before a later one starts;
- if A wrote a key before B did, A commits before B commits, and every reader of A's version starts before B commits.
  Except under prefix consistency, A even commits before B starts, because concurrent writers conflict.

The level holds if the writes of each key have an order that leaves the graph acyclic (Cerone and Gotsman, PODC 2016).
*Junctions* are further events that keep the graph linear in size: moments of real time, and the end of all reads of a
version that has many readers.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from heapq import heapify, heappop, heappush
from math import inf
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.transactions.consistency import NO_PREFIX_ORDER, NO_SERIAL_ORDER, REALTIME
from fencepost.checkers.anomalies.transactions.exact.problem import Level, Problem
from fencepost.checkers.anomalies.transactions.observations import INITIAL
from fencepost.checkers.core.budget import Spend, paced
from fencepost.histories.event import OK

#: A version with more readers than this gets a junction.
MOST_READERS = 4
#: The `step` of an order that the history or the options give, and of one that the search merely tries.
GIVEN, CHOSEN = 0, -1
#: The reasons for edges that no order of writes causes. `WITHIN` leads to a transaction's own commit, or to a junction.
WITHIN, READ_FROM, SESSION, REAL_TIME = "within", "wr", "process", "realtime"


class WriteOrder(NamedTuple):
    """Transaction `first` (or INITIAL) wrote `key` before `second` did.

    step: GIVEN, CHOSEN, or the step of pruning that inferred it from the edges of earlier steps.
    """

    key: Any
    first: int
    second: int
    step: int


Reason = WriteOrder | str


class Edge(NamedTuple):
    """Event `tail` happens before event `head`."""

    tail: int
    head: int
    reason: Reason


class Precedence:
    """The happens-before graph of the transactions' events. It starts with the edges that need no inference.

    width: the number of events per transaction. Transaction t has those from `width * t`; junctions come last.
    after, before: event -> the events that directly follow (with the reason) or precede it.
    writers: key -> its writers.
    read_ends: key -> writer -> events at which reads of its version end. The next writer commits after these.
    """

    def __init__(self, problem: Problem, level: Level, spend: Spend) -> None:
        self.problem, self.level, self.spend = problem, level, spend
        self.width = 1 if level.base == NO_SERIAL_ORDER else 2
        self.first_junction = self.width * len(problem.transactions)
        self.after: list[dict[int, Reason]] = [{} for _ in range(self.first_junction)]
        self.before: list[list[int]] = [[] for _ in range(self.first_junction)]
        self.writers: dict[Any, list[int]] = {}
        self.read_ends: dict[Any, dict[int, list[int]]] = {}
        self._link_reads()
        self._link_known_orders()
        if level.variant:
            self._link_sessions()
        if level.variant == REALTIME:
            self._link_real_time()

    def start(self, transaction: int) -> int:
        """Return the event at which the transaction reads."""
        return self.width * transaction

    def commit(self, transaction: int) -> int:
        """Return the event at which the transaction's writes become visible."""
        return self.width * transaction + self.width - 1

    def first_write(self, transaction: int) -> int:
        """Return the event before which all earlier writers of the transaction's keys must have committed."""
        return self.commit(transaction) if self.level.base == NO_PREFIX_ORDER else self.start(transaction)

    def link(self, tail: int, head: int, reason: Reason) -> bool:
        """Add an edge. Return False if it was there already."""
        if head in self.after[tail]:
            return False
        self.after[tail][head] = reason
        self.before[head].append(tail)
        return True

    def unlink(self, tail: int, head: int) -> None:
        """Remove an edge."""
        del self.after[tail][head]
        self.before[head].remove(tail)

    def edges_of(self, key: Any, first: int, second: int) -> list[tuple[int, int]]:
        """Return the edges that follow if `first` wrote the key before `second` did."""
        commit = self.commit(second)
        edges = [(end, commit) for end in self.read_ends[key].get(first, ()) if end != commit]
        if first != INITIAL:
            edges.append((self.commit(first), self.first_write(second)))
        return edges

    def _junction(self) -> int:
        self.after.append({})
        self.before.append([])
        return len(self.after) - 1

    def _link_reads(self) -> None:
        for node, written in enumerate(paced(self.problem.written, self.spend)):
            if self.width > 1:
                self.link(self.start(node), self.commit(node), WITHIN)
            for key in written:
                self.writers.setdefault(key, []).append(node)
        self.read_ends = {key: {} for key in self.writers}
        for node, sources in enumerate(paced(self.problem.sources, self.spend)):
            for key, source in sources.items():
                if source != INITIAL:
                    self.link(self.commit(source), self.start(node), READ_FROM)
                if key in self.writers:
                    self.read_ends[key].setdefault(source, []).append(self.start(node))
        for key, versions in paced(self.read_ends.items(), self.spend):
            for source, starts in versions.items():
                if len(starts) > MOST_READERS:
                    versions[source] = self._joined(key, starts)

    def _joined(self, key: Any, starts: list[int]) -> list[int]:
        """Link the readers of one version to a junction, and return the events that its next writer must follow.

        Under serializability a transaction is a single event. A reader that also writes the key is then returned
        separately, because the path through the junction could make it precede itself.
        """
        ends = [self._junction()]
        for start in starts:
            if self.width == 1 and key in self.problem.written[start]:
                ends.append(start)
            else:
                self.link(start, ends[0], WITHIN)
        return ends

    def _link_known_orders(self) -> None:
        for key, writers in paced(self.writers.items(), self.spend):
            pairs = [(first, second) for first, later in self.problem.known.get(key, {}).items() for second in later]
            if INITIAL in self.read_ends[key]:
                pairs += [(INITIAL, writer) for writer in writers]
            for first, second in pairs:
                order = WriteOrder(key, first, second, GIVEN)
                for tail, head in self.edges_of(key, first, second):
                    self.link(tail, head, order)

    def _link_sessions(self) -> None:
        last: dict[Any, int] = {}
        for node, transaction in enumerate(paced(self.problem.transactions, self.spend)):
            if transaction.process in last:
                self.link(self.commit(last[transaction.process]), self.start(node), SESSION)
            if transaction.type == OK:
                last[transaction.process] = node

    def _link_real_time(self) -> None:
        """Link the transactions through a chain of moments. Intervals are closed, so invocations sort first."""
        transactions = list(enumerate(self.problem.transactions))
        moments = [(transaction.call, False, node) for node, transaction in transactions] + [
            (transaction.ret, True, node) for node, transaction in transactions if transaction.ret is not None
        ]
        # Consecutive completions share one junction. Once an invocation follows it (`is_used`), a new one is needed.
        moment, is_used = None, True
        for _, completes, node in paced(sorted(moments), self.spend):
            if completes and is_used:
                earlier, moment, is_used = moment, self._junction(), False
                if earlier is not None:
                    self.link(earlier, moment, WITHIN)
            if moment is not None and completes:
                self.link(self.commit(node), moment, WITHIN)
            elif moment is not None:
                self.link(moment, self.start(node), REAL_TIME)
                is_used = True

    def sorted_events(self, guess: Sequence[float]) -> list[int]:
        """Sort the events by the edges. Events on a cycle, or before one, are missing from the result.

        guess: for each transaction, when it probably committed. An event comes earlier only if an edge requires it.
        """
        lateness = [-time for time in guess for _ in range(self.width)]
        for tails in self.before[self.first_junction :]:
            lateness.append(min([lateness[tail] for tail in tails], default=inf))
        waiting = [len(heads) for heads in self.after]
        ready = [(lateness[event], event) for event, count in enumerate(waiting) if not count]
        heapify(ready)

        def from_last_to_first() -> Iterator[int]:
            while ready:
                event = heappop(ready)[1]
                yield event
                for tail in self.before[event]:
                    waiting[tail] -= 1
                    if not waiting[tail]:
                        heappush(ready, (lateness[tail], tail))

        return list(paced(from_last_to_first(), self.spend))[::-1]

    def cheapest_path(
        self, source: int, targets: Collection[int], cost: Callable[[int, Reason], float]
    ) -> tuple[float, list[Edge]]:
        """Return the cost and the edges of the cheapest non-empty path to a target; (inf, []) if there is none.

        cost: takes the head and the reason of an edge. Edges that cost `inf` are not used.
        """
        arrived: dict[int, int] = {}
        frontier = [(cost(head, reason), head, source) for head, reason in self.after[source].items()]
        heapify(frontier)
        while frontier and frontier[0][0] < inf:
            total, event, tail = heappop(frontier)
            if event in arrived:
                continue
            arrived[event] = tail
            if event in targets:
                return total, self._path_to(event, source, arrived)
            if len(arrived) % 1_000 == 0:
                self.spend(0)
            for head, reason in self.after[event].items():
                if head not in arrived:
                    heappush(frontier, (total + cost(head, reason), head, event))
        return inf, []

    def _path_to(self, event: int, source: int, arrived: dict[int, int]) -> list[Edge]:
        path: list[Edge] = []
        while not path or event != source:
            path.append(Edge(arrived[event], event, self.after[arrived[event]][event]))
            event = arrived[event]
        return path[::-1]
