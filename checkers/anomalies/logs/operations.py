"""Parses send/poll histories into the records that each operation sent to and polled from each log.

The format is Jepsen's. `send`, `poll` and `txn` hold a list of micro-operations:

    ["send", key, value]      completed as   ["send", key, [offset, value]]     (offset null if unknown)
    ["poll"]                  completed as   ["poll", {key: [[offset, value], ...], ...}]

`assign` and `subscribe` hold the list of keys that the process consumes from then on. `FUNCTIONS` lists the aliases and
the harmless operations; any other name is rejected. A negative offset means unknown: Kafka's producer returns -1 with
acks=0. A key names one log (a partition). Keys are compared as text, because JSON objects have only text keys. Each
value must be sent to a log only once.
"""

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.function_names import TRANSACTIONS, Functions, wrong_shape
from fencepost.checkers.anomalies.report import completed_value
from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.errors import LineError
from fencepost.histories.event import FAIL, OK
from fencepost.histories.pairing import Call
from fencepost.histories.text.notation import literal

SUBSCRIBE = "subscribe"
_ASSIGNMENTS = ("assign", SUBSCRIBE)
_SPELLINGS = {"send": ("produce", "publish"), "poll": ("consume", "fetch", "receive")}
_PARTS = Functions("a log", _SPELLINGS)
FUNCTIONS = Functions(
    "a log",
    {**_SPELLINGS, "txn": TRANSACTIONS, "assign": (), SUBSCRIBE: ()},
    harmless=("crash", "debug-topic-partitions", "flush"),
    parts=_PARTS,
)

#: How many values an anomaly keeps in its data. The rest are only counted.
KEPT_VALUES = 32


class SeenRecord(NamedTuple):
    """A record as a client saw it. `offset` is None if the client did not get one."""

    offset: int | None
    value: Any

    def words(self) -> str:
        return f"{literal(self.value)}" if self.offset is None else f"{literal(self.value)} at offset {self.offset}"


class LogOperation(NamedTuple):
    """One operation on logs.

    number: the index of its invocation in the history.
    type: `ok`, `fail` or `info`.
    call, ret: when it was invoked and completed; `ret` is None if it is indeterminate.
    sends, polls: the records by key, in the order in which they were sent or returned.
    assigned: the keys of an `assign` or `subscribe`; None for other operations.
    rebalanced: the keys whose assignment changed while it ran (Jepsen's rebalance log).
    rewinds: whether an assignment seeks to the beginning, which resets every position.
    has_poll: whether it polled, with or without records.
    """

    number: int
    process: Any
    type: str
    call: int
    ret: int | None
    f: str
    sends: dict[str, list[SeenRecord]]
    polls: dict[str, list[SeenRecord]]
    assigned: tuple[str, ...] | None = None
    rebalanced: tuple[str, ...] = ()
    rewinds: bool = False
    has_poll: bool = False

    def words(self) -> str:
        """Return the name of the operation in messages."""
        return f"operation {self.number} (process {self.process}, {self.type})"

    def content(self) -> str:
        """Describe what the operation sent and polled."""
        return ", ".join(
            [
                f"{did} {shown(records)} {to} log {key}"
                for did, to, by_key in (("sent", "to", self.sends), ("polled", "from", self.polls))
                for key, records in by_key.items()
                if records
            ]
        )


def shown(records: list[SeenRecord], total: int | None = None, limit: int = 8) -> str:
    """Format the first few records. `total` is the full count, if `records` holds only the first ones."""
    words = ", ".join([record.words() for record in records[:limit]])
    more = (total or len(records)) - limit
    return f"{words} and {more} more" if more > 0 else words


def log_operations(calls: Iterable[Call], evidence: Evidence, spend: Spend) -> list[LogOperation]:
    """Parse the calls, in invocation order. Harmless operations are counted in `evidence`.

    Raises HistoryError for an unknown function or micro-operation, or a value of the wrong shape.
    """
    return [
        _assignment(call) if call.f in _ASSIGNMENTS else _transaction(call)
        for call in paced(FUNCTIONS.read(calls, evidence), spend)
        if call.f not in _ASSIGNMENTS or call.type != FAIL
    ]


def _assignment(call: Call) -> LogOperation:
    value = completed_value(call)
    if isinstance(value, dict):
        raise wrong_shape(call, "have a list of keys", value)
    if isinstance(value, list | tuple):
        keys = value
    elif value is None:
        keys = []
    else:
        keys = [value]
    rewinds = any(extra.get("seek-to-beginning?") for extra in (call.extra_invoke, call.extra_ok))
    return LogOperation(
        number=call.index,
        process=call.process,
        type=call.type,
        call=call.call,
        ret=call.ret,
        f=call.f,
        sends={},
        polls={},
        assigned=tuple([str(hashable(key)) for key in keys]),
        rebalanced=(),
        rewinds=rewinds,
    )


def _transaction(call: Call) -> LogOperation:
    value = _micro_operations(call)
    sends, polls, has_poll = _read(call, value)
    if value is not call.argument and isinstance(call.argument, list | tuple):
        # A completion may list fewer sends than its invocation. The omitted sends were still attempted.
        for key, records in _read(call, call.argument)[0].items():
            completed = sends.setdefault(key, [])
            if len(completed) < len(records):
                values = {record.value for record in completed}
                completed += [record for record in records if record.value not in values]
    if call.f == "send" and call.type != FAIL and not sends and not has_poll:
        raise wrong_shape(call, 'have a value such as [["send", key, value]]', value)
    return LogOperation(
        number=call.index,
        process=call.process,
        type=call.type,
        call=call.call,
        ret=call.ret,
        f=call.f,
        sends=sends,
        polls=polls,
        assigned=None,
        rebalanced=tuple(dict.fromkeys(_rebalanced(call.extra_ok.get("rebalance-log")))),
        rewinds=False,
        has_poll=has_poll or (call.f == "poll" and not sends),
    )


def _micro_operations(call: Call) -> Any:
    result = call.result
    if call.f == "poll" and call.type == OK and isinstance(result, dict):
        return [["poll", result]]
    if call.type == OK and result is not None and result is not True and not isinstance(result, list | tuple):
        raise wrong_shape(call, 'complete with micro-operations, such as [["send", key, [offset, value]]]', result)
    return completed_value(call)


def _read(call: Call, value: Any) -> tuple[dict[str, list[SeenRecord]], dict[str, list[SeenRecord]], bool]:
    """Return the sent records, the polled records, and whether there is a poll."""
    sends: dict[str, list[SeenRecord]] = {}
    polls: dict[str, list[SeenRecord]] = {}
    has_poll = False
    micro_operations = [] if value is None else value
    if not isinstance(micro_operations, list | tuple):
        micro_operations = [value]  # it is refused below
    for micro_operation in micro_operations:
        try:
            if not isinstance(micro_operation, list | tuple):
                raise ValueError
            spelling, *rest = micro_operation
            f = _PARTS.name(spelling)
            if f == "send":
                key, sent = rest
                sends.setdefault(str(hashable(key)), []).append(_sent(sent))
            elif f == "poll":
                has_poll = True
                (by_key,) = rest or [None]
                if by_key not in (None, []):
                    for key, records in by_key.items():
                        polls.setdefault(str(hashable(key)), []).extend(
                            map(_polled, () if records is None else records)
                        )
            elif not isinstance(spelling, str):
                raise ValueError
        except TypeError, ValueError, AttributeError:
            raise LineError(
                f"line {call.line}, operation {call.index}: {literal(micro_operation):.80} is not a log "
                f"micro-operation; "
                'write ["send", key, [offset, value]] or ["poll", {key: [[offset, value], ...]}]'
            ) from None
        if f is None:
            raise LineError(f"line {call.line}, operation {call.index}: {_PARTS.refusal(spelling, 'micro-operation')}")
    return sends, polls, has_poll


def _rebalanced(log: Any) -> Iterator[str]:
    """Yield each key of a rebalance log, a list of objects with a `type` and `keys`."""
    if not isinstance(log, list):
        return
    for rebalance in log:
        keys = rebalance.get("keys") if isinstance(rebalance, dict) else None
        if isinstance(keys, list):
            for key in keys:
                yield str(hashable(key))


def _polled(record: Any) -> SeenRecord:
    offset, value = record
    if not isinstance(record, list | tuple) or (offset is not None and type(offset) is not int):
        raise ValueError
    return SeenRecord(None if offset is None or offset < 0 else offset, hashable(value))


def _sent(value: Any) -> SeenRecord:
    """Parse the third part of a send: [offset, value] if it looks like that, otherwise a bare value."""
    if isinstance(value, list | tuple) and len(value) == 2 and (value[0] is None or type(value[0]) is int):
        return _polled(value)
    return SeenRecord(None, hashable(value))
