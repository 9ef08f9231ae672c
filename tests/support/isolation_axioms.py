"""Isolation levels by brute force, straight from their axioms, and small random histories to try them on.

A history satisfies a level if, for some outcome of its indeterminate transactions, some order of commits satisfies the
level's axioms. Sources: Cerone, Bernardi and Gotsman (CONCUR 2015), Biswas and Enea (OOPSLA 2019), Adya (1999).
Nothing here uses the checkers.

    python tests/support/isolation_axioms.py HISTORIES

compares that many histories of each kind with the checkers, at every level.
"""

import sys
from collections import Counter
from collections.abc import Iterator
from functools import cached_property
from itertools import combinations, permutations
from random import Random
from typing import Any, NamedTuple

from written.client_history import ClientHistory

from fencepost.histories.pairing import Call


class Axioms(NamedTuple):
    """The axioms of a level.

    sees: what a read must not miss: "dirty" and "committed" nothing, "cursor" what its transaction overwrites,
        "earlier" what earlier reads showed, "snapshot" what any read of the transaction shows, "all" everything before.
    order: "session" or "realtime", if commits follow it; a snapshot then includes it.
    conflicts: a transaction sees the earlier writers of the keys that it writes.
    closure: it also sees what those saw ("transitive"), or everything before them ("prefix").
    """

    sees: str
    order: str = ""
    conflicts: bool = False
    closure: str = ""


_SNAPSHOT_ISOLATION = Axioms("snapshot", conflicts=True, closure="prefix")
_PARALLEL = Axioms("snapshot", conflicts=True, closure="transitive")
LEVELS = {
    "read-uncommitted": Axioms("dirty"),
    "read-committed": Axioms("committed"),
    "cursor-stability": Axioms("cursor"),
    "monotonic-atomic-view": Axioms("earlier"),
    "monotonic-view": Axioms("earlier", conflicts=True, closure="transitive"),
    "read-atomic": Axioms("snapshot"),
    "causal-cerone": Axioms("snapshot", closure="transitive"),
    "update-atomic": Axioms("snapshot", conflicts=True),
    "prefix": Axioms("snapshot", closure="prefix"),
    "parallel-snapshot-isolation": _PARALLEL,
    "consistent-view": _PARALLEL,
    "snapshot-isolation": _SNAPSHOT_ISOLATION,
    "repeatable-read": Axioms("all"),
    "view-serializable": Axioms("all"),
    "serializable": Axioms("all"),
    # These three are stricter than their levels, which is enough to test that the checks are sound.
    "monotonic-snapshot-read": _SNAPSHOT_ISOLATION,
    "forward-consistent-view": _SNAPSHOT_ISOLATION,
    "update-serializable": Axioms("all"),
}
for _name in ("read-uncommitted", "read-committed", "prefix", "snapshot-isolation"):
    LEVELS[f"strong-{_name}"] = LEVELS[_name]._replace(order="realtime")
for _name in (
    "read-uncommitted",
    "read-committed",
    "monotonic-atomic-view",
    "read-atomic",
    "causal-cerone",
    "snapshot-isolation",
    "serializable",
    "prefix",
):
    LEVELS[f"strong-session-{_name.removesuffix('-cerone')}"] = LEVELS[_name]._replace(order="session")
LEVELS["strict-serializable"] = Axioms("all", "realtime")


def _writes(call: Call, key: Any, until: int | None = None) -> list[Any]:
    return [value for f, written, value in call.argument[:until] if f != "r" and written == key]


def _precedes(order: str, one: Call, other: Call) -> bool:
    if one.ret is None or not order:
        return False
    return one.ret < other.call and (order == "realtime" or one.process == other.process)


class _Read(NamedTuple):
    """`shows`: the places of the other transactions whose writes it shows. `own`: it ends with a write of its own."""

    key: Any
    shows: list[int]
    own: bool


class _Execution:
    """The transactions in one order of commits. `reads` is None unless every read is of a committed version."""

    def __init__(self, order: tuple[Call, ...], lists: bool) -> None:
        self.order, self.lists = order, lists
        self.reads: list[list[_Read]] | None = []
        for place, call in enumerate(order):
            steps = enumerate(call.result if call.type == "ok" else ())
            found = [self._resolve(place, step, key, value) for step, (f, key, value) in steps if f == "r"]
            if None in found:
                self.reads = None
                break
            self.reads.append(found)

    def _resolve(self, place: int, step: int, key: Any, value: Any) -> Any:
        writers = [other for other in range(place) if _writes(self.order[other], key)]
        state: Any = [] if self.lists else None
        if value == state:
            return _Read(key, [], False)
        for count, writer in enumerate(writers, 1):
            written = _writes(self.order[writer], key)
            state = state + written if self.lists else written[-1]
            if value == state:
                return _Read(key, writers[:count] if self.lists else [writer], False)
        for own in _writes(self.order[place], key, step):
            state = [*state, own] if self.lists else own
            if value == state:
                return _Read(key, writers if self.lists else [], True)
        return None

    def satisfies(self, axioms: Axioms) -> bool:
        if any(_precedes(axioms.order, later, earlier) for earlier, later in combinations(self.order, 2)):
            return False
        if not self._reads_own_writes:
            return False
        if axioms.sees == "dirty":
            return not self.lists or self._reads_are_prefixes()
        if self.reads is None:
            return False
        visible: list[set[int]] = []
        for place, reads in enumerate(self.reads):
            visible.append(self._snapshot(axioms, place, visible))
            for number, read in enumerate(reads):
                if axioms.sees == "earlier":
                    must = self._closed(axioms, {one for earlier in reads[:number] for one in earlier.shows}, visible)
                elif axioms.sees == "cursor":
                    must = set(range(place)) if _writes(self.order[place], read.key) else set()
                else:
                    must = set() if axioms.sees == "committed" else visible[place]
                newest = max(read.shows, default=-1)
                if not read.own and any(other > newest and _writes(self.order[other], read.key) for other in must):
                    return False
        return True

    @cached_property
    def _reads_own_writes(self) -> bool:
        return all(map(self._is_internally_consistent, self.order))

    def _snapshot(self, axioms: Axioms, place: int, visible: list[set[int]]) -> set[int]:
        """Return the smallest set that the axioms make visible to a transaction."""
        assert self.reads is not None
        call = self.order[place]
        direct = {writer for read in self.reads[place] for writer in read.shows}
        for other, earlier in enumerate(self.order[:place]):
            conflict = axioms.conflicts and any(f != "r" and _writes(earlier, key) for f, key, _ in call.argument)
            if conflict or axioms.sees == "all" or _precedes(axioms.order, earlier, call):
                direct.add(other)
        return self._closed(axioms, direct, visible)

    @staticmethod
    def _closed(axioms: Axioms, direct: set[int], visible: list[set[int]]) -> set[int]:
        if axioms.closure == "prefix":
            return set(range(max(direct, default=-1) + 1))
        return direct.union(*[visible[other] for other in direct]) if axioms.closure else direct

    def _is_internally_consistent(self, call: Call) -> bool:
        operations = call.result if call.type == "ok" else []
        for step, (f, key, value) in enumerate(operations):
            own = _writes(call, key, step)
            if f == "r" and own and (value[-len(own) :] != own if self.lists else value != own[-1]):
                return False
        return True

    def _reads_are_prefixes(self) -> bool:
        return all(
            [element for call in self.order for element in _writes(call, key)][: len(value)] == value
            for reader in self.order
            if reader.type == "ok"
            for f, key, value in reader.result
            if f == "r"
        )


def satisfied(calls: list[Call], *, lists: bool) -> set[str]:
    """The levels that the history satisfies."""
    committed = [call for call in calls if call.type == "ok"]
    doubtful = [call for call in calls if call.type == "info"]
    open_ = set(LEVELS.values())
    for count in range(len(doubtful) + 1):
        for chosen in combinations(doubtful, count):
            for order in permutations([*committed, *chosen]):
                execution = _Execution(order, lists)
                open_ -= {
                    axioms
                    for axioms in open_
                    if (execution.reads is not None or axioms.sees == "dirty") and execution.satisfies(axioms)
                }
    return {level for level, axioms in LEVELS.items() if axioms not in open_}


def random_history(seed: int, *, lists: bool) -> list[Call]:
    """A few transactions that commit in some order and see some of the earlier ones; a few reads are wrong."""
    random = Random(seed)
    relayed = random.random() < 0.6
    plans = _plans(random, "append" if lists else "w", random.randint(4 if relayed else 3, 5), relayed)
    sees, errs = (0.65, 0) if relayed else (random.choice([0.4, 0.6, 0.9]), random.choice([0, 0.1, 0.3, 0.5]))
    types = random.choices(["ok", "info", "fail"], [12, 2, 1], k=len(plans))
    effective: list[list[list[Any]]] = []
    finished = []
    for plan, type_ in zip(plans, types, strict=True):
        visible = [random.random() < sees for _ in effective]
        result = []
        for step, (f, key, value) in enumerate(plan):
            if f == "r":
                wrong = random.random() < errs
                sources = random.sample(plans, len(plans)) if wrong and random.random() < 0.3 else effective
                mask = [random.random() < 0.5 for _ in sources] if wrong else visible
                value = _value(key, sources, mask, plan[: 0 if wrong else step], lists)
            result.append([f, key, value])
        if type_ == "ok" or (type_ == "info" and random.random() < 0.7):
            effective.append(plan)
        finished.append((type_, plan, result if type_ == "ok" else plan))
    if not relayed and random.random() < 0.4:
        random.shuffle(finished)
    return _scheduled(random, finished)


def _plans(random: Random, write: str, count: int, relayed: bool) -> list[list[list[Any]]]:
    """The micro-operations of each transaction.

    relayed: the first transactions write, the next ones read one key and write another, and the last ones read all.
        That is the shape in which the levels above read atomic differ.
    """
    keys, values = "xyz"[: random.randint(2, 3)], iter(range(1, 1_000))
    plans = []
    for place in range(count):
        if not relayed:
            reading = random.choice([0, 0.5, 0.5, 1])
            steps = [(random.random() < reading, random.choice(keys)) for _ in range(random.randint(1, 3))]
        else:
            shape = (
                "w"
                if place == 0
                else "rrr"
                if place == count - 1
                else random.choice(["rw", "rw", "rw", "w", "ww", "rrr" if place > 1 else "w"])
            )
            steps = [(f == "r", key) for f, key in zip(shape, random.sample(keys, len(keys)), strict=False)]
        plans.append([["r", key, None] if reads else [write, key, next(values)] for reads, key in steps])
    return plans


def _value(key: str, sources: list[Any], mask: list[bool], own: list[Any], lists: bool) -> Any:
    def written(plan: list[Any]) -> list[Any]:
        return [value for f, other, value in plan if f != "r" and other == key]

    last = max((at for at, plan in enumerate(sources) if (mask[at] or written(own)) and written(plan)), default=-1)
    elements = [value for plan in (*sources[: last + 1], own) for value in written(plan)]
    return elements if lists else elements[-1] if elements else None


def _scheduled(random: Random, finished: list[Any]) -> list[Call]:
    """The transactions on a few processes, which are reused after `info` too."""
    history = ClientHistory()
    running: dict[int, Any] = {}
    processes = random.randint(2, 4)
    for type_, plan, result in finished:
        process = random.randrange(processes)
        for other in [other for other in running if other == process or random.random() < 0.3]:
            history.complete(*running.pop(other))
        history.invoke(process, "txn", plan)
        running[process] = type_, process, "txn", result
    for completion in running.values():
        history.complete(*completion)
    return history.calls()


def compared(seeds: range, *, lists: bool, alike: int = sys.maxsize) -> Iterator[tuple[str, bool]]:
    """(level, whether it holds) of each comparison. Fails if a check is unsound, or incomplete without saying so.

    alike: compare only so many of the histories that satisfy the same levels.
    """
    from fencepost.checkers.anomalies.transactions import list_append, rw_register

    met: Counter[frozenset[str]] = Counter()
    for seed in seeds:
        calls = random_history(seed, lists=lists)
        holds = frozenset(satisfied(calls, lists=lists))
        met[holds] += 1
        for level in LEVELS if met[holds] <= alike else ():
            report = (
                list_append.analyse(calls, consistency_models=[level])
                if lists
                else rw_register.analyse(calls, consistency_models=[level], implied_keys=seed % 2 == 0)
            )
            case = f"seed {seed}, {level}: {[(call.process, call.type, call.result) for call in calls]}"
            if report.verdict == "invalid":
                assert level not in holds, f"{case}\n{report.words()}"
                assert not holds.intersection(report.impossible_models), f"{case}\n{report.words()}"
            elif not report.incomplete:
                assert level in holds, case
            else:
                assert report.verdict == "unknown", case
                assert level not in EXACT or not report.evidence.checked, case
                implied = [weak for weak in _COMPLETE if _implies(LEVELS[level], LEVELS[weak], level)]
                assert holds.issuperset(implied), case
            yield level, level in holds


EXACT = [
    level
    for level in LEVELS
    if level.endswith(("prefix", "serializable", "snapshot-isolation")) and not level.startswith(("update", "parallel"))
]
_COMPLETE = ("read-committed", "monotonic-atomic-view", "read-atomic", "causal-cerone", "strong-session-causal")


def _implies(strong: Axioms, weak: Axioms, level: str) -> bool:
    """Whether the axioms of a level include those of a weak level."""
    if level == "monotonic-snapshot-read":
        strong = Axioms("earlier")
    rank = ["dirty", "committed", "cursor", "earlier", "snapshot", "all"].index
    return (
        rank(strong.sees) >= rank(weak.sees)
        and bool(strong.order or not weak.order)
        and bool(strong.closure or strong.sees == "all" or not weak.closure)
    )


if __name__ == "__main__":
    for of_lists in (True, False):
        tally = Counter(compared(range(int(sys.argv[1])), lists=of_lists))
        for name in LEVELS:
            print(
                f"{'lists' if of_lists else 'registers':<10}{name:<40}{tally[name, True]:>7} hold"
                f"{tally[name, False]:>7} do not"
            )
