"""What an extra run of a simulation has shown. It is small, because it has no history."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto

from fencepost.checkers.core.verdict import UNKNOWN, Verdict
from fencepost.harness.results.analysis.baseline.measures import Measure
from fencepost.harness.results.violations.reported import ReportedViolation, Subject
from fencepost.harness.spec.run_spec import RunSpec


class Answer(Enum):
    """What became of a rule in an extra run. OPEN is evidence for neither of the others."""

    BROKE = auto()
    HELD = auto()
    OPEN = auto()


@dataclass(frozen=True, slots=True)
class ExtraRun:
    """One extra run.

    crash: the exception of the model, a checker or a plugin, if there was one.
    is_whole: it has reached its end, and was checked up to there.
    violations, counts: the first few violations of each rule, and the number of all.
    compared: the rules that were checked.
    acted: the flaws whose code has made a difference.
    flaws: in the baseline of a patch, the known flaws that explain a violation.
    is_idle: its workload has tested nothing.
    differs: its history lacks an event of the examined run.
    measures: those of a baseline.
    """

    spec: RunSpec
    verdict: Verdict = UNKNOWN
    crash: str | None = None
    is_whole: bool = False
    violations: Sequence[ReportedViolation] = ()
    counts: Mapping[str, int] = field(default_factory=dict)
    compared: frozenset[str] = frozenset()
    acted: tuple[str, ...] = ()
    flaws: frozenset[str] = frozenset()
    is_idle: bool = False
    differs: bool = True
    measures: Mapping[Measure, int] = field(default_factory=dict)

    @property
    def subjects(self) -> list[Subject]:
        """Each rule that broke with each of its objects, the earliest first; none after a crash."""
        return [] if self.crash else list(dict.fromkeys(violation.subject for violation in self.violations))

    @property
    def rules(self) -> list[str]:
        """The rules of `subjects`."""
        return list(dict.fromkeys(rule for rule, _ in self.subjects))

    def answer(self, about: str | Subject) -> Answer:
        """Return what became of a rule: anywhere, or on one object."""
        rule = about if isinstance(about, str) else about[0]
        if about in self.rules or about in self.subjects:
            return Answer.BROKE
        has_unlisted = self.counts.get(rule, 0) > sum(violation.rule == rule for violation in self.violations)
        is_unchecked = rule not in self.compared and self.verdict == UNKNOWN
        return Answer.HELD if self.is_whole and not (self.crash or has_unlisted or is_unchecked) else Answer.OPEN
