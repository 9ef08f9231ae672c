"""The known or assumed version order of registers.

A register does not show its earlier values. The only known order is that the initial state precedes every
written version. The user can add assumptions that the database guarantees:

- `wfr-keys`: a transaction's write is later than the version that it read (writes follow reads);
- `sequential-keys`: each process sees the versions of a key in order (sequential consistency per key);
- `linearizable-keys`: the versions of a key follow real time;
- `transaction-order`: writers with a `position` wrote in that order. Equal positions give no order.

The write of an indeterminate transaction follows the versions seen before it began. Its reads prove nothing.
"""

from collections.abc import Iterator, Mapping
from itertools import pairwise, product
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.graph import real_time_order, strong_components
from fencepost.checkers.anomalies.transactions.observations import Observations
from fencepost.checkers.anomalies.transactions.transaction import READ, Transaction, shown
from fencepost.checkers.core.budget import Spend, no_limit, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import OK
from fencepost.histories.text.notation import key_name

#: (key, version, a later version)
type Ordered = tuple[Any, Any, Any]

_BECAUSE = {
    "initial-state": "",
    "wfr-keys": "whose writer had read the former",
    "sequential-keys": "later in process order",
    "linearizable-keys": "later in real time",
    "transaction-order": "later in the transaction order",
}


class KeyAccess(NamedTuple):
    """The externally visible access of a transaction to one key: its first read and its last write.

    reads: whether it read the key before writing it.
    writes: whether it wrote the key.
    """

    reads: bool
    first_read: Any
    writes: bool
    last_written: Any

    @property
    def first(self) -> Any:
        """The first version that the transaction accessed."""
        return self.first_read if self.reads else self.last_written

    @property
    def last(self) -> Any:
        """The last version that the transaction accessed."""
        return self.last_written if self.writes else self.first_read


def key_accesses(transaction: Transaction) -> dict[Any, KeyAccess]:
    """Return the transaction's access to each key."""
    accesses: dict[Any, KeyAccess] = {}
    for f, key, value in transaction.operations:
        earlier = accesses.get(key)
        if f != READ:
            accesses[key] = KeyAccess(
                earlier is not None and earlier.reads, earlier and earlier.first_read, True, value
            )
        elif earlier is None:
            accesses[key] = KeyAccess(True, value, False, None)
    return accesses


class VersionOrders:
    """The partial version order of each key.

    later: key -> version -> later version -> the reason, as text.
    cyclic: the anomalies from contradicting assumptions. The assumption that closes a cycle is dropped for that key.
    accesses: for each transaction of `history.possible`, its access to each key.
    """

    def __init__(self, history: Observations, assumptions: Mapping[str, bool], spend: Spend = no_limit) -> None:
        self.history = history
        self._spend = spend
        self.accesses = [key_accesses(transaction) for transaction in paced(history.possible, spend)]
        self.later: dict[Any, dict[Any, dict[Any, str]]] = {}
        self.cyclic: list[Anomaly] = []
        self._sources: dict[Any, list[str]] = {}
        self._assume("initial-state", self._initial_states())
        self._assume("transaction-order", self._order_of_positions())
        if assumptions.get("wfr-keys"):
            self._assume("wfr-keys", self._writes_after_reads())
        if assumptions.get("sequential-keys"):
            self._assume("sequential-keys", self._order_of_processes())
        if assumptions.get("linearizable-keys"):
            self._assume("linearizable-keys", self._order_in_real_time())

    def following_writers(self) -> dict[Any, dict[int, list[int]]]:
        """Return key -> a writer -> the writers of later versions. Writers are indexes into `history.possible`."""
        following = {}
        for key, later in self.later.items():
            writers = self.history.writers.get(key, {})
            following[key] = {
                writers[version]: [writers[version] for version in versions if version in writers]
                for version, versions in later.items()
                if version in writers
            }
        return following

    def _assume(self, source: str, ordered: Iterator[Ordered]) -> None:
        """Add the order from one assumption, key by key, unless it closes a cycle."""
        by_key: dict[Any, list[tuple[Any, Any]]] = {}
        for key, earlier, later in paced(ordered, self._spend):
            if earlier != later:
                by_key.setdefault(key, []).append((earlier, later))
        for key, pairs in paced(by_key.items(), self._spend):
            merged = {version: dict(later) for version, later in self.later.get(key, {}).items()}
            for earlier, later in pairs:
                merged.setdefault(earlier, {}).setdefault(later, _BECAUSE[source])
            cycles = _version_cycles(merged)
            sources = [*self._sources.get(key, []), source]
            self.cyclic += [self._contradiction(key, cycle, sources) for cycle in cycles]
            if not cycles:
                self.later[key] = merged
                self._sources[key] = sources

    def _contradiction(self, key: Any, cycle: list[Any], sources: list[str]) -> Anomaly:
        writers = self.history.writers.get(key, {})
        places = [writers[version] for version in cycle if version in writers]
        numbers = [self.history.possible[place].number for place in places]
        return Anomaly(
            "cyclic-versions",
            f"the versions {', '.join(map(shown, cycle))} of {key_name(key)} form a cycle in the order given by "
            f"{', '.join(sources)}",
            tuple(numbers),
            {"key": plain_value(key), "values": plain_value(tuple(cycle)), "sources": sources},
        )

    def _initial_states(self) -> Iterator[Ordered]:
        for accesses in self.accesses:
            for key, access in accesses.items():
                for there, version in ((access.reads, access.first_read), (access.writes, access.last_written)):
                    if there:
                        yield key, self.history.initial, version

    def _order_of_positions(self) -> Iterator[Ordered]:
        by_key: dict[Any, dict[float, list[Any]]] = {}
        for transaction, accesses in zip(self.history.possible, self.accesses, strict=True):
            if transaction.position is not None and transaction.type == OK:
                for key, access in accesses.items():
                    if access.writes:
                        by_key.setdefault(key, {}).setdefault(transaction.position, []).append(access.last_written)
        for key, versions in by_key.items():
            for earlier, later in pairwise(sorted(versions)):
                yield from product([key], versions[earlier], versions[later])

    def _writes_after_reads(self) -> Iterator[Ordered]:
        for accesses in self.accesses:
            for key, access in accesses.items():
                if access.reads and access.writes:
                    yield key, access.first_read, access.last_written

    def _order_of_processes(self) -> Iterator[Ordered]:
        last: dict[Any, dict[Any, Any]] = {}
        for transaction, accesses in zip(self.history.possible, self.accesses, strict=True):
            versions = last.setdefault(transaction.process, {})
            for key, access in accesses.items():
                if key in versions:
                    yield key, versions[key], access.first
                if transaction.type == OK:
                    versions[key] = access.last

    def _order_in_real_time(self) -> Iterator[Ordered]:
        by_key: dict[Any, dict[int, Transaction]] = {}
        for node, (transaction, accesses) in enumerate(zip(self.history.possible, self.accesses, strict=True)):
            for key in accesses:
                by_key.setdefault(key, {})[node] = transaction
        for key, transactions in by_key.items():
            for before, after in real_time_order(transactions):
                yield key, self.accesses[before][key].last, self.accesses[after][key].first


def _version_cycles(later: dict[Any, dict[Any, str]]) -> list[list[Any]]:
    """Return the groups of versions that form a cycle."""
    number: dict[Any, int] = {}
    for version, following in later.items():
        for successor in (version, *following):
            number.setdefault(successor, len(number))
    versions = list(number)
    edges = {number[version]: [number[successor] for successor in following] for version, following in later.items()}
    return [[versions[place] for place in component] for component in strong_components(edges)]


def cyclic_versions(orders: VersionOrders) -> Iterator[Anomaly]:
    """Yield cyclic-versions: the assumed order puts two versions each before the other."""
    yield from orders.cyclic
