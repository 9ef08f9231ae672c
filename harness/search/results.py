"""The parameters and the results of a campaign. Their size does not grow with the number of seeds."""

import hashlib
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol

from fencepost.checkers.core.decision import Evidence, decide
from fencepost.checkers.suite.conclusion import NO_FAULT_INJECTED
from fencepost.harness.analysis.coverage import Coverage
from fencepost.harness.analysis.outages.totals import OutageStats
from fencepost.harness.search.journal import Journal
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.simulation.spec import RunSpec
from fencepost.harness.terminal.notes import shared_notes
from fencepost.harness.text.words import joined
from fencepost.histories.plurals import count
from fencepost.nemesis.kinds import KINDS

#: A campaign keeps this many outcomes of each kind in memory.
KEPT = 100
#: As a number of seeds: as many as the time limit allows.
UNLIMITED = 10**12
#: The trouble of a run whose scenario is one of many, and could not happen.
DID_NOT_APPLY = "the scenario did not apply"
TIME_IS_UP = "the time limit was reached"
_MORE_SEEDS = "try more seeds, a longer --duration or another cluster (--verbose says why faults were skipped)"


class Subject(Protocol):
    """What a campaign tests in place of the model with its own clients, such as an application. It must pickle."""

    @property
    def name(self) -> str:
        """The name of the campaign's files, and of its JUnit cases."""

    @property
    def longest_s(self) -> float:
        """The longest time that one run can take."""

    def identity(self) -> str:
        """Return a text that differs if the results may differ. It is stored."""

    def untested(self, runs: int) -> str | None:
        """Return why this number of runs cannot test what was asked for, or None."""

    def advice(self, kinds: Sequence[str]) -> str:
        """Return what to do because no run has injected these named kinds of fault, or any fault."""

    def run_seed(self, config: "CampaignConfig", seed: int) -> SeedOutcome:
        """Perform and check one run in a worker, and store it if `config.stores` says so."""


@dataclass(frozen=True, slots=True)
class CampaignConfig:
    """The parameters of a campaign.

    spec: what every seed runs; its own seed is ignored. keep: which runs are stored, "failures" or "all".
    sought: `until_failure` waits for a violation of one of these rules; empty means any rule.
    guided: use coverage-guided search (see `guide`).
    not_modelled, may_decide: the user's properties that have no effect, as in `RunOptions`.
    search_only: only find a seed that breaks a sought rule, and stop that run at the violation. Valid runs get no
    digest, failures no HTML report, and the campaign no summary and no journal.
    time_limit_s: no seed starts after this much wall-clock time.
    is_remote: the workers cannot reach the store. `run_campaign` sets it.
    subject: performs the runs. `spec` then only describes the cluster, and has no faults if they are generated.
    most_failures: the campaign ends at so many failing seeds; None for no limit.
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
    time_limit_s: float | None = None
    is_remote: bool = False
    subject: Subject | None = None
    most_failures: int | None = None

    @property
    def name(self) -> str:
        """The subject's name, or else the mode."""
        return self.spec.mode if self.subject is None else self.subject.name

    def stores(self, outcome: SeedOutcome) -> bool:
        """Whether the run with this outcome is stored."""
        is_left_out = outcome.verdict == "unknown" and self.is_left_out(outcome.trouble)
        return self.keep == "all" or (outcome.verdict != "valid" and not is_left_out)

    def is_left_out(self, trouble: str | None) -> bool:
        """Whether a run with this trouble does not count: it is a generated one in which no fault was injected."""
        return trouble == DID_NOT_APPLY or (trouble == NO_FAULT_INJECTED and self.spec.faults is None)


class Campaign:
    """A running or finished campaign. Give it the outcomes in the order of their seeds.

    outcomes: by seed, the first `KEPT` of each verdict, first rule and reason. `all_outcomes` has the others too.
    done: the number of seeds. resumed: how many of them an earlier command ran.
    workers: their number on a Dask cluster, else None. deaths: how many workers died.
    failing: rule -> the number of seeds that broke it first. troubles: the same for `trouble_class`.
    expected_losses: reason -> their number. coverage, away: the sums over all seeds.
    common_notes: the notes that every seed has, but for their numbers.
    started, ended: monotonic wall-clock seconds. stopped: why it ended early, or None.
    summary: the path of the summary file, or None if it could not be stored.
    unwritten: which files could not be stored and why. The outcomes have the same for the runs' own files.
    """

    def __init__(self, config: CampaignConfig, outcomes: Iterable[SeedOutcome] = ()) -> None:
        self.config = config
        self.journal: Journal | None = None
        self.outcomes: dict[int, SeedOutcome] = {}
        self.done = self.resumed = self.deaths = self.kernel_events = self.virtual_us = 0
        self.workers: int | None = None
        self.started = self.ended = self.cpu_seconds = 0.0
        self.stopped: str | None = None
        self.interrupted = self.can_resume = False
        self.summary: Path | None = None
        self.unwritten: list[str] = []
        self.common_notes: list[str] = []
        self.coverage, self.away = Coverage(), OutageStats()
        self.failing, self.troubles, self.expected_losses = Counter[str](), Counter[str](), Counter[str]()
        self._unchecked = Counter[tuple[str, str]]()
        self._verdicts, self._unstored, self._kinds = Counter[str](), Counter[str](), Counter[object]()
        self._left_out = 0
        self._hasher = hashlib.sha256()
        for outcome in outcomes:
            self.add(outcome)

    def add(self, outcome: SeedOutcome) -> None:
        """Count the outcome of the next seed."""
        if self.journal is not None:
            self.journal.append(outcome)
        self.common_notes = shared_notes(self.common_notes, outcome.notes) if self.done else outcome.notes
        self.done += 1
        self._verdicts[outcome.verdict] += 1
        self._hasher.update(f"{outcome.seed} {outcome.digest}\n".encode())
        self.coverage.add(outcome.coverage)
        self.away.add(outcome.away)
        self.cpu_seconds += outcome.cpu_seconds
        self.kernel_events += outcome.kernel_events
        self.virtual_us += outcome.virtual_us
        self._left_out += outcome.verdict == "unknown" and self.config.is_left_out(outcome.trouble)
        rule, trouble = outcome.first_rule, trouble_class(outcome)
        self.expected_losses.update(excuse["reason"] for excuse in outcome.excused)
        for one in outcome.unchecked:
            self._unchecked[one["rule"], one["reason"]] += one["count"]
        for counts, name in ((self.failing, rule), (self.troubles, trouble), (self._unstored, outcome.unstored)):
            if name is not None:
                counts[name] += 1
        kind = outcome.verdict, rule, trouble, self.is_found(outcome)
        self._kinds[kind] += 1
        if self._kinds[kind] <= KEPT:
            self.outcomes[outcome.seed] = outcome

    def all_outcomes(self) -> Iterator[SeedOutcome]:
        """Yield the outcome of every seed, in order. Without a journal, yield those that are kept."""
        is_kept = self.journal is None or len(self.outcomes) == self.done
        yield from self.outcomes.values() if is_kept else self.journal or ()

    @property
    def unchecked(self) -> list[dict[str, Any]]:
        """The checks that all seeds left out, by rule and reason, as in `results.json`."""
        return [
            {"rule": rule, "reason": why, "count": number} for (rule, why), number in sorted(self._unchecked.items())
        ]

    def count(self, verdict: str) -> int:
        """Return the number of seeds with that verdict."""
        return self._verdicts[verdict]

    @property
    def verdict(self) -> str:
        """`invalid` if any run is invalid; otherwise `valid` only if the evidence supports it."""
        return decide(self.count("invalid") > 0, self.evidence())

    def evidence(self) -> Evidence:
        """Return the evidence of all runs. A generated run in which no fault was injected is left out."""
        config, evidence = self.config, Evidence()
        evidence.check("runs", self.done - self.count("unknown"))
        evidence.leave_out("runs in which no fault was injected", self._left_out)
        for outcome in self.outcomes.values():
            if outcome.verdict == "unknown" and not config.is_left_out(outcome.trouble) and not evidence.gaps:
                evidence.gap(f"seed {outcome.seed}: {outcome.trouble}")
        if self.interrupted:
            evidence.gap(f"interrupted after {self.runs_words()}")
        if config.subject is not None and (untested := config.subject.untested(self.done)):
            evidence.gap(untested)
        if config.spec.faults is None and self.done and not config.search_only and not self.count("invalid"):
            injected = self.coverage.faults
            named = [name for name in map(str.strip, config.spec.draw_from.split(",")) if name in KINDS]
            missing = [name for name in named if name not in injected]
            if missing or not injected:
                advice = _MORE_SEEDS if config.subject is None else config.subject.advice(missing)
                evidence.gap(f"no run injected {joined(missing) if missing else 'a fault'}; {advice}")
        return evidence

    def runs_words(self, noun: str = "run") -> str:
        """Return "12 of 60 runs", or "12 runs" if only time limits the campaign."""
        is_open = self.config.seeds == UNLIMITED
        return count(self.done, noun) if is_open else f"{self.done} of {count(self.config.seeds, noun)}"

    @property
    def seeds(self) -> int:
        """The number of seeds that were requested; if only time limits the campaign, those that it ran."""
        return self.done if self.config.seeds == UNLIMITED else self.config.seeds

    @property
    def digest(self) -> str:
        """The hash of all seeds' digests, in seed order."""
        return self._hasher.hexdigest()

    @property
    def unstored(self) -> list[str]:
        """Which files could not be stored and why, one line each."""
        return [*(f"{why} ({count(runs, 'run')})" for why, runs in self._unstored.items()), *self.unwritten]

    def failures_by_rule(self) -> dict[str, list[SeedOutcome]]:
        """Group the kept failures by the rule that each broke first. Seeds that broke a sought rule come first."""
        groups: dict[str, list[SeedOutcome]] = {}
        for outcome in sorted(self.outcomes.values(), key=lambda outcome: not self.sought_rules(outcome)):
            if (rule := outcome.first_rule) is not None:
                groups.setdefault(rule, []).append(outcome)
        return groups

    def sought_rules(self, outcome: SeedOutcome) -> list[str]:
        """Return the sought rules that a seed broke."""
        broken = dict.fromkeys(violation["rule"] for violation in outcome.violations)
        return [rule for rule in broken if rule in self.config.sought]

    def is_found(self, outcome: SeedOutcome) -> bool:
        """Whether the seed broke a sought rule, or any rule if none is sought."""
        return outcome.verdict == "invalid" and (not self.config.sought or bool(self.sought_rules(outcome)))

    def found(self) -> list[SeedOutcome]:
        """Return the kept outcomes that `is_found` accepts."""
        return list(filter(self.is_found, self.outcomes.values()))


def trouble_class(outcome: SeedOutcome) -> str | None:
    """Return the outcome's trouble without its numbers, so that similar ones are equal."""
    return None if outcome.trouble is None else re.sub(r"\d+", "#", outcome.trouble)
