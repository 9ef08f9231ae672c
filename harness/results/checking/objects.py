"""Checks the calls of a history for linearizability, against a built-in model or one of the user."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.checkers.core.budget import Budget
from fencepost.checkers.core.verdict import INVALID
from fencepost.checkers.linearizability.check import SearchOptions, analyse, search_engine
from fencepost.checkers.linearizability.evidence import EvidenceTally
from fencepost.checkers.linearizability.models import make_model
from fencepost.checkers.linearizability.models.verbatim import VerbatimReader
from fencepost.checkers.linearizability.operation import GrowingColumns, Model, Operation
from fencepost.harness.results.checking.initial_values import suggest_initial
from fencepost.harness.results.checking.locations import Locator
from fencepost.harness.results.checking.model_code import ModelCode
from fencepost.harness.results.checking.outcome import CheckOutcome, SearchedHistory, gc_delayed, gc_disabled
from fencepost.harness.results.checking.own_models import REJECTS_NOTHING, can_reject
from fencepost.harness.results.checking.recordings import gap_of_updates
from fencepost.harness.results.checking.request import CheckRequest
from fencepost.histories.errors import InputError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.foreign.time_units import ASSUMED_NANOSECONDS
from fencepost.histories.pairing import Call
from fencepost.histories.tables import CallTable


def check_object(
    request: CheckRequest, calls: Sequence[Call], reading: ReadContext, budget: Budget, outcome: CheckOutcome
) -> None:
    """Check the calls for linearizability, and put the result into `outcome`.

    Raises InputError, Exhausted, and whatever a model of the user raises.
    """
    whole = request.per_key is False
    model = make_model(request.model, reading.initial, whole) if request.own is None else request.own
    if whole and request.own is not None:
        _check_whole(model, calls)
    reader = request.reader
    if reader is None or (reading.is_recording and not isinstance(reader, VerbatimReader)):
        reader = VerbatimReader()
    operations: GrowingColumns | list[Operation] = (
        GrowingColumns() if isinstance(calls, CallTable) and request.own is None else []
    )
    tally = EvidenceTally(model)
    with gc_disabled():
        for batch in reader.batches(calls, reading, request.per_key):
            operations.extend(batch)
            tally.add(batch, batch.failed)
    outcome.evidence = evidence = tally.evidence(operations)
    if reading.has_found or reading.is_ok_found:
        from fencepost.checkers.linearizability.models.key_value import KeyValue, honouring_found

        model = honouring_found(model, operations, reading) if type(model) is KeyValue else model
    locator = Locator(calls, model, reading)
    options = SearchOptions(not whole, budget, search_engine(request.engine), file_time=locator.time.file_time())
    with gc_delayed():
        analysis, contract = analyse(operations, model, options)
    outcome.violated, is_whole = analysis.verdict == INVALID, whole and not hasattr(model, "as_whole")
    if contract is not None:
        model = contract.model
        locator = Locator(calls, model, reading)
    outcome.searched = SearchedHistory(
        calls=calls,
        operations=operations,
        model=model,
        is_whole=is_whole,
        is_users=contract is not None,
        has_indexes=reading.has_indexes,
        counterexamples=dict(analysis.counterexamples),
        analysis=analysis,
        time=locator.time,
    )
    if outcome.violated:
        suggest_initial(request.model, operations, reading)
        if locator.time.is_assumed:
            reading.note(ASSUMED_NANOSECONDS)
    elif analysis and not evidence.gaps:
        if reading.is_recording and (gap := gap_of_updates(calls, operations, model)):
            evidence.gap(gap)
        elif isinstance(request.reader, VerbatimReader) and not can_reject(model, operations, budget.spend):
            evidence.gap(REJECTS_NOTHING)
    for number, (part, counterexample) in enumerate(analysis.counterexamples):
        if not request.orders and not request.explain:
            counterexample = replace(
                counterexample,
                linearization=(),
                frontiers=tuple(replace(frontier, shared=0, then=()) for frontier in counterexample.frontiers),
            )
        analysis.counterexamples[number] = part, locator.located(counterexample)
    evidence.gap(*(f"undecided within {undecided.reason}" for undecided in analysis.undecided))
    outcome.analysis = analysis
    outcome.summary = replace(
        outcome.summary,
        operations=len(calls),
        engine=analysis.engine,
        words=analysis.explain() if request.explain else analysis.words(),
        is_undecided=bool(analysis.undecided),
    )


def _check_whole(model: Model, calls: Sequence[Call]) -> None:
    """Raise InputError if a user's model would take the operations on all keys for those on one."""
    knows_keys = hasattr(model, "as_whole") or "key" in ModelCode(model).attributes
    if not knows_keys and any(call.key is not None for call in calls):
        raise InputError("--whole: your model does not read the field key; let `step` read it, or remove --whole")
