"""The one way to combine runs: those of a campaign, of several scenarios, of a row of `advise`, or of a property test.

A series is INVALID if a run is. It is UNKNOWN if a run is, unless that run is set aside. A run is set aside only if
chance explains each of its gaps, and only up to a share of all runs. Its comparisons do not count. A run that failed
only because of accepted flaws of Kafka counts for the checks that held in it, unless it has a gap that the flaws do not
explain. The series is UNKNOWN if, on average, more than half of a run's checks fell within damage that the user has not
asked for.

Example: no generated fault is injected in 2 of 24 runs. They are set aside, and the other 22 make the campaign VALID.
If a checker had crashed in one of the two, the campaign would be UNKNOWN.

The series adds up the counts of equal claims, and takes its verdict from the totals.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from fencepost.checkers.core.claims import Checks, Claim, ClaimId, ClaimKind, Claims, Count
from fencepost.checkers.core.conclusion import AFTER_FLAW, Conclusion
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.plugin_claims import leave_untested_open
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict
from fencepost.histories.text.plurals import count

#: By default, at most this share of the runs may be set aside.
MOST_SET_ASIDE = 0.75
#: A series with a margin may exceed that share by this many standard deviations. One whose true share is within the
#: limit then fails about once in a thousand times.
MARGIN = 3
#: At most this share of the checks may fall within damage.
MOST_DAMAGED = 0.5

#: What chance explains if the faults are generated, and if the operations or the input are too.
OF_GENERATED_FAULTS = (GapKind.NO_FAULT, GapKind.NOT_TRIGGERED, GapKind.IDLE_RULE)
OF_GENERATED_EXAMPLES = (*OF_GENERATED_FAULTS, GapKind.IDLE_WORKLOAD, GapKind.NOTHING_RECEIVED)
#: What it explains if the faults are written down.
OF_SCENARIOS = (GapKind.NOT_TRIGGERED, GapKind.IDLE_RULE)
#: A client that hangs leaves work undone, and never comes to the later faults.
_AFTER_ACCEPTED = (GapKind.ACCEPTED, GapKind.UNFINISHED, GapKind.NOT_CHECKED, GapKind.UNSETTLED, GapKind.FAULT_MISSED)


def is_accepted(gaps: Iterable[Gap]) -> bool:
    """Whether a run has met a known bug of a client library that the user has accepted."""
    return any(gap.kind == GapKind.ACCEPTED for gap in gaps)


def is_by_chance(gaps: Sequence[Gap], kinds: Collection[GapKind]) -> bool:
    """Whether a run has gaps, and all are of these kinds, or follow from a bug that the user has accepted."""
    kinds = (*kinds, GapKind.ACCEPTED_FLAW)
    if is_accepted(gaps):
        kinds = (*kinds, *_AFTER_ACCEPTED)
    return bool(gaps) and all(gap.kind in kinds for gap in gaps)


def _without_violations(claims: Iterable[Claim]) -> Iterator[Claim]:
    """Yield the claims of a run whose failure does not count. Of a broken or open one, only the rules that held do."""
    for claim in claims:
        if not claim.violations and not claim.gaps:
            yield claim
        elif held := {rule: checks for rule, checks in claim.rules.items() if checks.compared and not checks.violated}:
            yield Claim(*claim.id, rules=held)


def _outside_damage(claims: Sequence[Claim]) -> Iterator[Claim]:
    """Yield the claims of an accepted run, with each violation counted as a check that was not made."""
    for claim in claims:
        if claim.kind == ClaimKind.CHANGED_CODE and claim.subject:  # It stays open unless some run confirms it.
            yield replace(claim, gaps=[])
        elif claim.gaps:
            yield from _without_violations([claim])
        else:
            rules = {
                rule: Checks(
                    max(0, checks.compared - checks.violated),
                    tolerated=checks.tolerated,
                    skipped=checks.skipped + Counter({AFTER_FLAW: checks.violated}),
                )
                for rule, checks in claim.rules.items()
            }
            counts, waivers = claim.counts.copy(), claim.waivers.copy()
            if lost := counts.pop(Count.LOST, 0):
                counts[Count.NOT_READ] += lost
            waivers += Counter({AFTER_FLAW: lost + claim.refuted + claim.refuted_by.total()})
            yield replace(claim, rules=rules, refuted=0, refuted_by=Counter(), counts=counts, waivers=waivers)


def damaged_share(claims: Iterable[Claim], within: Count = Count.WITHIN_DAMAGE) -> float:
    """Return the share of one run's checks that fell within damage, from 0 to 1."""
    return sum(claim.counts[within] / max(claim.counts[Count.OPERATIONS], 1) for claim in claims)


def gaps_of_damage(share: float) -> list[Gap]:
    """Return the gap of a run or a series in which this share of the checks fell within damage, if that is too much."""
    words = f"{share:.0%} of the checks fell within damage, and at most half may; use more seeds or milder faults"
    return [Gap(GapKind.NOT_CHECKED, words)] if share > MOST_DAMAGED else []


class Series:
    """Adds up runs. Its size does not grow with their number.

    by_chance: the kinds of gap for which a run is set aside.
    has_margin: the runs are a random sample that may be small, such as the examples of a property test.
    share: at most this part of the runs may be set aside.
    verdicts: the number of runs with each verdict, including those that are set aside.
    set_aside: the number of runs that are set aside, by their first gap, and under ACCEPTED_FLAW the accepted ones.
    """

    def __init__(self, by_chance: Collection[GapKind], has_margin: bool = False, share: float = MOST_SET_ASIDE) -> None:
        self.share = share
        self.by_chance, self.has_margin = by_chance, has_margin
        self.verdicts = Counter[str]()
        self.set_aside = Counter[GapKind]()
        self._claims = Claims()
        self._examples: dict[GapKind, Gap] = {}
        self._first_unknown: Gap | None = None
        #: The sums of the runs' shares of checks within damage.
        self._damaged = self._unasked = 0.0

    def add(self, verdict: Verdict, gaps: Sequence[Gap] = (), claims: Iterable[Claim] = (), name: str = "") -> None:
        """Count a run.

        name: such as "seed 7"; it comes before the run's gap if that makes the series UNKNOWN.
        """
        self.verdicts[verdict] += 1
        claims = list(claims)
        has_flaw = any(gap.kind == GapKind.ACCEPTED_FLAW for gap in gaps)
        gaps = [gap for gap in gaps if gap.kind != GapKind.ACCEPTED_FLAW]
        if verdict != UNKNOWN or (has_flaw and not gaps):
            self._damaged += damaged_share(claims)
            self._unasked += damaged_share(claims, Count.WITHIN_UNASKED_DAMAGE)
        elif any(claim.violations for claim in claims):  # the failure is accepted, or its cause is unknown
            claims = list(_without_violations(claims))
        if has_flaw and not gaps:
            self.set_aside[GapKind.ACCEPTED_FLAW] += 1
            claims = list(_outside_damage(claims))
        elif verdict == UNKNOWN and is_by_chance(gaps, self.by_chance):
            reason = next((gap for gap in gaps if gap.kind == GapKind.ACCEPTED), gaps[0])
            self.set_aside[reason.kind] += 1
            self._examples.setdefault(reason.kind, reason)
            claims = []
        elif verdict == UNKNOWN and self._first_unknown is None:
            causes = [gap for gap in gaps if gap.kind not in self.by_chance]
            kind, message = causes[0] if causes else Gap(GapKind.NOT_CHECKED, "its verdict is unknown")
            self._first_unknown = Gap(kind, f"{name}: {message}" if name else message)
        for claim in claims:
            total = self._claims[claim.id]
            total.add(claim)
            # Sentences differ from run to run. A claim that any run has left open keeps the first reason.
            del total.gaps[1:], total.covers[:], total.limits[:]

    @property
    def runs(self) -> int:
        return self.verdicts.total()

    @property
    def tested(self) -> int:
        """The number of runs that are valid, invalid or accepted."""
        return self.verdicts[VALID] + self.verdicts[INVALID] + self.accepted_flaws

    @property
    def damaged_share(self) -> float:
        """The mean share of a tested run's checks that fell within damage, from 0 to 1."""
        return self._damaged / max(self.tested, 1)

    @property
    def accepted_flaws(self) -> int:
        """The number of runs that failed only because of accepted flaws of Kafka."""
        return self.set_aside[GapKind.ACCEPTED_FLAW]

    @property
    def without_fault(self) -> int:
        """The number of runs that are set aside because no fault was injected."""
        others = (GapKind.ACCEPTED, GapKind.ACCEPTED_FLAW, GapKind.IDLE_RULE, GapKind.IDLE_WORKLOAD)
        return self.set_aside.total() - sum(self.set_aside[kind] for kind in others)

    @property
    def gaps(self) -> list[Gap]:
        """Why the runs do not support VALID: the first run that is UNKNOWN, and that too many are set aside."""
        gaps = [] if self._first_unknown is None else [self._first_unknown]
        if self.has_too_many_set_aside:
            kind = next(kind for kind, _ in self.set_aside.most_common() if kind != GapKind.ACCEPTED_FLAW)
            share = f"{self.set_aside.total() - self.accepted_flaws} of {count(self.runs, 'run')} tested nothing"
            limit = f"at most {self.share:.0%} may do so"
            gaps.append(Gap(kind, f"{share}, and {limit}; the usual reason: {self._examples[kind].message}"))
        if not self.verdicts[INVALID]:
            gaps += gaps_of_damage(self._unasked / max(self.tested, 1))
        return gaps

    @property
    def has_too_many_set_aside(self) -> bool:
        """Whether the runs that are set aside exceed their share."""
        return self.set_aside.total() - self.accepted_flaws > self._most_set_aside()

    def _most_set_aside(self) -> float:
        """Return the share of the runs plus the binomial margin, but never all runs."""
        deviation = math.sqrt(self.runs * self.share * (1 - self.share)) if self.has_margin else 0
        return min(self.share * self.runs + MARGIN * deviation, max(0, self.runs - 1))

    def conclude(self, own_claims: Iterable[Claim] = ()) -> Conclusion:
        """Return the verdict on all runs.

        own_claims: those of the series as a whole, such as a kind of fault.
        """
        claims, own = Claims(), list(own_claims)
        claims.add([*self._claims.values(), *own])
        whole = claims[ClaimId(ClaimKind.COMPLETE_RUN)]
        whole.confirm(self.tested)
        own_gaps = [gap for claim in own for gap in claim.gaps]
        own_gaps += leave_untested_open(claims.values())
        # A claim of the series says more about the cause than the share does.
        told = sorted(dict.fromkeys([*self.gaps, *own_gaps]), key=lambda gap: gap.kind in self.by_chance)
        for gap in self.gaps:
            whole.leave_open(gap)
        # A run can be added without its claims. Its verdict must still count.
        if self.verdicts[INVALID] and not any(claim.violations for claim in claims.values()):
            whole.refuted = self.verdicts[INVALID]
        conclusion = Conclusion.of(claims.in_order(), told=told)
        conclusion.evidence.check("runs", self.tested)
        accepted = self.set_aside[GapKind.ACCEPTED]
        conclusion.evidence.leave_out("runs in which no fault was injected", self.without_fault)
        conclusion.evidence.leave_out(
            "runs in which a rule of the user compared nothing", self.set_aside[GapKind.IDLE_RULE]
        )
        conclusion.evidence.leave_out("runs whose operations tested nothing", self.set_aside[GapKind.IDLE_WORKLOAD])
        conclusion.evidence.leave_out("runs with an accepted bug of a client", accepted)
        conclusion.evidence.check("runs with an accepted flaw of Kafka", self.accepted_flaws)
        return conclusion
