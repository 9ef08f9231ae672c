"""Performs one run and gives its verdict: spec -> cluster -> history -> checkers -> verdict.

The spec describes the cluster, its faults and its workload, and names its engine. The result is a pure function of the
spec. Single runs, campaigns and tests all use `judge`, so they cannot disagree. `run` is its public wrapper.

The checkers see only one history, but some *questions* need further runs. Example: a run with a patch loses a record.
`judge` repeats the run to check that it is deterministic, and runs it without the patch to see whether the patch is to
blame. Each question has a module in `questions`.
"""

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING, NamedTuple

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.engine import EngineRun
from fencepost.harness.judging.acceptance import acceptance_of
from fencepost.harness.judging.attribution import Attribution, name_flaws
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.explanation import explain_by_messages
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.questions.baseline import add_baseline, ask_for_baseline
from fencepost.harness.judging.questions.damage import ask_about_damage
from fencepost.harness.judging.questions.determinism import ask_about_determinism, check_shared_state
from fencepost.harness.judging.questions.kafka_code import ask_about_kafka_code
from fencepost.harness.judging.questions.known_flaws import ask_about_doubted_flaws, ask_about_late_end
from fencepost.harness.judging.questions.much_worse import ask_whether_much_worse
from fencepost.harness.judging.questions.repairs import ask_about_repairs
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.crash import drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.plugins.interrupts import ignoring_breakpoints

if TYPE_CHECKING:
    from collections.abc import Container

    from fencepost.harness.spec.run_spec import RunSpec

#: The interval, in virtual time, at which `injects_no_fault` inspects the history.
_STEP_US = 500_000


class Triage(NamedTuple):
    """Asks `judge` to name the known flaws behind a failure. In the model, that can take many extra runs.

    accepted: the flaws that `--accept` stands for.
    first_rule: the broken rule to examine first.
    earlier: the flaws that broke each rule in a campaign's earlier runs, which saves extra runs. Such reuse is only a
        likely answer, so this is None if the verdict depends on the flaws' names.
    """

    accepted: Collection[str] = ()
    first_rule: str | None = None
    earlier: Sequence[Attribution] | None = None


def run(
    spec: RunSpec,
    *,
    until_failure: bool = False,
    until_rules: Collection[str] = (),
    watch: ProgressListener = NO_PROGRESS,
    is_one_of_many: bool = False,
) -> RunResult:
    """Run a spec and check its history.

    until_failure: stop at the first violation that a checker detects during the run.
    until_rules: stop only at a violation of one of these rules.
    watch: receives progress reports.
    is_one_of_many: the run need not inject each kind of fault that `draw_from` names, because other runs may.
    Raises InputError if the spec cannot be run, and FencepostError if whole Kafka does not start.
    An exception in the model is returned in `crash`, not raised.
    """
    stops_at = until_rules if until_failure or until_rules else None
    return run_with_triage(spec, None, stops_at, watch, is_one_of_many)


def run_with_triage(
    spec: RunSpec,
    triage: Triage | None,
    stops_at: Collection[str] | None = None,
    watch: ProgressListener = NO_PROGRESS,
    is_one_of_many: bool = False,
    is_in_series: bool = False,
) -> RunResult:
    """Like `run`, for the commands and fixtures, which name known flaws. stops_at: rules; empty stands for any."""
    with infrequent_gc():
        performed = engine_of(spec).begin(spec, stops_at, is_one_of_many=is_one_of_many, watch=watch)
        return judge(performed, watch=watch, triage=triage, is_in_series=is_in_series or is_one_of_many)


def judge(
    performed: EngineRun,
    position: int = 0,
    watch: ProgressListener = NO_PROGRESS,
    confirmed_rules: Container[str] = (),
    has_few_seeds: bool = False,
    triage: Triage | None = None,
    is_in_series: bool = False,
) -> RunResult:
    """Run to the end, ask each question that applies, and return the result. Call it once.

    position: the run's number in its campaign, from 0. A campaign checks determinism only in a sample.
    confirmed_rules: earlier runs of the campaign have broken these rules without a known flaw. Another violation of one
        of them is not confirmed again in a fresh JVM.
    has_few_seeds: the campaign has too few runs for a statistical comparison with the baseline. This run is then
        compared with its baseline in several timings, as a single run is.
    triage: without it, the result names no flaw, and nothing is accepted.
    is_in_series: the run belongs to a campaign or to a test's examples. The limit on the share of damaged checks then
        applies to all those runs together, and not to this one.
    """
    performed.advance()
    run, extra_runs = Examination(performed), ExtraRuns(performed.events, watch=watch)
    check_shared_state(run)
    ask_about_damage(run, is_alone=not is_in_series)
    again = ask_about_determinism(run, extra_runs, position, confirmed_rules)
    baseline = ask_for_baseline(run, extra_runs)
    if has_few_seeds or not (run.header.is_one_of_many or run.has_failed):
        ask_whether_much_worse(run, baseline, extra_runs)
    controller_flaws = ask_about_kafka_code(run, extra_runs, again.acts)
    if run.spec.abilities.has_repairs:
        ask_about_repairs(run, extra_runs)
        ask_about_late_end(run, extra_runs)
        ask_about_doubted_flaws(run, extra_runs)
    result = performed.concluded(header=run.header)
    result.controller_flaws, result.account = controller_flaws, run.account
    add_baseline(result, baseline)
    extra_runs.hand_over(performed, result)
    if triage is not None:
        with ignoring_breakpoints():
            name_flaws(result, triage.first_rule, watch, triage.earlier)
            result.acceptance = acceptance_of(result, triage.accepted)
    if not run.spec.abilities.sees_memory:
        explain_by_messages(result, performed.trace_for)
    return result


def injects_no_fault(spec: RunSpec) -> bool:
    """Return whether every fault of the spec is skipped; False if the model crashes. Runs up to the first fault."""
    execution = Execution(spec)
    for until_us in range(_STEP_US, execution.phases.heal_us + _STEP_US, _STEP_US):
        if drive(execution, until_us) is not None or injected_faults(execution.recorder.events):
            return False
    return True
