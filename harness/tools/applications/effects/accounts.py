"""Tracks which outputs each input of a consumer must reach and has reached, and says what a missing one means."""

from collections.abc import Mapping, Set
from dataclasses import dataclass, field
from functools import cached_property

from fencepost.harness.tools.applications.effects.expected import Effect, ExpectedEffects, ServiceInput
from fencepost.harness.tools.applications.effects.places import (
    Demand,
    Demands,
    Kind,
    is_for_failures,
    is_for_unfinished_work,
    kind_of,
    name_of,
    without_database,
)
from fencepost.harness.tools.applications.effects.routing import can_forget
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Traces


@dataclass(slots=True)
class InputAccount:
    """What has become of one input. Alternative outputs are listed under the name of the first.

    due, reached: the places that it must reach, and those that have it.
    aside: a place that has it as a dead letter, although it is not due there.
    has_failed: it is a request without success, so it may have all of its effects or none.
    """

    due: set[str] = field(default_factory=set)
    reached: set[str] = field(default_factory=set)
    aside: str | None = None
    has_failed: bool = False

    @property
    def missing(self) -> set[str]:
        has_no_effect = self.has_failed and self.due.isdisjoint(self.reached)
        return set() if self.aside or has_no_effect else self.due - self.reached


@dataclass(frozen=True)
class RunView:
    """The traces of one run, together with what the runs without faults have shown.

    read_topics: those that the application consumes.
    spoilt: the inputs that Fencepost has damaged, which need no effect.
    has_odd_input: Fencepost has changed, deleted or moved input on purpose, so values may rightly differ.
    after_odd_fault: the inputs that were not yet fetched when a fault did that.
    declared: the topics of the user's pipelines for requests, as places.
    stale: by place, the last inputs of their keys that it lacked before later input came.
    """

    expected: ExpectedEffects
    traces: Traces
    demands: Demands
    read_topics: frozenset[str] = frozenset()
    spoilt: frozenset[int] = frozenset()
    has_odd_input: bool = False
    declared: frozenset[str] = frozenset()
    stale: Mapping[str, Set[int]] = field(default_factory=dict)
    after_odd_fault: frozenset[int] = frozenset()

    def is_required(self, place: str) -> bool:
        return self.demands.of(place) is Demand.REQUIRED

    def is_read(self, place: str) -> bool:
        return kind_of(place) is Kind.TOPIC and name_of(place) in self.read_topics

    @cached_property
    def dead_letter_places(self) -> list[str]:
        """The places with tokens in which an input counts as set aside."""
        return list(filter(self._takes_dead_letters, self.traces.places))

    def _takes_dead_letters(self, place: str) -> bool:
        if (demand := self.demands.of(place)) is not None:
            return demand is Demand.DEAD_LETTERS
        if kind_of(place) is Kind.FILE or not self.demands.counts(place) or kind_of(place) is Kind.CALLS:
            return False
        # An outbox, a place for all inputs, or its namesake in another database is on the usual way. One for some
        # inputs may take others after an error.
        is_usual = without_database(place) in map(without_database, self.expected.usual_places)
        is_for_some = any(effect.place == place and not effect.is_for_all for effect in self.expected.effects)
        if is_usual and not (is_for_some or is_for_failures(place)):
            return False
        if self.is_read(place):  # the input must still get to its end from there, unless that only watches failures
            return is_for_failures(place) and not is_for_unfinished_work(place)
        return kind_of(place) is Kind.TOPIC or not is_for_unfinished_work(place)


class ConsumerAccounts:
    """The accounts of one consumer's inputs in one run.

    inputs: by their numbers.
    """

    def __init__(self, run: RunView, consumer: ServiceInput) -> None:
        self._run, self._consumer = run, consumer
        self._effects = run.expected.effects_of(consumer)
        self.inputs = {number: InputAccount() for number in run.traces.given(consumer.source)}
        if consumer.source == REQUESTS:
            self._add_failed_requests()
        for effect in self._effects:
            for number in (
                effect.due(run.traces).union(run.stale.get(effect.place, ())) & self.inputs.keys() - run.spoilt
            ):
                self.inputs[number].due.add(effect.place)
            for number in effect.reached(run.traces).keys() & self.inputs:
                self.inputs[number].reached.add(effect.place)
        self._add_dead_letters()

    @cached_property
    def aside(self) -> dict[int, str]:
        return {number: account.aside for number, account in sorted(self.inputs.items()) if account.aside}

    def missing(self, place: str) -> set[int]:
        """Return the inputs that have yet to reach a place."""
        return {number for number, account in self.inputs.items() if place in account.missing}

    def holder_of(self, numbers: Set[int]) -> str | None:
        """Return an output of the consumer that has all these inputs, or None. Logs and dead letters do not count."""
        places = (effect.place for effect in self._effects if self._run.demands.is_work(effect.place))
        return next(
            (place for place in places if all(place in self.inputs[number].reached for number in numbers)), None
        )

    def doubt_about(self, effect: Effect, missing: Set[int]) -> str:
        """Return why it may be no loss that a place lacks these inputs, or nothing."""
        if effect.is_long_lived:
            return "those keys expire, but would have lived for over a day"
        keepers = [self._keeper_of(self.inputs[number]) for number in sorted(missing)]
        if keepers and all(keepers) and not effect.is_for_all:
            return f"that input is dead-lettered in {keepers[0]}, so only a copy is missing"
        if missing and (holder := self.holder_of(missing)) and self._are_oldest(effect, missing):
            return f"only the oldest inputs are missing, and {holder} has them, so the service may have deleted them"
        return ""

    @cached_property
    def places_of_requests(self) -> list[Effect]:
        """The effects of which a failed HTTP request must have all or none."""
        run = self._run
        needs_demand = self._consumer.is_declared or run.demands.of(self._consumer.setting) is Demand.OPTIONAL
        return [
            effect
            for effect in self._effects
            if effect.only is None
            and run.demands.is_work(effect.place)
            and (not needs_demand or run.is_required(effect.place) or effect.place in run.declared)
        ]

    def _add_failed_requests(self) -> None:
        for fed in self._run.traces.inputs:
            if fed.source == REQUESTS and fed.response is None:
                due = {effect.place for effect in self.places_of_requests if effect.applies_to([fed.item])}
                self.inputs[fed.number] = InputAccount(due, has_failed=True)

    def _add_dead_letters(self) -> None:
        run, consumer = self._run, self._consumer
        takes_requests = consumer.source == REQUESTS
        # A dead letter of a later stage says nothing about what the request itself must leave.
        later = {number for topic in run.read_topics if takes_requests for number in run.traces.given(topic)}
        for place in run.dead_letter_places:
            if place == Kind.TOPIC.place(consumer.source):
                continue
            effects = (effect for effect in run.expected.effects if place in effect.places)
            usual = {number for effect in effects for number in effect.due(run.traces)}
            for number, items in run.traces.at(place).items():
                is_own = takes_requests or any(item.writer in (None, consumer.service) for item in items)
                account = self.inputs.get(number)
                if account and is_own and not (number in usual or number in later or place in account.due):
                    account.aside = place

    def _keeper_of(self, account: InputAccount) -> str | None:
        """Return a place that still has a rejected input, if the runs without faults reject that input too."""
        for_some = {effect.place for effect in self._effects if not effect.is_for_all}
        own = set(filter(self._run.demands.counts, account.due & for_some))
        is_set_aside = any(
            not self._run.demands.is_work(place) or place in self._run.expected.rejecting for place in own
        )
        return min(own & account.reached, default=None) if is_set_aside else None

    def _are_oldest(self, effect: Effect, missing: Set[int]) -> bool:
        """Whether the missing inputs are the oldest of their partitions, so that a cleanup may have deleted them."""
        traces = self._run.traces
        begun = set()
        for number, (record, *_) in traces.given(self._consumer.source).items():
            if number in missing and traces.partition_of(record) in begun:
                return False
            if effect.place in self.inputs[number].reached:
                begun.add(traces.partition_of(record))
        return can_forget(effect.place) and not effect.keeps_last
