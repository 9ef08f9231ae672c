"""A linearizability model of a stream of S2 (s2.dev): conditional appends of batches, and reads of the whole stream.

    append([a, b]) -> tail 2, check-tail() -> tail 2                valid
    append([a]) -> tail 1, append([b], match_seq_num 0) -> tail 2   invalid: the tail was not 0

The state is the tail (the number of records), a hash of all records, and the fencing token. A read reports the tail and
the hash. Failed operations prove nothing. Source: the README of s2-streamstore/s2-verification.
"""

from collections.abc import Hashable
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, NamedTuple

from fencepost.checkers.linearizability.models.base import SequentialModel, Step, unknown_function
from fencepost.checkers.linearizability.models.kind import ModelKind, no_initial
from fencepost.checkers.linearizability.models.reading import Reader, operation_of
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.histories.errors import LineError
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

NAME = "s2-stream"
_MASK = 2**64 - 1
#: Constants of XXH3 for inputs of 4 to 8 bytes: the XOR of two words of its secret, and its multiplier.
_SECRET, _PRIME = 0x1CAD21F72C81017C ^ 0xDB979083E96DD4DE, 0x9FB21C651E98DF25
#: The optional fields of an append, and their types.
_OPTIONAL = {"match_seq_num": int, "fencing_token": str, "set_fencing_token": str}


class AppendArgument(NamedTuple):
    """The argument of an append: the hash of each record, its two conditions, and the token that it sets."""

    records: tuple[int, ...]
    match_seq_num: int | None = None
    fencing_token: str | None = None
    set_fencing_token: str | None = None

    def __repr__(self) -> str:
        options = [f"{name}={literal(value)}" for name in _OPTIONAL if (value := getattr(self, name)) is not None]
        return ", ".join([f"batch of {len(self.records)}", *options])


@dataclass(frozen=True, slots=True)
class S2Stream(SequentialModel):
    """append(batch) -> tail, check-tail() -> tail, read() -> (tail, hash)."""

    name: str = NAME

    def init(self) -> Hashable:
        return 0, 0, None

    def step(self, state: Any, operation: Operation) -> Step:
        tail, stream_hash, token = state
        if operation.f == "append":
            return _appended(tail, stream_hash, token, operation)
        if operation.f not in ("read", "check-tail"):
            return unknown_function(operation, self.name)
        if operation.crashed:
            return state
        seen_tail, seen_hash = operation.result if operation.f == "read" else (operation.result, stream_hash)
        if seen_tail != tail:
            return Inconsistent(f"saw the tail {seen_tail} but it is {tail}")
        return state if seen_hash == stream_hash else Inconsistent("read other records than the stream holds")

    def tells(self, operation: Operation) -> bool:
        """Whether the operation's result could contradict the model, so that it counts as a test."""
        return not operation.crashed

    def readonly(self, operation: Operation) -> bool:
        return operation.f != "append"


def _appended(tail: int, stream_hash: int, token: str | None, operation: Operation) -> Step:
    batch = operation.argument
    end = tail + len(batch.records)
    if batch.match_seq_num not in (None, tail) or batch.fencing_token not in (None, token):
        return (
            (tail, stream_hash, token)
            if operation.crashed
            else Inconsistent(
                f"its condition does not hold: the tail is {tail} and the fencing token is {literal(token)}"
            )
        )
    if not operation.crashed and operation.result != end:
        return Inconsistent(f"returned the tail {operation.result} but it would be {end}")
    new_token = token if batch.set_fencing_token is None else batch.set_fencing_token
    return end, chained(stream_hash, batch.records), new_token


@lru_cache(maxsize=4_096)
def chained(stream_hash: int, records: tuple[int, ...]) -> int:
    """Return the hash of a stream after these records: XXH3-64 of each record's hash, seeded with the hash so far."""
    for record in records:
        seed = stream_hash ^ (int.from_bytes((stream_hash & 0xFFFFFFFF).to_bytes(4, "little"), "big") << 32)
        mixed = _rotated(record, 32) ^ ((_SECRET - seed) & _MASK)
        mixed = (mixed ^ _rotated(mixed, 49) ^ _rotated(mixed, 24)) * _PRIME & _MASK
        mixed = (mixed ^ ((mixed >> 35) + 8)) * _PRIME & _MASK
        stream_hash = mixed ^ (mixed >> 28)
    return stream_hash


def _rotated(word: int, bits: int) -> int:
    return (word << bits | word >> (64 - bits)) & _MASK


def make(initial: Any = None) -> S2Stream:
    no_initial(NAME, initial)
    return S2Stream()


def _number(call: Call, name: str) -> int | None:
    if call.type != OK:
        return None
    value = call.result.get(name) if isinstance(call.result, dict) else None
    if type(value) is not int:
        raise LineError(
            f"line {call.line}: the result of {call.f} should have a whole number as {name}, but is "
            f"{literal(call.result):.60}"
        )
    return value


def _append(call: Call) -> Operation | None:
    fields = call.argument if isinstance(call.argument, dict) else {}
    records = fields.get("record_hashes")
    if (
        not isinstance(records, list)
        or len(records) != fields.get("num_records", len(records))
        or not all(type(record) is int and 0 <= record <= _MASK for record in records)
    ):
        raise LineError(
            f"line {call.line}: an append needs record_hashes, with one hash of 64 bits for each "
            "record; older collectors of S2 do not write them"
        )
    for name, value in fields.items():
        is_known = name in ("record_hashes", "num_records") or type(value) is _OPTIONAL.get(name)
        if not is_known and value is not None:
            raise LineError(
                f"line {call.line}: an append cannot have {literal(value):.40} as {name:.40}; it may have a "
                "number as match_seq_num, and strings as fencing_token and set_fencing_token"
            )
    if call.type == FAIL:
        return None
    batch = AppendArgument(tuple(records), *map(fields.get, _OPTIONAL))
    # The batch is set afterwards, because `operation_of` would turn it into a plain tuple.
    return operation_of(call, None, _number(call, "tail"))._replace(argument=batch)


def _read(call: Call) -> Operation | None:
    result = _number(call, "tail"), _number(call, "stream_hash")
    return None if call.type == FAIL else operation_of(call, None, result)


def _check_tail(call: Call) -> Operation | None:
    return None if call.type == FAIL else operation_of(call, None, _number(call, "tail"))


KINDS = (
    ModelKind(
        NAME,
        "a stream of S2: append(batch) -> tail, check-tail() -> tail, read() -> tail and hash",
        make,
        read=Reader(NAME, {"append": _append, "read": _read, "check-tail": _check_tail}),
    ),
)
