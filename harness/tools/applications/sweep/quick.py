"""Which cases `--quick` takes. That depends on the application's requests, and not on the machine or on the time."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.cases import Area, SweepCase
from fencepost.harness.tools.applications.sweep.hints import Hint
from fencepost.harness.tools.applications.sweep.order import in_turns, is_quick

#: The cases of the first round: in all, and at least for each service.
_BUDGET = 40
_SERVICE_BUDGET = 16
#: Those that fail the writes of dead letters.
DEAD_LETTER_BUDGET = 8
_MET_BY_ANY_INPUT = (Area.WRITE, Area.CALL, Area.BAD_RECORD, Area.INPUT)


def within_budget(cases: Sequence[SweepCase], hints: Sequence[Hint], budget: int | None = None) -> list[SweepCase]:
    """Return the cases that `--quick` runs: quick ones that are likely to find a bug, up to its budget."""
    likely = [case for case in cases if is_quick(case) and not case.is_always_quick]
    budget = budget or max(_BUDGET, _SERVICE_BUDGET * len({case.row.service for case in likely}))
    distinct = [case for case in likely if not _has_neighbour(case)]
    ranked = hinted_first([*in_turns(distinct), *in_turns(filter(_has_neighbour, likely))], hints)
    taken = {case.name for case in ranked[:budget]}
    return [case for case in cases if case.name in taken or case.is_always_quick]


def _has_neighbour(case: SweepCase) -> bool:
    """Whether `--quick` can do without this case, because another tests nearly the same.

    Killing a service just before one request leaves nearly the same state as killing it just after the previous one.
    """
    return case.column == "kill-before"


def hinted_first(cases: Sequence[SweepCase], hints: Sequence[Hint]) -> list[SweepCase]:
    """Return the cases with those in front that test a risky setting of the service, such as acks=1."""
    return sorted(cases, key=lambda case: [not hint.fits(case) for hint in hints])


def with_short_waits(cases: Sequence[SweepCase], plan: ApplicationPlan) -> list[SweepCase]:
    """Return the cases without waits for session timeouts, except for the first kill of each service."""
    kills = [case for case in in_turns(cases) if case.column in ("kill-before", "kill-after")]
    waiting = {case.row.service: case.name for case in reversed(kills)}
    return [case if case.name in waiting.values() else shortened(case, plan) for case in cases]


def shortened(case: SweepCase, plan: ApplicationPlan) -> SweepCase:
    """Return a case in whose runs a killed consumer leaves its group at once. Some also get their input faster."""
    if plan.is_exact:  # a wait costs nothing there
        return case

    def short(run: RunCase) -> RunCase:
        if run.script is not None and case.area in _MET_BY_ANY_INPUT and not plan.time.skips_waits:
            run = run._replace(script=run.script._replace(steps=scripts.hurried(run.script.steps)))
        return run._replace(removes_dead_members=True)

    others = tuple(shortened(other, plan) for other in case.other_errors)
    return replace(case, run=short(case.run), fallback=case.fallback and short(case.fallback), other_errors=others)
