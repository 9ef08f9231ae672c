"""The base class of all checkers.

A checker gets the events of a history in order, and knows nothing else but the header and the shared state. It reports
findings; the policy decides which of them are violations. It counts each comparison that it makes or skips, and so
settles its part of a claim. A loss by design is stored as a `LossByDesign`.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from enum import Enum
from types import MappingProxyType, UnionType
from typing import ClassVar

from fencepost.checkers.core.claims import Checks, Claim, ClaimId, ClaimKind, Claims
from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.findings import KEPT_PER_RULE, LossByDesign, Offsets, Result, Violation
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.plugin_claims import can_be_waived
from fencepost.checkers.core.routing import EventRouter
from fencepost.checkers.core.rule import GUARANTEE, MESSAGES_AND_FILES, Assumption, Rule
from fencepost.checkers.policy.causes import (
    MAJORITY_LOST,
    NO_CAUSE,
    NODE_MISSING,
    NOT_OBSERVED,
    OF_UNAVAILABILITY,
    SLOW,
    SUSPENDED,
    Cause,
    Reason,
)
from fencepost.checkers.policy.damage import Basis
from fencepost.checkers.policy.exemptions import Exemption, Scene, Subject
from fencepost.checkers.policy.policy import Finding
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.basis import basis_of
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import QuietEnd


class HistorySource(Enum):
    """The kind of system that a history comes from. Only the simulation reports what its nodes decide."""

    SIMULATION = "simulation"
    REAL_KAFKA = "real Kafka"
    RELAYED_KAFKA = "a program on real Kafka"
    REAL_ZOOKEEPER = "real ZooKeeper"


class View(Enum):
    """What a checker sees of a migration, which has two metadata logs. `migration.views` implements them."""

    #: The KRaft side only, as if the mode were `kraft`.
    QUORUM = "quorum"
    #: The ZooKeeper side only, as if the mode were `zk`.
    ZOOKEEPER = "zookeeper"
    #: One metadata log: that of whichever side decides at the moment.
    MERGED = "merged"
    #: The history as it was recorded.
    WHOLE = "whole"


class BaseChecker(EventRouter):
    """Checks some rules in one history.

    Set `name`, `rules`, `claim` and `due`, mark methods with `handles`, and add the class to `suite.registry.CHECKERS`.
    """

    # Python's fast access to other attributes ends at 30 for each object.
    __slots__ = (
        "__dict__",
        "_checks",
        "_current_claim",
        "_gap_subjects",
        "_kept",
        "_left_out",
        "_seen",
        "_unlisted",
        "claims",
        "excused",
        "header",
        "notes",
        "state",
        "violations",
    )

    #: The name of its result.
    name: ClassVar[str] = ""
    #: The rules that it may report. Their modes decide in which runs it is used.
    rules: ClassVar[tuple[Rule, ...]] = ()
    #: The claim that its rules settle, and the rules that settle another.
    claim: ClassVar[ClaimKind] = ClaimKind.COMPLETE_RUN
    other_claims: ClassVar[Mapping[Rule, ClaimKind]] = MappingProxyType({})
    #: By rule, the kinds of event that lead to a check of it, if `is_due` agrees. If the history has such an event, and
    #: the checker has neither made nor skipped a check of the rule, the claim stays open.
    due: ClassVar[Mapping[Rule, type[Event] | UnionType]] = MappingProxyType({})
    targets: ClassVar[tuple[HistorySource, ...]] = (HistorySource.SIMULATION,)
    #: Its rules on whole Kafka, if those differ from what their `evidence` says. They need all of `needs`.
    tapped_rules: ClassVar[tuple[Rule, ...]] = ()
    #: The rules that are checked only in part on whole Kafka, because it lacks the evidence for some clause.
    partial_rules: ClassVar[tuple[Rule, ...]] = ()
    #: In a migration it runs once for each of these.
    views: ClassVar[tuple[View, ...]] = (View.MERGED,)
    #: The observations without which it can check nothing.
    needs: frozenset[str] = frozenset()
    #: Whether each of its findings rests on the logs of one partition only.
    is_local: ClassVar[bool] = False
    #: The kind of its gaps, unless `gap` is given another.
    gap_kind: ClassVar[GapKind] = GapKind.NOT_CHECKED

    def __init__(self, header: Header, state: SharedState) -> None:
        self.header = header
        self.state = state
        self.violations: list[Violation] = []
        self.excused: list[LossByDesign] = []
        self.notes: list[str] = []
        self.claims = Claims()
        self._current_claim = ClaimId(self.claim)
        self._checks: dict[Rule, Checks] = {}
        #: (rule, whether they are violations) -> the number of findings
        self._kept: dict[tuple[str, bool], int] = {}
        self._unlisted: list[Violation] = []
        self._gap_subjects: dict[Gap, tuple[str, ...]] = {}
        self._seen: set[tuple[Hashable, ...]] = set()
        self._left_out = frozenset(self.rules).difference(self.rules_on_whole_kafka()) if header.is_tapped else ()

    @classmethod
    def rules_on_whole_kafka(cls) -> tuple[Rule, ...]:
        """Return those of its rules for which whole Kafka in virtual time gives enough evidence."""
        if HistorySource.REAL_KAFKA in cls.targets:
            return cls.rules
        is_of_simulation = HistorySource.SIMULATION in cls.targets
        shown = (rule for rule in cls.rules if is_of_simulation and rule.evidence is MESSAGES_AND_FILES)
        return cls.tapped_rules or tuple(shown)

    def is_left_out(self, rule: Rule) -> bool:
        """Whether the history lacks the rule's evidence. Its checks and findings then count for nothing."""
        return rule in self._left_out

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the run's settings call for this checker. Modes are declared by the rules, not here."""
        return True

    def is_due(self, event: Event) -> bool:
        """Whether this event means that the checker must have made at least one check.

        `due` maps each rule to the classes of event that call for a check. Override this to exclude some of those
        events. The suite calls it at the end, to detect a checker that has silently checked nothing. So it must not
        depend on state that the checker's own handlers have built.
        """
        return event.process is None or event.type == OK

    @property
    def has_pending_checks(self) -> bool:
        """Override this if checks are put off. Any that are left after `finish` keep the claim open."""
        return False

    def before(self, event: Event) -> None:
        """Override this to check deadlines: it is called while the shared state is still as it was before the event."""

    def review(self, earlier: Sequence[Result]) -> None:
        """Override this to build on the results of the checkers before this one. It is called just before `finish`."""

    def finish(self) -> Result:
        """Return the result. Called once, after the last event; override it for checks of the final state."""
        return self._result(self.is_applicable)

    def compared(self, rule: Rule, number: int = 1) -> None:
        """Count checks of a rule that are made, whatever they find. Call it where the comparison is."""
        try:
            self._checks[rule].compared += number
        except KeyError:
            self.checks_of(rule).compared += number

    def report(
        self,
        rule: Rule,
        message: str,
        event: Event,
        others: Iterable[int] = (),
        node: int | None = None,
        key: str | None = None,
        *,
        cause: Cause = NO_CAUSE,
        records: Iterable[str] = (),
        is_on_one_branch: bool = False,
        assumes: tuple[Assumption, ...] = (),
        decisive: Event | None = None,
        against: Event | None = None,
        details: Details = NO_DETAILS,
        overdue: int | None = None,
        offsets: Offsets | None = None,
    ) -> Reason | None:
        """Report that `event` shows a breach of `rule`. The policy makes it a violation or a loss by design.

        others: the indexes of earlier events that show it.
        node, key: what it is about; by default the event's.
        records, details: the application's records and the other things that the message names, as data.
        is_on_one_branch: the finding stands even if the quorum has lost its disks and committed different metadata
            afterwards, so that loss does not explain it.
        assumes: what this finding rests on, besides what its rule does.
        decisive: the event that the violation points at, if `event` only marks when it was noticed.
        against: the earlier event that has what `event` was compared with. It is only shown; unlike `others`, it cannot
        make the finding a loss by design.
        overdue: the time of the missed deadline, if not that of `event`. Stored runs name a slow finding by it.
        offsets: the records that a log lacks or has wrongly. Damage to other offsets does not cover the finding.
        Returns the reason of a loss by design, or None for a violation. Raises ValueError for a rule not in `rules`.
        """
        self.checks_of(rule)
        if rule in self._left_out:
            return NOT_OBSERVED
        shown = (node, key) if decisive else (event.node if node is None else node, event.key if key is None else key)
        cause = self._with_stored_slowness(cause, rule.name, overdue or event.time_us, *shown)
        events = (*sorted({*others, *cause.events} - {event.index}), event.index)
        blamed = (event.node if node is None else node, *details.nodes)
        servers = [host for host in (event.node, *blamed) if host is not None and host not in self.header.clients]
        scene = Scene(servers, min(events), event.time_us, max(events))
        if self.state.policy.exemption(exemptions.suspended_rule(self.state, rule, servers), scene):
            self.withdraw(rule, SUSPENDED)
            return SUSPENDED
        key, assumes = key or event.key, assumes + rule.assumes
        claim = ClaimKind.REPLICATED_LOGS if self.is_local else self.claim_of(rule).kind
        finding = Finding(
            cause,
            assumes,
            events,
            basis_of(self.state, claim, (key, *details.keys), blamed) if assumes else Basis(),
            is_on_one_branch or self.state.branches.spares(key, min(events)),
            rule.name in self.header.waived_rules and can_be_waived(rule, claim),
            rule=rule.name,
            key=key,
            is_about_recovery=claim == ClaimKind.RECOVERY,
        )
        decision = self.state.policy.decide(finding)
        is_listed = self._count_finding(rule, key, decision.reason)
        if is_listed or decision.reason is None:
            message = _sentences(decision.before, message, cause.explanation, decision.after)
            place = _shown_events(events, event, against, decisive), event.time_us, *shown
            if decision.reason is None:
                flaw = cause.explanation if cause.is_flaw else ""
                violation = Violation(
                    rule.name,
                    message,
                    *place,
                    (*records,),
                    flaw,
                    details=details,
                    setting=cause.setting,
                    offsets=offsets,
                )
                (self.violations if is_listed else self._unlisted).append(violation)
            else:
                self.excused.append(LossByDesign(rule.name, decision.reason.name, message, *place, offsets))
        return decision.reason

    def _count_finding(self, rule: Rule, key: str | None, reason: Reason | None) -> bool:
        """Count a finding, and return whether it is among the first of its kind, which the result lists.

        reason: why it is a loss by design; None for a violation.
        """
        checks = self.checks_of(rule)
        if reason is None:
            checks.violated += 1
        else:
            checks.tolerated[reason.name] += 1
        self._count_in_claims(rule, key, reason)
        kind = rule.name, reason is None
        self._kept[kind] = self._kept.get(kind, 0) + 1
        return self._kept[kind] <= KEPT_PER_RULE

    def _with_stored_slowness(self, cause: Cause, *finding: str | int | None) -> Cause:
        """Return a finding's cause, which is slowness if a stored run lists it as only slow. New runs list none."""
        slow = (Cause(SLOW, words) for *name, words in self.header.slow if tuple(name) == finding)
        return cause if cause.reason is not None else next(slow, cause)

    def overdue_at_end(self) -> int | None:
        """Return `overdue` for a finding about the end of the run."""
        return None if self.state.faults.end is None else self.state.faults.end.time_us

    def _count_in_claims(self, rule: Rule, key: str | None, reason: Reason | None) -> None:
        """Note a finding in each claim that it refutes. reason: why it is a loss by design; None for a violation."""
        own = self.claim_of(rule)
        has_offsets = str(key).startswith(OFFSETS_TOPIC)
        kinds = (
            ClaimKind.COMMITTED_OFFSETS if has_offsets and kind == ClaimKind.ACKNOWLEDGED_RECORDS else kind
            for kind in rule.refutes
        )
        # A claim with a subject is about the user's program, whose mistakes refute nothing about the cluster.
        others = [self.claims[ClaimId(kind)] for kind in kinds if kind != own.kind and not own.subject]
        if reason is None:
            for claim in others:
                claim.refuted_by[rule.name] += 1
        elif reason in OF_UNAVAILABILITY and not own.subject:
            self.claims[ClaimId(ClaimKind.RECOVERY)].by_design[reason.name] += 1
        elif rule.kind is GUARANTEE and reason is not SLOW:
            for claim in (own, *others):
                claim.by_design[reason.name] += 1

    def is_new(self, *finding: Hashable) -> bool:
        """Return True only for the first call with these arguments, so that a lasting breach is reported once."""
        is_new = finding not in self._seen
        self._seen.add(finding)
        return is_new

    def is_exempt(
        self, rule: Rule, exemptions: Iterable[Exemption], event: Event, *subjects: Subject, began: Event | None = None
    ) -> bool:
        """Whether an exemption covers the breach that `event` shows. If so, that comparison counts as not checked.

        subjects: what it is about; by default the event's key and node.
        began: the event with which it began, such as the invocation of `event`.
        """
        first = began or event
        scene = Scene(subjects or (event.key, event.node), first.index, first.time_us, event.index)
        if (exemption := self.state.policy.exemption(exemptions, scene)) is not None:
            self.withdraw(rule, exemption.reason)
        return exemption is not None

    def is_exempt_in_advance(
        self, rules: Iterable[Rule], exemptions: Iterable[Exemption], event: Event, *subjects: Subject
    ) -> bool:
        """Like `is_exempt`, before a comparison that the exemption makes impossible. Each rule counts one check."""
        scene = Scene(subjects or (event.key, event.node), event.index, event.time_us, event.index)
        if (exemption := self.state.policy.exemption(exemptions, scene)) is not None:
            for rule in rules:
                self.skip(rule, exemption.reason)
        return exemption is not None

    def skip(self, rule: Rule, reason: Reason) -> None:
        """Count a check that cannot be made, because the history lacks its evidence. Never leave one out without this.

        If the policy does not tolerate the reason, the verdict cannot be VALID.
        """
        if rule in self._left_out:
            return
        skipped = self.checks_of(rule).skipped
        if reason.name not in skipped and not self.state.policy.tolerates(Cause(reason)):
            self.gap(f"{rule.name} could not be checked everywhere ({reason.name})")
        skipped[reason.name] += 1
        if reason in (MAJORITY_LOST, NODE_MISSING) and (claim := self.claim_of(rule)).kind == ClaimKind.RECOVERY:
            claim.by_design[reason.name] += 1

    def withdraw(self, rule: Rule, reason: Reason) -> None:
        """Like `skip`, for a check that `compared` has counted before it turned out that it cannot be made."""
        checks = self.checks_of(rule)
        checks.compared = max(0, checks.compared - 1)
        self.skip(rule, reason)

    def gap(self, reason: str, kind: GapKind | None = None, about: Iterable[str] = ()) -> None:
        """Record why something could not be checked. The claim then stays open, and the verdict cannot be VALID.

        about: the partitions, groups or topics that the clients could not reach. `--accept` covers the gap if accepted
            flaws have damaged all of them.
        """
        gap = Gap(kind or self.gap_kind, reason)
        self.claims[self._current_claim].leave_open(gap)
        if subjects := tuple(about):
            self._gap_subjects[gap] = subjects
        self.notes.append(reason)

    def turn_to(self, claim: ClaimId) -> Claim:
        """Make the comparisons, findings and gaps that follow count for this claim, and return it."""
        self._current_claim = claim
        self._checks.clear()
        return self.claims[claim]

    def claim_of(self, rule: Rule) -> Claim:
        """Return the claim for which the checks of a rule count."""
        other = self.other_claims.get(rule)
        return self.claims[self._current_claim if other is None else ClaimId(other)]

    def checks_of(self, rule: Rule) -> Checks:
        """Return the checks of a rule so far. Raises ValueError if the rule is not in `rules`."""
        if rule not in self._checks:
            if rule not in self.rules:
                raise ValueError(f"{rule.name} is not in {type(self).__name__}.rules; add it there")
            self._checks[rule] = Checks() if rule in self._left_out else self.claim_of(rule).checks(rule.name)
        return self._checks[rule]

    @property
    def has_gaps(self) -> bool:
        """Whether the checker has left a claim open."""
        return any(claim.gaps for claim in self.claims.values())

    @property
    def is_applicable(self) -> bool:
        """Whether the header offers the observations in `needs`."""
        return self.header.offers(*sorted(self.needs))

    def not_applicable(self) -> Result:
        """The result of a checker whose rules do not concern this run."""
        return self._result(is_applicable=False)

    def _result(self, is_applicable: bool) -> Result:
        claims = list(self.claims.values())
        result = Result(self.name, self.violations, self.excused, self.notes, claims, is_applicable)
        result.unlisted, result.gap_subjects = self._unlisted, self._gap_subjects
        return result


def _shown_events(
    events: tuple[int, ...], event: Event, against: Event | None, decisive: Event | None
) -> tuple[int, ...]:
    """Return the indexes of the events that a finding shows. The last is the event that the finding points at."""
    if against is not None and against.index not in events:
        events = (*sorted((*events[:-1], against.index)), event.index)
    if decisive is None:
        return events
    # The end of the run is shown, because the final state is evidence. Any other event that only marks the time is
    # about something else.
    unrelated = () if isinstance(event, QuietEnd) else (event.index,)
    return (*(index for index in events if index not in (*unrelated, decisive.index)), decisive.index)


def _sentences(*parts: str) -> str:
    """Join the parts that are not empty, each with a full stop."""
    return " ".join(part if part.endswith(".") else f"{part}." for part in parts if part)
