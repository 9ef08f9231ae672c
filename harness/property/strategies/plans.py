"""Strategies for the clients of a user's own system: `plans` and `interleavings`.

A test gives either to `exercise`, which makes the calls and records a history for the linearizability checker. A plan
is a list of rounds, and the calls of a round run in parallel threads.

An interleaving runs in one thread, so it is reproducible. Each call is a generator that yields wherever another may
run, and has a list of *turns*, one for each yield: 0 continues this call, and n switches to the n-th other call that
can run. Example: [0, 0, 1] switches at the third yield.
"""

from collections.abc import Mapping
from typing import Any

from hypothesis import strategies as st

from fencepost.harness.property.systems.interleaving import Interleaving
from fencepost.harness.property.systems.system import Call
from fencepost.histories.errors import InputError

#: The maximum number of switches away from one call, and of its own turns before each switch.
_CHANGES, _LONGEST = 2, 8


def calls(functions: Mapping[str, st.SearchStrategy[Any]], clients: int = 3) -> st.SearchStrategy[Call]:
    """Generate one call. It shrinks to the first function and to client 0.

    functions: a strategy for the argument of each function, by name.
    Raises InputError if there is no function or no client.
    """
    if not functions or clients < 1:
        raise InputError(f"functions={dict(functions)!r}, clients={clients!r}: there must be at least one of each")
    own = [st.builds(Call, st.integers(0, clients - 1), st.just(f), argument) for f, argument in functions.items()]
    return st.one_of(own)


def plans(
    functions: Mapping[str, st.SearchStrategy[Any]], clients: int = 3, max_calls: int = 12
) -> st.SearchStrategy[list[list[Call]]]:
    """Generate a plan for `exercise`: rounds of concurrent calls, at most one for each client.

    A plan shrinks to a few sequential calls. `calls` documents the arguments.
    """
    step = st.tuples(calls(functions, clients), st.booleans())
    return st.lists(step, max_size=max_calls).map(_rounds)


def interleavings(
    functions: Mapping[str, st.SearchStrategy[Any]], clients: int = 3, max_calls: int = 8
) -> st.SearchStrategy[Interleaving]:
    """Generate calls and the switches between them. An interleaving shrinks to few calls and few switches.

    Most bugs need only a few switches at the right places (Burckhardt et al., ASPLOS 2010), so few are generated.
    `calls` documents the arguments.
    """
    change = st.tuples(st.just(0) | st.integers(0, _LONGEST), st.integers(1, max(1, clients - 1)))
    none: st.SearchStrategy[list[int]] = st.builds(list)
    some = st.lists(change, min_size=1, max_size=_CHANGES).map(_turns)
    return st.lists(st.tuples(calls(functions, clients), none | some), max_size=max_calls).map(_interleaving)


def _rounds(steps: list[tuple[Call, bool]]) -> list[list[Call]]:
    """Group calls into rounds. A call joins the last round if its flag is set and its client is not in that round."""
    rounds: list[list[Call]] = []
    for call, together in steps:
        if together and rounds and all(call.client != other.client for other in rounds[-1]):
            rounds[-1].append(call)
        else:
            rounds.append([call])
    return rounds


def _turns(changes: list[tuple[int, int]]) -> list[int]:
    """Convert pairs of (how often a call continues, which call runs next) into a list for `Interleaving.turns`."""
    return [turn for unchanged, other in changes for turn in (*(0,) * unchanged, other)]


def _interleaving(steps: list[tuple[Call, list[int]]]) -> Interleaving:
    return Interleaving([call for call, _ in steps], [turns for _, turns in steps])
