"""Read operations against their declaration. Every workload passes through here before a client gets it.

A user writes an operation as a dict with its kind in `f`, a time and a client. `KINDS` declares the fields that each
kind needs or may have. An operation is `asked` if the user wrote it, so that the run must show it, and `quiet` if
Fencepost added it as load or as a test of a service after the faults. The header tells the checkers what the workload
was to do.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fencepost.harness.spec.operations.kinds import (
    ASKED,
    ASKED_SINGLY,
    ASKED_TOGETHER,
    COMMON,
    ENTRY,
    JAVA_KINDS,
    KINDS,
    REPETITION,
    OperationField,
    OperationKind,
)
from fencepost.histories.errors import InputError
from fencepost.histories.header import Header
from fencepost.histories.text.suggestions import did_you_mean, nearest
from fencepost.histories.transaction_steps import Send
from fencepost.histories.values import WrongValueError
from fencepost.histories.vocabulary.operations import COMMIT, PIPELINE, POLL, PRODUCE, SEND, share_purpose
from fencepost.histories.workload import SINGLE_CALLS, AskedEntry, Op
from fencepost.nemesis.core.spellings import stored_times

MAX_OPERATIONS = 1_000_000
#: The stored name of each time field, by its short name.
_TIMES = {
    field.name.removesuffix("_us"): field.name
    for kind in KINDS.values()
    for field in (*kind.fields.values(), *REPETITION)
    if field.name.endswith("_us")
}
#: Kafka's names, and other common words, for fields.
_OTHER_WORDS = {
    "enable.idempotence": ("idempotent",),
    "group.id": ("group",),
    "group.instance.id": ("instance",),
    "transactional.id": ("key",),
    "transactional-id": ("key",),
    "topic": ("topics", "key"),
    "time": ("at",),
    "records": ("count",),
    "retry": ("retries", "attempts"),
    "retries": ("retry", "attempts"),
}


def read_operation(written: Any, where: str, clients: int | None = None, of_java: bool = False) -> dict[str, Any]:
    """Return an operation in the form of `spec.json`. Its fields keep their order.

    clients: their number, if it is known.
    of_java: it is for the Java clients of whole Kafka, which have further fields.
    Raises InputError, which begins with `where` and names the field.
    """
    kind = _kind_of(written, where)
    if of_java:
        kind = JAVA_KINDS[written["f"]]
    fields, operation = kind.fields, {}
    for name, value in _with_stored_times(written, kind, where).items():
        operation[name] = value if name == "f" else _read(fields[name], value, where)
    missing = [field.name.removesuffix("_us") for field in (*COMMON, *kind.needs) if field.name not in operation]
    if missing:
        raise InputError(f"{where}: {operation['f']} needs {', '.join(missing)}")
    if clients is not None and operation["client"] >= clients:
        raise InputError(f"{where}: client is {operation['client']}; it must be a whole number from 0 to {clients - 1}")
    if (conflict := kind.conflict(operation)) is not None:
        raise InputError(f"{where}: {conflict}")
    if "queue" in operation and not of_java and Op.from_data(operation).uses_consumer:
        raise InputError(f"{where}: this {operation['f']} uses a consumer, which has no queue of its own; remove queue")
    return operation


def read_operations(
    written: Any, where: str, clients: int | None = None, of_java: bool = False
) -> list[dict[str, Any]]:
    """Read the workload of a spec. Raises InputError, which names the operation and the field."""
    return [read_operation(entry, place, clients, of_java) for place, entry in _placed(written, where)]


def read_written(
    written: Any, where: str, clients: int | None = None, *, asks_each: bool = True, first_entry: int = 0
) -> list[dict[str, Any]]:
    """Read a hand-written workload: `times` and `every` repeat an operation, and `asked` is true by default.

    asks_each: the default of `asked` for the operations that must take place singly. Those get the field `entry`.
    first_entry: the number of the first operation.
    Raises InputError, which names the operation and the field.
    """
    workload: list[dict[str, Any]] = []
    for position, (place, entry) in enumerate(_placed(written, where), first_entry):
        _kind_of(entry, place)
        fields = stored_times(dict(entry), {"every": "every_us"}, place)
        repetition = {
            field.name: _read(field, fields.pop(field.name), place) for field in REPETITION if field.name in fields
        }
        if "every_us" in repetition and "times" not in repetition:
            raise InputError(f"{place}: every needs times, the number of repetitions")
        times, every_us = repetition.get("times", 1), repetition.get("every_us", 0)
        if len(workload) + times > MAX_OPERATIONS:
            raise InputError(f"{place}: times: a workload can have at most {MAX_OPERATIONS} operations")
        first = read_operation(fields, place, clients)
        if first.get(ASKED.name, asks_each and "quiet" not in first) and _is_asked_singly(first):
            first.setdefault(ENTRY.name, position)
        if first["f"] in ASKED_TOGETHER and "quiet" not in first:
            first.setdefault(ASKED.name, True)
        workload += [{**first, "at_us": first["at_us"] + number * every_us} for number in range(times)]
    return workload


def _is_asked_singly(operation: Mapping[str, Any]) -> bool:
    return operation["f"] in ASKED_SINGLY or any(operation.get(name, False) is not False for name in SINGLE_CALLS)


def read_workload(
    written: Any, where: str, clients: int | None = None, *, asks_each: bool = True
) -> list[dict[str, Any]]:
    """Return the operations in the form of `spec.json`. In a file, an operation without a time is due at 0.

    clients: their number, if it is known. Raises InputError, which names the operation and the field.
    """
    if isinstance(written, list):
        written = [
            {"at_us": 0, **entry} if isinstance(entry, dict) and "at" not in entry else entry for entry in written
        ]
    return read_written(written, where, clients, asks_each=asks_each)


def _placed(written: Any, where: str) -> Iterable[tuple[str, Any]]:
    """Return each operation with the prefix for its error messages, such as "my.json: operation 3"."""
    if not isinstance(written, Iterable) or isinstance(written, str | bytes | Mapping):
        raise InputError(f"{where}: workload must be a list of operations, as in [{{...}}, {{...}}]")
    entries = (entry.to_data() if isinstance(entry, Op) else entry for entry in written)
    return ((f"{where}: operation {index}", entry) for index, entry in enumerate(entries))


def _kind_of(written: Any, where: str) -> OperationKind:
    if not isinstance(written, Mapping):
        raise InputError(f"{where}: an operation must be an object with f, at and client, not {written!r:.60}")
    f = written.get("f")
    if not isinstance(f, str) or f not in KINDS:
        raise InputError(f"{where}: f is {f!r:.60}; {'' if nearest(f, KINDS) else 'it '}{did_you_mean(f, KINDS)}")
    return KINDS[f]


def _with_stored_times(written: Mapping[str, Any], kind: OperationKind, where: str) -> Mapping[str, Any]:
    """Convert the times with a unit, and refuse unknown fields."""
    others = [name for name in written if name not in kind.fields and name != "f"]
    for name in others:
        if _TIMES.get(name) not in kind.fields:
            own = [field.name.removesuffix("_us") for field in (*COMMON, *kind.needs, *kind.may, *REPETITION)]
            close = nearest(name, (other for other in own if other != name), _OTHER_WORDS)
            advice = f"did you mean {close[0]}?" if close else "remove it"
            raise InputError(f"{where}: {written['f']} has no field {name!r:.60}; {advice}")
    return stored_times(dict(written), _TIMES, where) if others else written


def _read(field: OperationField, value: Any, where: str) -> Any:
    try:
        return field.type.read(value)
    except WrongValueError:
        allowed, short = field.type.allowed, field.name.removesuffix("_us")
    # Advise on two common mistakes: a unit in a field of microseconds, and a number in quotes.
    if short != field.name and type(value) is not int:
        allowed = f'whole microseconds; or write "{short}" with a unit, such as "1.5s"'
    elif isinstance(value, str) and value.isdecimal() and field.type.is_number:
        allowed += ", without quotes"
    return field.type.described_as(allowed).read_field(value, field.name, where)


def workload_in_header(workload: Sequence[Op]) -> Header:
    """Return the header fields that describe the workload.

    The header is stored with the history. With it, the checkers notice a run that tested less than it should, such as
    one in which no hand-written produce succeeded, or a partition lacks its final read.
    """
    asked = [operation for operation in workload if operation.asked]
    added = Counter(
        purpose for operation in workload if operation.quiet == "service" for purpose in _purposes(operation)
    )
    final_reads = {f"{operation.topic}-{operation.partition}" for operation in workload if operation.f == "final-read"}
    header = Header(
        scheduled_operations=len(workload),
        operations=sorted({operation.f for operation in workload}),
        has_final_reads=bool(final_reads),
        final_reads=sorted(final_reads),
        final_offsets=_final_offsets(workload),
        asked_operations=sorted({purpose for operation in asked for purpose in _purposes(operation)}),
        service_operations=dict(added) if asked else {},
        # True if there are produces, and each is marked as allowed to fail.
        optional_writes={operation.asked for operation in workload if operation.f == "produce"} == {False},
        keeps_producers=not any(operation.restart or operation.codec for operation in workload),
        loaded_partitions=_loaded_partitions(workload),
        asked_acks=sorted({operation.acks for operation in asked if operation.acks != -1}),
    )
    if entries := _asked_entries(workload):
        header.asked_entries = list(map(list, entries))
    has_keys = any(operation.has_record_keys for operation in workload)
    return header.updated(Header(has_record_keys=True)) if has_keys else header


def _asked_entries(workload: Sequence[Op]) -> list[AskedEntry]:
    entries: dict[tuple[int, str], AskedEntry] = {}
    for operation in workload:
        if operation.entry is not None and operation.asked is not False:
            subject = operation.key or operation.group or f"{operation.topic}-{operation.partition}"
            calls = [name for name in operation.java_calls if name in SINGLE_CALLS]
            entry = AskedEntry(operation.entry, operation.f, subject, operation.at_us, calls)
            entries.setdefault((entry.number, entry.f), entry)
    return list(entries.values())


def _loaded_partitions(workload: Sequence[Op]) -> list[str]:
    """Return the partitions whose recovery the workload tests with a write, if it also has generated load."""
    if not any(operation.quiet == "load" for operation in workload):
        return []
    return sorted(
        {
            f"{operation.topic}-{operation.partition}"
            for operation in workload
            if operation.f == "produce" and operation.quiet == "service"
        }
    )


def _final_offsets(workload: Sequence[Op]) -> dict[str, list[str]]:
    by_group: dict[str, list[str]] = {}
    for operation in workload:
        if operation.f == "final-offsets":
            by_group.setdefault(operation.group, []).extend(f"{topic}-{index}" for topic, index in operation.partitions)
    return by_group


def _purposes(operation: Op) -> list[str]:
    """Return what the operation is meant to achieve. A transaction with an `output` topic is a pipeline's step."""
    if operation.f == "share-poll":
        return [share_purpose(operation.group)]
    if operation.f != "txn":
        return [purpose for purpose in (PRODUCE, POLL) if purpose == operation.f]
    if operation.output:
        return [PIPELINE]
    sends = any(isinstance(step, Send) and not step.is_too_large for step in operation.steps)
    purposes = [SEND] if sends else []
    if operation.end == "commit":
        purposes.append(COMMIT)
    return purposes
