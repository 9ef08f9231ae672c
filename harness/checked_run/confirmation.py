"""Finds out by experiment whether a cluster that has missed a deadline is stuck, or only slow.

Each experiment repeats the run up to the finding, freezes it, and then waits or repeats the request. Only a recovery or
an answer that it observes clears the finding. The run's history stays as it is; the outcome goes into its header.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby

from fencepost.checkers.core.findings import Result, Violation
from fencepost.checkers.core.overdue import Awaited, FindingId, Overdue
from fencepost.checkers.kafka.refusals.exceptions import states_fact
from fencepost.checkers.suite.checker_set import CheckerSet, run_checkers
from fencepost.checkers.suite.requested import with_claims
from fencepost.checkers.suite.user_checker import USER_CHECKER
from fencepost.harness.checked_run.kafka_code_checks import without_patch
from fencepost.harness.checked_run.plugin_checks import difference_from, quietly
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.execution.plugin_use import without_changes
from fencepost.harness.simulation.execution.prolonged import ProlongedExecution
from fencepost.harness.simulation.plugins.contents import is_model_monkeypatched
from fencepost.harness.simulation.plugins.plugin import change_names
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.text.durations import seconds

#: The cluster gets so many times as long in all.
PATIENCE = 10
#: A change shifts the timing of all that follows it, so its baseline is tried with so many seeds.
TIMINGS = 4
_REPETITIONS = 3
#: A run that is late at more moments is not late by chance.
_MAX_EXPERIMENTS = 5
_STEP_US = 100_000
#: A recovery after one of these was not the cluster's own.
_Intervention = ev.NodeStopped | ev.NodeStarted | ev.StopRequested | ev.MigrationStep | ev.StepBegan
#: The findings, each with a sentence that says what was observed.
Cleared = dict[FindingId, str]


def cleared_as_slow(
    execution: Execution, results: Sequence[Result], check: Callable[[RunSpec], Sequence[Result]]
) -> Cleared:
    """Return all violations of the built-in rules if each of them is only slow, and otherwise nothing.

    check: runs and checks another spec, without this confirmation.
    """
    spec, events, findings = execution.spec, execution.recorder.events, _only_overdue(results)
    moments = [list(group) for _, group in groupby(sorted(findings, key=_moment), _moment)]
    if not spec.excuses or not 0 < len(moments) <= _MAX_EXPERIMENTS:
        return {}
    if is_model_monkeypatched():
        return {}  # That change has no baseline, so it may be a regression.
    cleared: Cleared = {}
    with quietly():
        if spec.bugs and difference_from(replace(spec, bugs=()), events) is not None:
            return {}  # A known bug that has acted is a regression, even if it only delays.
        for together in moments:
            try:
                cleared.update(_experiment(execution, results, together))
            except Exception:  # The model or a plugin has failed, so no recovery was observed.
                return {}
            if any(finding.overdue_id not in cleared for finding in together):
                return {}
        return {} if any(_is_faster(baseline, findings, check) for baseline in _baselines(spec)) else cleared


def _only_overdue(results: Sequence[Result]) -> list[Violation]:
    """Return the violations of the built-in rules if all are listed and overdue, and otherwise none."""
    results = [result for result in results if result.checker != USER_CHECKER]
    listed = [violation for result in results for violation in result.violations]
    is_complete = len(listed) == sum(sum(result.counts.values()) for result in results)
    return listed if is_complete and all(violation.overdue for violation in listed) else []


def _overdue(finding: Violation) -> Overdue:
    assert finding.overdue is not None
    return finding.overdue


def _moment(finding: Violation) -> tuple[int, int]:
    return _overdue(finding).due_us, _overdue(finding).awaited.value


def _baselines(spec: RunSpec) -> Iterator[RunSpec]:
    """Yield the spec without the user's changes, and then also without Kafka's flaws, as far as it has either."""
    if change_names(spec.plugins):
        yield (spec := without_changes(spec))
    if spec.has_patch:
        yield without_patch(spec)
    if spec.flaws or spec.kafka_code is not None:
        yield replace(spec, flaws=spec.flaws and (), doubted_flaws=(), kafka_code=None)


def _is_faster(baseline: RunSpec, findings: Sequence[Violation], check: Callable[[RunSpec], Sequence[Result]]) -> bool:
    """Return whether the baseline meets one of these deadlines under each timing.

    The misses are counted, so that one of the baseline does not hide several of the change.
    """
    own, usual = _misses(findings), _misses([])
    for timing in range(TIMINGS):
        usual |= _misses(_only_overdue(check(replace(baseline, seed=baseline.seed + timing))))
        if own <= usual:
            return False
    return True


def _misses(findings: Sequence[Violation]) -> Counter[tuple[str, str | None]]:
    return Counter((finding.rule, finding.key) for finding in findings)


# --- the experiments --------------------------------------------------------------------------------------------------


def _experiment(original: Execution, results: Sequence[Result], findings: Sequence[Violation]) -> Cleared:
    """Repeat the run until the moment of these findings, and return those that are cleared afterwards."""
    overdue, copy = _overdue(findings[0]), ProlongedExecution(original.spec)
    copy.header = with_claims(copy.header)
    if overdue.awaited is Awaited.RECOVERY:
        copy.run_to_end()
    else:
        # The client must not go on to its next operation, which it does in the instant of the error.
        copy.run_until(overdue.due_us - 1 if overdue.awaited is Awaited.ANSWER else overdue.due_us)
    if copy.recorder.events != original.recorder.events[: len(copy.recorder.events)]:
        return {}
    copy.freeze()
    if overdue.awaited is Awaited.RECOVERY:
        return _await_recovery(copy, results, findings)
    return dict((_await_repairs if overdue.awaited is Awaited.REPAIR else _await_answers)(copy, findings))


def _await_repairs(copy: ProlongedExecution, findings: Sequence[Violation]) -> Iterator[tuple[FindingId, str]]:
    checkers, events, due_us = CheckerSet(copy.header), copy.recorder.events, copy.cluster.now_us
    checkers.feed_all(events)
    ends_us = {one.overdue_id: due_us + (PATIENCE - 1) * _overdue(one).allowed_us for one in findings}
    while ends_us and copy.cluster.now_us < min(ends_us.values()):
        fed = len(events)
        copy.wait(min(_STEP_US, min(ends_us.values()) - copy.cluster.now_us))
        for event in events[fed:]:
            if isinstance(event, _Intervention):
                return
            checkers.feed(event)
            for finding in list(filter(checkers.is_repaired, ends_us)):
                del ends_us[finding]
                yield finding, f"With the faults frozen, that happened {seconds(event.time_us - due_us)} late"


def _await_answers(copy: ProlongedExecution, findings: Sequence[Violation]) -> Iterator[tuple[FindingId, str]]:
    events, timeout_us = copy.recorder.events, copy.header.api_timeout_us
    frozen_at = len(events)
    copy.wait(_STEP_US)
    for finding in findings:
        (request,) = _overdue(finding).requests
        for _ in range(_REPETITIONS):
            first = len(events)
            copy.repeat([request])
            copy.wait(timeout_us + _STEP_US)
            answer = _answer_to(
                events[request], [one for one in events[first:] if copy.is_repetition(one.index, request)]
            )
            if answer is not None and _is_true(copy, answer):
                if not any(isinstance(event, _Intervention) for event in events[frozen_at : answer.index]):
                    yield finding.overdue_id, f"Sent again, the request was answered at {seconds(answer.time_us)}"
                break


def _answer_to(request: Event, later: Sequence[Event]) -> Event | None:
    """Return the completion of the request's repetition, if that is a whole success or states a fact."""
    invoked = set[int | None]()
    for event in (one for one in later if one.key == request.key):
        if event.type == INVOKE:
            invoked.add(event.process)
        elif event.process in invoked:
            return event if event.type == OK or states_fact(event.error) else None
    return None


def _is_true(copy: ProlongedExecution, answer: Event) -> bool:
    checkers = CheckerSet(copy.header)
    checkers.feed_all(copy.recorder.events[: answer.index + 1])
    found = (violation for checker in checkers.checkers for violation in checker.violations)
    return not checkers.has_crashed and not any(answer.index in violation.events for violation in found)


def _await_recovery(copy: ProlongedExecution, before: Sequence[Result], findings: Sequence[Violation]) -> Cleared:
    """Wait, repeat the failed requests towards the end, and then check the final state again."""
    period_us = copy.phases.final_us - copy.phases.heal_us
    copy.wait(max(0, copy.phases.final_us - copy.cluster.now_us))  # The run may have ended early.
    requests = sorted({index for finding in findings for index in _overdue(finding).requests})
    for periods_left in range(PATIENCE - 1, 0, -1):
        copy.repeat(requests if periods_left <= _REPETITIONS else ())
        copy.wait(period_us)
    copy.end()
    after, rules = run_checkers(copy.header, copy.recorder.events), {finding.rule for finding in findings}
    earlier = {one.overdue_id for one in _only_overdue(before) if one not in findings}
    remaining = (one for result in after for one in result.violations)
    if any(one.overdue is None or one.overdue_id not in earlier for one in remaining):
        return {}
    # A check that has disappeared, or whose finding is tolerated, has observed no recovery.
    (made_before, evaded_before), (made, evaded) = _checks(before, rules), _checks(after, rules)
    if made_before - made or evaded - evaded_before or any(result.crashed for result in after):
        return {}
    return {one.overdue_id: f"Given more time, it had recovered by {seconds(copy.cluster.now_us)}" for one in findings}


def _checks(results: Sequence[Result], rules: set[str]) -> tuple[Counter[str], Counter[str]]:
    """Count the checks of these rules that were made, and those that were skipped or tolerated."""
    made, evaded = Counter[str](), Counter[str]()
    for rule, checks in (item for result in results for item in result.checks.items() if item[0] in rules):
        made[rule] += checks.compared
        evaded[rule] += checks.skipped.total() + checks.tolerated.total()
    return made, evaded
