"""Chooses the few lines of the servers' and clients' logs that an explanation quotes. No verdict depends on them.

A line qualifies if it is near a step, and names one of the violation's partitions, groups or transactional ids. Of
those, the best name both a partition and a group or an id, are rare in this run, or warn.

The most frequent errors and warnings about the same objects are quoted too, whenever they were logged.
"""

import re
from collections import Counter
from collections.abc import Sequence

from fencepost.harness.results.analysis.causes.scope import Scope
from fencepost.harness.results.violations.explanation import ExplanationStep, FrequentLine, LogLine, Quote
from fencepost.harness.runtime.text.words import NodeNames

#: A line that is further from a step is usually about other work.
_NEAR_US = 50_000
#: More quotes would hide the steps. Without the second limit, one step could get them all.
_MOST_LINES, _MOST_OF_STEP = 4, 2
_MOST_KINDS = 3
#: Longer lines are cut. They print whole objects, which also makes them less likely to be chosen.
_MOST_LETTERS = 300
#: The names of partitions, ids and numbers, in which the lines of one statement differ.
_VARYING = re.compile(r"\S*\d\S*")


def statement_counts(lines: Sequence[LogLine]) -> Counter[str]:
    """Return how many lines each logging statement has written. All violations of a run share that."""
    return Counter(map(_statement, lines))


def quotes(
    lines: Sequence[LogLine], frequency: Counter[str], scope: Scope, steps: Sequence[ExplanationStep], names: NodeNames
) -> list[Quote]:
    """Return the quotes in time order. frequency: the `statement_counts` of the lines."""
    kinds = scope.partitions, [key for key in scope.keys if key not in scope.partitions]
    patterns = [_pattern_of(keys) for keys in kinds if keys]
    scored: list[tuple[float, int, int]] = []
    for position, line in enumerate(lines if steps else ()):
        distance_us, number = min((abs(step.time_us - line.time_us), number) for number, step in enumerate(steps, 1))
        if distance_us > _NEAR_US:
            continue
        text = _in_one_line(line)
        if named := sum(bool(pattern.search(text)) for pattern in patterns):
            score = named + 2 / frequency[_statement(line)] - distance_us / _NEAR_US / 2
            if text.startswith(("WARN", "ERROR")):
                score += 1
            if len(text) > _MOST_LETTERS:
                score -= 1
            scored.append((-score, position, number))
    chosen: dict[str, tuple[int, int]] = {}
    for _, position, number in sorted(scored):
        if len(chosen) < _MOST_LINES and sum(other == number for _, other in chosen.values()) < _MOST_OF_STEP:
            chosen.setdefault(_statement(lines[position]), (position, number))
    return [_quote(lines[position], number, names) for position, number in sorted(chosen.values())]


def frequent_lines(lines: Sequence[LogLine], scope: Scope, names: NodeNames) -> list[FrequentLine]:
    """Return the commonest kinds of ERROR and then of WARN line that began before a violation.

    A line counts if it names one of the violation's partitions, topics, groups or ids; without any, if its node is one
    of the violation's. Each kind is quoted and counted for the node that has logged it most often.
    """
    pattern = _pattern_of([*scope.keys, *sorted(scope.topics), *scope.share_groups]) if scope.keys else None
    kinds: dict[tuple[str, int | None], list[LogLine]] = {}
    for line in lines:
        is_complaint = line.time_us >= 0 and line.text.startswith(("ERROR", "WARN"))
        if is_complaint and (pattern.search(_in_one_line(line)) if pattern else line.node in scope.nodes):
            kinds.setdefault((_statement(line), line.node), []).append(line)
    begun = [same for same in kinds.values() if same[0].time_us <= scope.time_us]
    commonest: dict[str, list[LogLine]] = {}
    for same in sorted(begun, key=lambda same: (same[0].text.startswith("WARN"), -len(same))):
        commonest.setdefault(_statement(same[0]), same)
    return [
        FrequentLine(len(same), same[0].time_us, names(same[0].node), _shortened(same[0]))
        for same in list(commonest.values())[:_MOST_KINDS]
    ]


def _pattern_of(keys: Sequence[str]) -> re.Pattern[str]:
    return re.compile(rf"(?<![\w.-])({'|'.join(map(re.escape, keys))})(?![\w-])")


def _statement(line: LogLine) -> str:
    """Return what the lines of one logging statement have in common."""
    return _VARYING.sub("", line.text[: _MOST_LETTERS // 2])[: _MOST_LETTERS // 5]


def _in_one_line(line: LogLine) -> str:
    """Return an entry without its stack trace."""
    return " ".join(line.text.partition("\n\tat ")[0].split())


def _shortened(line: LogLine) -> str:
    text = _in_one_line(line)
    return text if len(text) <= _MOST_LETTERS else f"{text:.{_MOST_LETTERS}}..."


def _quote(line: LogLine, step: int, names: NodeNames) -> Quote:
    return Quote(step, line.time_us, names(line.node), _shortened(line))
