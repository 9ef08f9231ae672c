"""Handles fields that neither the format nor the model reads.

Such a field is counted as left out. But the history is rejected, with a suggested `--field` option, if the field could
hold an argument, a result, a key or an outcome. That is the case if:

- its name suggests it (`res`, `new_val`, `status`, `register`);
- it belongs to an operation in Porcupine's format, and is not always empty;
- it appears only on operations that have no value;
- it is a map or a list in completions of transactions, and all their reads are nil;
- it appears on operations without a key, and it has several values or other operations have a key;
- only a completion has it, and it is true, false or a word such as "timeout";
- it is the error of an `ok` completion, and is not "not found".

Fields about time, location or debugging (`node`, `latency_ms`, `trace_id`, `debug`) are always only counted.

The message suggests an option only if a wrong guess could not hide a violation, or if the field's name supports it.
Reading a field as the key splits the history, and reading it as the outcome removes operations. If only the values
suggest such a meaning, the message asks. It never spells out an option with `ignore`; it says when that is safe. If
lines have no process, a field such as `p` or `who` is suggested as the process.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain
from operator import attrgetter
from typing import Any, NamedTuple

from fencepost.histories.errors import HistoryError, LineError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.names import MODEL_FIELDS, normalize_name, words_of
from fencepost.histories.foreign.operations import ANSWER, StructField
from fencepost.histories.foreign.outcomes import COMMANDS, is_error, is_not_found, is_success, suggests_failure
from fencepost.histories.pairing import OK, Call
from fencepost.histories.text.notation import literal
from fencepost.histories.text.suggestions import ignoring

#: Words that mark a field as metadata about the operation.
_HARMLESS = frozenset(
    {
        "addr",
        "address",
        "at",
        "attempt",
        "attempts",
        "broker",
        "cache",
        "cached",
        "caller",
        "client",
        "clock",
        "comment",
        "conn",
        "connection",
        "coordinator",
        "date",
        "dc",
        "debug",
        "description",
        "duration",
        "elapsed",
        "endpoint",
        "epoch",
        "final",
        "forwarded",
        "goroutine",
        "hedged",
        "host",
        "hostname",
        "index",
        "ip",
        "isolation",
        "label",
        "latency",
        "leader",
        "level",
        "line",
        "log",
        "logger",
        "meta",
        "metadata",
        "micros",
        "millis",
        "ms",
        "nanos",
        "node",
        "note",
        "notes",
        "ns",
        "peer",
        "phase",
        "pid",
        "port",
        "proc",
        "process",
        "redirected",
        "region",
        "replica",
        "req",
        "request",
        "retried",
        "retries",
        "retry",
        "rev",
        "revision",
        "round",
        "rtt",
        "run",
        "secs",
        "seed",
        "seq",
        "sequence",
        "server",
        "site",
        "span",
        "stack",
        "stacktrace",
        "t",
        "tag",
        "tags",
        "term",
        "test",
        "thread",
        "tid",
        "time",
        "timestamp",
        "took",
        "trace",
        "ts",
        "txid",
        "url",
        "us",
        "uuid",
        "via",
        "worker",
        "zone",
        "zxid",
    }
)
#: Words that mark a field as significant -> the field's probable meaning.
_SIGNIFICANT = {
    word: target
    for target, words in {
        "key": "key k register reg object obj path topic partition queue table bucket shard account cell var",
        "expected": "expected expect old",
        "found": "found exists existed deleted removed",
        "applied": "ok success succeeded applied swapped committed acquired status outcome",
        "error": "err error errno",
        "value": "value val v arg args argument arguments result res ret retval returned output out payload "
        "prev previous",
    }.items()
    for word in words.split()
}
#: Functions without argument and result. A missing value is normal for them.
_WITHOUT_VALUE = frozenset({"acquire", "release", "lock", "unlock", "close", "crash"})
#: If a field has a different value in each of more than this many operations, it is an id and not a key.
_MANY = 20
_MOST_NAMED = 4
#: What a meaning implies for the values of a field.
_CONDITIONS = {
    "key": "each value is a separate object",
    "applied": "it says whether the operation took effect",
    "unknown": "it marks indeterminate operations",
    "value": "it holds the argument or the result",
}
_NOUNS = {
    "applied": "outcome",
    "unknown": "sign of a timeout",
    "found": "sign that the key exists",
    "expected": "expected value",
}
_NOT_A_FAILURE = "no such result means a failure"
_HTTP_SUCCESS = (200, 201, 204)


class _Use(NamedTuple):
    call: Call
    in_completion: int
    value: Any


class _Suspect(NamedTuple):
    """The probable meaning of a field, and an example. A doubtful meaning could hide a violation if it is wrong."""

    meaning: str
    call: Call
    is_doubtful: bool = False


def account_for_fields(calls: Sequence[Call], used: Collection[str], reading: ReadContext) -> None:
    """Count the fields that are not in `used`. Raises HistoryError if one of them could change the verdict."""
    for call in calls:
        if call.error is not None and call.type == OK and is_error(call.error) and not is_not_found(call.error):
            raise LineError(
                f"line {call.line}: this {call.f} is ok but has the error {literal(call.error):.40}; say "
                f"what it means with "
                "--field error=NAME, where NAME is ignore if such operations succeeded, and unknown only if they are "
                "indeterminate"
            )
    having = [call for call in calls if call.extra_invoke or call.extra_ok]
    counts = Counter(field_names(having))
    uses: dict[Any, list[_Use]] = {
        name: []
        for name in counts
        if name not in used and name not in reading.time_like_fields and not _is_harmless(name)
    }
    for call in having if uses else ():
        for in_completion, extra in enumerate((call.extra_invoke, call.extra_ok if call.type == OK else {})):
            for name in extra:
                if name in uses:
                    uses[name].append(_Use(call, in_completion, extra[name]))
    has_keys = bool(uses) and any(call.key is not None for call in calls)
    suspects = {}
    for name, own in uses.items():
        reading.spend()
        if found := _probable_meaning(name, own, has_keys):
            suspects[name] = _Suspect("process", found.call) if name == reading.probable_process else found
    if suspects:
        raise _unread_field_error(suspects)
    for name, count in counts.items():
        if name not in used:
            reading.leave_out_field(name, count)


def only_counted(names: Iterable[Any], used: Collection[str]) -> frozenset[Any]:
    """Return the names of the fields that are metadata, and that no step reads, whatever their values."""
    return frozenset(name for name in names if name not in used and name not in MODEL_FIELDS and _is_harmless(name))


def field_names(calls: Iterable[Call]) -> Iterator[Any]:
    """Yield the name of each extra field of each invocation and completion."""
    return chain.from_iterable(chain.from_iterable(map(attrgetter("extra_invoke", "extra_ok"), calls)))


def _words(name: Any) -> list[str]:
    return [word for word in words_of(name) if not word.isdigit()]


def _is_harmless(name: Any) -> bool:
    words = _words(name)
    if name in MODEL_FIELDS or words in (["op", "id"], ["txn", "id"], ["msg", "id"]):
        return True
    return not _HARMLESS.isdisjoint(words) and (words[0] == "debug" or words[-1] not in _SIGNIFICANT)


def _has_key(call: Call) -> bool:
    """Return whether the call names its keys: in a field, as the argument of a get, or in micro-operations."""
    argument = call.argument
    return (
        call.key is not None
        or (call.f == "get" and argument is not None)
        or (isinstance(argument, list) and bool(argument) and isinstance(argument[0], list))
    )


def _probable_meaning(name: Any, uses: list[_Use], has_keys: bool) -> _Suspect | None:
    """Return the field's probable meaning, or None if the field cannot matter."""
    named = next((_SIGNIFICANT[word] for word in reversed(_words(name)) if word in _SIGNIFICANT), None)
    in_invocations = [use for use in uses if not use.in_completion and isinstance(use.value, int | str)]
    distinct = len({use.value for use in in_invocations})
    is_beside_keys = any(_has_key(use.call) for use in uses)
    if has_keys and in_invocations and not is_beside_keys:
        return _Suspect("key", in_invocations[0].call, named != "key")
    if (named == "key" and len({literal(use.value) for use in uses}) == 1) or (
        _words(name) == ["id"] and distinct == len(in_invocations) > 0
    ):
        return None
    if named == "found" and (empty := [use for use in uses if use.value is True and _has_read_nothing(use.call)]):
        return _Suspect(named, empty[0].call)
    if named == "applied":
        uses = [use for use in uses if use.value not in _HTTP_SUCCESS]
    live = [use for use in uses if _is_informative(name, use)]
    answers = [use for use in live if use.in_completion and use.call.extra_invoke.get(name) != use.value]
    outcome = next((use for use in answers if isinstance(use.value, bool) or suggests_failure(use.value)), None)
    if outcome is not None:
        if outcome.value is True:
            return _Suspect("unknown", outcome.call, not suggests_failure(str(name)))
        return _Suspect(
            named if named in ("found", "error") else "applied",
            outcome.call,
            named not in ("found", "error", "applied"),
        )
    if live and named:
        return _Suspect(
            named, live[0].call, named == "key" and (_changes(name, uses) or distinct == len(in_invocations) > _MANY)
        )
    if _may_hold_reads(answers):
        return _Suspect("value", answers[0].call, True)
    for f in dict.fromkeys(use.call.f for use in live if use.call.f not in _WITHOUT_VALUE):
        takes_value = normalize_name(f) in COMMANDS or f in ("add", "append")
        own = [use.call for use in (live if takes_value else answers) if use.call.f == f]
        if own and all(call.result in (None, "") and (call.argument is None or not takes_value) for call in own):
            return _Suspect("value", own[0])
    is_flag = all(isinstance(use.value, bool) for use in in_invocations)
    is_id = distinct == len(in_invocations) > _MANY or _changes(name, uses)
    if not is_beside_keys and distinct > 1 and not is_flag and not is_id:
        return _Suspect("key", in_invocations[0].call, True)
    if live and isinstance(name, StructField):
        return _Suspect("value", live[0].call, True)
    return None


def _has_read_nothing(call: Call) -> bool:
    return call.result == "" or (call.result is None and call.type == OK and call.f == "get")


def _may_hold_reads(answers: list[_Use]) -> bool:
    """Return whether the field has several values at once, in transactions whose micro-operations have no results."""
    if not all(isinstance(use.value, dict | list) and use.call.result == use.call.argument for use in answers):
        return False
    steps = (step for use in answers if isinstance(use.call.result, list) for step in use.call.result)
    return any(isinstance(step, list) and step[:1] in (["r"], ["read"]) and step[2:] == [None] for step in steps)


def _changes(name: Any, uses: list[_Use]) -> bool:
    """Return whether the field differs between each invocation and its completion. A key never does."""
    both = [use for use in uses if use.in_completion and name in use.call.extra_invoke]
    return bool(both) and all(use.value != use.call.extra_invoke[name] for use in both)


def _is_informative(name: Any, use: _Use) -> bool:
    """Return whether the value carries information: it is not empty, an acknowledgment, or a copy of the value."""
    value, call = use.value, use.call
    if isinstance(value, bool):
        return value is suggests_failure(str(name))
    if value in (None, "", [], {}) or (value == 0 and isinstance(name, StructField)) or is_success(value):
        return False
    return bool(value != (call.result if use.in_completion and call.result is not None else call.argument))


def _unread_field_error(suspects: dict[Any, _Suspect]) -> HistoryError:
    if ANSWER in suspects:
        call = suspects[ANSWER].call
        return LineError(
            f"line {call.line}: {call.f} returned {literal(call.extra_ok.get(ANSWER)):.40}, which is not "
            f"read; correct the history, or {ignoring(f'--field {call.f}.result', _NOT_A_FAILURE)}"
        )
    shown = [(str(name)[:40], suspect) for name, suspect in suspects.items()][:_MOST_NAMED]
    line = min(suspect.call.line for _, suspect in shown)
    names = ", ".join(name for name, _ in shown)
    subject = f"the field {names} is" if len(shown) == 1 else f"the fields {names} are"
    advice = "; ".join(_advice(name, suspect) for name, suspect in shown)
    return LineError(
        f"line {line}: {subject} not read and may change the verdict; {advice}; use ignore instead of "
        f"{shown[0][1].meaning} only if the field does not matter"
    )


def _advice(name: str, suspect: _Suspect) -> str:
    meaning = suspect.meaning
    if suspect.is_doubtful:
        return f"say what it is with --field {name}=NAME, where NAME is {meaning} only if {_CONDITIONS[meaning]}"
    return f"if {name} is the {_NOUNS.get(meaning, meaning)}, add --field {name}={meaning}"
