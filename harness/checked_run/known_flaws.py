"""Confirms a known flaw as the cause of a simulated run's violations, by running the spec with the flaw repaired.

A flaw is a bug that real Kafka has. One is in the model even without `--as-released`: KAFKA-17754, in which a late
EndTxn ends the producer's next transaction.

A checker can only suspect this flaw, from its preconditions in the history. It then puts a sentence into the
violation's `flaw` and into its message. To test the suspicion, the spec is run again with producers that get a new
epoch for each transaction. That repairs the flaw without changing the brokers, so any other bug stays. If this run does
not pass, the sentence could hide another bug, and is removed.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from fencepost.checkers.core.findings import Result, Violation
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.harness.simulation.workload.careful_clients import with_epoch_per_transaction

_CONFIRMED = "The run passes with a new producer epoch for each transaction, which repairs that flaw."


def confirm_flaws(spec: RunSpec, results: Sequence[Result], passes: Callable[[RunSpec], bool]) -> None:
    """Test whether KAFKA-17754 has really caused the violations that name it, and update them in `results`.

    The spec is run again with a new producer epoch for each transaction. If it then passes, their messages say so.
    Otherwise they no longer name the flaw. Either way, they remain violations.
    spec: the complete spec of the run.
    passes: runs a spec, and returns whether it is VALID.
    """
    # Real clients cannot be repaired. Their histories show the delayed request itself.
    if not spec.workload or not any(violation.flaw for result in results for violation in result.violations):
        return
    is_confirmed = passes(spec.with_operations(with_epoch_per_transaction(list(spec.operations))))
    for result in results:
        result.violations[:] = [
            _settled(violation, is_confirmed) if violation.flaw else violation for violation in result.violations
        ]


def _settled(violation: Violation, is_confirmed: bool) -> Violation:
    if is_confirmed:
        return replace(violation, message=f"{violation.message} {_CONFIRMED}")
    return replace(violation, message=violation.message.replace(f" {violation.flaw}.", ""), flaw="")


def doubt_about(spec: RunSpec, fails: Callable[[RunSpec], bool]) -> Gap | None:
    """Return a reason for UNKNOWN if the spec fails only with a flaw that real servers have not shown.

    These flaws are the spec's `doubted_flaws`. They may be mistakes of the model, so the spec is run again without
    them. Returns None if it still fails, or has no such flaws.
    fails: runs a spec, and returns whether it is INVALID.
    """
    trusted = tuple(flaw for flaw in spec.flaws or () if flaw not in spec.doubted_flaws)
    if not spec.doubted_flaws or fails(replace(spec, flaws=trusted, doubted_flaws=())):
        return None
    return Gap(
        GapKind.NOT_CHECKED,
        "the failure needs a flaw that only the model has shown; try the schedule with `fencepost real kafka`, or "
        "count that flaw with --as-released",
    )
