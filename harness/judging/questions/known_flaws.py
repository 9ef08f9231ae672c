"""The extra runs that show whether a known flaw of Kafka has caused a failure. Their outcomes go into the header.

A flaw is a bug that real Kafka has. One is in the model even without `--as-released`: KAFKA-17754, in which a late
EndTxn ends the producer's next transaction. A checker can only suspect it, from its preconditions in the history.
"""

from dataclasses import replace

from fencepost.checkers.core.verdict import VALID
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.variants import without_flaws
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import Subject
from fencepost.harness.spec.generators.careful_clients import with_epoch_per_transaction


def recognised_in(result: RunResult) -> set[Subject]:
    """Return the rules, each with an object, whose violations a checker has put down to KAFKA-17754."""
    return {
        (violation.rule, violation.key)
        for checker in result.results
        for violation in checker.violations
        if violation.flaw
    }


def ask_about_late_end(run: Examination, extra_runs: ExtraRuns) -> None:
    """If violations name KAFKA-17754, note whether the run passes with a new producer epoch for each transaction.

    That repairs the flaw without changing the brokers, so any other bug stays.
    """
    # Real clients cannot be repaired. Their histories show the delayed request itself.
    if run.spec.workload and any(violation.flaw for result in run.results for violation in result.violations):
        careful = run.spec.with_operations(with_epoch_per_transaction(list(run.spec.operations)))
        run.header.is_flaw_confirmed = extra_runs.of(replace(careful, user_rules=())).verdict == VALID


def ask_about_doubted_flaws(run: Examination, extra_runs: ExtraRuns) -> None:
    """Note the broken rules as doubted, unless the run also fails without the flaws that real servers have not shown.

    These are the spec's `doubted_flaws`, which may be mistakes of the model.
    """
    doubted = run.spec.doubted_flaws
    if run.has_failed and doubted and not extra_runs.of(without_flaws(run.spec, doubted)).rules:
        run.header.doubted_rules = sorted({rule for result in run.results for rule in result.counts})
