"""What a checker reports: violations, losses by design, and its part of the verdict.

`unknown` means that the history lacks what the checker needs, or that the checker failed. `not-applicable` means that
its rules do not concern the run. Neither is ever reported as `valid`.

A claim counts, for each rule, the checks that were made, violated or skipped. `Result` sums these up, with its gaps.
"""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.claims import Checks, Claim, checks_by_rule
from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.gaps import Gap
from fencepost.checkers.core.outcomes import OutcomeCount
from fencepost.checkers.core.story import StoryStep
from fencepost.checkers.core.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID, PartVerdict, verdict_word

#: The number of findings of one rule that a result lists.
KEPT_PER_RULE = 20

#: The rule, key, node, time and events of a violation.
type ViolationId = tuple[str, str | None, int | None, int, tuple[int, ...]]


class Offsets(NamedTuple):
    """The records of a partition that a finding is about. epoch: the newest of their leader epochs; -1 if unknown."""

    first: int
    last: int
    epoch: int = -1


@dataclass(frozen=True, slots=True)
class Violation:
    """One violation of one rule.

    rule: the rule's name, such as "ElectionSafety".
    message: which node did what, when and in which epoch, and why that breaks the rule.
    events: the indexes of the events that show it, the decisive one last.
    time_us: when it became visible, in virtual microseconds.
    node: the node that broke the rule, if there is one.
    key: the affected topic-partition, group, topic or resource.
    records: the first records of an application that it concerns: `<batch>#<place>`, or the hash of an id or a key.
    flaw: the part of the message that names a known flaw of Kafka as the cause, if any.
    client_bug: the id of the known bug of a client library that explains it, if any.
    details: what else the message names, as data.
    story: what happened to the first of `records`.
    setting: the user's setting that permits it, such as `min.insync.replicas=1`.
    offsets: the records that a log lacks, or in which two logs differ.
    """

    rule: str
    message: str
    events: tuple[int, ...]
    time_us: int
    node: int | None = None
    key: str | None = None
    records: tuple[str, ...] = ()
    flaw: str = ""
    client_bug: str | None = None
    details: Details = NO_DETAILS
    story: tuple[StoryStep, ...] = ()
    setting: str | None = None
    offsets: Offsets | None = None

    @property
    def identity(self) -> ViolationId:
        """The fields that distinguish this violation from the others of its run."""
        return self.rule, self.key, self.node, self.time_us, self.events


@dataclass(frozen=True, slots=True)
class LossByDesign:
    """A loss by design: a finding that Kafka's guarantees allow. It is listed, but it is not a violation.

    reason: a short name, such as "last-replica-standing". The other fields are those of `Violation`.
    """

    rule: str
    reason: str
    message: str
    events: tuple[int, ...]
    time_us: int = 0
    node: int | None = None
    key: str | None = None
    offsets: Offsets | None = None


@dataclass(slots=True)
class Result:
    """The result of one checker for one history.

    violations, excused: the first few violations and losses by design, with their messages.
    claims: this checker's contribution to each claim. They have the full counts of its checks and findings.
    is_applicable: the history has the observations that it needs.
    crashed: it raised an exception, so its violations are listed but do not count.
    outcomes: what became of the inputs of an application.
    routes: where each fed input went, by pipeline, so that another run can be compared with this one.
    unlisted: the violations beyond the first few of their rule.
    gap_subjects: for some gaps, the partitions, groups and topics that have stayed unchecked.
    """

    checker: str
    violations: list[Violation] = field(default_factory=list)
    excused: list[LossByDesign] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    claims: list[Claim] = field(default_factory=list)
    is_applicable: bool = True
    crashed: bool = False
    outcomes: list[OutcomeCount] = field(default_factory=list)
    routes: dict[str, list[str]] = field(default_factory=dict)
    unlisted: list[Violation] = field(default_factory=list)
    gap_subjects: dict[Gap, tuple[str, ...]] = field(default_factory=dict)

    @property
    def checks(self) -> dict[str, Checks]:
        """The checks of each rule that has any."""
        return checks_by_rule(self.claims)

    @property
    def counts(self) -> dict[str, int]:
        """The number of violations of each rule, including those not kept."""
        return {rule: checks.violated for rule, checks in self.checks.items() if checks.violated}

    @property
    def unchecked(self) -> dict[tuple[str, str], int]:
        """By a rule and the name of a reason, the number of checks that were left out."""
        return {(rule, why): number for rule, check in self.checks.items() for why, number in check.skipped.items()}

    @property
    def compared(self) -> dict[str, int]:
        """The number of checks that were made of each rule."""
        return {rule: checks.compared for rule, checks in self.checks.items() if checks.compared}

    @property
    def covered(self) -> list[str]:
        """What of the user's program was checked, a phrase each."""
        return [phrase for claim in self.claims for phrase in claim.covers]

    @property
    def not_covered(self) -> list[str]:
        """What of the user's program was not checked, a phrase each."""
        return [phrase for claim in self.claims for phrase in claim.limits]

    @property
    def gaps(self) -> list[str]:
        """Why the checker could not check everything, a sentence each."""
        return list(dict.fromkeys(gap.message for claim in self.claims for gap in claim.gaps))

    @property
    def verdict(self) -> PartVerdict:
        """This checker's part in the verdict. It follows from the fields, so nothing can overwrite it."""
        if any(claim.violations for claim in self.claims):
            return verdict_word(INVALID)
        if self.gaps:
            return verdict_word(UNKNOWN)
        return VALID if self.is_applicable else NOT_APPLICABLE
