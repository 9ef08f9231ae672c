"""Reads Porcupine's operations and events, and the reports of etcd's robustness tests.

Porcupine's operations or events in JSON, laid out like `jsonl`. An object is either a whole operation, which may also
be an EDN map, or an event:

    {"client_id": 3, "call": 10, "return": 25, "input": {"op": "get", "key": "x"}, "output": {"value": "1"}}
    {"kind": "call", "id": 7, "client_id": 3, "value": {"op": "get", "key": "x"}}

The fields are read as follows:

- An operation never returned if `return` is missing, null or Go's largest int64, or is 0 or -1 and differs from `call`.
  It is an error if such an operation has the type `ok`, or a time that the operations with a return lack. If `return`
  is missing or null, so is a read's result, or a field such as `"status": "ok"`.
- An event's `kind` (or `type`) is `call` or `return`. Its `value` is the input or the output.
- Other names of times, `Request`/`Response`, `Val` and `Arg` work too. The input's fields may stand next to `call`, and
  so may a `type` of `ok`, `fail` or `info`.
- A compare-and-set has `[expected, new]`, `Arg1`/`Arg2`, `From`/`To` or `Old`/`New`.
- The functions 0, 1, 2 are get, put, append with a key, and read, write, cas without, if all fields fit: no read has
  an argument, and no write is always empty. Otherwise name them, as in `--function 0=put`. That is also needed if a
  number is unused, and another fitting order changes the verdict.
"""

import json
import re
import sys
from collections.abc import Iterator
from itertools import chain
from typing import Any

from fencepost.histories import compiled
from fencepost.histories.event import COMPLETIONS, INFO, INVOKE, OK
from fencepost.histories.foreign.names import IGNORE, INPUT, OUTPUT, normalize_name, spellings
from fencepost.histories.foreign.operations import HistoryOp, IntervalOp, StructField, UnclearError
from fencepost.histories.foreign.outcomes import ATTEMPTS, CLIENT_FUNCTIONS, QUERIES, is_success
from fencepost.histories.foreign.time_names import CALL, DURATION, RETURN, time_name
from fencepost.histories.foreign.time_values import parse_time
from fencepost.histories.formats import outputs
from fencepost.histories.formats.edn import read_forms
from fencepost.histories.formats.etcd_reports import etcd_output
from fencepost.histories.formats.interval_times import IntervalTimes, time_fields
from fencepost.histories.formats.json_values import read_values
from fencepost.histories.formats.markers import is_marker
from fencepost.histories.formats.numbered import OF_MAP, OF_REGISTER, NumberedFunctions
from fencepost.histories.formats.outputs import Batch, Output, output_of, own_output, resolve_ok_fields, unwrapped
from fencepost.histories.formats.scanning import BETWEEN_FORMS
from fencepost.histories.formats.source import Lines
from fencepost.histories.formats.templates import Templates
from fencepost.histories.text.notation import literal

#: Porcupine's EventKind is a bool in Go.
_KINDS = {"call": CALL, "return": RETURN, False: CALL, True: RETURN}
_INPUT = spellings(
    f="op operation optype opcode func function fn method action cmd command",
    key="k",
    value="val v arg arg1 argument",
    new="arg2 to newvalue newval",
    expected="from old oldvalue oldval expect",
    type="kind",
    version="",
    expected_version="",
    offset="",
    generation="",
    session="",
    ephemeral="",
)
_AROUND = spellings(
    call="",
    return_="",
    process="client clientid processid thread threadid worker",
    input="in request req",
    output="out result response resp reply",
    id="",
)
#: The known field names, by location. The fields of the input and of the outcome may also appear next to `call`.
_TABLES = {"": {**outputs.FIELDS, **_INPUT, **_AROUND}, INPUT: _INPUT, OUTPUT: outputs.FIELDS}
_OUTCOME = frozenset({"error", "ok", "applied", "swapped", "found", "unknown"})
#: Shared by all lines without extra fields, because an emptied dict does not release its memory.
_NOTHING: dict[str, Any] = {}
_MOST_PLANS = 1_000
_NO_RETURN = "but has no return; give it the time of its response"
_SAY_OK = frozenset({"ok", "success", "succeeded", "applied", "swapped", "status", "outcome", "output"})
_EDN_MAP = re.compile(r"^[ \t\[(]*\{\s*:", re.MULTILINE)
#: The name of a field in JSON or EDN.
_NAME = re.compile(r'(?<=")[\w-]+(?="\s*:)|(?<=[{,\s]:)[\w-]+')

#: By location, the known fields whose values are only moved into the events (see `templates`).
_MOVED = {
    "": {CALL, RETURN, "process", "id", "key", "value", "new", "expected", "input", "output"},
    INPUT: {*_INPUT.values()} - {"f", "type"},
    OUTPUT: {"value", "version", "offset"},
}
#: The function of an operation whose input names none, for a model with `raw_values`.
_UNNAMED = "operation"


def read_intervals(lines: Lines) -> Iterator[HistoryOp]:
    """Yield an invocation and a completion for each operation. Raises HistoryError."""
    lines.reading.has_indexes = False
    return chain.from_iterable(resolve_ok_fields(_Reader(lines).operations(), lines))


class _Reader:
    def __init__(self, lines: Lines) -> None:
        self._lines = lines
        self._number = self._position = 0
        self._open: dict[Any, HistoryOp] = {}
        self._busy: dict[Any, None] = {}
        #: Caches the result of `_plan` for each combination of field names.
        self._plans: dict[tuple[str, ...], tuple[list[str], dict[str, str]]] = {}
        self._times = IntervalTimes(lines)
        self._numbered = NumberedFunctions(lines)
        #: Our name -> the file's name, for the fields of the current line.
        self._written: dict[str, str] = {}
        #: The same for the fields of its input.
        self._input_names: dict[str, str] = {}
        #: The fields that could be the return, as long as no line has one. None before the first operation.
        self._like_returns: list[str] | None = None
        #: If other lines have a return, a line without one never returned, and its duration is only a timeout.
        self._has_returns = False
        #: The error for the first operation with an answer but no return. One about a misnamed return helps more.
        self._answered: Exception | None = None
        #: The error for the first marker. It applies if the file has nothing but markers.
        self._refusal: Exception | None = None
        self._templates = Templates(lines) if compiled.extension() and lines.reading.shares_values else None

    def operations(self) -> Iterator[Batch]:
        """Yield the invocations and completions."""
        sample = "".join(self._lines.sample())
        self._has_returns = RETURN in self._lines.reading.names.fields.values() or RETURN in time_fields(
            dict.fromkeys(_NAME.findall(sample))
        )
        for batch in self._batches(is_edn=bool(_EDN_MAP.search(sample))):
            self._position += len(batch[0])
            yield batch
        if self._refusal is not None and not self._position:
            raise self._refusal
        self._times.check_units()
        if self._like_returns:
            name = self._like_returns[0][:40]
            raise self._error(
                f"no operation has a return; say what {name} is with --field {name}=NAME, where NAME is "
                "return only if it is when the response arrived"
            )
        if self._answered is not None:
            raise self._answered
        self._numbered.conclude()

    def _batches(self, is_edn: bool) -> Iterator[Batch]:
        lines, templates = self._lines, self._templates
        for number, raw in read_forms(lines) if is_edn else read_values(lines, pauses=templates is not None):
            if templates and raw is BETWEEN_FORMS:
                yield from templates.scan(self._position)
                continue
            self._number = number  # for error messages
            yield (templates and templates.apply(raw, number, self._position)) or self._line(raw)

    def _line(self, raw: Any) -> Batch:
        if not isinstance(raw, dict):
            raise self._error(f"an object with call and return is expected, not {literal(raw):.60}")
        left_out = self._lines.reading.left_out
        counted = left_out.total()
        data = self._named(raw, "")
        if self._is_marker(data):
            self._refusal = self._refusal or self._without_call(data)
            self._lines.skip(json.dumps(raw, default=str, skipkeys=True), self._number)
            return [], []
        if self._like_returns != []:
            self._look_for_return(raw, data)
        if CALL not in data and "type" in data:
            return self._event(data)
        is_usual = type(data.get(CALL)) is type(data.get(RETURN)) is int and type(data.get("process")) in (int, str)
        batch = self._interval(data)
        # A template only makes the events, so it suits a line that has no other effect.
        if is_usual and self._templates and not self._templates.is_full and left_out.total() == counted:
            self._learn(self._templates, raw, batch)
        return batch

    def _learn(self, templates: Templates, raw: dict[str, Any], batch: Batch) -> None:
        if DURATION in self._written or not self._times.are_plain(self._written):
            return
        free: dict[str, list[str] | None] = dict.fromkeys(self._moved(raw, ""))
        for ours, side in (("input", INPUT), ("output", OUTPUT)):
            if (name := self._written.get(ours)) is not None and isinstance(raw[name], dict):
                if not self._written.keys().isdisjoint(self._plan(list(raw[name]), side)):
                    return  # `_merged` compares the two values
                free[name] = self._moved(raw[name], side)
        templates.learn(raw, free, lambda line: self._interval(self._named(line, "")), batch)

    def _moved(self, struct: dict[str, Any], side: str) -> list[str]:
        plan = zip(struct, self._plan(list(struct), side), strict=True)
        return [name for name, ours in plan if ours in _MOVED[side] or isinstance(ours, StructField)]

    def _look_for_return(self, raw: dict[str, Any], data: dict[str, Any]) -> None:
        """Keep the fields that are a time after the call in every line. They matter if no line has a return."""
        called = parse_time(data.get(CALL))
        if called is None or RETURN in data or DURATION in data:
            self._like_returns = []
            return
        others = {*(self._written.get(ours) for ours in (CALL, "f", "key", "process", "id")), "value"}
        self._like_returns = [
            name
            for name in (raw if self._like_returns is None else self._like_returns)
            if name not in others and (time := parse_time(raw.get(name))) and time.amount >= called.amount
        ]

    def _is_marker(self, data: dict[str, Any]) -> bool:
        if CALL in data and ("f" in data or "input" in data):
            return False
        kind = data.get("type")
        if kind == INFO and data.keys().isdisjoint(("process", "f", "id", "input", CALL)):
            return True
        return is_marker(kind, data, self._lines.reading.names)

    def _without_call(self, data: dict[str, Any]) -> Exception:
        times = [
            name
            for name, value in data.items()
            if isinstance(name, StructField) and parse_time(value) and (time_name(name) or isinstance(value, str))
        ]
        hint = f"; if {times[0][:40]} is when it began, add --field {times[0][:40]}=call" if times else ""
        return self._error(f"the operation has no field call{hint}")

    def _error(self, what: str) -> Exception:
        return self._lines.error(what, self._number)

    def _named(self, data: dict[str, Any], side: str) -> dict[str, Any]:
        """Return the fields under our names. An unknown field keeps its name, as a `StructField`."""
        struct = (side, *data)
        cached = self._plans.get(struct)
        if cached is None:
            plan = self._plan(list(data), side)
            cached = plan, dict(zip(plan, data, strict=True))
            if len(self._plans) < _MOST_PLANS:
                self._plans[struct] = cached
        plan = cached[0]
        if not side:
            self._written = cached[1]
        elif side == INPUT:
            self._input_names = cached[1]
        fields = dict(zip(plan, data.values(), strict=True))
        if not side and fields.get("Metadata", "") is None:  # Go writes this field of Porcupine even if it is not set
            del fields["Metadata"]
        if IGNORE in fields:
            del fields[IGNORE]
            for name in (name for name, target in zip(data, plan, strict=True) if target == IGNORE):
                self._lines.reading.leave_out_field(name)
        return fields

    def _plan(self, names: list[str], side: str) -> list[str]:
        """Return Fencepost's name for each of the file's fields.

        If two fields would get the same name, the one that `--field` maps wins, and then the one that already has it.
        """
        table, mapping = _TABLES[side], self._lines.reading.names
        chosen = {name: mapping.field(name, side, table.get(normalize_name(name))) for name in names}
        targets: dict[str, str] = {}
        for name in sorted(
            names, key=lambda name: (chosen[name] is None, normalize_name(name) != table.get(normalize_name(name)))
        ):
            target = chosen[name] or table.get(normalize_name(name))
            if target is not None and (target == IGNORE or target not in targets.values()):
                targets[name] = target
        if not side:
            free = [name for name in names if name not in targets]
            targets |= {
                name: role
                for role, name in time_fields(free, [*targets.values()]).items()
                if role != DURATION or not self._has_returns
            }
        taken = set(table.values()) | set(targets.values())
        return [targets.get(name) or StructField(f"{name}_" if name in taken else name) for name in names]

    def _interval(self, data: dict[str, Any]) -> Batch:
        has_return = data.get(RETURN) is not None or data.get(DURATION) is not None  # perhaps one that means "never"
        called, returned = self._times.take(data, self._written, self._number)
        if called is None:
            raise self._without_call(data)
        stated = data.pop("type") if "f" in data and data.get("type") in COMPLETIONS else None
        if stated == OK and returned is None:
            raise self._error(f"the operation is ok {_NO_RETURN}")
        if stated is None and not has_return and _says_ok(data):
            self._answered = self._answered or self._error(f"the operation is ok {_NO_RETURN}")
        client = data.pop("process", f"operation {(self._lines.first_index + self._position) // 2}")
        answer = data.pop("output", None)
        beside = {} if _OUTCOME.isdisjoint(data) else {name: data.pop(name) for name in [*data] if name in _OUTCOME}
        has_input = "input" in data
        if has_input:
            request_input = data.pop("input")
            if self._lines.reading.is_raw:
                data = self._with_raw_input(request_input, data)
            elif isinstance(request_input, dict):
                data = self._merged(self._named(request_input, INPUT), data)
            elif "f" in data and "value" not in data:
                data["value"] = request_input
            else:
                raise self._error(
                    f"the input is {literal(request_input):.60}; it must name the function as f or op"
                    + self._raw_advice()
                )
        invocation = IntervalOp._make(self._invocation(called, client, data, not has_input and answer is None))
        if answer is None and normalize_name(invocation.f) in QUERIES and not has_input:  # `value` holds the result
            answer, invocation = invocation.value, invocation._replace(value=None)
        type_, result, error, extra, ok = self._output(invocation.f, answer, beside)
        if stated not in (None, OK):
            type_, result, ok = stated, result if self._lines.reading.is_raw else None, None
        if returned is None:
            if (
                result
                and not has_return
                and not self._lines.reading.is_raw
                and not isinstance(error, UnclearError)
                and normalize_name(invocation.f) in QUERIES
            ):
                self._answered = self._answered or self._error(f"the {invocation.f} has a result {_NO_RETURN}")
            self._lines.remark("operations without a return are read as indeterminate")
            type_, returned, ok = INFO, called, None
        outcome = result, error, extra or _NOTHING
        completion = IntervalOp(
            self._position + 1, returned, type_, client, invocation.f, invocation.key, *outcome, self._number
        )
        return [invocation, completion], [None, ok]

    def _with_raw_input(self, given: Any, beside: dict[str, Any]) -> dict[str, Any]:
        """Return the fields of an invocation whose value is the whole input."""
        inner = self._named(given, INPUT) if isinstance(given, dict) else {}
        self._input_names = {}
        f = inner.get("f", inner.get("type"))
        return {"f": f if isinstance(f, str | int) else _UNNAMED} | self._merged({"value": given}, beside)

    def _raw_advice(self) -> str:
        return ", or set raw_values = True in your model" if self._lines.reading.is_verbatim else ""

    @staticmethod
    def _merged(fields: dict[str, Any], beside: dict[str, Any]) -> dict[str, Any]:
        """Return the fields of a struct together with the fields next to it."""
        for name, value in beside.items():
            if name not in fields or fields[name] != value:
                fields[StructField(f"{name}_") if name in fields else name] = value
        return fields

    def _event(self, data: dict[str, Any]) -> Batch:
        kind, identity, value = data.pop("type"), data.pop("id", None), data.pop("value", None)
        if not isinstance(kind, (str, bool)) or kind not in _KINDS or not isinstance(identity, (int, str)):
            raise self._error(
                f"kind {literal(kind):.20}, id {literal(identity):.20}: the kind must be call or return, "
                f"the id a number"
            )
        client = data.pop("process", f"operation {identity}")
        if _KINDS[kind] == RETURN:
            invocation = self._open.pop(identity, None)
            if invocation is None:
                raise self._error(
                    f"the return of {identity}, which has no open call; each completion needs an invoke before it"
                )
            self._busy.pop(invocation.process, None)
            type_, result, error, extra, ok = self._output(invocation.f, data.pop("output", value), data)
            completion = invocation._replace(
                index=self._position, type=type_, value=result, error=error, extra=extra, line=self._number
            )
            return [completion], [ok]
        if identity in self._open:
            raise self._error(f"the call {identity} is open already")
        if isinstance(client, (int, str)) and client in self._busy:
            self._lines.remark(
                f"client {client} has overlapping operations: each further one is treated as a separate client"
            )
            client = f"operation {identity}"
        value = data.pop("input", value)
        if self._lines.reading.is_raw:
            fields = self._with_raw_input(value, data)
        elif isinstance(value, dict):
            fields = self._merged(self._named(value, INPUT), data)
        else:
            fields = {**data, "value": value}
        self._open[identity] = self._invocation(None, client, fields)
        self._busy[client] = None
        return [self._open[identity]], [None]

    def _invocation(self, time: int | None, client: Any, fields: dict[str, Any], is_bare: bool = False) -> HistoryOp:
        if isinstance(client, float) and client.is_integer():
            client = int(client)
        if not isinstance(client, (int, str)):
            raise self._error(f"the client is {literal(client):.40}, not a number or a name")
        f = fields.pop("f", None)
        if f is None:
            f = fields.pop("type", None)
            request = next((name for name in fields if normalize_name(name) == normalize_name(str(f))), None)
            if request is not None:  # etcd's: {"Type": "txn", "Txn": {...}, "Range": null}
                fields = {"value": fields[request]}
        number = f if type(f) is int and self._lines.reading.names.function(f) is None else None
        f = self._function(f, fields)
        if self._lines.reading.is_verbatim:
            key = fields.pop("key", None)
            inner = {written: fields.pop(ours) for ours, written in self._input_names.items() if ours in fields}
            value = unwrapped(inner) if inner else fields.pop("value", None)
            self._input_names = {}
            return HistoryOp(self._position, time, INVOKE, client, f, key, value, None, fields, self._number)
        value = fields.pop("value", None)
        if normalize_name(f) in ATTEMPTS:
            if "expected" in fields and not (isinstance(value, list) and not fields["expected"]):
                if value and "new" in fields:
                    fields[StructField(self._input_names.get("value", "value"))] = value
                value = [fields.pop("expected"), fields.pop("new") if "new" in fields else value]
            elif "new" in fields and not (isinstance(value, list) and not fields["new"]):
                value = [value, fields.pop("new")]
        elif value is None and normalize_name(f) not in QUERIES:
            value = fields.pop("new", None)
        for name in ("expected", "new") if fields else ():
            if unread := fields.pop(name, None):  # Go writes zero values here for the other functions
                fields[StructField(name)] = unread
        key = fields.pop("key", None)
        op = HistoryOp(self._position, time, INVOKE, client, f, key, value, None, fields or _NOTHING, self._number)
        if number is not None:
            self._numbered.add(number, op, is_bare)
        return op

    def _function(self, f: Any, fields: dict[str, Any]) -> str:
        if f is None or not isinstance(f, (str, int)):
            raise self._error(
                "the input must name the function as f or op" + _function_suggestion(fields) + self._raw_advice()
            )
        mapped = self._lines.reading.names.function(f)
        if mapped is not None:
            return mapped
        if isinstance(f, str) or self._lines.reading.is_raw:
            name = sys.intern(str(f).lower())  # a `CallTable` compares functions by identity
            self._lines.reading.spellings.setdefault(name, {})[str(f)] = None
            return name
        if type(f) is not int or not 0 <= f < len(OF_MAP) or self._lines.reading.is_verbatim:
            raise self._error(
                f"the function is {str(f).lower()}; give it a name, such as --function {str(f).lower()}=write"
                + self._raw_advice()
            )
        return (OF_REGISTER if "key" not in fields or "new" in fields else OF_MAP)[f]

    def _output(self, f: str, given: Any, beside: dict[str, Any]) -> Output:
        if self._lines.reading.is_raw:
            return Output(
                OK, given, None, {StructField(self._written.get(name, name)): value for name, value in beside.items()}
            )
        if (response := etcd_output(given)) is not None:
            return response
        fields = self._named(given, OUTPUT) if isinstance(given, dict) else {"value": given}
        if self._lines.reading.is_verbatim:
            return own_output(f, given, fields, beside, self._lines)
        return output_of(f, self._merged(fields, beside) if beside else fields, self._lines)


def _says_ok(fields: dict[str, Any]) -> bool:
    """Return whether a field of the operation or of its output reports success, as in `"status": "ok"`."""
    return any(
        _says_ok(value) if isinstance(value, dict) else is_success(value)
        for name, value in fields.items()
        if normalize_name(str(name)) in _SAY_OK
    )


def _function_suggestion(fields: dict[str, Any]) -> str:
    unknown = sorted(
        (name for name in fields if isinstance(name, StructField)),
        key=lambda name: normalize_name(str(fields[name])[:40]) not in CLIENT_FUNCTIONS,
    )
    return f"; if it has another name, add an option such as --field {unknown[0][:40]}=f" if unknown else ""
