"""Reads the events that S2's collector writes.

Check the events of s2-verification with `--model s2-stream`. Each record has one hash, and line order is time order:

    {"event": {"Start": {"Append": {"num_records": 1, "record_hashes": [7], ...}}}, "client_id": 2, "op_id": 4}
    {"event": {"Finish": {"AppendSuccess": {"tail": 12}}}, "client_id": 2, "op_id": 4}

A variant without fields is a string, such as "CheckTail" or "AppendIndefiniteFailure".
"""

from collections.abc import Iterator
from typing import Any

from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats.json_values import read_values
from fencepost.histories.formats.source import Lines
from fencepost.histories.text.notation import literal

_STARTS = {"Append": "append", "Read": "read", "CheckTail": "check-tail"}
#: The variant of each completion, without the name of its function -> its type.
_FINISHES = {"Success": OK, "Failure": FAIL, "DefiniteFailure": FAIL, "IndefiniteFailure": INFO}


def read_s2_events(lines: Lines) -> Iterator[HistoryOp]:
    """Yield an invocation for each Start and a completion for each Finish. Raises HistoryError."""
    lines.reading.usual_model = "s2-stream"
    started: dict[int, tuple[str, Any]] = {}
    busy: set[Any] = set()
    for position, (number, data) in enumerate(read_values(lines)):
        side, variant, fields = _event(data)
        if side not in ("Start", "Finish") or not all(type(data.get(name)) is int for name in ("client_id", "op_id")):
            raise lines.error("an event of S2 needs event (with Start or Finish), client_id and op_id", number)
        op_id, client = data["op_id"], data["client_id"]
        if (side == "Start") == (op_id in started):
            raise lines.error(
                f"the {side} of operation {op_id}, which is {'' if side == 'Start' else 'not '}open; "
                "each operation has one Start and then one Finish",
                number,
            )
        if side == "Start":
            if variant not in _STARTS:
                raise lines.error(
                    f"the Start is {literal(variant):.40}; it must be one of {', '.join(_STARTS)}", number
                )
            client = f"operation {op_id}" if client in busy else client  # an indefinite failure is written last
            started[op_id] = variant, client
            busy.add(client)
            yield HistoryOp(position, None, INVOKE, client, _STARTS[variant], None, fields, line=number)
            continue
        start, client = started.pop(op_id)
        busy.remove(client)
        type_ = _FINISHES.get(variant.removeprefix(start))
        if type_ is None or (start, variant.removeprefix(start)) == ("Append", "Failure"):
            raise lines.error(f"{literal(variant):.40} is not a Finish of {start}", number)
        yield HistoryOp(position, None, type_, client, _STARTS[start], None, fields, line=number)


def _event(data: Any) -> tuple[str, str, Any]:
    """Return Start or Finish, the variant and its fields. The names are empty if the data has another shape."""
    side, content = _variant(data.get("event") if isinstance(data, dict) else None)
    return side, *_variant(content)


def _variant(value: Any) -> tuple[str, Any]:
    """Return the name and the content of a Rust enum."""
    if isinstance(value, dict) and len(value) == 1:
        return next(iter(value.items()))
    return (value if isinstance(value, str) else ""), None
