"""Reads and writes a fault as one line, such as `kill leader orders-0 at 3s for 5s`."""

from collections.abc import Container, Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import UNTIL_HEALED_US, Trait, has_trait
from fencepost.nemesis.core.fields import WrongFaultError
from fencepost.nemesis.core.spellings import short_form, stored_form
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.line_clauses import split_line
from fencepost.nemesis.schedule.line_fields import AMOUNTS, fault_of
from fencepost.nemesis.schedule.line_hints import corrections, likeliest_kind
from fencepost.nemesis.schedule.lint import without_effect
from fencepost.nemesis.schedule.reading import parse_fault

SYNTAX = "KIND [NODES] [from NODES] [to NODES] [by AMOUNT] [at TIME] [for TIME]"
#: For `fencepost faults` and the reference.
GRAMMAR = f"""\
{SYNTAX}
     [every TIME [N times]] [FIELD=VALUE ...]

KIND   a kind of fault, or partition, drop, delay or restart
NODES  a role    the controller | leader orders-0 | coordinator billing
       any one   broker | controller | follower orders-0
       ids       broker 1 | brokers 1,2 | broker 1 and controller 101
       a count   2 controllers | a majority of brokers | a minority of servers
       all       brokers | all followers of orders-0
from   "A from B" hits the links in both directions, "from A to B" in one
by     a delay, a clock's offset, or a share of the packets: 300ms | -2s | 20%
at     when it begins, or at which point; by default, when the cluster is up
for    how long it lasts; by default, until the recovery period
every  repeats it until the recovery period, or sets the kind's period
TIME   500ms | 5s | 2m, or a range from which each seed draws: 1s..30s"""
_LONGEST_LINE = 1000
#: The words that introduce a time, and the field that it goes into.
_TIME_WORDS = {"at": "at", "for": "duration"}
#: These fields say where a fault comes from, and not what it does.
_OF_ORIGIN = ("draws", "asked", "whole")


def typed_fault(line: str, at: str = "0s", own: Container[str] = ()) -> dict[str, Any]:
    """Read a line such as `kill leader orders-0 for 5s` as a fault of a schedule file.

    at: when it begins, unless the line says `at TIME`.
    own: the names of the plugins' faults and targets.
    Raises InputError, whose message ends with a correction of the line, or else with an example.
    """
    if not 0 < len(line.strip()) <= _LONGEST_LINE:
        raise InputError(f"a fault is written {SYNTAX}, in up to {_LONGEST_LINE} characters; {_example('pause')}")
    try:
        return _read(line, at, own)
    except InputError as error:
        problem = f"{line!r:.80}: {str(error).removeprefix(': ')}"
    for correction in corrections(line):
        with suppress(InputError):
            hint = f'try "{correction}"{_options(_read(correction, at, own)["kind"])}'
            break
    else:
        hint = _example(likeliest_kind(line))
    raise InputError(_with_hint(problem, hint))


def _read(line: str, at: str, own: Container[str]) -> dict[str, Any]:
    clauses = split_line(line, own)
    fault = fault_of(clauses, at)
    if (kind := KINDS.get(clauses.kind)) is None:
        return fault  # a plugin's
    if kind.has_target and kind.default_target is None and "target" not in fault:
        raise InputError(f"{clauses.verb} needs a target")
    for name in kind.lacking(stored_form(fault, "")):
        words = {"period_us": "`every`", "others": "nodes", **dict.fromkeys(AMOUNTS, "`by`")}
        raise InputError(f"{clauses.verb} needs {words.get(name, name)}")
    for useless in without_effect(parse_fault(fault, "")):
        raise InputError(useless)
    return fault


def _example(kind: str) -> str:
    return f'an example is "{KINDS[kind].example}"{_options(kind)}'


def _options(kind: str) -> str:
    options = KINDS[kind].example_options if kind in KINDS else ""
    return f" with {options}" if options else ""


def _with_hint(problem: str, hint: str) -> str:
    return f"{problem} {hint[0].upper()}{hint[1:]}" if problem.endswith("?") else f"{problem}; {hint}"


@contextmanager
def showing_example(has_lines: bool) -> Iterator[None]:
    """Add an example to the error about a fault that does not fit its run, if the user writes lines."""
    try:
        yield
    except WrongFaultError as error:
        if error.kind is None or not has_lines:
            raise
        raise InputError(_with_hint(str(error), _example(error.kind))) from None


def fault_line(stored: Mapping[str, Any]) -> str | None:
    """Return the line for a fault in its stored form, or None if no line means the same, as for one with a trigger."""
    fault = _without_origin(stored)
    if fault.get("remains") or has_trait(fault["kind"], Trait.INSTANT):
        fault.pop("duration_us", None)
    short = short_form(fault)
    if fault.get("duration_us") == UNTIL_HEALED_US:
        del short["duration"]
    words = [short.pop("kind"), *([short.pop("target")] if "target" in short else [])]
    if short.get("other") and " " in _text("other", short["other"]):
        other, direction = short.pop("other"), short.pop("direction", None)
        words += [other] if len(words) == 1 else ["to" if direction == "out" else "from", other]
        words += ["direction=in"] if direction == "in" else []
    times = [f"{word} {short.pop(field)}" for word, field in _TIME_WORDS.items() if field in short]
    line = " ".join(map(str, [*words, *(f"{name}={_text(name, value)}" for name, value in short.items()), *times]))
    try:
        return line if _without_origin(stored_form(_read(line, "0s", ()), "")) == fault else None
    except InputError:
        return None


def _without_origin(stored: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in stored.items() if name not in _OF_ORIGIN}


def _text(name: str, value: object) -> str:
    if isinstance(value, list | tuple):
        return ",".join(map(str, value))
    if isinstance(value, bool):
        return str(value).lower()
    return str(value).removeprefix("node ") if name == "other" else str(value)
