"""Explains how a run came to violate a rule, for the terminal, the report page and the debugger.

`Causes` answers four questions. None of them uses knowledge of which bug was injected.

- `steps`: what led to the violation? `origins` goes back from the offending state, and `waits` follows work that
  never ended. Their steps are *traced*. `ranking` fills the rest of at most six steps, by a heuristic.
  A fault that an experiment has shown to be needed is a step in any case.
- `before`: what was the state of the scope just before the wrong decision, and what was in progress?
- `divergence`: where does the failing run first differ from a similar run that passes, such as one with a fault less?
- `chain`: exactly which simulation step triggered an event, and which step triggered that one?

A violation's *scope* is its partitions, groups and nodes, and its *evidence* the events that the checker named. It is
*overdue* if something did not happen in time. A *candidate* is an event or a message that may become a step. Its
*closeness*, from 0 to 1, says how much it concerns the scope, and its *remarks* what is unusual about it. *Steady*
messages flow all the time, as fetches and heartbeats do. A *series* is a run of equal requests with the same outcome.

`steps` needs only the history, so it also works for real clusters. A `Trace` comes from repeating a run, and
adds the messages between nodes. `chain` needs it, and `steps` is better with it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from fencepost.checkers.core.rule import Layer
from fencepost.checkers.suite.layers import layer_of
from fencepost.harness.results.analysis.causes.candidates import Candidates, notable
from fencepost.harness.results.analysis.causes.chain import Cause, StepChain
from fencepost.harness.results.analysis.causes.contrast import PassingRun, unmatched
from fencepost.harness.results.analysis.causes.exchanges import Exchanges
from fencepost.harness.results.analysis.causes.in_force import effects_on, faults_in_force
from fencepost.harness.results.analysis.causes.ranking import rank
from fencepost.harness.results.analysis.causes.scope import Closeness, Scope
from fencepost.harness.results.analysis.causes.situation import situation
from fencepost.harness.results.analysis.causes.steps import Wording, choose, up_to_last_change
from fencepost.harness.results.analysis.causes.trace import Message, Trace
from fencepost.harness.results.analysis.facts.remarks import MALFORMED
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.outages.measurement import RoleChange, availability
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.violations.explanation import Divergence, ExplanationStep, Situation
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import ChangeDecided, Injected, ProcedureEnded

__all__ = ["Cause", "Causes"]

#: The number of events that are shown of each run after they diverge.
_DIVERGING_EVENTS = 2


class _Difference(NamedTuple):
    """The events on a violation's partitions, groups and nodes that only the failing or only a passing run has."""

    run: PassingRun
    only_failing: list[Event]
    only_passing: list[Event]


class Causes:
    """Explains the violations of one history. Each index of the history is built when it is first needed.

    trace: the messages of a replay, at least up to the violations that are asked about.
    """

    def __init__(self, header: Header, events: Sequence[Event], trace: Trace | None = None) -> None:
        self._header, self._events, self._trace = header, events, trace

    @cached_property
    def history_index(self) -> HistoryIndex:
        """The state of the cluster at any event."""
        return HistoryIndex(self._header, self._events)

    @cached_property
    def _exchanges(self) -> Exchanges | None:
        return None if self._trace is None else Exchanges(self.history_index, self._trace)

    @cached_property
    def _role_changes(self) -> list[RoleChange]:
        try:
            return availability(self.history_index, self.history_index.end_us).changes
        except MALFORMED:
            return []

    def scope(self, violation: ReportedViolation) -> Scope:
        """Return the partitions, groups and nodes that a violation is about."""
        indexes = list(violation.events)
        evidence = {event.index: event for event in self._events if event.index in indexes}
        return Scope(self.history_index, violation, [evidence[index] for index in indexes if index in evidence])

    def steps(
        self,
        violation: ReportedViolation,
        passing: Sequence[PassingRun] = (),
        needed: Mapping[int, bool] | None = None,
        overrides: Collection[str] = (),
    ) -> list[ExplanationStep]:
        """Return the steps that lead to a violation, in time order; none if an event is malformed.

        passing: variations of the run, such as one with a fault less, that break no rule.
        needed: a fault's index in the schedule -> whether the violation disappears without that fault.
        overrides: those of a plugin that the violation needs.
        """
        try:
            if _is_about_step(violation):
                return self._of_procedure(violation, needed or {})
            scope = self.scope(violation)
            effects = effects_on(self.history_index, scope, self._role_changes)
            ranked = rank(Candidates(self.history_index, scope, self._exchanges), passing, needed or {}, effects)
            # The experiments list the faults too, so these take fewer of the steps.
            chosen = choose(ranked, max_faults=2 if needed else 3)
            if scope.is_overdue and scope.partitions:
                chosen = up_to_last_change(chosen)
            steps = Wording(self.history_index, scope, self._exchanges).steps(chosen)
            return self.with_faults(self._with_decision(steps, scope, overrides), needed or {})
        except MALFORMED:
            return []  # the violation must still be reported

    def with_faults(self, steps: Sequence[ExplanationStep], needed: Mapping[int, bool]) -> list[ExplanationStep]:
        """Add each fault before the last step that the experiments have shown to be needed."""
        told, added = {index for step in steps for index in step.events}, list(steps)
        first = {fault.fault: fault for fault in reversed(self.history_index.faults)}
        shown = {fault.fault for fault in self.history_index.faults if fault.index in told}
        for number, fault in first.items():
            if number is not None and needed.get(number) and number not in shown:
                before = sum(step.position < fault.index for step in added)
                if before < len(added):
                    added.insert(before, self._step_of(fault, "fault"))
        return added

    def _with_decision(
        self, steps: list[ExplanationStep], scope: Scope, overrides: Collection[str]
    ) -> list[ExplanationStep]:
        """Add the last decision in which one of these overrides differed from Kafka, preferably about the scope."""
        decisions = [
            event
            for event in self.history_index.all(ChangeDecided)
            if event.index < scope.end and event.method in overrides
        ]
        related = [event for event in decisions if event.key in scope.keys] or [
            decision for decision in decisions if not decision.key
        ]
        if not related:
            return steps
        last = related[-1]
        step = self._step_of(last, "change")
        before = sum(other.position < last.index for other in steps)
        return [*steps[:before], step, *(other for other in steps[before:] if other.events != step.events)]

    def _of_procedure(self, violation: ReportedViolation, needed: Mapping[int, bool]) -> list[ExplanationStep]:
        """Explain a failed operating procedure by its faults, the operator's step and the first bad event."""
        faults = [fault.index for fault in self.history_index.faults if needed.get(fault.fault or 0, True)]
        indexes = {*faults, *violation.events}
        return [
            self._step_of(event, "fault" if event.index in faults else "event")
            for event in self._events
            if event.index in indexes and not isinstance(event, ProcedureEnded)
        ]

    def _step_of(self, event: Event, kind: str) -> ExplanationStep:
        return ExplanationStep(
            time_us=event.time_us,
            node=event.node,
            kind=kind,
            words=self._dated(event),
            remarks=[],
            events=[event.index],
            position=event.index,
            message=None,
        )

    def _dated(self, event: Event) -> str:
        sentence = event_sentence(event, self.history_index)
        return sentence if isinstance(event, Injected) else f"{sentence} at {seconds(event.time_us)}"

    def before(self, violation: ReportedViolation, steps: Sequence[ExplanationStep]) -> Situation | None:
        """Return the cluster's state just before the wrong decision among these steps, or None if there is none."""
        try:
            return None if _is_about_step(violation) else situation(self.history_index, self.scope(violation), steps)
        except MALFORMED:
            return None

    def faults(self, violation: ReportedViolation) -> list[str]:
        """Describe the faults that matter to a violation, the most telling first; none if an event is malformed."""
        try:
            scope = self.scope(violation)
            effects = effects_on(self.history_index, scope, self._role_changes)
            return list(map(self.history_index.fault_words, faults_in_force(self.history_index, scope, effects)))
        except MALFORMED:
            return []

    def divergence(self, violation: ReportedViolation, passing: Sequence[PassingRun]) -> Divergence | None:
        """Return where the failing run first differs from the most similar run that passes.

        Only notable events on the violation's partitions, groups and nodes are compared. Returns None if no passing run
        differs in those.
        """
        scope = self.scope(violation)
        own = notable(scope, self._events)
        differences = []
        for run in passing:
            other = notable(scope, run.events)
            difference = _Difference(run, unmatched(own, other), unmatched(other, own))
            # `scope.end` is the index just after the violation. What the failing run did later cannot be a cause.
            if difference.only_passing or any(event.index < scope.end for event in difference.only_failing):
                differences.append(difference)
        if not differences:
            return None

        def distance(difference: _Difference) -> tuple[bool, bool, int]:
            """Return the sort key of a passing run; the run with the lowest key is shown.

            Prefer a run that differs before the violation, then one with events that the failing run lacks, then the
            one with the fewest differing events.
            """
            differing = difference.only_failing + difference.only_passing
            is_after_violation = all(event.time_us > scope.last_us for event in differing)
            return is_after_violation, not difference.only_passing, len(differing)

        run, here, there = min(differences, key=distance)
        here = [event for event in here if event.index < scope.end]

        def lines(history_index: HistoryIndex, events: Sequence[Event]) -> list[str]:
            """Describe the first event, and the next one that is about the scope itself, if there is such a one."""
            later = sorted(events[1:], key=lambda event: scope.closeness(event) < Closeness.IN_SCOPE)
            closest = [*events[:1], *later][:_DIVERGING_EVENTS]
            wording = Wording(history_index, scope, None)
            return [f"{wording.sentence(event)} at {seconds(event.time_us)}" for event in sorted(closest)]

        return Divergence(
            run=run.words,
            time_us=min(event.time_us for event in (*here, *there)),
            failing=lines(self.history_index, here),
            passing=lines(HistoryIndex(self._header, run.events), there),
        )

    def chain(self, effect: Event | Message) -> Iterator[Cause]:
        """Yield the simulation steps that led to an event or to the arrival of a message, the latest first."""
        assert self._trace is not None
        return StepChain(self.history_index, self._trace).to(effect)


def _is_about_step(violation: ReportedViolation) -> bool:
    return layer_of(violation.rule, violation.checker) is Layer.PROCEDURE
