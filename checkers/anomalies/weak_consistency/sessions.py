"""Session guarantees and sequential consistency, checked for each key on its own.

The guarantees are those of Terry et al., "Session guarantees for weakly consistent replicated data" (PDIS 1994), with a
process as a session. Sequential consistency is Lamport's (1979). `MODELS` defines each with an example.

Each model requires some values to come before others. It is violated exactly if these constraints and the known order
form a cycle. Versions and compare-and-sets give the known order.

For monotonic reads and read your writes, the times of writes also give an order: a write that returned before another
was invoked comes first. That holds if reads may lag but writes go through one leader. `write_times=no` drops the
assumption, for stores in which the later write may lose.

Monotonic writes and writes follow reads are about what readers see. For these two, consecutive reads of a session count
as known order, and a cycle of reads alone is not a violation.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from itertools import pairwise
from typing import Any

from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport, report
from fencepost.checkers.anomalies.weak_consistency.orders import OrderConstraints, OrderStep, Reason
from fencepost.checkers.anomalies.weak_consistency.registers import (
    FUNCTIONS,
    READ,
    WRITE,
    Access,
    Register,
    read_gaps,
    registers,
)
from fencepost.checkers.core.budget import Budget, Exhausted, Spend, Unlimited, paced
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import literal

#: Yields pairs of accesses of one session. The first value must not come after the second.
type Constraints = Callable[[Sequence[Access]], Iterator[tuple[Access, Access]]]

#: Value -> (the first value of its chain, its position in the chain). See `_chains`.
type _Chains = dict[Hashable, tuple[Hashable, int]]

SEQUENTIAL, UNWRITTEN = "sequential", "unwritten-read"

_UNWRITTEN_DEFINITION = "A read returned a value that was never written."

#: For each model, why a history has no evidence.
_UNTESTED = {
    SEQUENTIAL: "no read or compare-and-set returned a value",
    "monotonic-reads": "no process read a key twice",
    "read-your-writes": "no process read a key after it wrote it",
    "monotonic-writes": "no key was both written twice by one process and read twice by one process",
    "writes-follow-reads": "no key was both written after a read by one process and read twice by one process",
}


def _reads_then_reads(session: Sequence[Access]) -> Iterator[tuple[Access, Access]]:
    return pairwise([access for access in session if access.kind == READ])


def _writes_then_writes(session: Sequence[Access]) -> Iterator[tuple[Access, Access]]:
    return pairwise([access for access in session if access.kind == WRITE])


def _writes_then_reads(session: Sequence[Access]) -> Iterator[tuple[Access, Access]]:
    return _last_then(session, WRITE, READ)


def _reads_then_writes(session: Sequence[Access]) -> Iterator[tuple[Access, Access]]:
    return _last_then(session, READ, WRITE)


def _last_then(session: Sequence[Access], first: str, then: str) -> Iterator[tuple[Access, Access]]:
    """Pair each access of the kind `then` with the last access of the kind `first` before it."""
    last: Access | None = None
    for access in session:
        if access.kind == then and last is not None:
            yield last, access
        if access.kind == first:
            last = access


def _checker_with_write_times(name: str, constraints: Constraints) -> Callable[..., AnomalyReport]:
    with_times, without = _checker(name, constraints, write_times=True), _checker(name, constraints)

    def analyse(
        calls: Iterable[Call],
        initial: Any = None,
        write_times: bool = True,
        budget: Budget | None = None,
        negative_answers: str | None = None,
    ) -> AnomalyReport:
        return (with_times if write_times else without)(calls, initial, budget, negative_answers)

    return analyse


def _checker(
    name: str, constraints: Constraints, observed: Constraints | None = None, write_times: bool = False
) -> Callable[..., AnomalyReport]:
    """Build the function that checks one model: for each key, it orders the values and looks for a cycle.

    constraints: yields the pairs of a session's accesses whose order the model requires.
    observed: yields further pairs whose order counts as known. A cycle of known order alone is no violation.
    write_times: a write that returned before another began comes first.
    """

    def analyse(
        calls: Iterable[Call], initial: Any = None, budget: Budget | None = None, negative_answers: str | None = None
    ) -> AnomalyReport:
        anomalies: list[Anomaly] = []
        evidence = Evidence()
        spend = (budget or Unlimited()).spend
        checked = 0
        try:
            known = FUNCTIONS.read(paced(calls, spend), evidence, initial, negative_answers)
            for register in registers(known, initial, spend, evidence):
                if register.undecidable:
                    evidence.gap(
                        f"{_where(register)}undecided: {register.undecidable}, so a read of it does not "
                        "show which write it saw"
                    )
                    continue
                chains = _chains(register) if name == SEQUENTIAL else {}
                for anomaly in paced(_anomalies(register, chains), spend):
                    anomalies.append(anomaly)
                for cycle in _order(register, chains, spend).cycles():
                    anomalies.append(_cycle_anomaly(name, register, cycle))
                _count(name, register, constraints, observed, evidence)
                checked += 1
            evidence.gap(*read_gaps(known, initial, may_lag=not anomalies))
            if not (anomalies or evidence.checked or evidence.gaps):
                evidence.gap(f"nothing was tested: {_UNTESTED[name]}")
        except Exhausted as exhausted:
            evidence.gap(f"the check did not finish within {exhausted}: {checked} keys were checked")
        return report(anomalies, evidence=evidence)

    def _anomalies(register: Register, chains: _Chains) -> Iterator[Anomaly]:
        for access in register.unwritten:
            yield _unwritten(register, access)
        if name == SEQUENTIAL:
            yield from _compare_and_sets(register)
            yield from _inside_sessions(register, chains)

    def _order(register: Register, chains: _Chains, spend: Spend) -> OrderConstraints:
        order = _required_order(register, constraints, observed, chains, spend)
        if write_times:
            _add_write_times(order, register)
        return order

    return analyse


def _count(
    name: str, register: Register, constraints: Constraints, observed: Constraints | None, evidence: Evidence
) -> None:
    """Count the model's constraints as evidence, if the history shows the order of the values involved."""
    sessions = register.sessions.values()
    if register.unversioned:
        evidence.gap(
            f"{_where(register)}operations without a version were not checked, first that of line "
            f"{register.unversioned[0].line}: give every successful operation a version, or none"
        )
    reads = sum(access.kind == READ for session in sessions for access in session)
    if name == SEQUENTIAL:
        evidence.check("reads", reads)
        is_observed = reads > 0
    else:
        is_observed = observed is None or any(True for session in sessions for _ in observed(session))
    pairs = sum(1 for session in sessions for _ in constraints(session))
    if pairs and (is_observed or register.versioned or register.replaced):
        evidence.check("ordered pairs of operations", pairs)
    elif name != SEQUENTIAL or not reads:
        evidence.leave_out("keys that cannot contradict the model")


def _required_order(
    register: Register, constraints: Constraints, observed: Constraints | None, chains: _Chains, spend: Spend
) -> OrderConstraints:
    """Build the ordering constraints between a register's values.

    Values that compare-and-sets have linked into a chain must stay adjacent. So each chain is a single node, named by
    its first value.
    """

    def node(value: Hashable) -> Hashable:
        return chains[value][0] if value in chains else value

    order = OrderConstraints(spend)
    for session in register.sessions.values():
        for found, decisive in ((constraints, True), (observed, False)):
            if found is None:
                continue
            for first, then in paced(found(session), spend):
                order.add(
                    node(first.value),
                    node(then.value),
                    Reason(_one_after_another(register, first, then), (first.call, then.call), decisive),
                )
    for before, after, because in paced(_known(register), spend):
        order.add(node(before), node(after), because)
    return order


def _known(register: Register) -> Iterator[tuple[Hashable, Hashable, Reason]]:
    """Yield the order of values that holds under every model."""
    if register.versioned:
        for before, after in pairwise(register.values):
            yield before, after, Reason("", (), decisive=False)
        return
    for value in register.values:
        yield (
            register.first,
            value,
            Reason(f"{register.words(register.first)} came before {register.words(value)}", (), decisive=False),
        )
    for before, after, call in register.replaced:
        yield (
            before,
            after,
            Reason(
                f"process {call.process} replaced {register.words(before)} with {register.words(after)}",
                (call,),
                decisive=False,
            ),
        )


def _add_write_times(order: OrderConstraints, register: Register) -> None:
    """Order each write after those that returned before it was invoked. Transitive constraints are left out."""
    if register.versioned:
        return
    begins = sorted(register.writers.items(), key=lambda written: written[1].call)
    returned: list[tuple[int, Hashable, Call]] = sorted(
        ((call.ret, value, call) for value, call in begins if call.ret is not None), key=lambda entry: entry[0]
    )
    # The writes that have returned, except those that another of them follows.
    latest: list[tuple[Hashable, Call]] = []
    place = 0
    for value, call in paced(begins, order.spend):
        while place < len(returned) and returned[place][0] < call.call:
            _, earlier, writer = returned[place]
            latest = [(seen, by) for seen, by in latest if by.ret is not None and by.ret >= writer.call]
            latest.append((earlier, writer))
            place += 1
        for earlier, writer in latest:
            order.add(
                earlier,
                value,
                Reason(
                    f"process {writer.process} had written {register.words(earlier)} before process {call.process} "
                    f"began to write {register.words(value)}",
                    (writer, call),
                    decisive=False,
                ),
            )


# --- sequential consistency only --------------------------------------------------------------------------------------


def _chains(register: Register) -> _Chains:
    """Find the chains of values in which a compare-and-set replaced each value with the next."""
    if register.versioned:
        return {}
    following = {before: after for before, after, _ in register.replaced}
    tied = dict.fromkeys(following.values())
    chains: _Chains = {}
    for start in following:
        if start in tied:
            continue
        value: Hashable = start
        chains[value] = (start, 0)
        while value in following and following[value] not in chains:
            before, value = value, following[value]
            chains[value] = (start, chains[before][1] + 1)
    return chains


def _compare_and_sets(register: Register) -> Iterator[Anomaly]:
    """Find compare-and-sets that replaced the same value, or that expected each other's values in a cycle."""
    replaced: dict[Hashable, Call] = {}
    following: dict[Hashable, Hashable] = {}
    for before, after, call in register.replaced:
        other = replaced.setdefault(before, call)
        if other is not call:
            yield _violation(
                SEQUENTIAL,
                register,
                f"processes {other.process} and {call.process} both replaced "
                f"{register.words(before)}, which was written once",
                [other, call],
            )
        following[before] = after
    seen: dict[Hashable, Hashable] = {}
    for start in following:
        value = start
        while value in following and value not in seen:
            seen[value] = start
            value = following[value]
        if seen.get(value) == start and value in following:
            cycle = [value]
            while following[cycle[-1]] != value:
                cycle.append(following[cycle[-1]])
            yield _violation(
                SEQUENTIAL,
                register,
                "compare-and-sets replaced "
                + ", ".join(map(register.words, cycle))
                + " with each other in a cycle, so none can be first",
                [replaced[version] for version in cycle],
            )


def _inside_sessions(register: Register, chains: _Chains) -> Iterator[Anomaly]:
    """Find a value that a session read before it wrote it, or values of a chain seen in the wrong order."""
    for session in register.sessions.values():
        read: dict[Hashable, Access] = {}
        for access in session:
            if access.kind == READ:
                read.setdefault(access.value, access)
            elif access.value in read:
                before = read[access.value]
                yield _violation(
                    SEQUENTIAL,
                    register,
                    f"{_one_after_another(register, before, access)}, but the write must come first",
                    [before.call, access.call],
                )
        for first, then in pairwise(session):
            (start, place), (other, later) = (chains.get(step.value, (step.value, 0)) for step in (first, then))
            if start == other and later < place:
                yield _violation(
                    SEQUENTIAL,
                    register,
                    f"{_one_after_another(register, first, then)}, but compare-and-"
                    f"sets put {register.words(then.value)} before {register.words(first.value)}",
                    [first.call, then.call],
                )


# --- messages ---------------------------------------------------------------------------------------------------------


def _one_after_another(register: Register, first: Access, then: Access) -> str:
    return (
        f"process {first.process} {first.kind} {register.words(first.value)} and then {then.kind} "
        f"{register.words(then.value)}"
    )


def _cycle_anomaly(name: str, register: Register, cycle: list[OrderStep]) -> Anomaly:
    sentences: list[str] = []
    place = 0
    while place < len(cycle):
        step = cycle[place]
        if step.because.words:
            sentences.append(step.because.words)
        else:
            # Merge consecutive steps between versions into one sentence.
            while place + 1 < len(cycle) and not cycle[place + 1].because.words:
                place += 1
            sentences.append(f"{register.words(step.before)} came before {register.words(cycle[place].after)}")
        place += 1
    calls = [call for step in cycle for call in step.because.calls]
    return _violation(name, register, "; ".join(sentences) + ": these cannot all be in one order", calls)


def _unwritten(register: Register, access: Access) -> Anomaly:
    held = f"{literal(access.call.result)} as " if register.versioned else ""
    return _violation(
        UNWRITTEN,
        register,
        f"process {access.process} read {held}{register.words(access.value)}, which was never written",
        [access.call],
    )


def _violation(kind: str, register: Register, message: str, calls: Sequence[Call]) -> Anomaly:
    indexes = tuple(dict.fromkeys(call.index for call in calls))
    return Anomaly(kind, _where(register) + message, indexes, {"key": plain_value(register.key)}).in_one_line()


def _where(register: Register) -> str:
    return "" if register.key is None else f"key {literal(register.key)}: "


# --- the models -------------------------------------------------------------------------------------------------------

_INITIAL_OPTION = {"initial": "the initial value of every key"}
_WRITE_TIMES = {
    "write_times": "assume that a write that returned before another began comes first (default); use `no` if the "
    "later write may lose"
}


def _model(
    name: str, summary: str, definition: str, analyse: Callable[..., AnomalyReport], options: Mapping[str, str] = {}
) -> AnomalyModel:
    return AnomalyModel(
        summary,
        analyse,
        options={**_INITIAL_OPTION, **options},
        kinds={name: definition, UNWRITTEN: _UNWRITTEN_DEFINITION},
        functions=FUNCTIONS,
    )


#: By the names that `--model` takes.
MODELS: dict[str, AnomalyModel] = {
    SEQUENTIAL: _model(
        SEQUENTIAL,
        "registers that are sequentially consistent, key by key",
        "No order of a key's operations explains the reads and respects each process's order.",
        _checker(SEQUENTIAL, pairwise),
    ),
    "monotonic-reads": _model(
        "monotonic-reads",
        "registers whose reads never go back in time within a process",
        "A process read 1, then 2, then 1 again.",
        _checker_with_write_times("monotonic-reads", _reads_then_reads),
        _WRITE_TIMES,
    ),
    "read-your-writes": _model(
        "read-your-writes",
        "registers in which each process sees its own writes",
        "A process wrote 1, then 2, and then read 1.",
        _checker_with_write_times("read-your-writes", _writes_then_reads),
        _WRITE_TIMES,
    ),
    "monotonic-writes": _model(
        "monotonic-writes",
        "registers in which the writes of a process are seen in order",
        "A process wrote 1, then 2; another read 2, then 1.",
        _checker("monotonic-writes", _writes_then_writes, _reads_then_reads),
    ),
    "writes-follow-reads": _model(
        "writes-follow-reads",
        "registers in which a write is seen after the values that its process had read",
        "A process read 1, then wrote 2; another read 2, then 1.",
        _checker("writes-follow-reads", _reads_then_writes, _reads_then_reads),
    ),
}
