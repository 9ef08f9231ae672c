"""What a checker reports: violations, expected losses, and its part of the verdict.

`unknown` means that the history lacks what the checker needs, or that the checker failed. `not-applicable` means that
its rules do not concern the run. Neither is ever reported as `valid`.
"""

from dataclasses import dataclass, field

from fencepost.checkers.core.decision import INVALID as INVALID
from fencepost.checkers.core.decision import UNKNOWN as UNKNOWN
from fencepost.checkers.core.decision import VALID as VALID
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.verdict_word import VerdictWord

NOT_APPLICABLE = "not-applicable"

#: The number of findings of one rule that are kept with their message. Further ones are only counted.
KEPT_PER_RULE = 20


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
    """

    rule: str
    message: str
    events: tuple[int, ...]
    time_us: int
    node: int | None = None
    key: str | None = None
    records: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Excuse:
    """An expected loss: a finding that Kafka's guarantees allow. It is listed, but it is not a violation.

    reason: a short name, such as "last-replica-standing". The other fields are those of `Violation`.
    """

    rule: str
    reason: str
    message: str
    events: tuple[int, ...]
    time_us: int = 0
    node: int | None = None
    key: str | None = None


@dataclass(slots=True)
class Result:
    """The result of one checker for one history.

    counts: the number of violations of each rule, including those not kept. gaps: why it could not check everything.
    is_applicable: the history has the observations that it needs.
    crashed: it raised an exception, so its violations are listed but do not count.
    events_checked: how many events it read that could have contradicted one of its rules.
    gap_kinds: the kind of each gap; `not-checked` for one that is not listed.
    expected_counts: the number of expected losses of each rule, including those not kept.
    unchecked: (rule, the name of a reason) -> the number of checks that were left out for that reason.
    covered, not_covered: what of an application was checked and what was not, a phrase each.
    compared: for each rule about a client library, how many of the driver's reports could have broken it.
    """

    checker: str
    violations: list[Violation] = field(default_factory=list)
    excused: list[Excuse] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    counts: dict[str, int] = field(default_factory=dict)
    gaps: list[str] = field(default_factory=list)
    is_applicable: bool = True
    crashed: bool = False
    events_checked: int = 0
    gap_kinds: dict[str, GapKind] = field(default_factory=dict)
    covered: list[str] = field(default_factory=list)
    not_covered: list[str] = field(default_factory=list)
    compared: dict[str, int] = field(default_factory=dict)
    expected_counts: dict[str, int] = field(default_factory=dict)
    unchecked: dict[tuple[str, str], int] = field(default_factory=dict)

    @property
    def verdict(self) -> str:
        """This checker's part in the verdict. It follows from the fields, so nothing can overwrite it."""
        if self.counts and not self.crashed:
            return VerdictWord(INVALID)
        if self.gaps:
            return VerdictWord(UNKNOWN)
        return VALID if self.is_applicable else NOT_APPLICABLE
