"""The parameters and the results of a campaign. Their size does not grow with the number of seeds.

A campaign runs one test with many seeds. `Campaign` adds up their outcomes as they arrive, and keeps only the first
few of each kind; the journal, a file, has all. A claim is something that the runs were to show, and a gap is a reason
why it is still open. The `Series` combines those of all runs into the verdict.
"""

import hashlib
from abc import ABC, abstractmethod
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any

from fencepost.checkers.core.claims import Claim, ClaimKind, checks_by_rule
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import shared_notes
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, OF_SCENARIOS, Series
from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.judging.attribution import Attribution
from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.baseline.measures import CLAIM_OF_LOSS, NO_MORE_LOSS
from fencepost.harness.results.analysis.baseline.patch import PatchTotals
from fencepost.harness.results.analysis.baseline.words import worse_by_rule
from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, clusters_that_ran
from fencepost.harness.results.violations.order import is_guarantee
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.search.branching.counts import BranchCounts
from fencepost.harness.search.broken_rules import Breach, BrokenRules
from fencepost.harness.search.cases import AnnouncedFailure, Case, Round, StorePolicy, SystemInfo
from fencepost.harness.search.journal import Journal
from fencepost.harness.search.outcome import ReasonKind, SeedOutcome
from fencepost.harness.spec.plugins.plugin import Plugin, waived_rules
from fencepost.harness.spec.run_spec import RunSpec, is_own_build, names_own_workload
from fencepost.histories.errors import FencepostError
from fencepost.histories.fault_families import is_meant_by
from fencepost.histories.text.plurals import count
from fencepost.nemesis.generators.selection import named_kinds

#: A campaign keeps this many outcomes of each kind in memory.
KEPT = 100
#: As a number of seeds: as many as the time limit allows.
UNLIMITED = 10**12
TIME_IS_UP = "the time limit was reached"


class SystemUnderTest(ABC):
    """What a campaign tests. By default it has one round, of the campaign's seeds."""

    @property
    @abstractmethod
    def about(self) -> SystemInfo:
        """The name, the cluster and the faults of the system under test."""

    @abstractmethod
    def identity(self) -> object:
        """Return JSON data that identifies what is tested, so that `--resume` takes only its own results."""

    def why_unknown(self) -> str | None:
        """Return why `identity` may stay the same although what is tested has changed, or None."""
        return None

    def has_changed(self) -> bool:
        """Return whether the tested program was edited since `identity` described it."""
        return False

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        """Yield the rounds. Whenever the next is asked for, `campaign` has all results so far. Raises InputError."""
        config, first = campaign.config, campaign.next_number
        if config.seeds:
            yield Round(None, (self.case_of(config, seed) for seed in range(first, first + config.seeds)), config.seeds)

    def case_of(self, config: CampaignConfig, seed: int) -> Case:
        """Return the case of a seed. A subject that leaves the round of seeds to this class must override it."""
        raise NotImplementedError

    def schedule_of(self, outcome: SeedOutcome) -> str | None:
        """Return the name of a seed's schedule, if the seeds take turns at several."""
        return None

    def options(self) -> dict[str, Any]:
        """Return how the subject chooses its cases, as fields of the campaign's summary."""
        return {"guided": False}

    def store_for_worker(self, config: CampaignConfig, case: Case, outcome: SeedOutcome) -> None:
        """Store the run behind an outcome if its worker is remote, and so cannot reach the store."""
        if config.is_remote and config.stores(outcome) and not outcome.run_directory:
            # Remote workers are used only if runs repeat exactly, so the case can run again here.
            again = case.perform(config.store_policy._replace(is_remote=False))
            outcome.run_directory, outcome.unstored = again.run_directory, again.unstored

    def finding_of(self, failure: SeedOutcome) -> AnnouncedFailure | None:
        """Return the line and the cause with which a failure is announced at once, or None for no announcement.

        Only an announced failure can be confirmed by running its case again with nothing else running (see `Suspects`).
        """
        return None

    def untested(self, runs: int) -> str | None:
        """Return why this number of runs cannot test what was asked for, or None."""
        return None

    def gaps(self, campaign: Campaign) -> list[Gap]:
        """Return why the campaign's runs together have not tested what was asked for."""
        return [Gap(GapKind.UNFINISHED, why)] if (why := self.untested(campaign.done)) else []

    def advice(self, kinds: Sequence[str]) -> str:
        """Return what to do because no run has injected these named kinds of fault, or any fault."""
        return "try more seeds, a longer --duration or another cluster (--verbose says why faults were skipped)"


@dataclass(frozen=True, slots=True)
class CampaignConfig:
    """The parameters of a campaign.

    subject: what is tested. It yields the cases.
    first: the number of the first case. A seed's number is the seed.
    seeds: how many there are, beside the subject's named cases.
    keep: which runs are stored, "failures" or "all".
    sought: `until_failure` waits for a violation of one of these rules; empty means any rule.
    not_modelled, may_decide: the user's properties that have no effect, and those of them that could matter in Kafka.
    search_only: only find a seed that breaks a sought rule, and stop that run at the violation. Valid runs get no
        digest, failures no HTML report, and the campaign no summary and no journal.
    time_limit_s: no seed starts after this much wall-clock time.
    is_remote: the workers cannot reach the store. `run_campaign` sets it.
    most_failures: the campaign ends at so many failing seeds; None for no limit.
    accepted: as released, the ids of the flaws that do not fail the campaign.
    waived: the rules of the comparison with the baseline that `--accept` names.
    """

    subject: SystemUnderTest
    first: int
    seeds: int
    jobs: int
    store: Path
    until_failure: bool = False
    keep: str = "failures"
    not_modelled: tuple[str, ...] = ()
    sought: tuple[str, ...] = ()
    may_decide: dict[str, str] = field(default_factory=dict)
    search_only: bool = False
    time_limit_s: float | None = None
    is_remote: bool = False
    most_failures: int | None = None
    accepted: tuple[str, ...] = ()
    waived: tuple[str, ...] = ()

    @property
    def is_simulation(self) -> bool:
        """Whether the campaign tests the model or whole Kafka with Fencepost's own clients."""
        return self.subject.about.spec is not None

    @property
    def is_as_released(self) -> bool:
        """Whether the runs have flaws of their release: in the model, or in Kafka's own code."""
        if not self.is_simulation:
            return bool(self.accepted)
        return self.spec.flaws is not None or self.kafka_code is not None or self.spec.abilities.has_real_servers

    @property
    def kafka_code(self) -> KafkaCode | None:
        """The classes of Kafka that decide in a simulation, or the user's build in whole Kafka."""
        return self.spec.kafka_code if self.is_simulation else None

    @property
    def spec(self) -> RunSpec:
        """The spec of a simulation."""
        spec = self.subject.about.spec
        assert spec is not None
        return spec

    @property
    def name(self) -> str:
        """The name of the system under test; for a simulation, its mode."""
        return self.subject.about.name

    @property
    def plugins(self) -> Sequence[Plugin]:
        """The user's plugins. Only a simulation has any."""
        return self.spec.plugins if self.is_simulation else ()

    @property
    def store_policy(self) -> StorePolicy:
        """Which runs are stored, and which are set aside."""
        by_chance: tuple[GapKind, ...] = OF_SCENARIOS if self.subject.about.draw_from is None else OF_GENERATED_FAULTS
        if self.is_simulation and _may_idle(self.spec):
            by_chance = (*by_chance, GapKind.IDLE_WORKLOAD)
        return StorePolicy(self.keep == "all", by_chance, self.is_remote)

    def stores(self, outcome: SeedOutcome) -> bool:
        """Whether the run with this outcome is stored."""
        return self.store_policy.stores(outcome)

    def sets_aside(self, outcome: SeedOutcome) -> bool:
        """Whether a run does not count, because chance kept it from testing anything."""
        return self.store_policy.sets_aside(outcome)


def _may_idle(spec: RunSpec) -> bool:
    """Return whether a seed may leave its workload with nothing to check.

    Its faults may defeat all of a few operations, and its retention may delete all output of whole Kafka's pipeline.
    The user's build could be the cause instead. A run with a patch is compared with its baseline for that.
    """
    is_released = spec.abilities.has_real_servers and (spec.has_patch or not is_own_build(spec))
    return names_own_workload(spec) or (is_released and spec.draws_cluster)


class Campaign:
    """A running or finished campaign. Give it the outcomes in the order of their seeds.

    outcomes: by seed, the first `KEPT` of each verdict, first rule and reason. `all_outcomes` has the others too.
    named: by name, the outcomes of all named cases.
    planned: the number of named cases in the rounds so far.
    round: the current one, or None before the first.
    waiting: the number of results that wait for an earlier case, and are not yet counted.
    done: the number of cases.
    resumed: how many of them an earlier command ran.
    workers: their number on a Dask cluster, else None.
    deaths: how many workers died.
    retried: the names of the cases that were tried again because of that.
    failing: rule -> the number of seeds that broke it first.
    reasons: the same for the kind of their first gap.
    runs_by_cause, first_by_cause: for each key of `SeedOutcome.causes`, the number of its seeds, and the first.
    broken: every broken rule, with the number of its seeds and the first.
    series: the claims and verdicts of all seeds.
    losses_by_design: reason -> their number.
    coverage, downtime, branches, refusals: sums over all seeds. `refusals` are those of fencing checks.
    comparison: with a plugin's change, the seeds beside their baselines.
    patch: with Kafka's own code, what it broke, fixed and threw.
    common_notes: the notes that every seed has. Notes that differ only in the numbers in their text count as equal.
    started, ended: monotonic wall-clock seconds.
    stopped: why it ended early, or None.
    error: the one that has ended it, or None.
    summary: the path of the summary file, or None if it could not be stored.
    page: the path of the HTML page, once the command has written it.
    announcements: the failures that have yet to be shown while it runs.
    unwritten: which files could not be stored and why. The outcomes have the same for the runs' own files.
    """

    def __init__(self, config: CampaignConfig, outcomes: Iterable[SeedOutcome] = ()) -> None:
        self.config = config
        self.journal: Journal | None = None
        self.outcomes: dict[int, SeedOutcome] = {}
        self.named: dict[str, SeedOutcome] = {}
        self.round: Round | None = None
        self.planned = self.waiting = 0
        self.done = self.resumed = self.deaths = self.kernel_events = self.virtual_us = 0
        self.workers: int | None = None
        self.started = self.ended = self.cpu_seconds = 0.0
        self.stopped: str | None = None
        self.error: FencepostError | None = None
        self.interrupted = self.can_resume = False
        self.summary: Path | None = None
        self.page: Path | None = None
        self.unwritten: list[str] = []
        self.retried: list[str] = []
        self.announcements: list[str] = []
        self.common_notes: list[str] = []
        self.coverage, self.downtime = Coverage(), OutageStats()
        self.comparison = BaselineComparison()
        self.patch = PatchTotals()
        self.failing = Counter[str]()
        self.runs_by_cause = Counter[tuple[str, ...]]()
        self.first_by_cause: dict[tuple[str, ...], SeedOutcome] = {}
        self.broken = BrokenRules()
        self.reasons = Counter[ReasonKind]()
        self.losses_by_design = Counter[str]()
        self.branches = BranchCounts()
        self.refusals = Counter[str]()
        self.series = Series(config.store_policy.by_chance)
        self._unstored = Counter[str]()
        self._kinds = Counter[object]()
        self._hasher = hashlib.sha256()
        for outcome in outcomes:
            self.add(outcome)

    def add(self, outcome: SeedOutcome) -> None:
        """Count the outcome of the next seed."""
        if self.journal is not None:
            self.journal.append(outcome)
        self.common_notes = shared_notes(self.common_notes, outcome.notes) if self.done else outcome.notes
        self.done += 1
        self.series.add(outcome.verdict, outcome.gaps, outcome.claims, outcome.name)
        if outcome.case is not None:
            self.named[outcome.case] = outcome
        self._hasher.update(f"{outcome.seed} {outcome.digest}\n".encode())
        self.coverage.add(outcome.coverage)
        self.downtime.add(outcome.away)
        self.patch.add(outcome.kafka_findings, outcome.name)
        self.comparison.add(outcome.seed, outcome.figures, outcome.case)
        for name, words in outcome.much_worse.items():
            self.comparison.much_worse.setdefault(name, f"{words} of {outcome.name}")
        self.branches.add(outcome.branches)
        self.refusals.update(outcome.refusals)
        self.cpu_seconds += outcome.cpu_seconds
        self.kernel_events += outcome.kernel_events
        self.virtual_us += outcome.virtual_us
        rule, reason = outcome.first_rule, outcome.reason_kind
        self.losses_by_design.update(loss.reason for loss in outcome.excused)
        if rule is not None:
            self.failing[rule] += 1
        self.broken.add(outcome)
        for cause in outcome.causes:
            self.runs_by_cause[cause] += 1
            self.first_by_cause.setdefault(cause, outcome)
        if reason is not None:
            self.reasons[reason] += 1
        if outcome.unstored is not None:
            self._unstored[outcome.unstored] += 1
        kind = outcome.verdict, rule, reason, self.is_found(outcome), () in outcome.causes, self.priority_of(outcome)
        self._kinds[kind] += 1
        if self._kinds[kind] <= KEPT:
            self.outcomes[outcome.seed] = outcome

    @property
    def next_number(self) -> int:
        """The number of the first case that is not yet counted."""
        return self.config.first + self.done

    def all_outcomes(self, with_claims: bool = True) -> Iterator[SeedOutcome]:
        """Yield the outcome of every seed, in order. Without a journal, yield those that are kept.

        with_claims: if False, they may lack their claims, which take the longest to read.
        """
        if self.journal is None or len(self.outcomes) == self.done:
            yield from self.outcomes.values()
        else:
            yield from self.journal.read(with_claims)

    @cached_property
    def cluster(self) -> ClusterUnderTest:
        """The simulated clusters that ran. Read it when the campaign has ended."""
        seeds = (outcome.seed for outcome in self.all_outcomes(with_claims=False))
        # The cases of a sweep share one seed.
        cluster = clusters_that_ran(self.config.spec, seeds if self.config.seeds else [self.config.spec.seed])
        return cluster.after(self.coverage)

    @property
    def unchecked(self) -> list[dict[str, Any]]:
        """The checks that all seeds left out, by rule and reason, as in `results.json`."""
        return [
            {"rule": rule, "reason": why, "count": number}
            for rule, checks in sorted(checks_by_rule(self.conclusion().claims).items())
            for why, number in sorted(checks.skipped.items())
        ]

    def count(self, verdict: Verdict) -> int:
        """Return the number of seeds with that verdict."""
        return self.series.verdicts[verdict]

    @property
    def verdict(self) -> Verdict:
        """`invalid` if a run or the comparison with the baseline fails; otherwise `valid` only if no claim is open."""
        return self.conclusion().verdict

    def conclusion(self) -> Conclusion:
        """Return the verdict with the claims of all runs, and those of the campaign as a whole."""
        config, whole = self.config, Claim(ClaimKind.COMPLETE_RUN)
        if self.interrupted:
            whole.leave_open(Gap(GapKind.UNFINISHED, f"interrupted after {self.runs_words()}"))
        for gap in config.subject.gaps(self):
            whole.leave_open(gap)
        return self.series.conclude([whole, *self._claims_about_faults(), *self._refuted_by_comparison()])

    def broken_comparisons(self) -> list[str]:
        """Return the rules that the comparison with the baseline breaks, and that nobody has waived."""
        declared = (*waived_rules(self.config.plugins), *self.config.waived)
        return [name for name in worse_by_rule(self.comparison) if name not in declared]

    def _refuted_by_comparison(self) -> Iterator[Claim]:
        for name in self.broken_comparisons():
            of_losses = map(CLAIM_OF_LOSS.__getitem__, self.comparison.greater_losses())
            kinds = of_losses if name == NO_MORE_LOSS else [ClaimKind.RECOVERY]
            yield from (Claim(kind, refuted_by=Counter([name])) for kind in kinds)

    def _claims_about_faults(self) -> list[Claim]:
        """Return the claims that some run has injected a fault, and each kind that `--faults` names."""
        config, injected, draw_from = self.config, self.coverage.faults, self.config.subject.about.draw_from
        # This is only about generated faults, and only matters if the campaign could otherwise be reported as valid.
        if draw_from is None or not self.done or config.search_only or self.count("invalid"):
            return []
        named = named_kinds(draw_from)
        numbers = {name: sum(injected[kind] for kind in injected if is_meant_by(name, kind)) for name in named}
        claims = [Claim(ClaimKind.FAULT, name, confirmed=number) for name, number in numbers.items()]
        missing = [claim for claim in claims if not claim.confirmed]
        if not missing and not injected:
            claims = missing = [Claim(ClaimKind.FAULT)]
        kinds = [claim.subject for claim in missing if claim.subject]
        for claim in missing:
            advice = config.subject.advice(kinds)
            claim.leave_open(
                Gap(GapKind.FAULT_MISSED, f"no run injected {joined(kinds) if kinds else 'a fault'}; {advice}")
            )
        return claims

    def runs_words(self, noun: str = "run") -> str:
        """Return "12 of 60 runs", or "12 runs" if only time limits the campaign."""
        is_open = self.config.seeds == UNLIMITED
        return count(self.done, noun) if is_open else f"{self.done} of {count(self.seeds, noun)}"

    @property
    def seeds(self) -> int:
        """The number of cases that were requested; if only time limits the campaign, those that it ran."""
        return self.done if self.config.seeds == UNLIMITED else self.planned + self.config.seeds

    @property
    def digest(self) -> str:
        """The hash of all seeds' digests, in seed order."""
        return self._hasher.hexdigest()

    @property
    def resume_warning(self) -> str | None:
        """Why the resumed results may be those of other code, or None."""
        if not self.resumed or (why := self.config.subject.why_unknown()) is None:
            return None
        return f"{count(self.resumed, 'result')} resumed, but it is not known whether the program is the same: {why}"

    @property
    def unstored(self) -> list[str]:
        """Which files could not be stored and why, one line each."""
        return [*(f"{why} ({count(runs, 'run')})" for why, runs in self._unstored.items()), *self.unwritten]

    def failures_by_rule(self) -> dict[str, list[SeedOutcome]]:
        """Group the kept failures by the rule that each broke first, in the order of `priority_of`."""
        groups: dict[str, list[SeedOutcome]] = {}
        for outcome in sorted(self.outcomes.values(), key=self.priority_of):
            if (rule := outcome.first_rule) is not None:
                groups.setdefault(rule, []).append(outcome)
        return groups

    def priority_of(self, outcome: SeedOutcome) -> tuple[bool, bool]:
        """Return a key that sorts seeds with a sought rule first, and then those that broke a guarantee."""
        return not self.sought_rules(outcome), not any(map(is_guarantee, outcome.violations))

    def failures_to_tell(self) -> dict[str, SeedOutcome]:
        """As released, return by rule the runs to explain: those that no known flaw explains, or else the worst."""
        failed = [breach for breach in self.broken.worst_first() if not breach.outcome.is_accepted]
        told = [breach for breach in failed if breach.violation.flaws is not None and not breach.flaw_ids]
        untraced = [breach for breach in failed if breach.violation.flaws is None]
        unaccepted = [breach for breach in failed if not set(breach.flaw_ids) <= set(self.config.accepted)]
        by_seed: dict[int, Breach] = {}
        for breach in told or untraced[:1] or unaccepted[:1] or failed[:1]:
            by_seed.setdefault(breach.outcome.seed, breach)
        return {breach.violation.rule: breach.outcome for breach in by_seed.values()}

    def knows_earlier_flaws(self, number: int) -> bool:
        """Whether enough cases are counted for `earlier_flaws` of this one."""
        return not self._reuses_flaws or self.next_number >= self._reused_below(number)

    def earlier_flaws(self, number: int) -> tuple[Attribution, ...] | None:
        """Return the attributions that a case may reuse, or None if a verdict depends on its own.

        The last few cases before it are left out, so that they can run beside it, and the result does not depend on the
        number of workers.
        """
        return self.broken.attributions_before(self._reused_below(number)) if self._reuses_flaws else None

    @property
    def _reuses_flaws(self) -> bool:
        return not self.config.accepted and self.config.is_as_released and self.config.spec.flaws is not None

    def _reused_below(self, number: int) -> int:
        return number - max(2, (number - self.config.first) // 4)

    def sought_rules(self, outcome: SeedOutcome) -> list[str]:
        """Return the sought rules that a seed broke."""
        broken = dict.fromkeys(violation.rule for violation in outcome.violations)
        return [rule for rule in broken if rule in self.config.sought]

    def is_found(self, outcome: SeedOutcome) -> bool:
        """Whether the seed broke a sought rule, or any rule if none is sought."""
        return outcome.verdict == "invalid" and (not self.config.sought or bool(self.sought_rules(outcome)))

    def found(self) -> list[SeedOutcome]:
        """Return the kept outcomes that `is_found` accepts."""
        return list(filter(self.is_found, self.outcomes.values()))
