"""A campaign's result for programs: the output of `--json`, and the cases of `--junit`."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any

from fencepost.harness.cli.commands.campaign.broken_rules import broken_data
from fencepost.harness.cli.commands.campaign.output import _MOST_VALID_CASES, coverable, replay_of
from fencepost.harness.cli.commands.common.flaw_output import flaw_rows
from fencepost.harness.cli.options import (
    typed_command,
)
from fencepost.harness.judging.shrinking.shrinker import Shrunk
from fencepost.harness.results.analysis.baseline.words import worse_by_rule
from fencepost.harness.results.analysis.coverage import never_reached
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.terminal import junit, output
from fencepost.harness.results.violations.order import rules
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import TIME_IS_UP, Campaign
from fencepost.harness.search.sweep.subject import grid_of
from fencepost.harness.search.untested import untested
from fencepost.harness.spec.plugins.plugin import changed_words
from fencepost.histories.streamed_json import StreamedArray, StreamedObject
from fencepost.histories.text.plurals import count


def print_json(campaign: Campaign, shrunk: Mapping[str, Shrunk]) -> None:
    """Print the campaign as one JSON object.

    shrunk: the shrunk failure of each rule.
    """
    config = campaign.config
    of_model = {
        "shrunk": {rule: minimal.to_data() for rule, minimal in shrunk.items()},
        "flaws": flaw_rows(campaign, partial(replay_of, campaign)),
        "broken": broken_data(campaign, partial(replay_of, campaign)),
        "away": campaign.downtime.to_data(),
        "never": never_reached(campaign.coverage.to_data(), *coverable(campaign)) | untested(campaign)._asdict(),
        "judged": campaign.cluster.to_data(),
        "not_modelled": list(config.not_modelled),
        "may_decide": config.may_decide,
        "branches": campaign.branches.to_data(),
        "refusals": dict(sorted(campaign.refusals.items())),
        **({"plugins": [plugin.to_data() for plugin in config.plugins]} if config.plugins else {}),
        **({} if (sweep := grid_of(campaign)) is None else {"sweep": sweep.to_data()}),
        **({"baseline": campaign.comparison.to_data()} if campaign.comparison else {}),
        "sought": list(config.sought),
        "kernel_events": campaign.kernel_events,
    }
    if config.kafka_code is not None:
        of_model |= {"kafka_code": config.kafka_code.to_data(), "kafka_findings": campaign.patch.to_data()}
    output.print_json(runs_data(campaign) | of_model)


def campaign_data(campaign: Campaign) -> dict[str, Any]:
    """Return the JSON fields that every campaign has."""
    outcomes = campaign.all_outcomes
    # Both are functions. The outcomes are read from a file, which is not worth searching if no seed has failed.
    failures = outcomes if campaign.count("invalid") or campaign.series.accepted_flaws else tuple[SeedOutcome, ...]

    def violations(outcome: SeedOutcome) -> Iterator[dict[str, Any]]:
        where = {"seed": outcome.seed, "run_directory": outcome.run_directory, "replay": replay_of(campaign, outcome)}
        return (where | violation.to_data() for violation in outcome.violations)

    return {
        "verdict": campaign.verdict,
        "digest": campaign.digest,
        "mode": campaign.config.subject.about.mode,
        "first": campaign.config.first,
        "seeds": campaign.seeds,
        "done": campaign.done,
        "counts": {verdict: campaign.count(verdict) for verdict in ("valid", "invalid", "unknown")},
        "violations": StreamedArray(lambda: (violation for outcome in failures() for violation in violations(outcome))),
        "excused": StreamedArray(
            lambda: ({"seed": outcome.seed, **loss.to_data()} for outcome in outcomes() for loss in outcome.excused)
        ),
        "unchecked": campaign.unchecked,
        "failures": [
            {"rule": rule, "seeds": _failing_seeds(campaign, rule, kept), "replay": replay_of(campaign, kept[0])}
            for rule, kept in campaign.failures_by_rule().items()
        ],
        "unknown": StreamedArray(
            lambda: ({"seed": outcome.seed, "why": outcome.reason} for outcome in outcomes() if outcome.reason)
        ),
        **campaign.conclusion().to_json(),
        "digests": StreamedObject(lambda: ((str(outcome.seed), outcome.digest) for outcome in outcomes())),
        "coverage": campaign.coverage.to_data(),
        "found": StreamedArray(lambda: (outcome.seed for outcome in failures() if campaign.is_found(outcome))),
        "stopped": campaign.stopped,
        "interrupted": campaign.interrupted,
        "workers_died": campaign.deaths,
        "retried": campaign.retried,
        "summary": None if campaign.summary is None else str(campaign.summary),
        "page": None if campaign.page is None else str(campaign.page),
        "unstored": campaign.unstored,
        "wall_seconds": round(campaign.ended - campaign.started, 3),
        "cpu_seconds": round(campaign.cpu_seconds, 3),
        "virtual_us": campaign.virtual_us,
        "resumed": campaign.resumed,
        "workers": campaign.workers,
    }


def runs_data(campaign: Campaign) -> dict[str, Any]:
    """Return a campaign's JSON with the field `runs`: each run's seed, verdict, directory and own figures."""

    def runs() -> Iterator[dict[str, Any]]:
        for outcome in campaign.all_outcomes():
            yield {
                "seed": outcome.seed,
                "verdict": outcome.verdict,
                "run_directory": outcome.run_directory,
                **outcome.extra,
            }

    return campaign_data(campaign) | {"runs": StreamedArray(runs)}


def _failing_seeds(campaign: Campaign, rule: str, kept: list[SeedOutcome]) -> list[int]:
    if len(kept) == campaign.failing[rule]:
        return [outcome.seed for outcome in kept]
    return StreamedArray(lambda: (outcome.seed for outcome in campaign.all_outcomes() if outcome.first_rule == rule))


def junit_cases(
    campaign: Campaign, shrunk: Mapping[str, Path | str | None], notes: Sequence[str] = ()
) -> Iterator[junit.JunitCase]:
    """Yield a case for each seed, and one for the whole campaign if no seed explains why it is not valid.

    The seeds that were asked for, but that the time limit left out, are one skipped case.
    shrunk: the directory of each rule's minimal failure.
    notes: those of every seed.
    """
    valid, noun = 0, "seed" if campaign.config.seeds else "case"
    for outcome in campaign.all_outcomes():
        if outcome.verdict == "valid":
            valid += 1
        if outcome.verdict == "valid" and valid > _MOST_VALID_CASES:
            continue
        report = RunReport(
            outcome.verdict,
            violations=outcome.violations,
            losses_by_design=outcome.excused,
            claims=outcome.claims,
            reasons=[outcome.reason or ""],
        )
        name = (
            f"{campaign.config.name} {outcome.name}{changed_words(campaign.config.plugins, campaign.config.kafka_code)}"
        )
        seconds = outcome.wall_seconds or outcome.cpu_seconds
        case = junit.case_of(name, report, replay_of(campaign, outcome), seconds, [*notes, *outcome.notes])
        case = case._replace(verdict=junit.SKIPPED) if campaign.config.sets_aside(outcome) else case
        minimal = [
            f"minimal failure of {rule}: "
            + output.replay_line(str(directory), plugins=campaign.config.plugins, code=campaign.config.kafka_code)
            for rule, directory in shrunk.items()
            if directory is not None and rule in rules(outcome.violations)
        ]
        yield case._replace(details=(*case.details, *map(str, outcome.details), *minimal))
    if valid > _MOST_VALID_CASES:
        yield junit.JunitCase(count(valid - _MOST_VALID_CASES, f"more valid {noun}"), "valid")
    if worse := [worse_by_rule(campaign.comparison)[name] for name in campaign.broken_comparisons()]:
        details = (*worse, f"replay: {typed_command()}")
        yield junit.JunitCase("the comparison with the baseline", "invalid", worse[0], details)
    if campaign.verdict == "unknown" or campaign.interrupted:
        reasons = (*campaign.conclusion().evidence.reasons, *([campaign.stopped] if campaign.stopped else []))
        yield junit.JunitCase("the whole campaign", "unknown", reasons[0], (*reasons, f"replay: {typed_command()}"))
    elif campaign.stopped == TIME_IS_UP and campaign.done < campaign.seeds:
        why = f"{TIME_IS_UP} after {campaign.runs_words(noun)}"
        yield junit.JunitCase(
            f"{count(campaign.seeds - campaign.done, noun)} not run", junit.SKIPPED, why, (why,), notes=(why,)
        )
