"""Splits a register history by key and by session, for the models weaker than linearizability.

A session is a process. Each session becomes a sequence of accesses. A value is identified by its version if the history
has versions, and otherwise by itself, which requires that it was written only once. A successful compare-and-set reads
the expected value and writes the next one. Failed operations are dropped. An indeterminate write counts if its value
was seen.

Under every model, the initial value comes first, versions are ordered by number, and the new value of a compare-and-set
directly follows the expected one.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.function_names import READS, Functions
from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.models.reading import done, hashable, pair_of
from fencepost.checkers.linearizability.models.register import ANSWERS
from fencepost.histories.errors import LineError
from fencepost.histories.interpretation.initial import initial_of
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.text.notation import literal

READ, WRITE = "read", "wrote"

_READS = ("read", "sync-read")
FUNCTIONS = Functions(
    "a register",
    {"read": READS, "sync-read": (), "write": ("w", "put", "set"), "cas": ("compare-and-set", "compare-and-swap")},
    negative_answers=replace(ANSWERS, may_lag=True),
)


class Access(NamedTuple):
    """One read or write of a value by a session. `value` is the version, if the history has versions."""

    process: Any
    kind: str
    value: Hashable
    call: Call


class _Effect(NamedTuple):
    """What one call has read and written. A compare-and-set does both."""

    read: Access | None = None
    written: Access | None = None


@dataclass(slots=True)
class Register:
    """The history of one key.

    first: the initial value or version.
    versioned: whether values are identified by their versions.
    sessions: the accesses of each process, in order.
    values: all values, in version order if there are versions, otherwise in the order of their writes.
    replaced: (expected value, new value, call) for each compare-and-set.
    writers: the call that wrote each value.
    unwritten: the reads of values that were never written.
    undecidable: why nothing can be inferred; empty if something can.
    unversioned: the successful operations that lack a version although others have one.
    """

    key: Any
    first: Hashable
    versioned: bool
    sessions: dict[Any, list[Access]] = field(default_factory=dict)
    values: dict[Hashable, None] = field(default_factory=dict)
    replaced: list[tuple[Hashable, Hashable, Call]] = field(default_factory=list)
    writers: dict[Hashable, Call] = field(default_factory=dict)
    unwritten: list[Access] = field(default_factory=list)
    undecidable: str = ""
    unversioned: list[Call] = field(default_factory=list)

    def words(self, value: Hashable) -> str:
        """Return the name of a value in messages."""
        if self.versioned:
            return f"version {value}"
        return f"{literal(value)}" + (" (the initial value)" if value == self.first else "")


def registers(calls: Iterable[Call], initial: Any, spend: Spend, evidence: Evidence) -> Iterator[Register]:
    """Yield the registers in order of first appearance. `calls` must use the names of `FUNCTIONS`.

    Operations that prove nothing are counted in `evidence`. Raises HistoryError for a value of the wrong shape, and
    propagates the exceptions of `spend`.
    """
    members: dict[Any, list[Call]] = {}
    for call in paced(calls, spend):
        if call.f == "cas" and call.type == OK and call.result is False:
            evidence.leave_out("compare-and-sets that answered false")
        elif call.f in _READS and call.type == INFO:
            evidence.leave_out("indeterminate read operations")
        elif call.type != FAIL:
            members.setdefault(hashable(call.key), []).append(call)
    for key, own in members.items():
        yield _register(key, own, hashable(initial_of(initial, key)), spend)


def read_gaps(calls: Sequence[Call], initial: Any, may_lag: bool) -> list[str]:
    """Return the reasons why the reads prove nothing; empty if they are evidence, or if there are none.

    may_lag: whether the model lets reads be arbitrarily old. A register that loses every write then satisfies it.
    """
    reads = [call for call in calls if call.f in _READS]
    returned = [call for call in reads if call.type == OK]
    if reads and not returned:
        what = "read" if any(call.type == OK for call in calls) else "operation"
        return [f"nothing was tested: no {what} ever returned"]
    if not returned or any(_saw_a_write(read, initial) for read in returned):
        return []
    if not any(call.f not in _READS and call.type == OK and call.result is not False for call in calls):
        return ["nothing was tested: no write succeeded"]
    return ["nothing was tested: no read saw any write, so the writes may all be lost"] if may_lag else []


def _saw_a_write(read: Call, initial: Any) -> bool:
    version = read.extra_ok.get("version")
    if version is not None:
        return bool(version)
    return hashable(read.result) not in (None, hashable(initial_of(initial, read.key)))


def _register(key: Any, calls: list[Call], initial: Any, spend: Spend) -> Register:
    versioned = any(call.type == OK and "version" in call.extra_ok for call in calls)
    if versioned and initial is None:
        calls = [call._replace(extra_ok={"version": 0}) if _found_nothing(call) else call for call in calls]
    register = Register(key, 0 if versioned else initial, versioned)
    effects = [_versioned(call) if versioned else _unversioned(call) for call in paced(calls, spend)]
    writers: dict[Hashable, Call] = {}
    for call, (_, written) in zip(calls, effects, strict=True):
        if written is None:
            continue
        other = writers.setdefault(written.value, call)
        if other is not call or (not versioned and written.value == register.first):
            register.undecidable = f"{register.words(written.value)} was written more than once"
            return register
    seen = _seen_values(calls, effects)
    for call, (read, written) in paced(zip(calls, effects, strict=True), spend):
        if call.type != OK and (written is None or written.value not in seen):
            continue
        session = register.sessions.setdefault(hashable(call.process), [])
        if read is not None:
            session.append(read)
        if written is not None:
            session.append(written)
            if read is not None:
                register.replaced.append((read.value, written.value, call))
    _name_values(register, writers)
    if versioned:
        register.unversioned = [call for call in calls if call.type == OK and call.extra_ok.get("version") is None]
        register.unwritten = list(_wrong_values(register, calls, initial))
    return register


def _found_nothing(call: Call) -> bool:
    return call.f in _READS and call.type == OK and call.result is None and call.extra_ok.get("version") is None


def _seen_values(calls: list[Call], effects: list[_Effect]) -> dict[Hashable, None]:
    """Return the values that were seen.

    An indeterminate compare-and-set whose new value was seen took effect, so its expected value was seen too.
    """
    seen: dict[Hashable, None] = {}
    expected: dict[Hashable, Hashable] = {}
    for call, (read, written) in zip(calls, effects, strict=True):
        if call.type == OK and read is not None:
            seen[read.value] = None
        elif read is not None and written is not None:
            expected[written.value] = read.value
    waiting = list(seen)
    while waiting:
        value = waiting.pop()
        if value in expected and expected[value] not in seen:
            seen[expected[value]] = None
            waiting.append(expected[value])
    return seen


def _name_values(register: Register, writers: dict[Hashable, Call]) -> None:
    register.writers = writers
    seen = {access.value: None for session in register.sessions.values() for access in session}
    values: list[Any] = [register.first, *writers, *seen]
    register.values = dict.fromkeys(sorted(values) if register.versioned else values)
    if not register.versioned:
        register.unwritten = [
            access
            for session in register.sessions.values()
            for access in session
            if access.value not in writers and access.value != register.first
        ]


def _wrong_values(register: Register, calls: list[Call], initial: Any) -> Iterator[Access]:
    """Yield the reads whose value matches neither the write of their version nor a write without a version."""
    without_version = {
        _new_value(call)
        for call in calls
        if call.f not in _READS and (call.type != OK or call.extra_ok.get("version") is None)
    }
    oldest = next((version for version in register.values if version in register.writers), None)
    for access in (access for session in register.sessions.values() for access in session):
        value = hashable(access.call.result)
        if access.call.f not in _READS or value is None:
            continue
        version: Any = access.value
        writer = register.writers.get(version)
        if writer is not None:
            is_written = _new_value(writer) in (value, None)
        else:
            # A history may begin at any version; without `initial`, its value then is unknown.
            is_first = version == register.first or oldest is None or version < oldest
            is_written = value in without_version or None in without_version or (is_first and initial in (value, None))
        if not is_written:
            yield access


def _new_value(call: Call) -> Any:
    if call.f == "write":
        return hashable(done(call))
    value = call.argument
    is_pair = "expected_version" not in call.extra_invoke and isinstance(value, list | tuple) and len(value) == 2
    return hashable(value[1] if is_pair else value)


def _versioned(call: Call) -> _Effect:
    version = call.extra_ok.get("version") if call.type == OK else None
    if version is not None and type(version) is not int:
        raise LineError(f"line {call.line}: version should be a whole number, but is {literal(version):.60}")
    # An indeterminate write has no version. It appears only through the reads of the version that it created.
    if version is None:
        return _Effect()
    if call.f in _READS:
        return _Effect(read=_read(call, version))
    if call.f == "cas":
        return _Effect(_read(call, version - 1), _write(call, version))
    return _Effect(written=_write(call, version))


def _unversioned(call: Call) -> _Effect:
    if call.f in _READS:
        return _Effect(read=_read(call, hashable(call.result)))
    if call.f == "write":
        return _Effect(written=_write(call, hashable(done(call))))
    expected, new = hashable(pair_of(call, "[expected, new]"))
    return _Effect(_read(call, expected), _write(call, new))


def _read(call: Call, value: Hashable) -> Access:
    return Access(call.process, READ, value, call)


def _write(call: Call, value: Hashable) -> Access:
    return Access(call.process, WRITE, value, call)
