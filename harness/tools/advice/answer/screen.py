"""The default answer of `advise`: what to do, the gates and a condensed table, in at most 30 lines.

Rows with the same outcome share a line.

The parts are added to a `_Page` in the order of their importance, each only if it still fits. The needed changes come
first, then the warnings. If they do not all fit, the page is built again with a shorter table, and then without the
reasons for the last changes.
"""

import math
import textwrap
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict
from fencepost.harness.options.cluster_files.described.topics import KAFKAS_TOPICS
from fencepost.harness.runtime.text.name_lists import SHORT_NAME, some, some_topics
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.tools.advice.answer.summary import Summary
from fencepost.harness.tools.advice.assessing.assessment import Advice
from fencepost.harness.tools.advice.failures.pauses import pause_limits
from fencepost.harness.tools.advice.results.outcome import PERMANENT_US, UNTIL_REPAIRED_US
from fencepost.harness.tools.advice.results.rows import EXPIRY, GC_PAUSE, RANDOM
from fencepost.harness.tools.advice.results.table import RowResult
from fencepost.harness.tools.advice.wording.fact_words import assumed_line
from fencepost.harness.tools.advice.wording.words import GATE_WORDS, downtime_words, pause_words
from fencepost.histories.text.escaping import printable
from fencepost.histories.text.plurals import count

MOST_LINES, WIDTH = 30, 80
_MOST_IN_PARAGRAPH, _MOST_IN_CHANGE = 4, 6
#: So many changes keep their reasons even at the cost of a warning.
_EXPLAINED = 2
#: The screen always ends with an empty line and a hint.
_LAST_LINES = 2
#: The cells of the column "data", in the order in which their lines are printed.
_KEPT, _UNKNOWN, _OFFSETS_LOST, _LOST = _DATA = ("kept", "UNKNOWN", "offsets LOST", "LOST")
_WITHOUT_GATES = " Without --must-survive, any LOST row exits with 1."
_LEGEND = (
    "A row names what fails, or what one broker loses (power, disk, isolation: its network). "
    "One more is already down in -maintenance, two in -several-down."
)
#: The ways to print the table, the most detailed first: (the columns of downtimes, the lines for each outcome, whether
#: it has its legend).
_TABLE_FORMS = ((2, None, True), (1, None, True), (1, None, False), (1, 2, False), (1, 1, False), (0, 1, False))
#: The parts of the screen, from top to bottom. An empty line follows each of the first three.
_ACTIONS, _GATES, _TABLE, _END = range(4)


@dataclass(frozen=True, slots=True)
class AnswerLine:
    """One line of the answer's first screen.

    verdict: what colours it.
    is_command: it is meant to be copied, so it is not wrapped.
    """

    text: str
    verdict: Verdict | None = None
    is_heading: bool = False
    is_command: bool = False


@dataclass(frozen=True, slots=True)
class Surroundings:
    """What the first screen says besides the table and the changes.

    cluster: its release and nodes.
    notes: what was assumed, most important first.
    replay: a command, or None.
    times: the factor by which times were shortened.
    """

    cluster: str
    notes: Sequence[str]
    replay: str | None
    times: int


class _Page:
    """A screen of limited height that takes paragraphs in the order of their importance, as long as they fit."""

    def __init__(self, width: int) -> None:
        self.width = width
        self._parts: list[list[AnswerLine]] = [[] for _ in range(_END + 1)]

    def wrapped(self, text: str, lead: str = "", most: int | None = _MOST_IN_PARAGRAPH) -> list[AnswerLine]:
        return [
            AnswerLine(line)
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

    def add(self, part: int, lines: Sequence[AnswerLine], reserve: int | None = None) -> bool:
        """Add lines, and return whether they were added.

        reserve: add them only if so many lines stay free.
        """
        if reserve is not None and not self.has_room(lines, reserve):
            return False
        self._parts[part] += lines
        return True

    def has_room(self, lines: Sequence[AnswerLine], reserve: int) -> bool:
        heights = [max(1, math.ceil(len(line.text) / self.width)) for line in (*self.lines(), *lines)]
        # A narrower terminal gets the same content in more lines.
        return sum(heights) + reserve <= MOST_LINES * max(WIDTH, self.width) // self.width

    def lines(self) -> list[AnswerLine]:
        lines: list[AnswerLine] = []
        for part in self._parts:
            if lines and part:
                lines.append(AnswerLine(""))
            lines += part
        return lines


def screen(advice: Advice, summary: Summary, around: Surroundings, width: int = WIDTH) -> list[AnswerLine]:
    """Return the lines of the default answer. The last lines count what did not fit, which --verbose shows."""
    page, changes, warnings = _page_with_changes(advice, summary, around, width)
    unshown = [count(number, f"more {what}") for number, what in ((changes, "change"), (warnings, "warning")) if number]
    page.add(_TABLE, page.wrapped(_unknown(advice), most=2), _LAST_LINES)
    page.add(_END, _replay(around), _LAST_LINES)
    for lines in _optional(page, summary):
        page.add(_ACTIONS, lines, _LAST_LINES)
    unshown_notes = 0
    for text in around.notes:
        if not page.add(_END, page.wrapped(text, "note: ", most=3), _LAST_LINES):
            unshown_notes += 1
    if unshown_notes:
        unshown.append(count(unshown_notes, "more note"))
    hint = " --patch has a diff." if summary.has_patch else ""
    if advice.verdict == INVALID and not (advice.plan.gated or summary.still_lost or unshown or hint):
        hint = _WITHOUT_GATES
    page.add(_END, page.wrapped(f"--verbose has {joined([*unshown, 'the details'])}.{hint}", most=1))
    return page.lines()


def _page_with_changes(advice: Advice, summary: Summary, around: Surroundings, width: int) -> tuple[_Page, int, int]:
    """Return the most detailed page that has everything, or else a short one; and the changes and warnings left out."""
    table = advice.table
    # Consumer groups get their own column only if some failure blocks them while writes go on.
    groups_differ = any((row.groups_us or 0) >= UNTIL_REPAIRED_US > (row.writes_us or 0) for row in table.values())
    forms = _TABLE_FORMS if groups_differ else _TABLE_FORMS[1:]
    whole, brief = summary.needed, summary.in_brief or summary.needed
    attempts = [(len(whole), form) for form in forms]
    attempts += [(explained, forms[-1]) for explained in reversed(range(1, min(len(whole), MOST_LINES)))]
    for explained, (columns, most, has_legend) in attempts:
        page = _Page(width)
        lines = _condensed(advice, around.times, page, columns, most) + page.wrapped(_LEGEND if has_legend else "")
        _add_essentials(page, advice, summary, around.cluster, lines)
        changes = _add_changes(page, [*whole[:explained], *brief[explained:]])
        warnings = _add_warnings(page, summary)
        is_enough = not warnings or (explained <= _EXPLAINED and not columns)
        above_legend = [*page.wrapped(_unknown(advice), most=2), *_replay(around), *next(_optional(page, summary), [])]
        if not changes and is_enough and page.has_room(above_legend if has_legend else [], _LAST_LINES):
            break
    return page, changes, warnings


def _optional(page: _Page, summary: Summary) -> Iterator[list[AnswerLine]]:
    if not summary.needed:
        yield from (page.wrapped(f"optional: {text}.", "  ") for text in summary.optional)


def _replay(around: Surroundings) -> list[AnswerLine]:
    return [AnswerLine(f"replay a loss: {around.replay}", is_command=True)] if around.replay else []


def _add_essentials(page: _Page, advice: Advice, summary: Summary, cluster: str, table: list[AnswerLine]) -> None:
    if advice.example:
        page.add(_ACTIONS, page.wrapped(advice.example.sentence))
    page.add(_ACTIONS, [AnswerLine(line.text, summary.verdict, True) for line in page.wrapped(summary.headline)])
    if summary.still_lost:
        page.add(_ACTIONS, page.wrapped(f"{summary.still_lost}.", "  "))
    page.add(_GATES, list(_gates(advice, page)))
    page.add(_TABLE, [*page.wrapped(f"{cluster}; {_topics(advice)}", most=3), *table])
    page.add(_TABLE, page.wrapped(_stopped_metadata(advice), most=2))
    page.add(_TABLE, page.wrapped(", ".join(advice.left_out), "left out: ", most=None))
    page.add(_TABLE, page.wrapped(assumed_line(advice.deployment), "assumed: ", 2))


def _stopped_metadata(advice: Advice) -> str:
    stopping = [name for name, row in advice.table.items() if row.stops_metadata]
    longer, shorter = (f"metadata cannot change in: {some(stopping, most)}" if stopping else "" for most in (2, 1))
    return longer if len(longer) <= WIDTH else shorter


def _add_changes(page: _Page, needed: Sequence[str]) -> int:
    """Add the needed changes to the page in order, and return how many do not fit."""
    for position, text in enumerate(needed):
        if not page.add(_ACTIONS, page.wrapped(f"{text}.", f"  {position + 1}. ", _MOST_IN_CHANGE), _LAST_LINES):
            return len(needed) - position
    return 0


def _add_warnings(page: _Page, summary: Summary) -> int:
    """Add the warnings and the line on retention, and return how many do not fit."""
    added = [page.add(_GATES, page.wrapped(f"Warning: {text}."), _LAST_LINES) for text in summary.warnings]
    if summary.retention:
        added.append(page.add(_TABLE, page.wrapped(summary.retention, "retention: ", 3), _LAST_LINES))
    return added.count(False)


def _topics(advice: Advice) -> str:
    subject, others = advice.groups[0].subject, len(advice.groups) - 1
    acks = subject.spec.producer_properties.get("acks", "all")
    minimum = subject.state.minimum if subject.state else subject.minimum
    replicas = count(subject.replicas, "replica") + (" in sync" if subject.state and subject.state.is_degraded else "")
    words = f"{replicas}, min.insync.replicas={minimum}, acks={acks}"
    if subject.is_unclean:
        words += ", unclean elections"
    if subject.topics:
        names = some_topics(subject.topics)
        words = f"{names if len(names) <= SHORT_NAME else count(len(subject.topics), 'topic')}: {words}"
    if others == 1 and (internal := advice.groups[1].subject.topics) in [(name,) for name in KAFKAS_TOPICS]:
        return f"{words}; with {internal[0]}"
    return f"{words}; worst of {others + 1} groups of topics" if others else words


def _gates(advice: Advice, page: _Page) -> Iterator[AnswerLine]:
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
        if named:
            parts.append(f"{label}: {' '.join(named)}")
    yield from (AnswerLine(line.text, verdict) for line in page.wrapped("; ".join(parts), most=3))
    if verdict == UNKNOWN and advice.example and advice.example.gap:
        yield from page.wrapped(advice.example.gap, "  ")


def _data(row: RowResult) -> str:
    if row.loss:
        return _LOST if row.records else _OFFSETS_LOST
    return _UNKNOWN if row.evidence.reasons else _KEPT


def _stop(row: RowResult, time_us: int | None) -> str | None:
    """Describe a downtime, or return None for one that ends by itself.

    UNTIL_REPAIRED_US and PERMANENT_US are markers above every real time. `evidence.reasons` says why a row's runs
    prove nothing, if that is so.
    """
    if time_us is None:
        return "-"
    if time_us >= UNTIL_REPAIRED_US:
        return "never resume" if time_us >= PERMANENT_US else "are blocked"
    return _UNKNOWN if row.doubts_about_downtime else None


def _condensed(advice: Advice, times: int, page: _Page, columns: int, most: int | None) -> list[AnswerLine]:
    """Return the table of failures in a short form, in which rows with the same outcome share a line.

    columns, most: as in `_TABLE_FORMS`.
    """

    def downtimes_us(row: RowResult) -> tuple[int | None, ...]:
        return (row.writes_us, row.groups_us)[:columns]

    table = advice.table
    pause = pause_words(pause_limits(advice.groups[0].subject.spec)[0].timeout_us, times)
    labels = {name: _name(name, row) for name, row in table.items()} | {GC_PAUSE: f"{GC_PAUSE} (failover from {pause})"}
    alike: dict[tuple[str | None, ...], list[str]] = {}
    # These two would each take a line for their downtime. The shortest table has them only for a new outcome.
    outcomes = {_data(row) for name, row in table.items() if name not in (RANDOM, EXPIRY)}
    for name, row in table.items():
        if most == 1 and name in (RANDOM, EXPIRY) and _data(row) in outcomes:
            continue
        alike.setdefault((_data(row), *(_stop(row, downtime_us) for downtime_us in downtimes_us(row))), []).append(name)
    rows = [(["data", "writes", "groups"][: 1 + columns], "failure")]
    for (data, *stops), names in sorted(alike.items(), key=lambda entry: _DATA.index(entry[0][0])):
        cells = []
        for column, stop in enumerate(stops):
            longest_us = max(downtimes_us(table[name])[column] or 0 for name in names)
            pause = f"pause {downtime_words(longest_us, times)}" if longest_us else "go on"
            cells.append(stop or pause)
        rows.append(([str(data), *cells], ", ".join(labels[name] for name in names)))
    widths = [max(len(cells[place]) for cells, _ in rows) + 2 for place in range(1 + columns)]
    lines = []
    for cells, failures in rows:
        lead = "".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True))
        lines += page.wrapped(failures, lead, most)
    return [AnswerLine(lines[0].text, is_heading=True), *lines[1:]]


def _name(name: str, row: RowResult) -> str:
    faults = row.losing[0].faults if row.loss else ()
    return f"{name} (after {', '.join(faults)})" if faults else name


def _unknown(advice: Advice) -> str:
    """Say why rows are UNKNOWN, unless a needed change does."""
    # A loss settles the row's data, and leaves only its downtime open.
    rows = [row for row in advice.table.values() if not row.loss or row.writes_us is not None]
    reasons = [gap for row in rows for gap in row.evidence_of_runs.gaps]
    return f"UNKNOWN: {'; '.join(dict.fromkeys(reasons))}" if reasons else ""
