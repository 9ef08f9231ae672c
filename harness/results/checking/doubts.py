"""Accounts for the values that a check has not used, and checks again with each plausible meaning of a result."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from itertools import product

from fencepost.checkers.linearizability.models.unused_values import unused_words
from fencepost.harness.results.checking.models import SESSION_MODELS
from fencepost.histories.errors import HistoryError
from fencepost.histories.foreign.context import Doubt, Numbering
from fencepost.histories.foreign.names import ResultMeaning, normalize_name
from fencepost.histories.foreign.outcomes import QUERIES
from fencepost.histories.pairing import OK, Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import ignoring

_MEANINGS = {
    "previous": "is the value that was replaced",
    "changed": "says whether the key or the element was there",
    "applied": "says whether the call took effect",
    "offset": "is where the value was written",
    "ignore": "means nothing",
}
#: The anomaly models whose reads take no argument.
_WITH_PLAIN_READS = (*SESSION_MODELS, "set-full", "total-queue", "pn-counter")


def disagreement(
    doubts: Sequence[Doubt], was_violated: bool, is_violated: Callable[[dict[str, ResultMeaning]], bool]
) -> str | None:
    """Return a reason for UNKNOWN if the verdict depends on how an ambiguous result is read; otherwise None.

    The reason names the option with which the user can say what the result means.
    doubts: the functions of the history whose results are ambiguous, each with its other possible meanings.
    was_violated: whether the check found a violation with the meanings that it assumed.
    is_violated: checks the history again, given a mapping from function names to other meanings.
    """
    choices = [
        {doubt: meaning for doubt, meaning in zip(doubts, meanings, strict=True) if meaning}
        for meanings in product(*[(None, *doubt.others) for doubt in doubts])
    ]
    for choice in sorted(choices[1:], key=len):
        # Every other meaning only adds to what is checked, so it cannot remove a violation.
        may_differ = not was_violated or ResultMeaning.APPLIED in choice.values()
        if may_differ and is_violated({doubt.f: meaning for doubt, meaning in choice.items()}) != was_violated:
            return "; ".join(_advice(doubt, meaning, was_violated) for doubt, meaning in choice.items())
    return None


def other_numbering(
    numberings: Sequence[Numbering],
    calls: Sequence[Call],
    was_violated: bool,
    is_violated: Callable[[Sequence[Call]], bool],
) -> str | None:
    """Return a reason for UNKNOWN if the verdict depends on what the numbers of the functions mean; otherwise None."""
    for numbers, assumed, other in numberings:
        names = dict(zip(assumed, other, strict=True))
        with suppress(HistoryError):  # the model has no such function
            if is_violated([_renamed(call, names.get(call.f, call.f)) for call in calls]) != was_violated:
                first, second = (",".join(map("{}={}".format, numbers, own, strict=False)) for own in (assumed, other))
                return (
                    "the verdict depends on what the numbers of the functions mean; "
                    f"add --function {first} or --function {second}"
                )
    return None


def _renamed(call: Call, f: str) -> Call:
    if (f in QUERIES) != (call.f in QUERIES):  # the line's only value has the other role
        return call._replace(f=f, argument=call.result, result=call.argument)
    return call if f == call.f else call._replace(f=f)


def _advice(doubt: Doubt, other: str, was_violated: bool) -> str:
    failing, passing = (doubt.assumed, other) if was_violated else (other, doubt.assumed)
    return (
        f"{doubt.example}; if that {_MEANINGS[failing]}, the history is invalid: "
        f"add --field {doubt.f}.result={failing}; write {passing} there only if it {_MEANINGS[passing]}"
    )


def unread_values(model: str, calls: Sequence[Call], order_fields: Sequence[str]) -> Iterator[str]:
    """Yield a gap for each kind of value that an anomaly model does not read, and that could change its verdict.

    order_fields: the option `transaction_order`.
    """
    done = [call for call in calls if call.type == OK]
    if model in _WITH_PLAIN_READS:
        reads = (call for call in done if call.argument and normalize_name(call.f) in QUERIES)
        if odd := [call for call in reads if call.argument not in (call.result, call.key)]:
            yield unused_words(model, "argument", odd[0])
    if (
        model in ("rw-register", "list-append")
        and len({literal(call.key) for call in done if call.key is not None}) > 1
    ):
        yield (
            f"the transactions have a field key, which {model} does not read; if it names separate databases, check "
            f"each by itself, or {ignoring('--field key', 'all transactions share their data')}"
        )
    for name in order_fields:
        steps = ((call, step) for call in done if call.extra_ok.get(name) is None for step in call.result)
        if writer := next((call for call, step in steps if step[0].lower() not in ("r", "read", "get")), None):
            yield f"line {writer.line}: this transaction writes but has no {name}, so its order was not checked; add it"
