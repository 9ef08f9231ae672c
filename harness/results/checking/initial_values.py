"""Gives each key of a history its value of `--initial`, for any model."""

from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.checkers.linearizability.operation import Operation
from fencepost.harness.results.checking.models import SESSION_MODELS
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.interpretation.initial import InitialByKey, initial_advice, initial_of, matched
from fencepost.histories.interpretation.keys import has_keys_in_values, split_keys
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import literal

#: The models whose initial value is always a map of keys.
MAPS = ("kv", "multi-register")
_REGISTERS = ("register", "cas-register", "bounded-staleness", *SESSION_MODELS)
#: Stands for the initial value of each key in rw-register, which knows only one.
COMMON_INITIAL = "its initial value"


def initial_for(model: str, calls: Sequence[Call], per_key: bool | None, reading: ReadContext) -> Any:
    """Return `reading.initial`, as an `InitialByKey` if it names keys. Raises InputError."""
    given = reading.initial
    if not isinstance(given, dict) or not given:
        return given
    if per_key or (per_key is None and has_keys_in_values(calls)):
        calls = split_keys(calls)
    accesses = list(_accesses(model, calls))
    if model not in MAPS and any(value == given for _, value in accesses):
        return given
    matched_values, unknown = matched(given, (key for key, _ in accesses))
    if not matched_values and model not in MAPS:
        return given
    if unknown:
        words = f"--initial names keys that the history does not have: {', '.join(map(literal, unknown)):.200}"
        (reading.note if matched_values else reading.gap)(f"{words}; correct or remove them")
    values = [initial_of(matched_values, key) for key, _ in accesses]
    return matched_values if model in MAPS or any(value != values[0] for value in values) else values[0]


def suggest_initial(model: str, operations: Sequence[Operation] | Sequence[Call], reading: ReadContext) -> None:
    """Add a note to an invalid history of registers if one initial value would explain its reads of unknown values."""
    if reading.initial is not None or model not in _REGISTERS:
        return
    written: set[tuple[Any, Any]] = set()
    reads: dict[tuple[Any, Any], None] = {}
    for operation in operations:
        if operation.f != "read":
            is_swap = operation.f == "cas" and isinstance(operation.argument, list | tuple)
            written.add((hashable(operation.key), hashable(operation.argument[-1] if is_swap else operation.argument)))
        elif operation.result is not None:
            reads[hashable(operation.key), hashable(operation.result)] = None
    if advice := initial_advice(value for key, value in reads if (key, value) not in written):
        reading.note(f"a value was read but never written; {advice}")


def with_common_initial(call: Call, initial: InitialByKey) -> Call:
    """Return a transaction with `COMMON_INITIAL` for the initial value of each key."""

    def replaced(value: Any) -> Any:
        if not _is_transaction(value):
            return value
        return [[*step[:2], COMMON_INITIAL] if _value(step) == initial_of(initial, step[1]) else step for step in value]

    return call._replace(argument=replaced(call.argument), result=replaced(call.result))


def _is_transaction(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(step, list) and len(step) in (2, 3) for step in value)


def _value(step: list[Any]) -> Any:
    return step[2] if len(step) > 2 else None


def _accesses(model: str, calls: Sequence[Call]) -> Iterator[tuple[Any, Any]]:
    """Yield the key and the result of each operation or micro-operation."""
    for call in calls:
        if model in ("multi-register", "rw-register"):
            for steps in filter(_is_transaction, (call.argument, call.result)):
                yield from ((step[1], _value(step)) for step in steps)
        elif model == "kv" and call.key is None:
            yield call.argument[0] if isinstance(call.argument, list) and call.argument else call.argument, None
        else:
            yield call.key, call.result
