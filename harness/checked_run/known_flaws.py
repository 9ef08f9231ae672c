"""The extra runs that show whether a known flaw of Kafka has caused a failure. Their outcomes go into the header.

A flaw is a bug that real Kafka has. One is in the model even without `--as-released`: KAFKA-17754, in which a late
EndTxn ends the producer's next transaction. A checker can only suspect it, from its preconditions in the history.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.verdict import INVALID, VALID, Verdict
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.harness.simulation.workload.careful_clients import with_epoch_per_transaction


def confirm_flaw(execution: Execution, results: Sequence[Result], check: Callable[[RunSpec], Verdict]) -> None:
    """If violations name KAFKA-17754, note whether the run passes with a new producer epoch for each transaction.

    That repairs the flaw without changing the brokers, so any other bug stays.
    """
    spec = execution.spec
    # Real clients cannot be repaired. Their histories show the delayed request itself.
    if spec.workload and any(violation.flaw for result in results for violation in result.violations):
        careful = spec.with_operations(with_epoch_per_transaction(list(spec.operations)))
        execution.header.is_flaw_confirmed = check(replace(careful, user_rules=())) == VALID


def examine_doubts(execution: Execution, results: Sequence[Result], check: Callable[[RunSpec], Verdict]) -> None:
    """Note the broken rules as doubted if the run fails only with flaws that real servers have not shown.

    These are the spec's `doubted_flaws`. They may be mistakes of the model, so the spec is run again without them.
    """
    spec, rules = execution.spec, sorted({rule for result in results for rule in result.counts})
    trusted = tuple(flaw for flaw in spec.flaws or () if flaw not in spec.doubted_flaws)
    if rules and spec.doubted_flaws and check(replace(spec, flaws=trusted, doubted_flaws=())) != INVALID:
        execution.header.doubted_rules = rules
