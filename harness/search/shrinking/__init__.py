"""Shrinking: reduce a failing run to the smallest run that still breaks the same rule.

A run is determined by its spec: the seed, the cluster, the faults and the clients' operations. The `Shrinker`
tries smaller specs, and keeps each that still fails. This module has the entry points: for a stored run, for a spec,
and for all failures of a campaign. They run the smallest spec once more in full, and store it with its report.
"""

import contextlib
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.judging.explanation import explain
from fencepost.harness.judging.run import Triage, run_with_triage
from fencepost.harness.judging.shrinking.passes import shrink
from fencepost.harness.judging.shrinking.shrinker import CandidateRunner, Shrinker, Shrunk, begin
from fencepost.harness.results.report.writing import SHRUNK, report_failure, stored_run, write_report
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import SAME, SINCE, is_of_whole_kafka, model_of, stored_spec
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of, store_run
from fencepost.harness.results.violations.order import lowest_first, rules
from fencepost.harness.search.results import Campaign
from fencepost.harness.simulation.plugin_use import check_plugins
from fencepost.harness.spec.kafka_code_checks import with_usable_parts
from fencepost.harness.spec.plugins.plugin import Plugin, changes_in
from fencepost.harness.spec.run_spec import RunSpec, kafka_home_of
from fencepost.histories.errors import FencepostError, InputError, StoreError
from fencepost.histories.store import add_to_results
from fencepost.histories.user_rule import require_code
from fencepost.nemesis.generators.selection import selected_kinds


def shrink_run(
    run_directory: Path,
    store: Path,
    rule: str | None,
    budget_seconds: float,
    progress: Callable[[Shrinker], None],
    jobs: int = 1,
    plugins: Sequence[Plugin] = (),
    kafka_code: KafkaCode | None = None,
    selected: Collection[str] = (),
    kafka_home: Path | None = None,
) -> Shrunk:
    """Shrink a stored failing run and store the result. On Ctrl-C the result is the smallest run so far.

    rule: the rule that must stay broken; None means the first of the lowest layer.
    jobs: the number of processes.
    plugins, kafka_code, kafka_home: those that the run names, with their code.
    selected: the kinds of fault that the result may have, beside those of the run.
    Raises InputError if the directory has no failing run, or if the run did not break `rule`.
    """
    report = stored_report(run_directory)
    if report.application is not None:
        raise InputError(
            f"{run_directory}: the run of a real application cannot be shrunk, because its requests would "
            "change; try it with fewer faults, or with --virtual-time"
        )
    rule, name = _rule(run_directory, report, rule), run_directory.resolve().name.removesuffix(SHRUNK)
    try:
        spec = stored_spec(run_directory).with_kafka_home(kafka_home).with_plugins(plugins).with_kafka_code(kafka_code)
        spec = with_usable_parts(spec)
        changes_in(spec.plugins)  # only to raise InputError for missing code
        check_plugins(spec.plugins, spec.schedule)
        require_code(spec.user_rules, str(run_directory))
        shrunk = shrink_spec(
            spec=spec,
            rule=rule,
            name=name,
            store=store,
            budget_seconds=budget_seconds,
            progress=progress,
            jobs=jobs,
            digest=report.digest,
            selected=selected,
        )
    except FencepostError as error:
        # If the simulator's code has changed since the run was stored, name that as the likely cause.
        model = model_of(report)
        if model == SAME or is_of_whole_kafka(run_directory):
            raise
        raise InputError(f"{run_directory}: {SINCE[model]}: {error}") from None
    if shrunk.result.run_directory is not None:
        with contextlib.suppress(FencepostError):  # add the shrunk run to the original's report, if possible
            write_report(stored_run(run_directory))
    return shrunk


def shrink_spec(
    spec: RunSpec,
    rule: str,
    name: str,
    store: Path,
    budget_seconds: float,
    progress: Callable[[Shrinker], None],
    jobs: int = 1,
    digest: str | None = None,
    selected: Collection[str] = (),
) -> Shrunk:
    """Shrink the complete spec of a failing run, as `shrink_run` does.

    name: the run's name in the store.
    digest: the digest of its history, if it is stored.
    """
    interrupted, unstored = False, None
    with CandidateRunner(jobs) as runner:
        shrinker = begin(spec, rule, budget_seconds, progress, runner, selected)
        try:
            shrink(shrinker)
        except KeyboardInterrupt:
            interrupted = True
    finished = not interrupted and shrinker.seconds_left > 0
    triage = None if interrupted else Triage(first_rule=shrinker.rule)
    if triage is not None and shrinker.spec.flaws is not None:
        # To trace a flaw can take longer than the budget. Whatever ends the command then, the run is stored.
        with contextlib.suppress(StoreError):
            store_run(_smallest_run(shrinker, None), store, name=name + SHRUNK, shrunk_from=digest)
    whole = _smallest_run(shrinker, triage)
    if not interrupted:
        explain(whole, shrinker.rule)
    try:
        directory = store_run(whole, store, name=name + SHRUNK, shrunk_from=digest)
        if not finished:
            add_to_results(directory, {"partly_shrunk": True})
        unstored = report_failure(whole, replace(report_of(whole), shrunk_from=digest, is_partly_shrunk=not finished))
    except StoreError as error:
        unstored = str(error)
    return Shrunk(
        rule=shrinker.rule,
        result=whole,
        before=shrinker.before,
        after=shrinker.size,
        runs=shrinker.runs,
        elapsed_s=time.monotonic() - shrinker.began,
        finished=finished,
        interrupted=interrupted,
        unstored=unstored,
    )


def _smallest_run(shrinker: Shrinker, triage: Triage | None) -> RunResult:
    whole = run_with_triage(shrinker.spec, triage)
    if any(violation.rule == shrinker.rule for result in whole.results for violation in result.violations):
        return whole
    # Later events cancelled the violation, so stop the run at the violation.
    return run_with_triage(shrinker.spec, triage, stops_at=(shrinker.rule,))


def shrink_failures(
    campaign: Campaign, budget_seconds: float, progress: Callable[[Shrinker], None], jobs: int = 1
) -> dict[str, Shrunk]:
    """Shrink a campaign's first failure of each rule, and return the results by rule.

    If the campaign broke a rule that must catch an enabled bug (a sought rule), only that failure is shrunk.
    With `--as-released`, only the failures that no known flaw explains are shrunk; if flaws explain all, only the worst
    failure is.
    budget_seconds: the wall-clock limit for each. Ctrl-C moves on to the next failure, and omits the current one if its
        shrinking has not started. A failure that cannot be shrunk is omitted and noted in the campaign's `unstored`.
    """
    firsts = {rule: outcomes[0] for rule, outcomes in campaign.failures_by_rule().items()}
    if campaign.config.is_as_released:
        firsts = campaign.failures_to_tell()
    hunted = campaign.found() if campaign.config.sought else []
    if hunted:
        firsts = {campaign.sought_rules(hunted[0])[0]: hunted[0]}
    draw_from, shrunk = campaign.config.subject.about.draw_from, {}
    selected = () if draw_from is None else selected_kinds(draw_from, campaign.config.spec.mode)
    for rule, outcome in firsts.items():
        store = campaign.config.store
        if unrepeatable := [gap.message for gap in outcome.gaps if gap.kind == GapKind.NOT_DETERMINISTIC]:
            campaign.unwritten.append(f"{rule} at {outcome.name} was not shrunk: {unrepeatable[0]}")
            continue
        try:
            if outcome.run_directory is not None:
                shrunk[rule] = shrink_run(
                    Path(outcome.run_directory),
                    store,
                    rule,
                    budget_seconds,
                    progress,
                    jobs,
                    campaign.config.spec.plugins,
                    kafka_code=campaign.config.kafka_code,
                    selected=selected,
                    kafka_home=kafka_home_of(campaign.config.spec),
                )
            elif outcome.spec is not None:
                shrunk[rule] = shrink_spec(
                    outcome.spec, rule, outcome.spec.name, store, budget_seconds, progress, jobs, selected=selected
                )
        except KeyboardInterrupt:
            continue
        except FencepostError as error:
            campaign.unwritten.append(f"{rule} at {outcome.name} was not shrunk: {error}")
    return shrunk


def _rule(run_directory: Path, report: RunReport, rule: str | None) -> str:
    """Return the rule to keep broken. Raises InputError if the run did not break it."""
    broken = rules(lowest_first(report.violations))
    if not broken:
        raise InputError(f"{run_directory}: the run broke no rule; there is nothing to shrink")
    if rule is not None and rule not in broken:
        raise InputError(f"--rule {rule}: the run in {run_directory} broke {', '.join(broken)}")
    return rule or broken[0]
