"""Adds up and describes what a patch of Kafka's code broke and fixed, and the exceptions of that code."""

from collections import Counter
from collections.abc import Iterator
from typing import Any

from fencepost.harness.java.kafka_code.findings import CodeFindings, JavaException
from fencepost.histories.text.plurals import count

_MEANINGS = {
    "broke": "fails only with the patch",
    "fixed": "fails only with the baseline, which timing alone can cause",
    "both": "fails with both, or from a known flaw of both",
    "unclear": "a known flaw may be the cause",
}
_MOST_EXCEPTIONS = 3


class PatchTotals:
    """The findings of one or more runs. Its size does not grow with their number."""

    def __init__(self) -> None:
        self._runs = {group: Counter[str]() for group in _MEANINGS}
        self._first: dict[tuple[str, str], str] = {}
        self._exceptions: dict[tuple[str, ...], tuple[str, JavaException]] = {}
        self._slowed_runs = 0
        self._unapplied: dict[str, None] = {}
        self._errors: list[str] = []

    def add(self, findings: CodeFindings | None, name: str = "") -> None:
        """Count a run. name: such as "seed 7"; empty for a single run."""
        if findings is None:
            return
        for group, rules in findings.rules.items():
            self._runs[group].update(rules)
            self._first = {(group, rule): name for rule in rules} | self._first
        for exception in findings.exceptions:
            self._exceptions.setdefault(tuple(exception.frames[:1]), (name, exception))
        if findings.slowed_nodes:
            self._slowed_runs += 1
        self._unapplied |= dict.fromkeys(findings.unapplied)
        errors = (f"{name}: {line}" if name else line for line in findings.new_errors)
        self._errors = [*self._errors, *errors][:_MOST_EXCEPTIONS]

    def _rules(self, group: str) -> dict[str, int]:
        """Return the runs by rule. A rule is not fixed if any run with the patch breaks it."""
        broken = {rule for other, runs in self._runs.items() if other != "fixed" for rule in runs}
        return {rule: runs for rule, runs in self._runs[group].items() if group != "fixed" or rule not in broken}

    def rows(self) -> Iterator[tuple[str, list[str]]]:
        """Yield each label with its lines."""
        for group, meaning in _MEANINGS.items():
            if rules := [rule + self._where(group, rule, runs) for rule, runs in self._rules(group).items()]:
                yield group, [f"{meaning}: {', '.join(rules)}"]
        for name, exception in sorted(self._exceptions.values(), key=lambda exception: not exception[1].is_new)[
            :_MOST_EXCEPTIONS
        ]:
            first, *frames = exception.lines()
            yield "exception", [f"{name}: {first}" if name else first, *frames]
        if self._slowed_runs:
            yield "busy loop", [f"Kafka's Raft did not wait, and was slowed down in {count(self._slowed_runs, 'run')}"]
        if self._errors:
            yield "new errors", self._errors
        if self._unapplied:
            yield "no evidence", [f"these rules on the patch's modules did not apply: {', '.join(self._unapplied)}"]

    def _where(self, group: str, rule: str, runs: int) -> str:
        name = self._first[group, rule]
        return name and (f" ({name} and {runs - 1:,} more)" if runs > 1 else f" ({name})")

    def to_data(self) -> dict[str, Any]:
        """Return the field `kafka_findings` of a campaign: the numbers of runs by rule, and the exceptions."""
        exceptions = [{"run": name, **exception._asdict()} for name, exception in self._exceptions.values()]
        slowed = {"slowed_runs": self._slowed_runs} if self._slowed_runs else {}
        further = {"unapplied": list(self._unapplied), "new_errors": self._errors}
        further = {name: listed for name, listed in further.items() if listed}
        return {**{group: self._rules(group) for group in _MEANINGS}, "exceptions": exceptions, **slowed, **further}


def finding_rows(findings: CodeFindings | None) -> list[tuple[str, list[str]]]:
    """Return the labels and lines for one run."""
    totals = PatchTotals()
    totals.add(findings)
    return list(totals.rows())
