"""Claims: the properties that a run must check, each with the checks, violations and gaps found so far.

Before a run, what the user asked for becomes a list of claims. Each starts open. Only code that compares can settle
one: it held (with the number of comparisons), it was violated, or it was waived for a named reason. A gap keeps a claim
open, however much was compared. An open claim gives UNKNOWN, so a forgotten case, an early return or a crash cannot end
in VALID.

Example: the claim `acknowledged-records` of a run has 412 acknowledged records. The checker reads back 409, and waives
3 as `last-replica-standing`. The counts balance, and the claim has held.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, NamedTuple, Self

from fencepost.checkers.core.gaps import Gap, GapKind


class ClaimKind(StrEnum):
    """The property that a claim is about, such as a single controller. Results list claims in this order."""

    PROCEDURE = "procedure"
    SINGLE_CONTROLLER = "single-controller"
    EPOCH_FENCING = "epoch-fencing"
    COMMITTED_OFFSETS = "committed-offsets"
    ACKNOWLEDGED_RECORDS = "acknowledged-records"
    METADATA_CONSISTENCY = "metadata-consistency"
    REPLICATED_LOGS = "replicated-logs"
    TRANSACTIONS = "transactions"
    CONSUMER_GROUPS = "consumer-groups"
    SHARE_GROUPS = "share-groups"
    PIPELINE = "pipeline"
    RECOVERY = "recovery"
    VERIFY = "verify"
    CLIENT_LIBRARY = "client-library"
    CONSISTENCY = "consistency"
    USER_RULE = "user-rule"
    #: In a rehearsal: the files fit together, and no step blocks writes until a broker is back.
    FILES = "files"
    WRITABLE = "writable"
    #: In a rehearsal: each node's release can take the steps, and all input that bears on them is accounted for.
    RELEASE = "release"
    INPUT = "input"
    #: A plugin's change has made a difference, or a plugin's fault was injected.
    CHANGE = "change"
    #: Counts the decisions in which a patch of Kafka's code differed. A run without `CHANGED_CODE` needs one, and with
    #: a subject it needs that class to have run.
    PATCH = "patch"
    #: A patch has changed code or, with a subject, this changed line has run.
    CHANGED_CODE = "changed-code"
    #: A patch has behaved differently from its baseline; or, as a refactoring, never has.
    DIFFERENCE = "difference"
    REFACTORING = "refactoring"
    PLUGIN_FAULT = "plugin-fault"
    FAULT = "fault"
    COMPLETE_RUN = "complete-run"

    @property
    def is_guarantee(self) -> bool:
        """Whether the claim is about the system under test. The other kinds say that the test itself was sound."""
        return self not in (
            ClaimKind.RELEASE,
            ClaimKind.INPUT,
            ClaimKind.CHANGE,
            ClaimKind.PATCH,
            ClaimKind.CHANGED_CODE,
            ClaimKind.DIFFERENCE,
            ClaimKind.REFACTORING,
            ClaimKind.PLUGIN_FAULT,
            ClaimKind.FAULT,
            ClaimKind.COMPLETE_RUN,
        )

    @property
    def words(self) -> str:
        """The kind's name in results: "single controller"."""
        return self.value.replace("-", " ")


#: The four invariants, which every simulated run reports. "No lost committed record or offset" has two claims.
INVARIANTS = (
    ClaimKind.SINGLE_CONTROLLER,
    ClaimKind.EPOCH_FENCING,
    ClaimKind.COMMITTED_OFFSETS,
    ClaimKind.ACKNOWLEDGED_RECORDS,
    ClaimKind.METADATA_CONSISTENCY,
)
OF_COMMITTED_DATA = (ClaimKind.COMMITTED_OFFSETS, ClaimKind.ACKNOWLEDGED_RECORDS)
#: The subject of the claims about the user's program, where the cluster has a claim of the same kind.
APPLICATION = "application"


class ClaimId(NamedTuple):
    """Identifies a claim by its kind and its subject.

    subject: tells claims of one kind apart, such as the pipeline `orders:invoices`.
    """

    kind: ClaimKind
    subject: str = ""


class Status(StrEnum):
    """Whether a claim has held, was violated, was waived or is still open."""

    OPEN = "open"
    HELD = "held"
    VIOLATED = "violated"
    WAIVED = "waived"


class ClaimOutcome(StrEnum):
    """What a result says about a claim. Unlike its `Status`, this has no effect on the verdict."""

    HELD = "held"
    VIOLATED = "violated"
    #: It was broken only where Kafka does not promise it.
    LOST_BY_DESIGN = "lost-by-design"
    #: Nothing happened that could have broken it.
    NOT_TRIED = "not-tried"
    #: It is open, or it is a recovery that was waived.
    NOT_CHECKED = "not-checked"

    @property
    def words(self) -> str:
        """The outcome's name in results: "not tried"."""
        return self.value.replace("-", " ")


class Count(StrEnum):
    """The counters of a claim besides its comparisons, such as acknowledged or lost records."""

    #: The two sides of a balance: ACKNOWLEDGED = READ_BACK + LOST + EXPECTED_LOSSES + EXPIRED + NOT_READ.
    ACKNOWLEDGED = "acknowledged"
    READ_BACK = "read_back"
    LOST = "lost"
    #: Waived: lost in a way that Kafka's guarantees or `--allow` accept.
    EXPECTED_LOSSES = "expected_losses"
    #: Those of them that were sent with acks=0 or acks=1. No invariant promises these records.
    WEAK_LOSSES = "weak_losses"
    #: The records with acks=0 or acks=1 that were read back or have expired.
    WEAK_KEPT = "weak_kept"
    #: The log had it until retention or DeleteRecords removed it; or a commit, until a tombstone did.
    EXPIRED = "expired"
    #: Waived: no client could read it at the end, for example because its topic was deleted.
    NOT_READ = "not_read"
    #: The events that could have broken the claim, such as controller failovers for `single-controller`.
    CHALLENGES = "challenges"
    ELECTIONS = "elections"
    #: The leaders that a written fault has deposed, and that no write reached before they learned of it.
    UNREACHED_LEADERS = "unreached_leaders"
    #: How often another node took over as the active controller, and how often a server started again.
    FAILOVERS = "failovers"
    RESTARTS = "restarts"
    #: The nodes that could take over in a failover. Only a claim that needs one has such a count.
    SPARE_CONTROLLERS = "spare_controllers"
    SPARE_BROKERS = "spare_brokers"
    COMMITTED = "committed"
    ABORTED = "aborted"
    #: The input records of a pipeline, or the faults that were injected.
    RECORDS = "records"
    INJECTED = "injected"
    #: How often a method of a plugin's change has run.
    CALLS = "calls"
    #: The runs of whole Kafka that were compared with those of a patch's baseline.
    COMPARED_RUNS = "compared_runs"
    #: The runs at whose end no controller could change the metadata.
    ENDS_WITHOUT_CONTROLLER = "ends_without_controller"
    #: The consumers of an application that have no output to check.
    UNCHECKED_CONSUMERS = "unchecked_consumers"
    #: What the linearizability engine has checked, and the keys among these that have a violation.
    LINEARIZED_OPERATIONS = "linearized_operations"
    LINEARIZED_KEYS = "linearized_keys"
    NOT_LINEARIZABLE = "not_linearizable"
    #: The clients' reads that the specification has checked, and those among them that it has not let be stale.
    READS = "reads"
    STRICT_READS = "strict_reads"
    #: The clients' requests, and those of them outside a disturbance (strict). The same two for the failed requests.
    ATTEMPTS = "attempts"
    STRICT_ATTEMPTS = "strict_attempts"
    FAILED_ATTEMPTS = "failed_attempts"
    STRICT_FAILED_ATTEMPTS = "strict_failed_attempts"
    #: Only in a run with damage: the clients' operations, those within damage, and those within damage that the user
    #: has not asked for.
    OPERATIONS = "operations"
    WITHIN_DAMAGE = "within_damage"
    WITHIN_UNASKED_DAMAGE = "within_unasked_damage"


@dataclass(slots=True)
class Checks:
    """How many checks of one rule were made, skipped or tolerated.

    compared: the checks that were made.
    violated: those that found a violation.
    tolerated: those that found a loss by design, by its reason.
    skipped: the checks that could not be made, by their reason.
    """

    compared: int = 0
    violated: int = 0
    tolerated: Counter[str] = field(default_factory=Counter)
    skipped: Counter[str] = field(default_factory=Counter)

    def __bool__(self) -> bool:
        """Whether any check was made or skipped."""
        return bool(self.compared or self.violated or self.has_waivers)

    @property
    def has_waivers(self) -> bool:
        """Whether any check was tolerated or skipped. For most rules none is."""
        return bool(self.tolerated or self.skipped)

    @property
    def skipped_share(self) -> float:
        """The share of the checks that could not be made, from 0 to 1."""
        skipped = self.skipped.total()
        return skipped / (skipped + self.compared) if skipped else 0.0

    def add(self, other: Checks) -> None:
        """Add the checks of another checker or run."""
        self.compared += other.compared
        self.violated += other.violated
        if other.has_waivers:
            self.tolerated.update(other.tolerated)
            self.skipped.update(other.skipped)

    def __reduce__(self) -> tuple[type[Self], tuple[object, ...]]:
        """Pickle without empty counters. A campaign's parent receives the checks of every rule from every run."""
        waivers = (self.tolerated, self.skipped) if self.has_waivers else ()
        return type(self), (self.compared, self.violated, *waivers)


@dataclass(slots=True)
class Claim:
    """One property that a run, or a series of runs, must check, with the results so far.

    kind, subject: as in `ClaimId`.
    rules: the checks of each rule that it rests on, by the rule's name.
    confirmed, refuted: its comparisons and violations that belong to no rule, such as that a fault was injected.
    waivers: by the name of a reason, how many things were left unchecked for it. Skipped checks of a rule are in
        `rules` instead.
    counts: how hard it was tested, such as the number of elections.
    gaps: why it is open.
    covers, limits: phrases for the result's lines `checked` and `not checked`, which say which parts of the user's
        program were tested.
    losses: the number of losses by design, by the name of their reason.
    refuted_by: the violations of other claims' rules that refute this one too, by the rule's name.
    by_design: by the name of a reason, the findings against it that Kafka's guarantees allow. Those of mechanisms are
        left out. For recovery, also the checks that a permanent fault has prevented.
    stale_requests: for epoch fencing, the refused requests by the `FencedEpoch` that was stale.
    """

    kind: ClaimKind
    subject: str = ""
    rules: dict[str, Checks] = field(default_factory=dict)
    confirmed: int = 0
    refuted: int = 0
    waivers: Counter[str] = field(default_factory=Counter)
    counts: Counter[Count] = field(default_factory=Counter)
    gaps: list[Gap] = field(default_factory=list)
    covers: list[str] = field(default_factory=list)
    limits: list[str] = field(default_factory=list)
    losses: Counter[str] = field(default_factory=Counter)
    refuted_by: Counter[str] = field(default_factory=Counter)
    by_design: Counter[str] = field(default_factory=Counter)
    stale_requests: Counter[str] = field(default_factory=Counter)

    @property
    def id(self) -> ClaimId:
        return ClaimId(self.kind, self.subject)

    @property
    def title(self) -> str:
        """The claim's name in results: "single controller", "pipeline orders:invoices"."""
        if self.kind == ClaimKind.USER_RULE:
            return self.subject
        if self.subject == APPLICATION:
            return "progress" if self.kind == ClaimKind.RECOVERY else "acknowledged writes"
        return f"{self.kind.words} {self.subject}".rstrip()

    @property
    def comparisons(self) -> int:
        return self.confirmed + sum(checks.compared for checks in self.rules.values())

    @property
    def violations(self) -> int:
        return self.refuted + self.refuted_by.total() + sum(checks.violated for checks in self.rules.values())

    @property
    def waived(self) -> Counter[str]:
        """All that was skipped, tolerated or left out, by the name of the reason."""
        waived = Counter(self.waivers)
        for checks in self.rules.values():
            if checks.has_waivers:
                waived.update(checks.skipped)
                waived.update(checks.tolerated)
        return waived

    @property
    def is_of_committed_data(self) -> bool:
        """Whether this is the cluster's invariant about records or commits, which only a loss of them breaks."""
        return self.kind in OF_COMMITTED_DATA and not self.subject

    @property
    def weak_losses(self) -> int:
        """The lost records with acks=0 or acks=1 that are tolerated. Results before 0.9 have only their reason."""
        return self.counts[Count.WEAK_LOSSES] or self.losses["weak-acks"]

    @property
    def promised_losses(self) -> int:
        """The other tolerated losses of records or commits."""
        return self.counts[Count.EXPECTED_LOSSES] - self.weak_losses

    @property
    def checked_data(self) -> int:
        """The acknowledged records or commits whose fate is known. After `weak_losses`, only those with acks=all."""
        weak = self.weak_losses + self.counts[Count.WEAK_KEPT] if self.weak_losses else 0
        return self.counts[Count.ACKNOWLEDGED] - self.counts[Count.NOT_READ] - weak

    @property
    def status(self) -> Status:
        """Whether the claim has held, was violated, was waived or is open.

        This follows from the fields, so nothing can overwrite it.
        """
        if self.violations:
            return Status.VIOLATED
        if self.gaps:
            return Status.OPEN
        if self.comparisons:
            return Status.HELD
        return Status.WAIVED if self.waived else Status.OPEN

    @property
    def outcome(self) -> ClaimOutcome:
        """What a result says about the claim: "held" needs a test of that very thing."""
        if self.status == Status.VIOLATED:
            return ClaimOutcome.VIOLATED
        if self.status == Status.OPEN or (self.by_design and self.kind == ClaimKind.RECOVERY):
            return ClaimOutcome.NOT_CHECKED
        if self.promised_losses or (self.by_design and not self.is_of_committed_data):
            return ClaimOutcome.LOST_BY_DESIGN
        has_no_data = self.kind in OF_COMMITTED_DATA and not self.checked_data
        is_untried = self.status == Status.WAIVED or has_no_data or self.counts.get(Count.CHALLENGES) == 0
        return ClaimOutcome.NOT_TRIED if is_untried or self.counts[Count.UNREACHED_LEADERS] else ClaimOutcome.HELD

    def checks(self, rule: str) -> Checks:
        """Return the checks of a rule, to add to them."""
        if rule not in self.rules:
            self.rules[rule] = Checks()
        return self.rules[rule]

    def confirm(self, comparisons: int = 1) -> None:
        """Count comparisons that belong to no rule."""
        self.confirmed += comparisons

    def waive(self, reason: str, number: int = 1) -> None:
        """Leave something out for a named reason. If nothing else is compared, the whole claim is waived."""
        if number:
            self.waivers[reason] += number

    def count(self, what: Count, number: int = 1) -> None:
        """Add to `counts`."""
        self.counts[what] += number

    def count_loss(self, reason: str | None) -> None:
        """Count a lost record or commit: a loss by design with the name of its reason, or a violation with None."""
        self.count(Count.LOST if reason is None else Count.EXPECTED_LOSSES)
        if reason is not None:
            self.losses[reason] += 1

    def leave_open(self, gap: Gap) -> None:
        """Record why the claim is not settled."""
        if gap not in self.gaps:
            self.gaps.append(gap)

    def add(self, other: Claim) -> None:
        """Add what another checker or run has found about the same claim."""
        for rule, checks in other.rules.items():
            self.checks(rule).add(checks)
        self.confirmed += other.confirmed
        self.refuted += other.refuted
        self.waivers.update(other.waivers)
        self.counts.update(other.counts)
        self.losses.update(other.losses)
        self.refuted_by.update(other.refuted_by)
        self.by_design.update(other.by_design)
        self.stale_requests.update(other.stale_requests)
        for gap in other.gaps:
            self.leave_open(gap)
        self.covers += other.covers
        self.limits += other.limits

    def to_json(self) -> dict[str, Any]:
        """Return an entry of the field `claims` of `--json`."""
        return {
            "kind": self.kind.value,
            "subject": self.subject,
            "status": self.status.value,
            "outcome": self.outcome.value,
            "comparisons": self.comparisons,
            "violations": self.violations,
            "waived": dict(self.waived),
            "counts": {what.value: number for what, number in self.counts.items()},
            **({"losses": dict(self.losses)} if self.losses else {}),
            **({"refuted_by": dict(self.refuted_by)} if self.refuted_by else {}),
            **({"by_design": dict(self.by_design)} if self.by_design else {}),
            **({"stale_requests": dict(self.stale_requests)} if self.stale_requests else {}),
            "rules": {rule: _checks_json(checks) for rule, checks in self.rules.items() if checks},
            "gaps": [gap.to_json() for gap in self.gaps],
        }

    @classmethod
    def from_json(cls, data: Mapping[str, Any]) -> Self:
        """The inverse of `to_json`, except that gaps have their reported kinds, and that phrases are left out."""
        claim = cls(ClaimKind(data["kind"]), data["subject"])
        for rule, checks in data["rules"].items():
            tolerated, skipped = Counter(checks.get("tolerated")), Counter(checks.get("skipped"))
            claim.rules[rule] = Checks(checks["compared"], checks.get("violated", 0), tolerated, skipped)
        claim.refuted_by, claim.by_design = Counter(data.get("refuted_by")), Counter(data.get("by_design"))
        claim.stale_requests = Counter(data.get("stale_requests"))
        claim.confirmed = data["comparisons"] - claim.comparisons
        claim.refuted = data["violations"] - claim.violations
        claim.waivers = Counter(data["waived"]) - claim.waived
        claim.counts = Counter({Count(what): number for what, number in data["counts"].items()})
        claim.losses = Counter(data.get("losses"))
        claim.gaps = [Gap(GapKind(gap["kind"]), gap["message"]) for gap in data["gaps"]]
        return claim


def _checks_json(checks: Checks) -> dict[str, Any]:
    others = {"violated": checks.violated, "tolerated": dict(checks.tolerated), "skipped": dict(checks.skipped)}
    return {"compared": checks.compared, **{name: value for name, value in others.items() if value}}


class Claims(dict[ClaimId, Claim]):
    """The claims of a checker, a run or a series. Looking one up makes it, as an open claim."""

    def __missing__(self, claim: ClaimId) -> Claim:
        made = self[claim] = Claim(*claim)
        return made

    def add(self, claims: Iterable[Claim]) -> None:
        """Add what a checker or a run has found."""
        for claim in claims:
            self[claim.id].add(claim)

    def in_order(self) -> list[Claim]:
        """Return the claims in the order of their kinds."""
        kinds = list(ClaimKind)
        return sorted(self.values(), key=lambda claim: kinds.index(claim.kind))


def checks_by_rule(claims: Iterable[Claim]) -> dict[str, Checks]:
    """Return the checks of each rule that has any, added up over the claims."""
    total: dict[str, Checks] = {}
    for claim in claims:
        for rule, checks in claim.rules.items():
            if checks:
                total.setdefault(rule, Checks()).add(checks)
    return total
