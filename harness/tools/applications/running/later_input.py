"""Extends the reference to the input that only a run with faults has had.

A feed goes on until the application has recovered, so it may write more than in the runs without faults. One more run
without faults then shows the effects of those inputs. Sums need none, because all their runs get the same input.
"""

import math
import os
from collections.abc import Callable
from functools import lru_cache
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.tools.applications.effects.expected import Effect, ExpectedEffects
from fencepost.harness.tools.applications.effects.numbers import with_later_counts
from fencepost.harness.tools.applications.effects.observation import Observation
from fencepost.harness.tools.applications.effects.values import with_later_values
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, run_directory
from fencepost.harness.tools.applications.running.second_control import quick_input


def with_later_input(
    plan: ApplicationPlan, perform: Callable[[RunCase], ApplicationResult], run: RunCase, result: ApplicationResult
) -> ApplicationResult:
    """Return the result of a run, checked against a reference that covers all its input. Raises InputError."""
    expected, input_us = run.effects, result.record.fed.written_us
    if expected is None or not 0 < expected.covered_us < input_us or (observed := _if_finished(result)) is None:
        return result
    if all(effect.keeps_last for effect in filter(observed.compared(expected).counts, expected.effects)):
        return result
    known = _extensions(repr((os.getcwd(), plan.deployment.command_lines(), plan.deployment.feeds, expected)))
    if not known or known[-1].covered_us < input_us:
        # Rounding up lets similar runs share it.
        covered_us = math.ceil(input_us / expected.covered_us) * expected.covered_us
        longer = RunCase(run.name, run.seed, is_quiet=True, committing=run.committing, effects=expected)
        with run_directory() as directory:
            control = perform(longer._replace(script=quick_input(plan, covered_us), directory=Path(directory)))
        if (reference := _if_finished(control)) is None:
            why = next((gap.message for gap in control.record.gaps), "it stalled")
            what = f"this run had more input than those without faults, and a longer one of those did not finish: {why}"
            return result.with_gap(Gap(GapKind.UNFINISHED, f"{what}; correct that, or give all runs one --duration"))
        effects = [_extended(effect, expected, reference) for effect in expected.effects]
        known[:] = [expected._replace(effects=effects, covered_us=covered_us)]
    return result.with_effects(known[-1])


@lru_cache(maxsize=1)
def _extensions(_reference: str) -> list[ExpectedEffects]:
    """Return the list in which this process keeps the longest extension of a reference."""
    return []


def _if_finished(result: ApplicationResult) -> Observation | None:
    services = result.record.services
    has_ended_early = result.is_interrupted or result.record.failures or services.is_cut_off
    return None if has_ended_early or services.backlog.instances else result.record.observed


def _extended(effect: Effect, expected: ExpectedEffects, reference: Observation) -> Effect:
    if effect.keeps_last:
        return effect
    traces = reference.control.traces
    effect = with_later_counts(effect, traces, reference.demands)
    return with_later_values(effect, traces, expected.inputs[effect.consumer.source])
