"""Either engine as the subject of a campaign. Each case runs the same spec with another seed.

A seed may try *branches*: cases of the sweep in its own run.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.harness.judging.attribution import Attribution
from fencepost.harness.runtime.pool import NotYet, set_deadline
from fencepost.harness.search.cases import Case, Round, StorePolicy, SystemInfo
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig, SystemUnderTest
from fencepost.harness.spec.run_spec import RunSpec

#: A seed gets this long, and so many times the simulated duration of its run and its branches.
_SEED_S, _SLOWDOWN = 600, 10
#: After the time limit, a running seed gets this long for each branch.
_OVERTIME_PER_BRANCH_S = 10
#: As released, a seed that fails gets this much more time, to name its flaws.
_ATTRIBUTION_S = 3600
#: A seed of whole Kafka may need a fresh JVM, and several runs of a baseline.
_WHOLE_KAFKA_S = 1800


@dataclass(frozen=True)
class SimulatedSeeds(SystemUnderTest):
    """The system under test of `fencepost campaign`: the model or whole Kafka, with Fencepost's clients.

    spec: what every seed runs. Its own seed is ignored.
    branches: how many cases of the sweep each seed's run gets.
    """

    spec: RunSpec
    branches: int = 0

    @property
    def about(self) -> SystemInfo:
        spec = self.spec
        draw_from = spec.draw_from if spec.faults is None else None
        overtime_s = _OVERTIME_PER_BRANCH_S * self.branches + (0 if spec.flaws is None else _ATTRIBUTION_S)
        name, overtime_s = ("real-kafka", _WHOLE_KAFKA_S) if spec.abilities.is_costly else (spec.mode, overtime_s)
        return SystemInfo(name, spec.mode, spec.bugs, draw_from, is_exact=True, overtime_s=overtime_s, spec=spec)

    def identity(self) -> object:
        from fencepost.harness.engines.choice import engine_of

        workload = {"workload_kind": self.spec.workload_kind} if self.spec.workload_kind else {}
        code = {"code": engine_of(self.spec).fingerprint(self.spec)} if self.spec.abilities.has_real_servers else {}
        return {name: value for name, value in self.spec.to_data().items() if name != "seed"} | workload | code

    def options(self) -> dict[str, Any]:
        return {"guided": bool(self.branches), **({"branches": self.branches} if self.branches else {})}

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        config = campaign.config

        def cases() -> Iterator[Case | NotYet]:
            for seed in range(config.first, config.first + config.seeds):
                while not campaign.knows_earlier_flaws(seed):
                    yield NotYet()
                run = SeedRun(
                    config, seed, self.branches, campaign.earlier_flaws(seed), campaign.broken.unexplained_rules
                )
                yield Case(None, run)

        yield Round(None, cases(), config.seeds)

    def store_for_worker(self, config: CampaignConfig, case: Case, outcome: SeedOutcome) -> None:
        if outcome.has_runs:  # a remote worker has sent the whole run
            from fencepost.harness.search.seed import store_runs

            store_runs(config, outcome)


@dataclass(frozen=True, slots=True)
class SeedRun:
    """Simulates one seed when a worker calls it."""

    config: CampaignConfig
    seed: int
    branches: int
    earlier_flaws: Sequence[Attribution] | None = None
    confirmed_rules: frozenset[str] = frozenset()

    def __call__(self, _: StorePolicy) -> SeedOutcome:
        # Imported here, so that the parent process can start its workers sooner.
        from fencepost.harness.search.seed import simulate_seed

        set_deadline(deadline_s(self.config, 1 + self.branches))
        outcome = simulate_seed(self.config, self.seed, self.branches, self.earlier_flaws, self.confirmed_rules)
        return for_parent(self.config, outcome)


def deadline_s(config: CampaignConfig, runs: int = 1) -> float:
    """Return the wall-clock time after which a case with so many runs counts as hanging."""
    return _SEED_S + _SLOWDOWN * runs * config.spec.duration_us / 1_000_000 + config.subject.about.overtime_s


def for_parent(config: CampaignConfig, outcome: SeedOutcome) -> SeedOutcome:
    """Prepare an outcome for the parent process. A remote worker encodes its line of the journal in advance."""
    if config.is_remote and not config.search_only and not outcome.has_runs:
        outcome.text = outcome.to_json()
    return outcome
