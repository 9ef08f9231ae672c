"""A campaign's summary, `campaign-*.json`, as the objects from which its page is made."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path, PurePath
from typing import Any, NamedTuple, Self

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.decision import verdict_of
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict
from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.report.campaign.sweep_grid import SweepGrid
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.violations.order import lowest_first
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.errors import InputError
from fencepost.histories.store import read_json
from fencepost.histories.text.plurals import count

#: The value of the summary's `format` field.
FORMAT = 1
SUMMARIES = "campaign-*.json"
#: The errors that a summary with a missing or mistyped field causes.
MALFORMED_SUMMARY = (AttributeError, LookupError, TypeError, ValueError)
#: For a summary without an overview, at most this many failing runs are read to find their rules.
_MOST_RUNS_READ = 200


class SeedResult(NamedTuple):
    """The verdict of one seed, or of a named case.

    run: the name of the run's directory in the store, or None if the run was not stored.
    is_set_aside: the run tested nothing by chance, and does not count for the campaign's verdict.
    """

    name: str
    verdict: Verdict
    run: str | None = None
    is_set_aside: bool = False

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read an entry of the summary's `seeds`."""
        name = data.get("case") or f"seed {data.get('seed', '?')}"
        return cls(name, _verdict_in(data), run_name(data.get("run_directory")), bool(data.get("set_aside")))


@dataclass(slots=True)
class FailureGroup:
    """The failing seeds that have one cause: a rule, or the known flaws of a release.

    total, seeds: the number of these seeds, and the first of them.
    violation, run, replay: the failure that is explained, the name of its stored run, and the command that repeats it.
    shrunk, faults: how far the failure was shrunk, and the faults that are left. Empty if it was not shrunk.
    """

    title: str
    total: int
    seeds: list[SeedResult]
    violation: ReportedViolation | None = None
    run: str | None = None
    replay: str | None = None
    shrunk: str = ""
    faults: Sequence[str] = ()

    def to_data(self) -> dict[str, Any]:
        """Return the group as the summary stores it."""
        stored = {name: getattr(self, name) for name in self.__slots__}
        seeds = [seed._asdict() for seed in self.seeds]
        return stored | {"seeds": seeds, "violation": self.violation and self.violation.to_data()}

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the result of `to_data`."""
        group = cls(**{name: data[name] for name in cls.__slots__ if name in data})
        group.seeds = [SeedResult(*(seed[name] for name in SeedResult._fields)) for seed in data["seeds"]]
        group.violation = data["violation"] and ReportedViolation.from_data(data["violation"])
        return group


@dataclass(slots=True)
class Overview:
    """What a campaign's page shows besides the claims and the seeds. It is the summary's field `overview`.

    headline: the sentence after the verdict.
    setup: lines that say what was tested.
    notes: lines that qualify the verdict.
    unknown: a line for each reason why runs could not be checked.
    faults: kind of fault -> role of the node that it hit -> number.
    failovers: kind of fault -> `count`, `median_us` and `worst_us` of the times without an active controller.
    times_divided_by: the factor by which the runs shortened the user's timeouts.
    untested: the names of the `faults`, `operations`, `fencing_checks` and `rules` that never came up; None if the
        campaign has no such lists.
    not_checked: what no run of an application has checked, a phrase each.
    statements: the sentence of each rule that the user wrote.
    baseline: with a plugin's change, the seeds beside their baselines.
    sweep: the cases of `campaign --sweep`.
    """

    headline: str
    setup: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    failures: list[FailureGroup] = field(default_factory=list)
    unknown: list[str] = field(default_factory=list)
    faults: dict[str, dict[str, int]] = field(default_factory=dict)
    failovers: dict[str, dict[str, int]] = field(default_factory=dict)
    times_divided_by: int = 1
    untested: dict[str, list[str]] | None = None
    not_checked: list[str] = field(default_factory=list)
    statements: dict[str, str] = field(default_factory=dict)
    sweep: SweepGrid | None = None
    baseline: BaselineComparison = field(default_factory=BaselineComparison)

    def to_data(self) -> dict[str, Any]:
        """Return the overview as the summary stores it."""
        stored = {name: getattr(self, name) for name in self.__slots__}
        stored["baseline"] = self.baseline.to_data() if self.baseline else None
        stored["sweep"] = self.sweep and self.sweep.to_data()
        return stored | {"failures": [group.to_data() for group in self.failures]}

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Self:
        """Read the result of `to_data`. Fields that a later release has added are ignored."""
        overview = cls(**{name: data[name] for name in cls.__slots__ if name in data})
        overview.failures = list(map(FailureGroup.from_data, data["failures"]))
        overview.baseline = BaselineComparison.from_data(data.get("baseline"))
        overview.sweep = SweepGrid.from_data(data["sweep"]) if data.get("sweep") else None
        return overview


class CampaignSummary(NamedTuple):
    """Everything that a campaign's page is made from.

    path: the summary's file. The campaign's runs are in the same directory.
    runs, seeds: the number of seeds, and their results in order. The results are read only once.
    """

    path: Path
    verdict: Verdict
    claims: Sequence[Claim]
    runs: int
    seeds: Iterable[SeedResult]
    overview: Overview


def run_name(run_directory: str | Path | None) -> str | None:
    """Return the name of a run in its store. Unlike the path, it stays right when the store is moved."""
    return None if run_directory is None else PurePath(run_directory).name


def read_summary(path: Path, runs: Mapping[str, Path]) -> CampaignSummary:
    """Read a summary of any release. Raises InputError, or one of `MALFORMED_SUMMARY`.

    runs: the directories of the store's runs, by name.
    """
    data = read_json(path)
    if data.get("format", FORMAT) > FORMAT:
        raise InputError(f"{path}: this summary has the format {data['format']}; upgrade Fencepost to read it")
    seeds = list(map(SeedResult.from_data, data["seeds"]))
    overview = Overview.from_data(data["overview"]) if "overview" in data else _overview_from_seeds(data, seeds, runs)
    claims = [Claim.from_json(claim) for claim in data.get("claims", ())]  # an earlier release stored none
    stated = _verdict_in(data)
    verdict = verdict_of(claims) if stated == VALID and claims else stated  # the word alone is not trusted
    return CampaignSummary(path, verdict, claims, len(seeds), seeds, overview)


def _verdict_in(data: Mapping[str, Any]) -> Verdict:
    verdict: Verdict = data["verdict"]
    if verdict not in (VALID, INVALID, UNKNOWN):
        raise ValueError(verdict)
    return verdict


def _overview_from_seeds(data: Mapping[str, Any], seeds: Sequence[SeedResult], runs: Mapping[str, Path]) -> Overview:
    """Return as much of an overview as the seeds and their stored runs show. Earlier releases stored none."""
    failed = [seed for seed in seeds if seed.verdict == INVALID]
    groups: dict[str, FailureGroup] = {}
    for position, seed in enumerate(failed):
        violation = _first_violation(runs.get(seed.run or "")) if position < _MOST_RUNS_READ else None
        title = "Failures whose runs were not read" if violation is None else violation.rule
        group = groups.setdefault(title, FailureGroup(title, 0, [], violation, seed.run))
        group.total += 1
        group.seeds.append(seed)
    faults = Counter[str]()
    for stored in data["seeds"]:
        faults.update(stored.get("coverage", {}).get("faults", {}))
    notes = [f"ended early: {data['stopped']}"] if data.get("stopped") else []
    return Overview(
        headline=f"{len(failed):,} of {count(len(seeds), 'run')} broke a rule",
        notes=[
            *notes,
            "this summary lacks the shrunk faults, the roles and the failover times; run the campaign again",
        ],
        failures=list(groups.values()),
        faults={kind: {"any node": number} for kind, number in faults.items()},
    )


def _first_violation(run_directory: Path | None) -> ReportedViolation | None:
    with suppress(InputError):
        if run_directory is not None:
            return next(iter(lowest_first(stored_report(run_directory).violations)), None)
    return None
