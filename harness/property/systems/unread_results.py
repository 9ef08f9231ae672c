"""The results of a recording's check, which fail their test if they are not valid and it never reads the verdict."""

from dataclasses import fields
from typing import Any

from fencepost.checkers.core.verdict import VALID
from fencepost.checkers.linearizability import Analysis, AnalysisDetails
from fencepost.harness.property.context import context
from fencepost.harness.property.examples import forget_if_example_is_rejected
from fencepost.harness.results.history_check import HistoryResult

#: The attributes that show the verdict, and those that show it unless they are empty.
_VERDICTS, _VIOLATIONS = ("verdict", "data", "to_json"), ("violations", "counterexamples")
_ADVICE = "Use .assert_valid(MODEL) instead, or read the result's .verdict."


class _Watched:
    """Notes that a test has read the verdict of a result."""

    def __getattribute__(self, name: str) -> Any:
        value = super().__getattribute__(name)
        if name in _VERDICTS or (name in _VIOLATIONS and value):
            context.unread.discard(self)
        return value

    def __repr__(self) -> str:
        """Printing a result does not check it."""
        return f"<{super().__getattribute__('verdict').upper()} result>"


class _WatchedResult(_Watched, HistoryResult):
    pass


class _WatchedAnalysis(_Watched, Analysis):
    def __init__(self, analysis: Analysis) -> None:
        details = AnalysisDetails(analysis.counterexamples, analysis.undecided, analysis.explored, analysis.engine)
        super().__init__(analysis.verdict, analysis.operations, details)
        self._analysis = analysis

    def words(self) -> str:
        return self._analysis.words()

    def explain(self) -> str:
        return self._analysis.explain()

    def to_json(self) -> dict[str, Any]:
        return self._analysis.to_json()


def watched_result(result: HistoryResult) -> HistoryResult:
    """Return the result as the test gets it."""
    return _watched(result, _WatchedResult(*(getattr(result, field.name) for field in fields(result))))


def watched_analysis(analysis: Analysis) -> Analysis:
    """Return the analysis as the test gets it."""
    return _watched(analysis, _WatchedAnalysis(analysis))


def _watched[Result: (HistoryResult, Analysis)](original: Result, copy: Result) -> Result:
    if original.verdict == VALID:
        return original
    context.unread.add(copy, lambda: f"{original.verdict.upper()}: {copy.words()}", _ADVICE)
    forget_if_example_is_rejected(copy)
    return copy
