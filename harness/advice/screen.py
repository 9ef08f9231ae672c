"""The default answer of `advise`: what to do, the gates and a condensed table, in at most 30 lines."""

import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fencepost.checkers.core.decision import INVALID, UNKNOWN, VALID
from fencepost.harness.advice.assessment import Advice
from fencepost.harness.advice.fact_words import assumed_line
from fencepost.harness.advice.obstacles import some
from fencepost.harness.advice.outcome import UNTIL_REPAIRED_US
from fencepost.harness.advice.summary import Summary
from fencepost.harness.advice.table import RowResult
from fencepost.harness.advice.words import GATE_WORDS, downtime_words
from fencepost.harness.text.words import joined
from fencepost.histories.escaping import printable
from fencepost.histories.plurals import count

MOST_LINES, WIDTH = 30, 80
_MOST_IN_TABLE, _MOST_IN_PARAGRAPH = 14, 4
_KEPT, _UNKNOWN, _OFFSETS_LOST, _LOST = _DATA = ("kept", "UNKNOWN", "offsets LOST", "LOST")
_WITHOUT_GATES = " Any LOST row gives exit code 1, unless --must-survive names the rows that count."
#: The parts of the screen, from top to bottom. An empty line follows each of the first three.
_ACTIONS, _GATES, _TABLE, _END = range(4)


@dataclass(frozen=True, slots=True)
class Line:
    """verdict: what colours it. is_command: it is meant to be copied, so it is not wrapped."""

    text: str
    verdict: str | None = None
    is_heading: bool = False
    is_command: bool = False


@dataclass(frozen=True, slots=True)
class Surroundings:
    """cluster: its release and nodes. notes: what was assumed, most important first. replay: a command, or None.

    times: the factor by which times were shortened.
    """

    cluster: str
    notes: Sequence[str]
    replay: str | None
    times: int


class _Page:
    """Takes paragraphs in the order of their importance, as long as they fit."""

    def __init__(self, width: int) -> None:
        self.width = width
        self._parts: list[list[Line]] = [[] for _ in range(_END + 1)]

    def wrapped(self, text: str, lead: str = "", most: int | None = _MOST_IN_PARAGRAPH) -> list[Line]:
        return [
            Line(line)
            for line in textwrap.wrap(
                printable(text),
                self.width,
                initial_indent=lead,
                subsequent_indent=" " * len(lead),
                max_lines=most,
                placeholder=" ...",
                break_on_hyphens=False,
            )
        ]

    def add(self, part: int, lines: Sequence[Line], reserve: int | None = None) -> bool:
        """Add lines. reserve: add them only if so many lines stay free."""
        size = sum(1 + max(0, len(line.text) - 1) // self.width for line in (*self.lines(), *lines))
        # A narrower terminal gets the same content in more lines.
        if reserve is not None and size + reserve > MOST_LINES * max(WIDTH, self.width) // self.width:
            return False
        self._parts[part] += lines
        return True

    def lines(self) -> list[Line]:
        return [line for part in self._parts if part for line in (Line(""), *part)][1:]


def screen(advice: Advice, summary: Summary, around: Surroundings, width: int = WIDTH) -> list[Line]:
    """Return the lines. What does not fit is counted in the last ones, and left to --verbose."""
    page = _Page(width)
    page.add(_ACTIONS, [Line(line.text, summary.verdict, True) for line in page.wrapped(summary.headline)])
    page.add(_GATES, list(_gates(advice, page)))
    page.add(_TABLE, [*page.wrapped(f"{around.cluster}; {_topics(advice)}", most=3), *_table(advice, around, page)])
    page.add(_TABLE, page.wrapped(assumed_line(advice.deployment), "assumed: ", 2))
    # An empty line and two lines at the end are always needed.
    left_out = 0
    for number, text in enumerate(summary.needed, 1):
        left_out += bool(left_out) or not page.add(_ACTIONS, page.wrapped(f"{text}.", f"  {number}. "), 3)
    unshown = [count(left_out, "more change")] if left_out else []
    page.add(_TABLE, page.wrapped(_unknown(advice), most=2), 3)
    for text in summary.optional if not summary.needed else ():
        page.add(_ACTIONS, page.wrapped(f"{text}.", "  optional: "), 3)
    page.add(_END, [Line(f"replay a loss: {around.replay}", is_command=True)] if around.replay else [], 3)
    notes = sum(not page.add(_END, page.wrapped(text, "note: ", 3), 3) for text in around.notes)
    unshown += [count(notes, "more note")] if notes else []
    gate = "" if advice.plan.gated or advice.verdict != INVALID else _WITHOUT_GATES
    page.add(_END, page.wrapped(f"--verbose has {joined([*unshown, 'the details'])}.{gate}", most=2))
    return page.lines()


def _topics(advice: Advice) -> str:
    subject, others = advice.groups[0].subject, len(advice.groups) - 1
    acks = subject.spec.producer_properties.get("acks", "all")
    minimum = subject.state.minimum if subject.state else subject.minimum
    replicas = count(subject.replicas, "replica") + " in sync" * bool(subject.state and subject.state.is_degraded)
    words = f"{replicas}, min.insync.replicas={minimum}, acks={acks}"
    words += ", unclean elections" * subject.is_unclean
    if subject.topics:
        words = f"{some(subject.topics)}: {words}"
    if others == 1 and advice.groups[1].subject.is_transaction_log:
        return f"{words}; with __transaction_state"
    return f"{words}; worst of {others + 1} groups of topics" if others else words


def _gates(advice: Advice, page: _Page) -> Iterator[Line]:
    verdict, table, plan = advice.gate_verdict, advice.table, advice.plan
    if verdict is None:
        return
    gates = {
        "--must-survive": {name: table[name].verdict for name in plan.must_survive},
        "--must-stay-writable": {name: table[name].writable for name in plan.must_stay_writable},
    }
    parts = []
    for wanted in (INVALID, UNKNOWN, VALID):
        named = [
            f"{option} {','.join(rows)}"
            for option, results in gates.items()
            if (rows := [name for name, its in results.items() if its == wanted])
        ]
        label = f"Gates {GATE_WORDS[wanted].upper()}" if wanted == verdict else GATE_WORDS[wanted]
        parts += [f"{label}: {' '.join(named)}"] if named else []
    yield from (Line(line.text, verdict) for line in page.wrapped("; ".join(parts), most=3))


def _data(row: RowResult) -> str:
    if row.loss:
        return _LOST if row.records else _OFFSETS_LOST
    return _UNKNOWN if row.evidence.reasons else _KEPT


def _stop(row: RowResult, time_us: int | None, times: int) -> str | None:
    """Describe a downtime, or return None for one that ends by itself."""
    if time_us is None or time_us >= UNTIL_REPAIRED_US:
        return downtime_words(time_us, times)
    return _UNKNOWN if row.evidence.reasons else None


def _table(advice: Advice, around: Surroundings, page: _Page) -> list[Line]:
    """Rows with the same outcome share a line. The groups get a column if they stop while writes go on."""
    table = advice.table
    differ = any((row.groups_us or 0) >= UNTIL_REPAIRED_US > (row.writes_us or 0) for row in table.values())
    lines: list[Line] = []
    for stops, most in ((1 + differ, None), (1, None), (0, None), (0, 3)):
        lines = _condensed(table, around.times, page, stops, most)
        if len(lines) <= _MOST_IN_TABLE * max(WIDTH, page.width) // page.width:
            break
    return lines


def _condensed(table: dict[str, RowResult], times: int, page: _Page, columns: int, most: int | None) -> list[Line]:
    """columns: how many downtimes are shown, of writes and of groups. most: the lines for each outcome."""

    def downtimes_us(row: RowResult) -> tuple[int | None, ...]:
        return (row.writes_us, row.groups_us)[:columns]

    alike: dict[tuple[str | None, ...], list[str]] = {}
    for name, row in table.items():
        alike.setdefault((_data(row), *(_stop(row, one, times) for one in downtimes_us(row))), []).append(name)
    rows = [(["data", "writes stop", "groups stop"][: 1 + columns], "failure")]
    for (data, *stops), names in sorted(alike.items(), key=lambda entry: _DATA.index(entry[0][0])):
        longest_us = [max(downtimes_us(table[name])[place] or 0 for name in names) for place in range(len(stops))]
        cells = [
            stop or ("up to " * bool(time_us) + downtime_words(time_us, times))
            for stop, time_us in zip(stops, longest_us, strict=True)
        ]
        rows.append(([str(data), *cells], ", ".join(_name(name, table[name]) for name in names)))
    widths = [max(len(cells[place]) for cells, _ in rows) + 2 for place in range(1 + columns)]
    lines = [
        line for cells, names in rows for line in page.wrapped(names, "".join(map(str.ljust, cells, widths)), most)
    ]
    return [Line(lines[0].text, is_heading=True), *lines[1:]]


def _name(name: str, row: RowResult) -> str:
    faults = row.losing[0].faults if row.loss else ()
    return f"{name} (after {', '.join(faults)})" if faults else name


def _unknown(advice: Advice) -> str:
    """Say why rows are UNKNOWN, unless a needed change does."""
    reasons = [gap for row in advice.table.values() for gap in row.evidence_of_runs.gaps]
    return f"UNKNOWN: {'; '.join(dict.fromkeys(reasons))}" if reasons else ""
