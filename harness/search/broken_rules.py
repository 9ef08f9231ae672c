"""Counts the rules that the runs of a campaign have broken, and how many of those runs harmed clients."""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.rule import RuleKind
from fencepost.checkers.core.verdict import INVALID
from fencepost.checkers.suite.registry import kind_of
from fencepost.checkers.suite.severity import severity_rank
from fencepost.harness.judging.attribution import Attribution
from fencepost.harness.results.violations.order import is_guarantee, worst_first
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.search.outcome import SeedOutcome

_KEPT_SEEDS = 100


class FailureCause(NamedTuple):
    """Why a rule broke: because of known flaws, or of the user's setting. With neither, the failure is new."""

    flaws: tuple[str, ...] = ()
    setting: str = ""


@dataclass(slots=True)
class Breach:
    """The runs that broke one rule and, as released, did so because of the same flaws.

    outcome, violation: the first of these runs, and its first such violation.
    seeds: the first of them.
    """

    outcome: SeedOutcome
    violation: ReportedViolation
    runs: int = 0
    seeds: list[int] = field(default_factory=list)

    @property
    def kind(self) -> RuleKind:
        """Whether the rule is a guarantee or a mechanism."""
        return kind_of(self.violation.rule, self.violation.checker)

    @property
    def flaw_ids(self) -> tuple[str, ...]:
        """The known flaws that explain it, or within whose damage it lies."""
        return self.violation.known_flaws

    @property
    def cause(self) -> FailureCause:
        """Its group in a result."""
        return FailureCause(self.flaw_ids, self.violation.setting or "")


class BrokenRules:
    """Adds up the violations of all runs. Its size does not grow with their number.

    harmed: the runs that broke a guarantee.
    triggered: those that broke only mechanisms, each because of a known flaw.
    unexplained: those that broke only mechanisms, at least one without a known flaw.
    """

    def __init__(self) -> None:
        self.harmed = self.triggered = self.unexplained = 0
        self._breaches: dict[tuple[object, ...], Breach] = {}

    def add(self, outcome: SeedOutcome) -> None:
        """Count the outcome of the next seed."""
        if outcome.verdict != INVALID and not outcome.is_accepted:
            return
        firsts: dict[tuple[object, ...], ReportedViolation] = {}
        for violation in worst_first(outcome.violations):
            key = (
                violation.rule,
                violation.flaws is None,
                violation.known_flaws,
                bool(violation.after),
                violation.setting,
                outcome.is_accepted,
            )
            firsts.setdefault(key, violation)
        for cause, violation in firsts.items():
            breach = self._breaches.setdefault(cause, Breach(outcome, violation))
            breach.runs += 1
            if len(breach.seeds) < _KEPT_SEEDS:
                breach.seeds.append(outcome.seed)
        if any(map(is_guarantee, outcome.violations)):
            self.harmed += 1
        elif firsts and all(violation.known_flaws for violation in firsts.values()):
            self.triggered += 1
        elif firsts:
            self.unexplained += 1

    @property
    def unexplained_rules(self) -> frozenset[str]:
        """The rules that some run has broken without a known flaw."""
        return frozenset(breach.violation.rule for breach in self._breaches.values() if not breach.flaw_ids)

    def worst_first(self) -> list[Breach]:
        """Return all breaches: guarantees first, and of one rule, those that no flaw explains."""
        return sorted(
            self._breaches.values(),
            key=lambda breach: (*severity_rank(breach.violation.rule, breach.violation.checker), bool(breach.flaw_ids)),
        )

    def by_cause(self) -> dict[FailureCause, list[Breach]]:
        """Group the breaches: first the new ones, then those of each setting, and then those of each known flaw."""
        groups: dict[FailureCause, list[Breach]] = {}
        for breach in sorted(
            self.worst_first(), key=lambda breach: (bool(breach.flaw_ids), bool(breach.cause.setting))
        ):
            groups.setdefault(breach.cause, []).append(breach)
        return groups

    def attributions_before(self, seed: int) -> tuple[Attribution, ...]:
        """Return what the seeds below this one have found. They must all be counted."""
        early = (
            breach
            for breach in self._breaches.values()
            if breach.outcome.seed < seed and breach.flaw_ids and not breach.violation.after
        )
        return tuple((breach.violation.rule, breach.flaw_ids) for breach in early)
