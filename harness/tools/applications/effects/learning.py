"""Derives from two runs without faults which places the inputs of each consumer must reach.

Two equal runs would agree by accident, as on row numbers or on who gets a limited stock. So the second control has its
input in reverse and at once. Its consumers are also released one by one, and what changes during a consumer's *stage*
is its effect. Otherwise the row that an API stores would hide that the consumer behind it stores nothing.

A value on which the two differ is either noise, such as a process id, or state that depends on the order, such as a
running balance. Where Kafka fixes that order, a *repetition* of the first control tells them apart.

What the user has stated is checked against these runs, and never replaces them.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import cache
from typing import NamedTuple

from fencepost.checkers.kafka.application.effects import both_answers, effects_line, number_line
from fencepost.harness.tools.applications.effects.expected import (
    Doubt,
    Effect,
    ExpectedEffects,
    ServiceInput,
    UnkeyedPlace,
    column_of,
    digest_of,
    values_in,
)
from fencepost.harness.tools.applications.effects.generated import generated_fields
from fencepost.harness.tools.applications.effects.numbers import counts_rows, with_number
from fencepost.harness.tools.applications.effects.orders import is_fixed, may_be_fixed, order_of
from fencepost.harness.tools.applications.effects.places import (
    INTERNAL_TOPIC,
    Demand,
    Demands,
    Kind,
    is_for_failures,
    is_for_unfinished_work,
    kind_of,
    matches,
)
from fencepost.harness.tools.applications.effects.routing import (
    alternatives_of,
    can_forget,
    could_filter,
    dropped_inputs,
    is_decided_by_reader,
    keeps_last_of_each_key,
)
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Traces
from fencepost.harness.tools.applications.effects.values import with_ordered_values, with_values
from fencepost.histories.text.plurals import count

_SHORT_NUMBER = re.compile(r"-?\d{1,7}(?:\.\d+)?")


class Stage(NamedTuple):
    """The places before a consumer was released, and when it had finished."""

    consumer: ServiceInput
    before: Traces
    after: Traces


class Surroundings(NamedTuple):
    """What a run without faults has shown of one service, apart from its effects.

    stores: its dependencies and the data files, a phrase each.
    opaque: the dependencies that it calls, and that have no dump.
    error: the last that it has logged. It is only shown.
    """

    stores: Sequence[str] = ()
    opaque: Sequence[str] = ()
    error: str | None = None


class Control(NamedTuple):
    """One run without faults.

    passed: the places in which an input was seen while it ran.
    stages: what each consumer changed when it was released. Only the second run releases them one by one.
    names: as those of `ExpectedEffects`.
    late_us: how long its last effect came after its work in Kafka.
    """

    traces: Traces
    consumers: Sequence[ServiceInput]
    services: Mapping[str, Surroundings] = {}
    input_us: int = 0
    passed: frozenset[str] = frozenset()
    stages: Sequence[Stage] = ()
    names: Mapping[str, str] = {}
    late_us: int = 0


#: Returns a run with the input of the first control in the same order, but at once; None if it did not finish.
type Repetition = Callable[[], Traces | None]


def learn(first: Control, second: Control, demands: Demands, repetition: Repetition = lambda: None) -> ExpectedEffects:
    """Return what each further run must show. `repetition` is called at most once, and only if it can add to that."""
    return _Learner(first, second, demands, repetition).expected()


class _Learner:
    def __init__(self, first: Control, second: Control, demands: Demands, repetition: Repetition) -> None:
        self._repetition = cache(repetition)
        self._first = first
        self._second = second
        self._both = (first.traces, second.traces)
        self._demands = demands
        self._effects: list[Effect] = []
        self._states: list[UnkeyedPlace] = []
        #: The places that a consumer changes in a way that cannot be predicted, each with the reason.
        self._unsteady: dict[tuple[ServiceInput, str], str] = {}
        #: The places with tokens for which no rule says which inputs they get.
        self._partial: list[Effect] = []
        self._doubts: list[Doubt] = []
        self._questions: list[str] = []
        self._notes: list[str] = []
        self._left_out: list[str] = []

    def expected(self) -> ExpectedEffects:
        traced = {place for traces in self._both for place in traces.places}
        for index, stage in enumerate(self._second.stages):
            if self._demands.of(stage.consumer.setting) is Demand.IGNORED:
                continue
            for place in sorted(traced.union(stage.after.dump, stage.before.dump)):
                if self._demands.of(place) is Demand.IGNORED:
                    continue
                if place in traced:
                    self._learn_effect(stage, self._second.stages[index + 1 :], place)
                elif self._demands.of(place) is Demand.OPTIONAL:
                    if _has_changed(stage, place):
                        self._unsteady[stage.consumer, place] = "is optional"
                elif self._demands.counts(place) and kind_of(place) not in (Kind.CALLS, Kind.QUERIES):
                    self._learn_state(stage, place)
            self._learn_alternatives(stage.consumer)
        found = ExpectedEffects(self._first.consumers, self._effects, self._states)
        unchecked = [
            consumer for consumer in found.consumers if not (consumer.is_declared or self._is_checked(consumer, found))
        ]
        self._ask_about_missing_places(found)
        needs_same_input = any(not state.consumer.is_declared for state in self._states) or any(
            effect.only is not None and not effect.consumer.is_declared and self._demands.counts(effect.place)
            for effect in self._effects
        )
        return found._replace(
            unchecked=unchecked,
            doubts=self._doubts,
            names={**self._second.names, **self._first.names},
            changing=sorted({place for traces in self._both for place, items in traces.new.items() if items}),
            usual_places=sorted(traced | self._first.passed | self._second.passed),
            inputs={consumer.source: sorted(self._first.traces.given(consumer.source)) for consumer in found.consumers},
            input_us=self._first.input_us if needs_same_input else None,
            questions=list(dict.fromkeys(self._questions)),
            notes=list(dict.fromkeys(self._notes)),
            left_out=self._left_out,
            covered_us=self._first.input_us,
        )

    # --- places with tokens -------------------------------------------------------------------------------------------

    def _learn_effect(self, stage: Stage, later: Sequence[Stage], place: str) -> None:
        consumer = stage.consumer
        given = set(self._second.traces.given(consumer.source))
        effect = _change_in(stage, place, given)
        # A join has its output only when its other side is released too.
        for other in later:
            if effect is None and other.consumer.service == consumer.service and consumer.source != REQUESTS:
                own = given.difference(self._second.traces.given(other.consumer.source))
                effect = _change_in(other._replace(consumer=consumer), place, own)
        if effect is None or self._is_late_work(effect, given):
            return
        rule = next((rule for rule in self._rules(effect) if self._fits(rule)), None)
        is_required = self._demands.of(place) is Demand.REQUIRED
        if self._is_stated_for_all(effect):
            self._effects.append(self._with_details(effect))
        elif (rule is None or rule.only is not None) and self._is_aggregate(place):
            self._learn_state(stage, place)
        elif keeps_last_of_each_key(effect, self._first.traces):
            self._learn_last_inputs(stage, effect)
        elif self._keeps_only_the_last(effect):
            if is_required:
                self._learn_state(stage, place)
            else:
                self._unsteady[consumer, place] = "keeps only the last inputs, so it cannot show the loss of others"
        elif is_required and self._demands.per_input(place) is None and self._loses_input(effect):
            self._effects.append(self._with_details(effect))
        elif rule is not None and (rule.is_for_all or not is_decided_by_reader(effect, self._both)):
            self._effects.append(self._with_details(rule))
            if is_required and not (rule.is_for_all or self._demands.per_input(place)):
                self._notes.append(f"{place} gets only some inputs; {number_line(place, '1')} would demand all")
        else:
            self._partial.append(effect)

    def _is_stated_for_all(self, effect: Effect) -> bool:
        """Whether a stated number demands each input. If dead letters have the others, a rule must say which."""
        demands, traces = self._demands, self._first.traces
        stated = demands.per_input(effect.place)
        dropped = dropped_inputs(effect, traces, lambda place: demands.counts(place) and not demands.is_work(place))
        return bool(stated and stated.least and (dropped or self._fits(effect)))

    def _loses_input(self, effect: Effect) -> bool:
        """Whether inputs end nowhere, although others with the same content have their output."""
        traces = self._first.traces
        return not could_filter(effect, traces, dropped_inputs(effect, traces, self._demands.counts))

    def _learn_last_inputs(self, stage: Stage, effect: Effect) -> None:
        """Learn a place that keeps only the last input of each key.

        A row may also have a number that is not from the last input, and so may be a sum over the earlier ones. The
        final content of the place is then compared too, as an `UnkeyedPlace`. So it is if the user requires a field.
        """
        traces, place = self._first.traces, effect.place
        detailed = self._with_details(effect)
        fields = sorted({*detailed.values, *detailed.varying})
        self._effects.append(
            detailed._replace(keeps_last=True, values={}, varying=fields, counts={}, ordered=(), order={})
        )
        self._notes.append(
            f"{place} keeps the last input of each key, so the loss of an earlier one does not show there"
        )
        given = traces.given(effect.consumer.source)
        is_required = any(self._demands.of(f"{place}#{field}") is Demand.REQUIRED for field in fields)
        if is_required or any(
            field in detailed.values and _SHORT_NUMBER.fullmatch(text) and text not in given[number][-1].fields.values()
            for number, items in effect.reached(traces).items()
            if number in given
            for field, text in items[0].fields.items()
        ):
            self._learn_state(stage, place)
            self._unsteady.pop((effect.consumer, place), None)

    def _learn_alternatives(self, consumer: ServiceInput) -> None:
        """Treat the places that together get each input once as one output.

        Any other place with only some inputs must get all if it is required, and otherwise raises a question.
        """
        partial = [effect for effect in self._partial if effect.consumer == consumer]
        by_reader = {effect.place for effect in partial if is_decided_by_reader(effect, self._both)}
        ends = [
            effect
            for effect in (
                *partial,
                *(known for known in self._effects if known.consumer == consumer and not known.is_for_all),
            )
            if self._demands.counts(effect.place)
            and not (effect.place in by_reader or is_for_unfinished_work(effect.place))
        ]
        joined: set[str] = set()
        for effect in sorted(partial, key=lambda effect: not self._demands.is_work(effect.place)):
            if effect.place in joined:
                continue
            if effect in ends and (others := alternatives_of(effect, ends, self._both)):
                self._effects.append(self._with_details(effect._replace(alternatives=others)))
                joined.update(other.place for other in others)
            elif self._demands.of(effect.place) is Demand.REQUIRED:
                self._effects.append(self._with_details(effect))
            else:
                shares = (
                    f"{len(effect.due(traces).intersection(effect.reached(traces))):,} of {len(effect.due(traces)):,}"
                    for traces in self._both
                )
                how = (
                    "their partition or its reader decides which"
                    if effect.place in by_reader
                    else "not always the same"
                )
                self._unsteady[consumer, effect.place] = f"gets only some inputs ({', then '.join(shares)}), and {how}"

    def _is_late_work(self, effect: Effect, given: set[int]) -> bool:
        """Whether an effect is really an earlier consumer's, which has flushed its last output only now."""
        return any(
            (known.place, known.writers, known.earlier, known.untouched)
            == (effect.place, effect.writers, effect.earlier, effect.untouched)
            and given <= known.due(self._second.traces)
            for known in self._effects
        )

    def _rules(self, effect: Effect) -> Iterator[Effect]:
        """Yield versions of an effect with different guesses at which inputs must reach its place, the simplest first.

        The guesses are: all inputs; those with a certain value in one field; exactly those that reached it in the first
        run.
        """
        yield effect
        traces = self._first.traces
        given = traces.given(effect.consumer.source)
        reached = sorted(given.keys() & effect.reached(traces))
        if not reached:
            return
        if reached[1:]:  # any value of a single input would fit
            for field, values in sorted(values_in(given[reached[0]]).items()):
                yield from (effect._replace(condition=(field, value)) for value in sorted(values))
        yield effect._replace(only=reached)

    def _fits(self, effect: Effect) -> bool:
        source = effect.consumer.source
        return all(effect.due(traces) == effect.reached(traces).keys() & traces.given(source) for traces in self._both)

    def _is_aggregate(self, place: str) -> bool:
        """Whether a topic has tokens only in headers. Kafka Streams gives a sum the headers of its last input.

        The first sum of a key may be a single input, and so have its token.
        """
        traces = self._first.traces
        own = {token for fed in traces.inputs for token in fed.item.tokens | fed.item.context_tokens}
        records = traces.dump.get(place, ())
        first = {record.key: record for record in reversed(records)}
        sums = [record for record in records if record is not first[record.key]] or records
        has_headers = kind_of(place) is Kind.TOPIC and all(record.context_tokens & own for record in records)
        return has_headers and not any(record.tokens & own for record in sums)

    def _keeps_only_the_last(self, effect: Effect) -> bool:
        """Whether later inputs replace earlier ones, as in an upsert on a few keys."""
        given = sorted(self._first.traces.given(effect.consumer.source))
        reached = effect.reached(self._first.traces).keys() & given
        return (
            can_forget(effect.place)
            and len(given) > 1
            and given[-1] in reached
            and min(reached) >= given[len(given) // 2]
        )

    def _with_details(self, effect: Effect) -> Effect:
        effect = with_number(effect, self._both, self._demands)
        effect = with_values(effect, *self._both)
        fields = self._may_follow_order(effect.consumer, effect.places, effect.varying)
        if fields and (repeated := self._repeated(effect.consumer)):
            effect = with_ordered_values(effect, fields, self._first.traces, repeated)
        has_copies = any(
            traces.given(effect.consumer.source).get(number, ())[1:]
            for traces in self._both
            for number in effect.reached(traces)
        )
        return effect._replace(
            is_long_lived=any(item.is_long_lived for item in self._first.traces.new.get(effect.place, ())),
            has_order=not (effect.earlier or has_copies),
        )

    # --- values that depend on the order ------------------------------------------------------------------------------

    def _may_follow_order(self, consumer: ServiceInput, places: Sequence[str], varying: Iterable[str]) -> list[str]:
        """Return the varying fields that would be compared, if they were the same for the same order."""
        fields = [field for field in varying if self._demands.compares(f"{places[0]}#{field}")]
        if not (fields and consumer.is_checked_in(places[0], self._demands)):
            return []
        generated = {column_of(field) for place in places for field in generated_fields(place, self._first.traces)}
        return [field for field in fields if column_of(field) not in generated]

    def _repeated(self, consumer: ServiceInput) -> Traces | None:
        """Return the repetition of the first control, if the order of a consumer's input is fixed."""
        first, source = self._first.traces, consumer.source
        repeated = self._repetition() if may_be_fixed(first, source) else None
        return repeated if repeated and is_fixed(first, repeated, source) else None

    # --- places without tokens ----------------------------------------------------------------------------------------

    def _learn_state(self, stage: Stage, place: str) -> None:
        if not _has_changed(stage, place):
            return
        consumer, first = stage.consumer, self._first.traces
        items = first.dump.get(place, [])
        columns = {column_of(field) for item in (*items, *stage.before.dump.get(place, [])) for field in item.fields}
        # A row number agrees by itself, and would then keep out every other field.
        wanted = sorted(
            (field for field in columns if self._demands.compares(f"{place}#{field}")),
            key=lambda field: (counts_rows(items, field), field),
        )
        states = list(filter(None, [_agreed_state(stage, place, wanted, first, self._second.traces)]))
        steady = {field for state in states for field in state.fields}
        fields = self._may_follow_order(consumer, [place], (field for field in wanted if field not in steady))
        if fields and (repeated := self._repeated(consumer)):
            ordered = _agreed_state(stage, place, [*sorted(steady), *fields], first, repeated)
            if ordered and not steady.issuperset(ordered.fields):
                states.append(ordered._replace(order=order_of(first, consumer.source)))
        if not states:
            self._unsteady[consumer, place] = "has no token of an input, and ends differently in each run"
            return
        self._states += states
        if left := sorted(columns.difference(*(state.fields for state in states))):
            self._left_out.append(f"the values of {', '.join(left):.200} in {place}")

    # --- questions ----------------------------------------------------------------------------------------------------

    def _is_checked(self, consumer: ServiceInput, found: ExpectedEffects) -> bool:
        """Return whether a consumer has a lasting effect, and ask about what is unclear."""
        if self._demands.of(consumer.setting) in (Demand.IGNORED, Demand.OPTIONAL):
            return False
        places = found.places_of(consumer)
        has_work = any(map(self._demands.is_work, places))
        unsteady = {place: why for (own, place), why in self._unsteady.items() if own == consumer}
        for place in filter(self._demands.is_work, unsteady):
            # Beside a real effect, changing state without tokens is a heartbeat or a checkpoint.
            if has_work and not any(traces.at(place) for traces in self._both):
                self._notes.append(f"{place} was not checked, because it {unsteady[place]}")
            else:
                question = f"without faults, {place} {unsteady[place]}"
                partial = [effect for effect in self._partial if (effect.consumer, effect.place) == (consumer, place)]
                otherwise = (
                    f"if that is right, add {effects_line(place, Demand.OPTIONAL)}; otherwise check it with verify"
                )
                self._questions.append(f"{question}; {both_answers(place) if partial else otherwise}")
                self._doubts += [Doubt(effect, self._questions[-1]) for effect in partial]
        around = self._first.services.get(consumer.service, Surroundings())
        if has_work:
            self._ask_about_hidden_calls(around)
            return True
        # A framework's own topic, or one for failures, may rightly lead to nothing new.
        is_fed = any(fed.source == consumer.source for fed in self._first.traces.inputs)
        if not is_fed and (INTERNAL_TOPIC.search(consumer.source) or is_for_failures(consumer.source)):
            return True
        if not any(map(self._demands.is_work, unsteady)):
            self._ask_about_idle(consumer, [*places, *unsteady], around)
        return False

    def _ask_about_idle(self, consumer: ServiceInput, places: Sequence[str], around: Surroundings) -> None:
        if any(self._demands.of(place) is Demand.OPTIONAL for place in places):
            return
        if not (around.stores or any(map(self._demands.counts, places)) or consumer.source == REQUESTS):
            return
        parts = [
            f"{consumer} shows no lasting effect" + (f", although it has {around.stores[0]}" if around.stores else "")
        ]
        if consumer.source == REQUESTS:
            parts.append(f"it answered {count(len(self._first.traces.given(REQUESTS)), 'request')} with success")
        if around.error:
            parts.append(f"it logged: {around.error}")
        if places:
            parts.append(f"its input reaches only {', '.join(places)}")
            if any(map(is_for_failures, places)):
                parts.append("if it rejects that input, give the feed a real sample")
            parts.append(f"if that is its work, add {effects_line(places[0], Demand.REQUIRED)}")
        else:
            parts.append("if it should send or store something, correct the service or the feed's sample")
            parts.append(f"if not, add {effects_line(consumer.setting, Demand.IGNORED)}")
        self._questions.append("; ".join(parts))

    def _ask_about_hidden_calls(self, around: Surroundings) -> None:
        """Ask about each dependency whose data cannot be seen.

        The visible effect may be only a mark against duplicates, which the service sets before its real work.
        """
        for name in around.opaque:
            place = Kind.CALLS.place(name)
            if self._demands.of(place) is None and not self._first.traces.at(place):
                self._questions.append(
                    f"what the calls to {name} do with the input cannot be seen; give that dependency a dump, or "
                    f"add {effects_line(place, Demand.IGNORED)}"
                )

    def _ask_about_missing_places(self, found: ExpectedEffects) -> None:
        checked = {place for consumer in found.consumers for place in found.places_of(consumer)}
        for name in self._demands.required:
            if not any(matches(place, name) for place in checked):
                line = effects_line(name, Demand.OPTIONAL)
                self._questions.append(
                    f"{name} is required, but shows no steady effect of the input; if the input should get there, "
                    f"correct the service or the feed's sample; if not, write {line}"
                )
        self._questions += [
            f"{place} has no id of each input, so its effects-per-input cannot be checked; remove that line"
            for place in sorted(checked.difference(*(effect.places for effect in found.effects)))
            if self._demands.per_input(place)
        ]
        for place in filter(self._demands.is_work, self._first.traces.places):
            if not self._second.traces.at(place):
                self._questions.append(
                    f"only the first of two runs without faults changed {place}; let each run start empty, or add "
                    f"{effects_line(place, Demand.OPTIONAL)}"
                )


def _agreed_state(stage: Stage, place: str, wanted: Sequence[str], first: Traces, other: Traces) -> UnkeyedPlace | None:
    """Return the final state of the wanted fields on which two runs agree; None if it shows nothing of their work."""
    items, other_items, before, after = (
        traces.dump.get(place, []) for traces in (first, other, stage.before, stage.after)
    )
    fields: list[str] = []
    for field in wanted:
        if digest_of(place, items, [*fields, field]) == digest_of(place, other_items, [*fields, field]):
            fields.append(field)
    digest = digest_of(place, items, fields)
    if (
        digest != digest_of(place, other_items, fields)
        or digest_of(place, before, fields) == digest_of(place, after, fields)
        or not (fields or len(items) > 1)
    ):
        return None
    return UnkeyedPlace(stage.consumer, place, fields, digest, len(items) if len(items) == len(other_items) else 0)


def _has_changed(stage: Stage, place: str) -> bool:
    before = stage.before.dump.get(place, [])
    after = stage.after.dump.get(place, [])
    return {item.content for item in before} != {item.content for item in after} or len(before) != len(after)


def _change_in(stage: Stage, place: str, inputs: set[int]) -> Effect | None:
    """Return what a released consumer has added or updated for these inputs in a place, or None."""
    before = stage.before.at(place)
    after = {number: items for number, items in stage.after.at(place).items() if number in inputs}
    if grown := [number for number, items in after.items() if len(items) > len(before.get(number, ()))]:
        old = {item.content for number in grown for item in before.get(number, ())}
        new = [item for number in grown for item in after[number] if item.content not in old] or after[grown[0]]
        writers = {item.writer for item in new}
        if kind_of(place) is Kind.TOPIC and not (writers := writers - {None}):  # only the feed has written
            return None
        earlier = min(sum(item.writer in writers for item in before.get(number, ())) for number in grown)
        return Effect(stage.consumer, place, sorted(writers, key=str), earlier, {})
    updated = [number for number, items in after.items() if values_in(items) != values_in(before[number])]
    old_values = values_in(item for number in updated for item in before[number])
    new_values = values_in(item for number in updated for item in after[number])
    # The empty text stands for a field that a document does not have yet.
    pairs = {field: old_values.get(field, {""}) for field in new_values}
    untouched = {field: min(old) for field, old in pairs.items() if len(old) == 1 and old.isdisjoint(new_values[field])}
    return Effect(stage.consumer, place, [None], 0, untouched) if updated else None
