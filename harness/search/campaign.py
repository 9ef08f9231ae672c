"""A campaign: many seeds of one spec, run in parallel.

Seeds are independent and a run is a pure function of its spec. So the result depends neither on the number of workers
nor on the order in which they finish. With `until_failure` the campaign ends at the lowest failing seed: it waits for
all seeds below the first failure. With known bugs switched on, it ends at the lowest seed that breaks one of the rules
that must catch them; other failures are reported too.
"""

import hashlib
import os
import time
import traceback
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from fencepost.checkers.core.decision import Evidence, decide
from fencepost.checkers.suite.conclusion import NO_FAULT_INJECTED
from fencepost.harness.analysis.coverage import Coverage
from fencepost.harness.analysis.outages.totals import OutageStats
from fencepost.harness.runtime.pool import NotYet, Pool, TaskResult
from fencepost.harness.search.summary import store_campaign
from fencepost.harness.simulation.spec import RunSpec
from fencepost.harness.text.words import joined
from fencepost.histories.errors import FencepostError, StoreError
from fencepost.histories.plurals import count
from fencepost.nemesis.kinds import KINDS


@dataclass(frozen=True, slots=True)
class CampaignConfig:
    """The parameters of a campaign.

    spec: what every seed runs; its own seed is ignored. keep: which runs are stored, "failures" or "all".
    sought: `until_failure` waits for a violation of one of these rules; empty means any rule.
    guided: use coverage-guided search (see `guide`).
    not_modelled, may_decide: the user's properties that have no effect, as in `RunOptions`.
    search_only: only find a seed that breaks a sought rule, and stop that run at the violation. Valid runs get no
    digest, failures no HTML report, and the campaign no summary.
    """

    spec: RunSpec
    first: int
    seeds: int
    jobs: int
    store: Path
    until_failure: bool = False
    keep: str = "failures"
    not_modelled: tuple[str, ...] = ()
    sought: tuple[str, ...] = ()
    guided: bool = False
    may_decide: dict[str, str] = field(default_factory=dict)
    search_only: bool = False


#: A worker's task: the campaign, the seed, and the schedule if guided search planned one.
Item = tuple[CampaignConfig, int, list[dict[str, Any]] | None]


@dataclass(slots=True)
class SeedOutcome:
    """The result of one seed. It is pickled and sent from the worker to the parent.

    trouble: why the verdict cannot be `valid`, or None.
    faults, states: the schedule and the states that it reached; set only for guided search.
    unstored: why the run or its report could not be stored, or None.
    spec: the complete spec of a failure that could not be stored, so that it can still be shrunk.
    """

    seed: int
    verdict: str
    digest: str = ""
    violations: list[dict[str, Any]] = field(default_factory=list)
    excused: list[dict[str, Any]] = field(default_factory=list)
    coverage: Coverage = field(default_factory=Coverage)
    run_directory: str | None = None
    trouble: str | None = None
    cpu_seconds: float = 0.0
    kernel_events: int = 0
    virtual_us: int = 0
    faults: list[dict[str, Any]] | None = None
    states: tuple[str, ...] = ()
    unstored: str | None = None
    spec: RunSpec | None = None
    away: OutageStats = field(default_factory=OutageStats)


@dataclass(slots=True)
class Campaign:
    """A running or finished campaign.

    outcomes: by seed. started, ended: monotonic wall-clock seconds. stopped: why it ended early, or None.
    summary: the path of the summary file, or None if it could not be stored.
    unwritten: which files could not be stored and why. The outcomes have the same for the runs' own files.
    """

    config: CampaignConfig
    outcomes: dict[int, SeedOutcome] = field(default_factory=dict)
    started: float = 0.0
    ended: float = 0.0
    stopped: str | None = None
    interrupted: bool = False
    deaths: int = 0
    summary: Path | None = None
    unwritten: list[str] = field(default_factory=list)

    def sorted_outcomes(self) -> list[SeedOutcome]:
        return [self.outcomes[seed] for seed in sorted(self.outcomes)]

    def count(self, verdict: str) -> int:
        """Return the number of seeds with that verdict."""
        return sum(outcome.verdict == verdict for outcome in self.outcomes.values())

    @property
    def verdict(self) -> str:
        """`invalid` if any run is invalid; otherwise `valid` only if the evidence supports it."""
        return decide(self.count("invalid") > 0, self.evidence())

    def evidence(self) -> Evidence:
        """Return the evidence of all runs. A generated run in which no fault was injected is left out."""
        spec, evidence = self.config.spec, Evidence()
        for outcome in self.sorted_outcomes():
            if outcome.verdict != "unknown":
                evidence.check("runs")
            elif outcome.trouble == NO_FAULT_INJECTED and spec.faults is None:
                evidence.leave_out("runs in which no fault was injected")
            elif not evidence.gaps:
                evidence.gap(f"seed {outcome.seed}: {outcome.trouble}")
        if self.interrupted:
            evidence.gap(f"interrupted after {len(self.outcomes)} of {self.config.seeds} runs")
        if spec.faults is None and self.outcomes and not self.config.search_only and not self.count("invalid"):
            injected = self.coverage().faults
            named = [name for name in map(str.strip, spec.draw_from.split(",")) if name in KINDS]
            missing = [name for name in named if name not in injected]
            if missing or not injected:
                evidence.gap(f"no run injected {joined(missing) if missing else 'a fault'}; try more seeds, a longer "
                             "--duration or another cluster (--verbose says why faults were skipped)")
        return evidence

    @property
    def digest(self) -> str:
        """The hash of all seeds' digests, in seed order."""
        hasher = hashlib.sha256()
        for outcome in self.sorted_outcomes():
            hasher.update(f"{outcome.seed} {outcome.digest}\n".encode())
        return hasher.hexdigest()

    @property
    def unstored(self) -> list[str]:
        """Which files could not be stored and why, one line each."""
        reasons = Counter(outcome.unstored for outcome in self.outcomes.values() if outcome.unstored is not None)
        return [*(f"{why} ({count(runs, 'run')})" for why, runs in reasons.items()), *self.unwritten]

    def coverage(self) -> Coverage:
        """Return the combined coverage of all seeds."""
        total = Coverage()
        for outcome in self.sorted_outcomes():
            total.add(outcome.coverage)
        return total

    def away(self) -> OutageStats:
        """Return the combined downtime of all seeds."""
        total = OutageStats()
        for outcome in self.sorted_outcomes():
            total.add(outcome.away)
        return total

    def failures_by_rule(self) -> dict[str, list[SeedOutcome]]:
        """Group the failing seeds by the rule that each broke first. Seeds that broke a sought rule come first."""
        groups: dict[str, list[SeedOutcome]] = {}
        outcomes = self.sorted_outcomes()
        for outcome in sorted(outcomes, key=lambda outcome: not self.sought_rules(outcome)):
            if outcome.violations:
                groups.setdefault(outcome.violations[0]["rule"], []).append(outcome)
        return groups

    def sought_rules(self, outcome: SeedOutcome) -> list[str]:
        """Return the sought rules that a seed broke."""
        broken = dict.fromkeys(violation["rule"] for violation in outcome.violations)
        return [rule for rule in broken if rule in self.config.sought]

    def found(self) -> list[SeedOutcome]:
        """Return the seeds that broke a sought rule, or all failing seeds if no rule is sought."""
        return [
            outcome for outcome in self.sorted_outcomes() if outcome.verdict == "invalid"
            and (not self.config.sought or self.sought_rules(outcome))]

    def excused_by_reason(self) -> dict[str, list[tuple[int, dict[str, Any]]]]:
        """Return the expected losses as (seed, loss), grouped by reason."""
        groups: dict[str, list[tuple[int, dict[str, Any]]]] = {}
        for outcome in self.sorted_outcomes():
            for excuse in outcome.excused:
                groups.setdefault(excuse["reason"], []).append((outcome.seed, excuse))
        return groups


Progress = Callable[[Campaign], None]


def available_cpus() -> int:
    """Return the number of CPUs that this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


def run_campaign(config: CampaignConfig, progress: Progress, deadline: float | None = None) -> Campaign:
    """Run a campaign, and call `progress` after every seed.

    The campaign ends early, with its results so far, on Ctrl-C, at the deadline (in monotonic seconds), or on an error
    after the first result.
    Raises StoreError if the store is not writable at the start, and InputError if the spec cannot be run. A later
    failure to store a file is only noted in `unstored`.
    """
    campaign = Campaign(config, started=time.monotonic())
    check_store(config.store)
    pool = Pool(min(config.jobs, config.seeds), run_seed)
    outcomes = pool.run(_items(campaign))
    try:
        for outcome in outcomes:
            if outcome.error is not None:
                raise outcome.error
            result = _seed_outcome(outcome)
            campaign.outcomes[result.seed] = result
            campaign.deaths = pool.deaths
            progress(campaign)
            if _is_over(campaign, pool):
                break
            if deadline is not None and time.monotonic() > deadline:
                campaign.stopped = "the time limit was reached"
                break
    except KeyboardInterrupt:
        campaign.interrupted = True
        campaign.stopped = "interrupted"
    except FencepostError as error:
        if not campaign.outcomes:
            raise
        campaign.interrupted = True
        campaign.stopped = str(error)
    finally:
        outcomes.close()  # type: ignore[attr-defined]
        campaign.ended = time.monotonic()
    if campaign.outcomes and not config.search_only:
        try:
            campaign.summary = store_campaign(campaign)
        except StoreError as error:
            campaign.unwritten.append(str(error))
    return campaign


def _items(campaign: Campaign) -> Iterator[Item | NotYet]:
    config = campaign.config
    plans = _planned(campaign) if config.guided else ((seed, None) for seed in _seeds(config))
    for plan in plans:
        if config.until_failure and campaign.found():
            return
        yield plan if isinstance(plan, NotYet) else (config, *plan)


def _seeds(config: CampaignConfig) -> range:
    return range(config.first, config.first + config.seeds)


def _planned(campaign: Campaign) -> Iterator[tuple[int, list[dict[str, Any]] | None] | NotYet]:
    """Yield each seed with its guided schedule, or `NotYet` while a result that the plan needs is missing."""
    from fencepost.harness.search.guide import LAG, Guide

    guide = Guide(campaign.config.spec)
    for seed in _seeds(campaign.config):
        known = seed - LAG
        if known >= campaign.config.first:
            while known not in campaign.outcomes:
                yield NotYet()
            outcome = campaign.outcomes[known]
            if outcome.faults is not None:
                guide.learn(outcome.faults, outcome.states)
                outcome.faults, outcome.states = None, ()
        yield seed, guide.plan(seed)


def _is_over(campaign: Campaign, pool: Pool) -> bool:
    """Return whether a failure was found and all lower seeds are done. If so, drop the results of higher seeds."""
    found = campaign.found() if campaign.config.until_failure else []
    if not found:
        return False
    lowest = found[0].seed
    if any(seed < lowest for _, seed, _ in pool.busy()):
        return False
    campaign.outcomes = {seed: outcome for seed, outcome in campaign.outcomes.items() if seed <= lowest}
    rules = campaign.sought_rules(found[0])
    campaign.stopped = f"seed {lowest} broke {joined(rules)}" if rules else "a failure was found"
    return True


def _seed_outcome(outcome: TaskResult) -> SeedOutcome:
    if outcome.death is None:
        assert isinstance(outcome.value, SeedOutcome)
        return outcome.value
    _, seed, _ = outcome.item
    return SeedOutcome(seed, "unknown", trouble=f"its worker process died ({outcome.death})")


def run_seed(item: Item) -> SeedOutcome:
    """Run one seed in a worker. Raises FencepostError; any other exception becomes an `unknown` result."""
    try:
        return _run_seed(*item)
    except FencepostError:
        raise
    except Exception as error:
        where = traceback.extract_tb(error.__traceback__)[-1]
        return SeedOutcome(item[1], "unknown", trouble=(
            f"fencepost crashed: {type(error).__name__}: {error} in {Path(where.filename).name} line {where.lineno}"))


def _run_seed(config: CampaignConfig, seed: int, faults: list[dict[str, Any]] | None) -> SeedOutcome:
    from fencepost.harness.analysis.states import states
    from fencepost.harness.report.writing import report_failure
    from fencepost.harness.runs.run import report, run, run_seeking, store_run

    started = time.process_time()
    spec = replace(config.spec, seed=seed, faults=config.spec.faults if faults is None else faults)
    result = run_seeking(spec, config.sought) if config.search_only else run(spec)
    learned = (result.spec.faults, states(result.events)) if config.guided else (None, ())
    if config.search_only and result.verdict == "valid":
        return SeedOutcome(
            seed, result.verdict, cpu_seconds=time.process_time() - started, faults=learned[0], states=learned[1])
    run_directory = unstored = None
    if result.verdict != "valid" or config.keep == "all":
        try:
            run_directory = str(store_run(result, config.store, config.not_modelled))
        except StoreError as error:
            unstored = str(error)
    data = report(result, config.not_modelled)
    if not config.search_only:
        unstored = unstored or report_failure(result, data)
    return SeedOutcome(
        seed, result.verdict, result.digest, data["violations"], data["excused"], result.coverage, run_directory,
        next(iter(result.evidence.reasons), None),
        time.process_time() - started, result.kernel_events, result.end_us, *learned,
        unstored, result.spec if unstored is not None and data["violations"] else None, result.away,
    )


def check_store(store: Path) -> None:
    """Raise StoreError if the store is not writable. Call it before anything is run."""
    try:
        store.mkdir(parents=True, exist_ok=True)
        probe = store / f".probe-{os.getpid()}"
        probe.write_text("", encoding="utf-8")
        probe.unlink(missing_ok=True)
    except OSError as error:
        raise StoreError(
            f"{store}: the store cannot be written: {error.strerror or error}; give another directory by --store"
        ) from None


def raise_if_nothing(campaign: Campaign) -> None:
    """Raise FencepostError if the campaign was interrupted before any seed finished."""
    if not campaign.outcomes:
        raise FencepostError("interrupted before the first seed was done")
