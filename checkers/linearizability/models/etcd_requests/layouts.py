"""Converts the JSON requests and responses of etcd's robustness tests to operations for the linearizability check.

The JSON mirrors the Go structs of etcd's `tests/robustness/model`. Their fields have changed over time, and every
layout from February 2023 on is read:

until May 2023    Conds, Ops, TxnResult and OpsResult; at first a `get` has only a Value, and conditions compare it
until June 2023   a step has its Key, Value and WithPrefix itself; an error is Err
until June 2024   PartialResponse in place of Persisted; no compaction
until 2025        no Version
from May 2025     an empty Value or Hash is omitted
"""

from collections.abc import Hashable
from typing import Any

from fencepost.checkers.linearizability.models.etcd_requests.messages import (
    Answer,
    Condition,
    Found,
    Hashed,
    KeyValue,
    Range,
    StepResult,
    Txn,
    TxnResult,
    TxnStep,
)
from fencepost.checkers.linearizability.models.reading import hashable, operation_of
from fencepost.checkers.linearizability.operation import Operation
from fencepost.histories.errors import LineError
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

REQUESTS = ("range", "txn", "leasegrant", "leaserevoke", "defragment", "compact")
type _Struct = dict[str, Any]
_KIND_WORDS = {int: "a whole number", str: "a text", bool: "true or false", dict: "an object"}


class _Malformed(Exception):
    """A request or a response is malformed. The message says which field is wrong."""


def read_request(call: Call) -> Operation | None:
    """Convert a call. Raises LineError."""
    if call.type == FAIL:
        return None
    try:
        request = _request(call.f, _checked("Input", call.argument or {}, dict))
        answer = _answer(call.f, request, _checked("Output", call.result, dict)) if call.type == OK else None
    except _Malformed as error:
        raise LineError(
            f"line {call.line}: the {call.f} of client {call.process} is not as etcd's tests write it: {error}"
        ) from None
    return operation_of(call)._replace(argument=request, result=answer, key=None)


def value_of(given: Any) -> Hashable:
    """Return the text or the hash of a `ValueOrHash`."""
    if not isinstance(given, dict):
        return hashable(given)  # type: ignore[no-any-return]
    return Hashed(hashable(given["Hash"])) if given.get("Hash") else hashable(given.get("Value", ""))


def _checked[T](name: str, value: Any, kind: type[T]) -> T:
    if type(value) is not kind:
        raise _Malformed(f"{name} is {literal(value):.40}, not {_KIND_WORDS[kind]}")
    return value


def _present(struct: _Struct, *names: str) -> Any:
    """Return a field that every version of etcd's reports has. Raises _Malformed if it is missing.

    names: its current name, followed by the names that it had in earlier versions.
    """
    for name in names:
        if name in struct:
            return struct[name]
    raise _Malformed(f"the field {names[0]} is missing")


def _required[T](struct: _Struct, kind: type[T], *names: str) -> T:
    return _checked(names[0], _present(struct, *names), kind)


def _optional[T](struct: _Struct, kind: type[T], name: str) -> T | None:
    return None if struct.get(name) is None else _checked(name, struct[name], kind)


def _structs(struct: _Struct, *names: str) -> list[_Struct]:
    """Return the structs in a list field.

    Go writes an empty list as null.
    """
    listed = _present(struct, *names) or []
    if not isinstance(listed, list):
        raise _Malformed(f"{names[0]} is not a list")
    return [_checked(f"an item of {names[0]}", item, dict) for item in listed]


def _request(f: str, request: _Struct) -> Range | Txn | int | None:
    if f == "range":
        return _range(request)._replace(revision=_optional(request, int, "Revision") or 0)
    if f == "txn":
        on_failure = _structs(request, "OperationsOnFailure") if "OperationsOnFailure" in request else []
        return Txn(
            tuple(map(_condition, _structs(request, "Conditions", "Conds"))),
            tuple(map(_step, _structs(request, "OperationsOnSuccess", "Ops"))),
            tuple(map(_step, on_failure)),
        )
    return None if f == "defragment" else _required(request, int, "Revision" if f == "compact" else "LeaseID")


def _range(options: _Struct) -> Range:
    start = _required(options, str, "Start", "Key")
    if "Start" in options:
        end = _required(options, str, "End")
    elif options.get("WithPrefix"):
        end = start[:-1] + chr(ord(start[-1]) + 1) if start else "\x00"
    else:
        end = ""
    return Range(start, end, _optional(options, int, "Limit") or 0, bool(options.get("KeysOnly")))


def _condition(one: _Struct) -> Condition:
    key = _required(one, str, "Key")
    if "ExpectedValue" in one:
        return Condition(key, 0, 0, value_of(one["ExpectedValue"]))
    return Condition(key, _required(one, int, "ExpectedRevision"), _optional(one, int, "ExpectedVersion") or 0)


def _step(one: _Struct) -> TxnStep:
    kind = _required(one, str, "Type").removesuffix("-operation")
    options = _optional(one, dict, kind.capitalize()) or one
    if kind in ("range", "get"):
        return "range", *_range(options)[:-1]
    if kind == "put":
        value = value_of(_present(options, "Value"))
        return "put", _required(options, str, "Key"), value, _required(options, int, "LeaseID")
    if kind == "delete":
        return "delete", _required(options, str, "Key")
    raise _Malformed(f"a step has the Type {kind!r:.40}, not range, put or delete")


def _answer(f: str, request: object, response: _Struct) -> Answer:
    """Return the response as (revision, body). The revision 0 marks an error, and what is None is not checked."""
    if error := _optional(response, str, "ClientError"):
        return Answer(0, error.removeprefix("etcdserver: "))
    if f in ("defragment", "compact"):  # one member answers them, with a revision that may be old
        return Answer(None)
    if response.get("Persisted"):
        return Answer(_optional(response, int, "PersistedRevision") or None)
    revision = _required(response, int, "Revision")
    if response.get("PartialResponse") or response.get("ResultUnknown"):
        return Answer(revision)
    if revision == 0:
        raise _Malformed("it has neither a Revision nor an Error")
    if isinstance(request, Range):
        return Answer(revision, _found(_required(response, dict, "Range"), request.keys_only))
    if isinstance(request, Txn):
        return Answer(revision, _txn_result(request, _required(response, dict, "Txn")))
    return Answer(revision)


def _txn_result(request: Txn, response: _Struct) -> TxnResult:
    has_failed = _required(response, bool, "Failure", "TxnResult")
    steps, results = iter(request.on_failure if has_failed else request.on_success), []
    for result in _structs(response, "Results", "OpsResult"):
        kind, key, *options = next(steps, ("", ""))
        if "Value" in result:
            value = value_of(result["Value"])
            found = Found((KeyValue(key, value, None, None),), 1) if value else Found((), 0)
        else:
            found = _found(result, kind == "range" and Range(key, *options).keys_only)
        results.append(StepResult(*found, _required(result, int, "Deleted")))
    return TxnResult(has_failed, tuple(results))


def _found(result: _Struct, keys_only: bool) -> Found:
    kvs = [
        KeyValue(
            _required(struct, str, "Key"),
            None if keys_only else value_of(_present(struct, "Value") or ""),
            _optional(struct, int, "ModRevision"),
            _optional(struct, int, "Version"),
        )
        for struct in _structs(result, "KVs")
    ]
    return Found(tuple(kvs), _optional(result, int, "Count"))
