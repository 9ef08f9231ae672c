"""Checks any history against a model: reads it, pairs and interprets it, checks it within limits, decides the verdict.

This is `fencepost check --model`. The lines of the file are paired into *calls*, each an invocation with its
completion. What could not be read or used is recorded in a `ReadContext`. A gap there or in the check, such as an
exhausted time limit, is a reason for `unknown`; so the verdict is `valid` only if something was checked and nothing is
in doubt.

A model is either an object (for linearizability) or a workload with known anomalies.

A *negative answer* is a read of nil, or an error such as "not found". A store that loses data gives these, but some
clients also record them when they got no answer. So a history that fails with them is checked again without them, and
the report says if that passes.
"""

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import replace
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.core.budget import Budget, Exhausted, paced
from fencepost.checkers.core.claims import ClaimId, ClaimKind
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.models.verbatim import VerbatimReader
from fencepost.harness.results.checking.doubts import disagreement, other_numbering, unread_values
from fencepost.harness.results.checking.initial_values import (
    COMMON_INITIAL,
    initial_for,
    suggest_initial,
    with_common_initial,
)
from fencepost.harness.results.checking.models import (
    anomaly_models,
    fields_read,
    needs_real_time,
)
from fencepost.harness.results.checking.objects import check_object
from fencepost.harness.results.checking.outcome import CheckOutcome, CheckSummary, gc_disabled
from fencepost.harness.results.checking.own_models import as_users_code
from fencepost.harness.results.checking.questions import Questions
from fencepost.harness.results.checking.recordings import gap_of_answers, gap_of_faults
from fencepost.harness.results.checking.request import CheckRequest, model_options, without_answers_option
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.errors import FencepostError, HistoryError, InputError, LineError
from fencepost.histories.foreign.context import IGNORE_ANSWERS, ReadContext, ReadGapKind
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.foreign.recordings import RecordedHistory
from fencepost.histories.formats import read_operations
from fencepost.histories.formats.python_values import as_in_a_file
from fencepost.histories.formats.renamed import only_functions, with_functions
from fencepost.histories.interpretation.initial import InitialByKey
from fencepost.histories.interpretation.invocations import with_invocations
from fencepost.histories.interpretation.negative_answers import OPTION as ANSWERS_OPTION
from fencepost.histories.interpretation.order_fields import account_for_order, is_order_evident
from fencepost.histories.interpretation.pipeline import interpret_calls
from fencepost.histories.pairing import FAIL, Call, has_only_session_order, pair
from fencepost.histories.tables import EventTable
from fencepost.histories.text.escaping import printable

if TYPE_CHECKING:
    from fencepost.checkers.anomalies.report import AnomalyReport

#: The number of lines between two checks of the limits.
_LINES_PER_CHECK = 1_000
_NO_TIMES = (
    "this format has no times, so real-time order was not checked; choose a level without it, such as "
    "--level strong-session-serializable"
)
_ONLY_NEGATIVE_ANSWERS = (
    'the violation rests on negative answers, such as nil or "not found"; if the client also records these when it has '
    f"no answer, add --option {ANSWERS_OPTION}={IGNORE_ANSWERS} (Knossos's meaning)"
)


class _ReportingBudget:
    """Limits of time and memory that also report progress to a listener.

    The search calls `spend` with the number of states that it has explored. That raises Exhausted at a limit, so
    `spend(0)` only checks the limits.
    """

    def __init__(self, budget: Budget, watch: ProgressListener) -> None:
        self.memory_bytes = budget.memory_bytes
        self._budget = budget
        self._watch = watch
        self._explored = 0

    def spend(self, configurations: int) -> None:
        self._budget.spend(configurations)
        if configurations:
            self._explored += configurations
            self._watch.at(self._explored)


def run_check(request: CheckRequest, budget: Budget, watch: ProgressListener = NO_PROGRESS) -> CheckOutcome:
    """Check the history and return the outcome.

    Raises InputError or HistoryError if the request or the history cannot be used.
    """
    request, negative_answers = without_answers_option(request)
    options = model_options(request)
    watched = _ReportingBudget(budget, watch)
    new_reading = partial(
        ReadContext,
        request.names,
        lambda: watched.spend(0),
        initial=request.initial,
        negative_answers=negative_answers,
        shares_values=True,
        is_verbatim=isinstance(request.reader, VerbatimReader),
        is_raw=isinstance(request.reader, VerbatimReader) and request.reader.is_raw,
    )
    reading = new_reading()
    outcome = CheckOutcome(CheckSummary(request.model if request.own is None else str(request.own.name), request.name))
    ended = ""
    try:
        if not _check_in_columns(request, options, reading, watched, watch, outcome):
            reading = new_reading()
            _check(request, options, reading, watched, watch, outcome)
    except Exhausted as exhausted:
        ended = f"undecided within {exhausted}"
    except MemoryError:
        ended = "the system has no more memory for this process"
    except HistoryError as error:
        if outcome.is_read and request.own is None and reading.usual_model not in (None, request.model):
            raise HistoryError(
                f"{request.name}: this format does not fit the model {request.model}; use --model {reading.usual_model}"
            ) from None
        if isinstance(error, LineError):
            raise error.in_file(request.name_before_line) from None
        raise HistoryError(str(error)) from None
    except Exception as error:
        if (
            isinstance(error, FencepostError)
            or isinstance(request.source, RecordedHistory)
            or os.environ.get("FENCEPOST_TRACEBACK")
        ):
            raise
        ended = (
            f"the checker raised {type(error).__name__}: {str(error)[:200]} (FENCEPOST_TRACEBACK=1 shows where; "
            "please report it)"
        )
    _conclude(reading, outcome, ended)
    return outcome


def _conclude(reading: ReadContext, outcome: CheckOutcome, ended: str) -> None:
    """Combine the evidence of reading and checking into the outcome's claim, and complete its words and notes.

    ended: why the check ended early; empty if it finished.
    """
    summary = outcome.summary
    if ended and outcome.violated:
        summary.words = "a violation was found, but the check ended before it could be explained"
    if reading.recorded_failures:
        found = [summary.words] if outcome.violated else []
        summary.words, outcome.violated = "\n".join([*found, *map(printable, reading.recorded_failures)]), True
    if ended:
        outcome.evidence.gap(ended if outcome.is_read else f"{ended}: the history is not yet read")
    evidence = Evidence.combined([Evidence({}, dict(reading.left_out), list(reading.gaps)), outcome.evidence])
    # `reasons` is the gaps, or that nothing was checked. The latter does not matter once a violation is found.
    reasons = evidence.gaps if outcome.violated else evidence.reasons
    has_allowed = any(anomaly.allowed is not None for anomaly in outcome.anomalies)
    if reasons and not outcome.violated and not summary.is_undecided and not has_allowed:
        summary.words = "\n".join(map(printable, reasons))
    printed = summary.words.splitlines()
    unprinted = [note for note in reasons if ended or printable(note) not in printed]
    summary.notes = [*dict.fromkeys(unprinted + reading.notes + summary.notes)]
    violations = max(1, outcome.violations) if outcome.violated else 0
    outcome.claim = evidence.as_claim(ClaimId(ClaimKind.CONSISTENCY, summary.model), violations)
    outcome.evidence = Evidence(evidence.checked, evidence.left_out, reasons)


def lines_as_checked(request: CheckRequest) -> list[HistoryOp]:
    """Return the history's lines for the report of an anomaly model. Raises the errors of `read_operations`."""
    lines = list(_lines(request, ReadContext(request.names, initial=request.initial)))
    if has_only_session_order(lines):  # drawn in file order, because they would all overlap
        lines = [HistoryOp._make(line) for line in lines]
    return lines


def _lines(request: CheckRequest, reading: ReadContext) -> Iterator[HistoryOp]:
    if isinstance(request.source, RecordedHistory):
        ops = _recorded_lines(request.source, request, reading)
    else:
        ops = read_operations(request.source, request.format, reading=reading)
    if request.only:
        ops = only_functions(ops, request.only, request.name, reading)
    return ops if isinstance(request.source, RecordedHistory) else with_invocations(ops, reading)


def _recorded_lines(recording: RecordedHistory, request: CheckRequest, reading: ReadContext) -> Iterator[HistoryOp]:
    if request.format or request.names.fields:
        raise InputError("a recording has no format and no other names of fields; remove `format` and `fields`")
    reading.begin_recording(recording.unit, recording.failures)
    events = recording.events()
    if request.reader is None:
        events = [event._replace(value=as_in_a_file(event.value)) for event in events]
    return with_functions(iter(events), reading, rename=True)


def _check_in_columns(
    request: CheckRequest,
    options: dict[str, Any],
    reading: ReadContext,
    budget: Budget,
    watch: ProgressListener,
    outcome: CheckOutcome,
) -> bool:
    """Check a weak isolation level with the fast columnar reader. Return False if that cannot decide.

    The history must be a file, because the general reader then reads it again.
    """
    given = {name for name, value in options.items() if value} - {"exact", "implied_keys"}
    is_interpreted = request.per_key or request.only or isinstance(request.initial, dict)
    is_file = isinstance(request.source, str | Path) and str(request.source) != "-" and os.path.isfile(request.source)
    if request.model != "rw-register" or given != {"consistency_models"} or is_interpreted or not is_file:
        return False
    from fencepost.checkers.anomalies.transactions.columns import NotCoveredError
    from fencepost.checkers.anomalies.transactions.rw_register import KernelCheck
    from fencepost.harness.results.checking.columnar import read_columns

    try:
        check = KernelCheck(options["consistency_models"], request.initial, request.engine, budget)
        with gc_disabled():
            watch.begin("reading", "lines")
            read_columns(Path(str(request.source)), request.format, check.columns, reading, watch)
        watch.begin("checking", "steps")
        counts = check.finish()
    except NotCoveredError:
        return False
    outcome.summary.operations, outcome.is_read = counts.transactions, True
    reading.left_out["failed operations"] += counts.failed
    _take(check.report(), outcome)
    return True


def _check(
    request: CheckRequest,
    options: dict[str, Any],
    reading: ReadContext,
    budget: Budget,
    watch: ProgressListener,
    outcome: CheckOutcome,
) -> None:
    with gc_disabled():
        watch.begin("reading", "lines")
        calls = _calls(request, options, reading, watch, outcome.nemesis)
    outcome.summary.operations, outcome.is_read = len(calls), True
    watch.begin("searching", "configurations")
    if request.reader is None or not isinstance(request.source, RecordedHistory):  # else it is the model's, as given
        reading.initial = initial_for(request.model, calls, request.per_key, reading)
    for name, meaning in request.names.result_meanings.items():
        if not any(request.names.result_meaning(f) == meaning for f in {call.f for call in calls}):
            reading.gap(f"--field {name}.result={meaning}: the history has no such function; correct the option")
    outcome.is_recording, faults = reading.is_recording, list(outcome.nemesis.values())
    silence = gap_of_answers(calls, faults) if reading.is_recording else None
    questions = None
    if request.own is not None and isinstance(request.reader, VerbatimReader) and not reading.is_recording:
        questions = Questions(request.own, request.reader, calls, request.options, reading)
        request = replace(request, own_reader=questions.assumed)
    _check_calls(request, calls, options, reading, budget, outcome)
    if reading.misnumbered is not None:
        raise reading.misnumbered
    if silence is not None:
        outcome.evidence.gaps = [silence]
    if reading.is_recording and (refusal := gap_of_faults(faults)):
        outcome.evidence.gap(refusal)

    def is_violated(
        reader: VerbatimReader | None = request.own_reader, read: Sequence[Call] = calls, **changes: Any
    ) -> bool:
        """Check the history again with another meaning of its results. Raises Exhausted if undecided."""
        other, again = (
            replace(reading, notes=[], left_out=Counter(), kinds_and_gaps=[], doubts=[], **changes),
            CheckOutcome(),
        )
        _check_calls(replace(request, own_reader=reader), read, options, other, budget, again)
        budget.spend(0)
        if again.summary.is_undecided and not again.violated:
            raise Exhausted("the memory limit")
        return again.violated

    if (reading.doubts or reading.numberings or questions) and not outcome.summary.is_undecided:
        # Until the other meanings agree, there is no violation to show.
        first, outcome.violated = copy(outcome), False
        outcome.summary, outcome.is_doubted = replace(outcome.summary, words=""), True
        if (
            gap := questions.first(first.violated, is_violated)
            if questions
            else other_numbering(reading.numberings, calls, first.violated, lambda renamed: is_violated(read=renamed))
            or disagreement(
                reading.doubts, first.violated, lambda own: is_violated(names=reading.names.with_results(own))
            )
        ):
            reading.gap(gap)
        else:
            outcome.summary, outcome.violated, outcome.is_doubted = first.summary, first.violated, False
    if outcome.violated and reading.has_negative_answers:
        # That no read saw a write is no longer a doubt about the history: it may be the violation itself.
        reading.withdraw_gaps(ReadGapKind.NO_WRITE_SEEN)
        # The violation stands even if the second check cannot finish.
        with suppress(Exhausted, MemoryError):
            if not is_violated(negative_answers=IGNORE_ANSWERS):
                reading.note(_ONLY_NEGATIVE_ANSWERS)


def _check_calls(
    request: CheckRequest,
    calls: Sequence[Call],
    options: dict[str, Any],
    reading: ReadContext,
    budget: Budget,
    outcome: CheckOutcome,
) -> None:
    if request.own is not None and not isinstance(request.source, RecordedHistory):  # a test wants the traceback
        with as_users_code(request.own):
            check_object(request, calls, reading, budget, outcome)
    elif request.reader is not None:
        check_object(request, calls, reading, budget, outcome)
    else:
        _anomalies(request, calls, options, reading, budget, outcome)


def _paired(events: EventTable, name: str, used_fields: Sequence[str], reading: ReadContext) -> Sequence[Call]:
    if (table := events.paired()) is not None:
        if not is_order_evident(table, reading):
            account_for_order(list(paced(events, reading.spend)), used_fields, reading)
        reading.notes += table.notes()
        return table
    lines = list(paced(events, reading.spend))
    if has_only_session_order(lines):
        reading.gap(_NO_TIMES, ReadGapKind.REAL_TIME)
    account_for_order(lines, used_fields, reading)
    try:
        return pair(lines, name, reading.notes)
    except HistoryError as error:
        if (process := reading.probable_process) is None:
            raise
        raise HistoryError(
            f"{error}; if the field {process} names the process, add --field {process}=process"
        ) from None


def _calls(
    request: CheckRequest,
    options: dict[str, Any],
    reading: ReadContext,
    watch: ProgressListener,
    nemesis: dict[int, HistoryOp],
) -> Sequence[Call]:
    events = EventTable(is_one_file=not isinstance(request.source, tuple))
    _read_into(events, _lines(request, reading), reading, watch, nemesis)
    used_fields = fields_read(request.model, options) if request.reader is None else request.reader.fields
    calls = _paired(events, request.name_before_line, used_fields, reading)
    if request.reader is None:
        calls = list(paced(calls, reading.spend))
    reading.spend()
    return calls


def _read_into(
    lines: EventTable,
    ops: Iterator[HistoryOp],
    reading: ReadContext,
    watch: ProgressListener,
    nemesis: dict[int, HistoryOp],
) -> None:
    """Read all events within the limits of time and memory, and collect the faults' lines in `nemesis`."""
    count = 0
    while piece := [*islice(ops, _LINES_PER_CHECK)]:
        if lines.extend(piece):
            of_nemesis = {position: op for position, op in enumerate(piece, count) if op.process == NEMESIS}
            reading.left_out["lines of the nemesis"] += len(of_nemesis)
            nemesis |= of_nemesis
        count += len(piece)
        reading.spend()
        watch.at(count)


def _anomalies(
    request: CheckRequest,
    calls: Sequence[Call],
    options: dict[str, Any],
    reading: ReadContext,
    budget: Budget,
    outcome: CheckOutcome,
) -> None:
    with gc_disabled():
        interpreted = interpret_calls(calls, reading, request.per_key, fields_read(request.model, options))
        if request.model in ("list-append", "rw-register") and not reading.doubts and isinstance(calls, list):
            calls.clear()  # the analysis can reuse the memory of the values that were dropped
        calls = interpreted
        if request.model == "rw-register" and isinstance(reading.initial, InitialByKey):
            calls = [with_common_initial(call, reading.initial) for call in calls]
            options = {**options, "initial": COMMON_INITIAL}
        elif reading.initial is not None:
            options = {**options, "initial": reading.initial}
        if "staleness" in options:  # given in the file's unit
            options = {**options, "staleness": int(options["staleness"] * (reading.time_scale or 1))}
        model, answered = anomaly_models()[request.model], calls
        if model.functions is not None and model.functions.negative_answers is not None:
            answered = model.functions.negative_answers.read(calls, reading, model.functions.name)
            if model.functions.negative_answers.is_register:
                options = {**options, ANSWERS_OPTION: reading.negative_answers}
        if request.model == "rw-register":
            options = {**options, "engine": request.engine}
        report = model.analyse(answered, **options, budget=budget)
    reading.left_out["failed operations"] += sum(call.type == FAIL for call in answered)
    if report:
        for gap in unread_values(request.model, calls, options.get("transaction_order", ())):
            reading.gap(gap)
    else:
        suggest_initial(request.model, answered, reading)
    if not needs_real_time(request.model, options):
        reading.withdraw_gaps(ReadGapKind.REAL_TIME)
    _take(report, outcome)


def _take(report: AnomalyReport, outcome: CheckOutcome) -> None:
    outcome.analysis, outcome.violated, outcome.evidence = report, bool(report.kinds), report.evidence
    outcome.summary = replace(outcome.summary, engine=report.engine, words=report.words(), notes=list(report.notes))
