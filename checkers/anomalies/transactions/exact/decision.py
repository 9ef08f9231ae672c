"""Decides whether committed transactions have an order that an isolation level accepts.

A `Problem` is the transactions with what they read and wrote. The order of the writes to a key is mostly unknown.
`prune` adds the orders that the reads force to a graph of what must come first, and sorts that graph. If it cannot sort
all of it, there is a cycle. Otherwise a SAT solver tries the orders that are still open. A `Proof` holds the cycles
that rule out every order.

A level has a *base* (prefix, snapshot or serial order) and a *variant*: alone, with the order of each session, or with
real time too. `simpler_proofs` reduces a violation to few transactions and the weakest level, so that a person can
follow it.
"""

from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from fencepost.checkers.anomalies.transactions.consistency import NO_ORDER, VARIANTS
from fencepost.checkers.anomalies.transactions.exact.choices import ChoiceSearch
from fencepost.checkers.anomalies.transactions.exact.precedence import Precedence
from fencepost.checkers.anomalies.transactions.exact.problem import Level, Problem
from fencepost.checkers.anomalies.transactions.exact.proof import Proof, proof_of, simple_cycle
from fencepost.checkers.anomalies.transactions.exact.pruning import prune
from fencepost.checkers.anomalies.transactions.exact.solver import SolverMissing
from fencepost.checkers.anomalies.transactions.observations import INITIAL
from fencepost.checkers.core.budget import Spend

#: The work per transaction after which an attempt with a stronger variant is given up.
_ATTEMPT_WORK = 400
#: The size up to which a violation is minimised. That costs a search for each transaction.
_MOST_MINIMISED = 300


class _GivenUp(Exception):
    """An attempt took more work than it is worth."""


def refutation(problem: Problem, level: Level, spend: Spend) -> Proof | None:
    """Return why the problem has no order at the level, or None if it has one.

    Session order and real time leave far fewer choices, and most databases respect them without being asked to. So the
    stronger variants are tried first: their order is an order at this level too.

    Raises SolverMissing, and what `spend` raises.
    """
    guess = _guess(problem)
    for variant in reversed(VARIANTS[VARIANTS.index(level.variant) + 1 :]):
        with suppress(_GivenUp, SolverMissing):
            graph = Precedence(problem, Level(level.base, variant), _limited(spend, _ATTEMPT_WORK * len(guess)))
            events = prune(graph, guess)
            if len(events) == len(graph.after) and not ChoiceSearch(graph, events).run():
                return None
    return _search(problem, level, guess, spend)


def _search(problem: Problem, level: Level, guess: list[float], spend: Spend) -> Proof | None:
    graph = Precedence(problem, level, spend)
    events = prune(graph, guess)
    cycles = ChoiceSearch(graph, events).run() if len(events) == len(graph.after) else [simple_cycle(graph, events)]
    return proof_of(graph, cycles) if cycles else None


def _limited(spend: Spend, work: int) -> Spend:
    def limited(done: int) -> None:
        nonlocal work
        spend(done)
        work -= done
        if work < 0:
            raise _GivenUp

    return limited


def _guess(problem: Problem) -> list[float]:
    """Guess the order in which the transactions committed, as a sort key for each.

    There are two candidates: the time of completion, and how far through its session a transaction is. The one is
    chosen under which fewer reads come before the writes that they saw.
    """
    transactions = problem.transactions
    by_time: list[float] = [
        transaction.call if transaction.ret is None else transaction.ret for transaction in transactions
    ]
    lengths, done = Counter(transaction.process for transaction in transactions), Counter[Any]()
    by_session = []
    for session_entry in transactions:
        done[session_entry.process] += 1
        by_session.append(done[session_entry.process] / (lengths[session_entry.process] + 1))

    def reads_from_the_future(guess: list[float]) -> int:
        return sum(
            guess[source] >= guess[node]
            for node, sources in enumerate(problem.sources)
            for source in sources.values()
            if source != INITIAL
        )

    return min(by_time, by_session, key=reads_from_the_future)


def simpler_proofs(proof: Proof, spend: Spend) -> Iterator[Proof]:
    """Yield ever simpler proofs: without the transactions that are not needed, then at the weakest level that fails."""

    def attempt(members: list[int], level: Level) -> Proof | None:
        problem = proof.graph.problem.restricted(members, spend)
        with suppress(SolverMissing):
            return _search(problem, level, _guess(problem), spend)
        return None

    level = proof.graph.level
    if len(proof.members()) > _MOST_MINIMISED:
        return
    needed: set[int] = set()  # numbers in the history, because each smaller problem has its own indexes
    while spare := [node for node in proof.members() if proof.graph.problem.transactions[node].number not in needed]:
        smaller = attempt([node for node in proof.members() if node != spare[-1]], level)
        if smaller is None:
            needed.add(proof.graph.problem.transactions[spare[-1]].number)
        else:
            yield (proof := smaller)
    for variant in VARIANTS[: VARIANTS.index(level.variant) + 1]:
        for base in NO_ORDER[: NO_ORDER.index(level.base) + 1]:
            if weakest := attempt(proof.members(), Level(base, variant)):
                yield weakest
                return
