"""Warns if the values in the history of a lock are ambiguous, so that a broken lock does not pass by mistake.

In `acquire("a")`, some clients mean the owner, and others the lock's name (Knossos, issue 14). If two processes both
acquire "a", that is a legal reentry under the first meaning, and a violation under the second. Such a history gets a
gap, which names the option that decides. A note only informs the user.

A `Call` is one acquire or release, from the time `call` to the time `ret`. Its type is OK, FAIL or INFO (outcome
unknown), as in Jepsen. `extra_invoke` and `extra_ok` have the further fields of its invocation and its completion.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import Any

from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.outcomes import is_success
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import ignoring

#: The field that names the owner beyond doubt.
OWNER = "owner"
#: Results that only say that the call has succeeded.
_CONFIRMATIONS = ("acquired", "granted", "locked", "released", "unlocked")
_IF_NAME = "if the value names the lock, add --field value=key"


def owner_of(call: Call) -> Any:
    """Return the field `owner`, or else the value, or else the process."""
    return next(owner for owner in (_stated_owner(call), call.argument, call.process) if owner is not None)


def add_gaps_of_owners(calls: Sequence[Call], reading: ReadContext) -> None:
    """Add a gap if processes share a reentrant lock only because they give the same value."""
    if any(_value(call) not in (None, owner_of(call)) for call in calls if call.type == OK):
        reading.note(f"values other than the owner are not read; {_IF_NAME}")
        _add_gap_of_unread(calls, reading)
    by_value: defaultdict[Any, list[Call]] = defaultdict(list)
    for call in calls:
        if call.type != FAIL and call.argument is not None and _stated_owner(call) is None:
            by_value[hashable(call.key), hashable(call.argument)].append(call)
    shared = [same for same in by_value.values() if len({call.process for call in same}) > 1]
    for same in shared:
        if (first := _first_intrusion(same)) is not None:
            reading.gap(
                f"line {first.line}: several processes use the lock as the owner "
                f"{literal(first.argument):.40}, so exclusion "
                f"between them was not tested; {_IF_NAME}; if it names the owner, add --field value={OWNER}"
            )
            return
    if shared:
        reading.note(f"values are read as owners, though several processes give the same one; {_IF_NAME}")


def add_gaps_of_values(calls: Sequence[Call], reading: ReadContext) -> None:
    """Say that a mutex does not read values. Add a gap if one value is acquired twice without a release."""
    if all(_value(call) is None for call in calls if call.type == OK):
        return
    reading.note(f"mutex does not read values; {_IF_NAME}; if it names the owner, use --model reentrant-lock")
    values = {hashable(call.argument) for call in calls}
    if None in values:
        _add_gap_of_unread(calls, reading, "use --model reentrant-lock --field value=owner")
    if None in values or len(values) == 1:
        return
    holds: Counter[Any] = Counter()
    for call in _with_shortest_holds(calls):
        lock = hashable(call.key), hashable(call.argument)
        holds[lock] += 1 if call.f == "acquire" else -1
        if holds[lock] > 1:
            reading.gap(
                f"line {call.line}: {literal(call.argument):.40} is acquired again without a release of that value; "
                f"{_IF_NAME}; if it means nothing, add --field value=ignore"
            )
            return


def _add_gap_of_unread(
    calls: Sequence[Call], reading: ReadContext, as_owner: str = f"add --field value={OWNER}"
) -> None:
    """Add a gap if the history would be illegal with the unread values as owners, or as names of locks."""
    held: defaultdict[Any, list[Any]] = defaultdict(list)
    for call in _with_shortest_holds(calls):
        holders = held[hashable(call.key)]
        value = _value(call) if call.type == OK else None
        if value is not None and (is_success(value) or value in _CONFIRMATIONS):
            value = None
        if holders and None not in (value, holders[-1]) and value != holders[-1]:
            reading.gap(
                f"line {call.line}: {call.f} has the value {literal(value):.40} while {literal(holders[-1]):.40} has "
                f"the lock, and these values were not checked; if they name the owner, {as_owner}; {_IF_NAME}; or "
                + ignoring("--field value", "they mean nothing")
            )
            return
        if call.f == "acquire":
            holders.append(value)
        elif holders:
            holders.pop()


def _value(call: Call) -> Any:
    """Return the value of the invocation, or else of the completion, unless that only acknowledges."""
    return call.result if call.argument is None and not isinstance(call.result, bool) else call.argument


def _stated_owner(call: Call) -> Any:
    return call.extra_invoke.get(OWNER, call.extra_ok.get(OWNER))


def _first_intrusion(calls: Sequence[Call]) -> Call | None:
    """Return the first call that would be illegal if each process were an owner of its own."""
    holder, times = None, 0
    for call in _with_shortest_holds(calls):
        is_holder = times > 0 and call.process == holder
        if call.f == "acquire" and (is_holder or times == 0):
            holder, times = call.process, times + 1
        elif call.f == "release" and is_holder:
            times -= 1
        elif call.type != INFO:
            return call
    return None


def _with_shortest_holds(calls: Sequence[Call]) -> list[Call]:
    """Order the calls so that each acquire takes effect as late as it can, and each release as early as it can."""
    acquires = [(call.ret, call) for call in calls if call.f == "acquire" and call.type == OK and call.ret is not None]
    releases = [(call.call, call) for call in calls if call.f == "release" and call.type != FAIL]
    return [call for _, call in sorted(acquires + releases, key=lambda timed: (timed[0], timed[1].line))]
