"""A linearizability model of a map from keys to strings, with get, put, append and delete.

    put(("x", "1")), append(("x", "2")), get("x") -> "12"       valid
    get("x") -> "1"                                             invalid: got '1' but 'x' holds ''

An absent key reads as the empty string or as nil. The two are equal here, as in Porcupine's kv model, unless
the history says whether each key was found.
"""

from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.models.base import Step, unknown_function
from fencepost.checkers.linearizability.models.effects import (
    ADDED,
    ALWAYS_SAME,
    NEVER_POSSIBLE,
    REFUSED,
    SAME,
    Effect,
    EffectModel,
)
from fencepost.checkers.linearizability.models.kind import ModelKind
from fencepost.checkers.linearizability.models.reading import Reader, done, hashable, operation_of, pair_of
from fencepost.checkers.linearizability.near_linear import appends
from fencepost.checkers.linearizability.operation import Inconsistent, Operation, PartOutcome
from fencepost.histories.errors import LineError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.names import ResultMeaning
from fencepost.histories.interpretation.keys import split_keys
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import FAIL, Call
from fencepost.histories.text.notation import literal

#: A call that has returned gets one of these functions if its answer is checked.
_WITH_PREVIOUS = ("get-and-put", "get-and-append", "get-and-delete")
_WITH_RESULT = ("get", "try-delete", *_WITH_PREVIOUS)


@dataclass(frozen=True, slots=True)
class KeyValue(EffectModel):
    """get(key), put((key, value)), append((key, value)), delete(key). The state is the value of one key.

    Each key is checked separately, even with `--whole`, because linearizability is local (Herlihy and Wing, 1990).
    whole: ignored.
    """

    name: str = "kv"
    whole: bool = False
    initial: tuple[tuple[Any, Any], ...] = ()

    def init(self) -> Hashable:
        """Return the value of an absent key."""
        return ""

    def init_part(self, part: Hashable) -> Hashable:
        """Return the initial value of one key."""
        held = dict(self.initial).get(part) if self.initial else None
        return "" if held is None else held

    def effect(self, f: str, argument: Any, result: Any, crashed: bool) -> Effect:
        """Return (a state, the outcome in that state, the outcome in any other), or (ADDED, suffix, suffix).

        An outcome is the next state, SAME for no change, or REFUSED if the operation is illegal there.
        """
        if f == "get":
            return ALWAYS_SAME if crashed else ("" if result is None else result, SAME, REFUSED)
        if f == "put":
            value = "" if argument[1] is None else argument[1]
            return None, value, value
        if f == "append":
            return ADDED, argument[1], argument[1]
        if f == "try-delete":
            return ("", REFUSED, "") if result else ("", SAME, REFUSED)
        if f in _WITH_PREVIOUS:
            previous = "" if result is None else result
            value = "" if f == "get-and-delete" or argument[1] is None else argument[1]
            return previous, f"{previous}{value}" if f == "get-and-append" else value, REFUSED
        return (None, "", "") if f == "delete" else NEVER_POSSIBLE

    def refusal(self, state: Any, operation: Operation) -> str:
        if operation.f in _WITH_RESULT:
            return f"got {literal(operation.result)} but {literal(self.partition(operation))} holds {literal(state)}"
        if operation.f == "append":
            return f"appended to {literal(operation.argument[0])}, which holds {literal(state)}"
        return unknown_function(operation, self.name).reason

    def near_linear(self, operations: Sequence[Operation], spend: Spend) -> PartOutcome | None:
        """Decide linearizability without a search, or return None. Not for subclasses, which may override `step`."""
        if type(self) is not KeyValue:
            return None
        return appends.decide(operations, self.init_part(self.partition(operations[0])), spend)

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return operation.f in _WITH_RESULT and not operation.crashed

    def partition(self, operation: Operation) -> Hashable:
        """Return the operation's key, by which the history is split."""
        argument: Any = operation.argument
        return argument[0] if operation.f.endswith(("put", "append")) else argument  # type: ignore[no-any-return]

    def as_whole(self) -> KeyValue:
        return self


@dataclass(frozen=True, slots=True)
class _WithAbsence(KeyValue):
    """A map in which an absent key, whose state is None, differs from one with the empty string.

    is_empty_found: a get of the empty string has found its key. Otherwise it may mean either.
    """

    is_empty_found: bool = True

    def init(self) -> Hashable:
        return None

    def init_part(self, part: Hashable) -> Hashable:
        return dict(self.initial).get(part)

    def step(self, state: Any, operation: Operation) -> Step:
        f, result = operation.f, operation.result
        if f == "try-delete":
            return None if result == (state is not None) else Inconsistent(self.refusal(state, operation))
        if f == "get":
            is_legal = (
                operation.crashed or result == state or (result == "" and state is None and not self.is_empty_found)
            )
            return state if is_legal else Inconsistent(self.refusal(state, operation))
        after = KeyValue.step(self, "" if state is None else state, operation)
        return None if f.endswith("delete") and not isinstance(after, Inconsistent) else after


def honouring_found(model: KeyValue, operations: Sequence[Operation], reading: ReadContext) -> KeyValue:
    """Return the model for a history that says whether keys exist. Without empty values, the faster one is exact."""
    flags = reading.found_when_empty
    if len(flags) > 1:
        reading.gap("only some reads of an empty value say whether they found their key; write that field in all")
    pairs = (operation.argument for operation in operations if operation.f.endswith(("put", "append")))
    if True in flags or any(value in ("", None) for _, value in chain(model.initial, pairs)):
        if not reading.has_found:
            reading.gap("with empty values, the meaning of Ok matters; add --field Ok=found or --field Ok=applied")
            return model
        return _WithAbsence(initial=model.initial, is_empty_found=None not in flags)
    return model


KV = KeyValue()


def make(initial: Any = None) -> KeyValue:
    return KeyValue(initial=_content(initial))


def _content(initial: Any) -> tuple[tuple[Any, Any], ...]:
    if initial is None:
        return ()
    if not isinstance(initial, dict):
        raise ValueError(f"kv starts with a map of its keys to their values, not with {literal(initial)}")
    return tuple(hashable(initial).items())


def _get_or_delete(call: Call) -> Operation | None:
    """Read a get or a delete. The key is in its own field, or is the value, or is given as [key nil] as in Jepsen."""
    if call.type == FAIL:
        return None
    if call.key is not None:
        return operation_of(call, call.key, call.result)
    key, result = call.argument, call.result
    if isinstance(key, list | tuple):
        # `pair_of` only checks the form. `split_keys` then takes the key out of the argument and the result.
        pair_of(call._replace(result=None), "a key or [key, nil]")
        (keyed,) = split_keys([call])
        key, result = keyed.key, keyed.result
    return operation_of(call, key, result)


def _put_or_append(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    # `done` is the call's value: that of its completion if that is of the same type, or else that of its invocation.
    key, value = (call.key, done(call)) if call.key is not None else pair_of(call, "[key, value]")
    if call.f == "append" and not isinstance(value, str):
        raise LineError(f"line {call.line}: append should add a string, but adds {literal(value)}")
    return operation_of(call, (key, value))


def _delete(call: Call) -> Operation | None:
    operation = _get_or_delete(call)
    return operation and operation._replace(result=None)


def _with_answer(call: Call) -> Operation | None:
    operation = (_delete if call.f.endswith("delete") else _put_or_append)(call._replace(result=None))
    return operation and operation._replace(result=hashable(call.result))


def _validate(calls: Sequence[Call]) -> None:
    """Raise HistoryError if the history has appends, and a put of something other than a string."""
    if any(call.f == "append" for call in calls):
        for call in calls:
            if call.f == "put":
                value = done(call) if call.key is not None else pair_of(call, "[key, value]")[1]
                if not isinstance(value, str):
                    raise LineError(
                        f"line {call.line}: put should set a string where there are appends, but sets {literal(value)}"
                    )


_READ = Reader(
    "kv",
    {"get": _get_or_delete, "put": _put_or_append, "append": _put_or_append, "delete": _delete},
    # An append's completion may repeat its argument, but must not contradict it.
    repeating=("append",),
    validate=_validate,
    # A get or a delete that failed with "not found" is checked as a get that returned None.
    negative_answers=NegativeAnswers({"get": None}, {"delete": "get"}),
    answers={
        "put": {ResultMeaning.PREVIOUS: "get-and-put"},
        "append": {ResultMeaning.PREVIOUS: "get-and-append"},
        "delete": {ResultMeaning.PREVIOUS: "get-and-delete", ResultMeaning.CHANGED: "try-delete"},
    },
    answering=dict.fromkeys(("try-delete", *_WITH_PREVIOUS), _with_answer),
)

KINDS = (
    ModelKind(
        "kv",
        "a map of strings with get, put, append and delete (as in Porcupine)",
        make,
        read=_READ,
        initial="a map of keys to values",
        make_whole=make,
    ),
)
