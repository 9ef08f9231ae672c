"""A linearizability model of a map whose put succeeds only at the key's current version, as in the labs of MIT 6.5840.

    put("a", version 0), get() -> "a" at version 1, put("b", version 0) -> ErrVersion      valid
    put("a", version 0), put("b", version 0)                  invalid: the second put succeeded at version 1

An absent key has version 0, and each successful put adds one. `version` is a field of a put's invocation and of a get's
completion. A put that failed with `ErrVersion` proves that the key had another version. A put that ended with
`ErrMaybe` is indeterminate. A get that found nothing, and a put that failed with `ErrNoKey`, saw version 0.

Each key is checked as a `VersionedRegister`, so this module only translates the calls: a get becomes read() ->
(version, value), and a put becomes cas((expected version, value)), with the result False if it was refused. A call
that proves nothing becomes None.
"""

from typing import Any

from fencepost.checkers.linearizability.models.kind import ModelKind, no_initial
from fencepost.checkers.linearizability.models.reading import Reader, operation_of, refused_as
from fencepost.checkers.linearizability.models.versioned_register import VersionedRegister, version_in
from fencepost.checkers.linearizability.operation import Operation
from fencepost.histories.errors import LineError
from fencepost.histories.foreign.error_names import Meaning
from fencepost.histories.interpretation.negative_answers import NegativeAnswers, error_meaning
from fencepost.histories.pairing import FAIL, Call

_NAME = "versioned-kv"


def make(initial: Any = None) -> VersionedRegister:
    """Return an empty map, in which each key is a register at version 0."""
    no_initial(_NAME, initial)
    return VersionedRegister(_NAME, value=("",))


def _get(call: Call) -> Operation | None:
    if call.type == FAIL:
        return None
    version = version_in(call, call.extra_ok, "version")
    if call.result is None and not version:
        return operation_of(call._replace(f="read"), None, (0, None))
    return operation_of(call._replace(f="read"), None, (version, call.result))


def _put(call: Call) -> Operation | None:
    is_missing = call.type == FAIL and error_meaning(call) is Meaning.NOT_FOUND
    if call.type == FAIL and not is_missing and not refused_as(call, "version"):
        return None
    expected = version_in(call, call.extra_invoke, "version" if "version" in call.extra_invoke else "expected_version")
    if expected is None:
        raise LineError(f"line {call.line}: put should have the field version; without versions use --model kv")
    # A put at version 0 must create an absent key. So there, ErrNoKey counts as a refused cas instead.
    if is_missing and expected != 0:
        return operation_of(call._replace(f="read"), None, (0, None))
    return operation_of(call._replace(f="cas"), (expected, call.argument), False if call.type == FAIL else None)


KINDS = (
    ModelKind(
        _NAME,
        "a map with get and a put that must name the key's version (as in MIT 6.5840)",
        make,
        read=Reader(
            _NAME,
            {"get": _get, "put": _put},
            fields=("version", "expected_version"),
            # A get that failed with "not found" reaches `_get` as a successful one with the result None.
            negative_answers=NegativeAnswers({"get": None}, is_register=True),
        ),
    ),
)
