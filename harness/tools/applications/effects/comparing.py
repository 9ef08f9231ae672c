"""Compares where the inputs of a run have ended with where they end without faults.

Whether an input is lost or repeated is left to the checker, which gets each place as a `FoundPipeline`. Values never
reach the history, so they are compared here.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import cached_property

from fencepost.checkers.kafka.application.effects import (
    Difference,
    FoundPipeline,
    PartialRequest,
    Severity,
    both_answers,
    effects_line,
)
from fencepost.harness.tools.applications.effects.accounts import ConsumerAccounts, RunView
from fencepost.harness.tools.applications.effects.expected import (
    EACH,
    Effect,
    ServiceInput,
    UnkeyedPlace,
    column_of,
    values_in,
)
from fencepost.harness.tools.applications.effects.items import Item
from fencepost.harness.tools.applications.effects.numbers import allowed_items, is_counted
from fencepost.harness.tools.applications.effects.orders import in_same_order, order_of
from fencepost.harness.tools.applications.effects.places import (
    Demand,
    Kind,
    PerInput,
    is_for_failures,
    kind_of,
    name_of,
)
from fencepost.harness.tools.applications.effects.traces import Traces
from fencepost.harness.tools.applications.effects.values import usual_values
from fencepost.histories.text.plurals import count


class EffectComparison(RunView):
    """Decides whether each difference from the runs without faults is a violation, a question or a note."""

    def pipelines(self, hashed: Callable[[int], str], before_stop: Traces | None = None) -> Iterator[FoundPipeline]:
        """Yield a pipeline for the checker for each expected effect, and for each place that gets only some inputs.

        hashed: gives the id of an input.
        before_stop: the places when Fencepost decided to stop the application.
        """
        for effect in self.expected.effects:
            accounts = self._accounts[effect.consumer]
            missing = {number for number in self.missing(effect) if not accounts.inputs[number].has_failed}
            doubt = accounts.doubt_about(effect, missing)
            late = effect.reached(self.traces).keys() - effect.reached(before_stop or self.traces).keys()
            yield self._pipeline(effect, hashed)._replace(
                missing=self._if_missing(effect, bool(doubt)),
                extra=self._if_extra(effect),
                doubt=doubt,
                may_be_optional=bool(missing and accounts.holder_of(missing))
                and not any(map(self.is_required, effect.places)),
                after_stop=list(map(hashed, sorted(late))),
            )
        for effect, question in self.expected.doubts:
            yield self._pipeline(effect, hashed)._replace(missing=Severity.NOTE, extra=Severity.NOTE, question=question)

    def partial_requests(self, hashed: Callable[[int], str]) -> Iterator[PartialRequest]:
        """Yield the failed HTTP requests that have only some of their effects."""
        for accounts in self._accounts.values():
            for number, missing in self._unmatched(accounts)[0].items():
                reached = accounts.inputs[number].reached & accounts.inputs[number].due
                doubtful = {
                    place for place in reached | missing if not (self.is_required(place) or place in self.declared)
                }
                is_violation = bool(reached - doubtful and missing - doubtful)
                yield PartialRequest(hashed(number), sorted(reached), sorted(missing), is_violation, sorted(doubtful))

    def missing(self, effect: Effect) -> set[int]:
        """Return the inputs that have yet to reach a place."""
        accounts = self._accounts[effect.consumer]
        partial, _ = self._unmatched(accounts)
        return {
            number
            for number in accounts.missing(effect.place)
            if not accounts.inputs[number].has_failed or effect.place in partial.get(number, ())
        }

    def awaited(self) -> list[Effect]:
        """Return the effects for whose missing inputs a run must wait."""
        return [effect for effect in self.expected.effects if self.counts(effect) or effect.place in self.declared]

    def counts(self, expected: Effect | UnkeyedPlace) -> bool:
        """Return whether a place matters for the verdict."""
        return expected.consumer.is_checked_in(expected.place, self.demands)

    def differences(self) -> Iterator[Difference]:
        """Yield what differs from the runs without faults, apart from lost and repeated input."""
        for effect in filter(self.counts, self.expected.effects):
            yield from self._doubtful_dead_letters(effect)
            yield from self._other_items(effect)
            yield from self._further_inputs(effect)
        for accounts in self._accounts.values():
            yield from self._stray_effects(accounts)
        for state in self.expected.states:
            if not self.has_odd_input and not state.holds_in(self.traces):
                yield self._other_state(state)

    def left_out(self) -> Iterator[str]:
        """Yield a phrase for each field and number that is not compared with the runs without faults."""
        yield from self.expected.left_out
        for effect in filter(self.counts, self.expected.effects):
            place = effect.place
            if effect.keeps_last:
                if all(state.place != place for state in self.expected.states):
                    yield f"the values in {place}, which later input overwrites"
                continue
            if fields := [field for field in effect.varying if self.demands.compares(f"{place}#{field}")]:
                yield f"the values of {', '.join(fields):.200} in {place}, which differ between runs without faults"
            has_range = effect.least != effect.most and is_counted(place, self.demands)
            if has_range and not effect.counts:
                yield f"each input's number of items in {place}, which differs between runs without faults"
            if self._displaced[effect.consumer] and (
                has_range or any(EACH not in usual for usual in effect.values.values())
            ):
                yield f"the exact effects in {place} of inputs that follow a missing or unusual one"
            elif effect.ordered and (fields := sorted(self.skipped_fields(effect).intersection(effect.ordered))):
                yield f"the values of {', '.join(fields):.200} in {place}, from where the input had another order"

    def skipped_fields(self, effect: Effect) -> set[str]:
        """Return the fields of an effect's `values` that could not be compared for some input.

        No run without faults has unusual input. So beside that, a field needs only some inputs that it has not
        affected.
        """
        reached = self._with_usual_output(effect).keys()
        skipped = set()
        for field, inputs in self._comparable(effect).items():
            if reached.isdisjoint(inputs) or not (self.has_odd_input or reached <= inputs):
                skipped.add(field)
        return skipped

    def can_compare(self, state: UnkeyedPlace) -> bool:
        """Return whether a run shows if a final state is right."""
        return state.holds_in(self.traces) or self._has_input_of(state)

    @cached_property
    def _displaced(self) -> dict[ServiceInput, set[int]]:
        """By consumer, the inputs that may rightly have other effects, because the input before them was different."""
        everything = {fed.number for fed in self.traces.inputs}
        return {
            consumer: everything if self.has_odd_input else self._after_gaps(consumer)
            for consumer in self.expected.consumers
        }

    def _after_gaps(self, consumer: ServiceInput, more_gaps: Collection[int] = ()) -> set[int]:
        """Return the inputs that follow one with the same key which the consumer has not processed.

        The second run without faults keeps only the order within each key. So an effect that is not `ordered`, such as
        a number for each customer, can depend only on earlier inputs with the same key.
        """
        given = self.traces.given(consumer.source)
        absent = self._set_aside.union(more_gaps, set(self.expected.inputs.get(consumer.source, ())).difference(given))
        keys_with_gaps, after = set(), set()
        for fed in self.traces.inputs:
            if fed.item.key in keys_with_gaps:
                after.add(fed.number)
            elif fed.number in absent and fed.item.key:
                keys_with_gaps.add(fed.item.key)
        return after

    def _after_odd_input(self, consumer: ServiceInput, missing: set[int]) -> set[int]:
        """Return the inputs that Fencepost has changed, repeated or moved, and those that may depend on them."""
        repeated = {number for number, records in self.traces.given(consumer.source).items() if records[1:]}
        odd = missing.union(self.spoilt, self.after_odd_fault, repeated)
        return odd | self._after_gaps(consumer, odd)

    @cached_property
    def _out_of_turn(self) -> set[int]:
        """The inputs that a service has set aside, or has sent to a topic of its own to try them again later."""
        detours = set(filter(self.is_read, self.traces.places)).difference(self.expected.usual_places)
        return self._set_aside.union(self.spoilt, *map(self.traces.at, detours))

    @cached_property
    def _set_aside(self) -> set[int]:
        return {number for consumer in self.expected.consumers for number in self._aside(consumer)}

    def _allowed(self, effect: Effect) -> dict[int, PerInput]:
        """Return how many items each input may have in a place."""
        displaced = self._displaced[effect.consumer]
        return {
            number: allowed_items(effect, None if number in displaced else number, len(records))
            for number, records in self.traces.given(effect.consumer.source).items()
        }

    @cached_property
    def _accounts(self) -> dict[ServiceInput, ConsumerAccounts]:
        return {consumer: ConsumerAccounts(self, consumer) for consumer in self.expected.consumers}

    def _aside(self, consumer: ServiceInput) -> dict[int, str]:
        return self._accounts[consumer].aside

    def _pipeline(self, effect: Effect, hashed: Callable[[int], str]) -> FoundPipeline:
        due = effect.due(self.traces).union(self.stale.get(effect.place, ()))
        given = self.traces.given(effect.consumer.source)
        most_items = None if all(is_counted(place, self.demands) for place in effect.places) else 1
        routes = (effect, *effect.alternatives) if effect.alternatives else ()
        return FoundPipeline(
            service=effect.consumer.service,
            source=effect.consumer.source,
            place=effect.place,
            topic=name_of(effect.place) if kind_of(effect.place) is Kind.TOPIC else None,
            outputs={
                hashed(number): [item.position if effect.has_order else None for item in items[:most_items]]
                for number, items in sorted(effect.reached(self.traces).items())
            },
            most=effect.most,
            optional=list(map(hashed, sorted(given.keys() - due))),
            spoilt=list(map(hashed, sorted(self.spoilt))),
            aside={hashed(number): place for number, place in self._aside(effect.consumer).items()},
            routes={hashed(number): route.place for route in routes for number in route.reached(self.traces)},
            keeps_last=effect.keeps_last,
            copies=effect.copies,
            most_by_input={
                hashed(number): allowed.most
                for number, allowed in sorted(self._allowed(effect).items())
                if allowed.most != effect.most * len(given[number])
            },
        )

    def _has_same_input(self, consumer: ServiceInput) -> bool:
        usual = self.expected.inputs[consumer.source]
        return not (self.has_odd_input or self._aside(consumer)) and self.traces.given(consumer.source).keys() == set(
            usual
        )

    def _has_input_of(self, state: UnkeyedPlace) -> bool:
        has_order = not state.order or (
            not self._out_of_turn and order_of(self.traces, state.consumer.source) == state.order
        )
        return has_order and self._has_same_input(state.consumer)

    def _if_missing(self, effect: Effect, is_doubtful: bool) -> Severity:
        if not self.counts(effect):
            is_open = not (
                effect.consumer.is_declared or self.demands.of(effect.place) or self.demands.of(effect.consumer.setting)
            )
            return Severity.QUESTION if effect.is_long_lived and is_open else Severity.NOTE
        if is_doubtful and not self.is_required(effect.place):
            return Severity.QUESTION
        # Which inputs get there may depend on the others, as with an alert at a threshold.
        if effect.only is not None and not self._has_same_input(effect.consumer):
            return Severity.QUESTION
        if kind_of(effect.place) is Kind.CALLS and not self.is_required(effect.place):
            others = set(self.expected.places_of(effect.consumer)) - set(effect.places)
            if any(map(self.demands.is_work, others)):  # the call may be a notification that is meant to be lossy
                return Severity.QUESTION
        return Severity.VIOLATION

    def _if_extra(self, effect: Effect) -> Severity:
        if not self.counts(effect):
            return Severity.NOTE
        if effect.copies and not self.is_required(effect.place):
            return Severity.QUESTION
        if kind_of(effect.place) is Kind.TOPIC or self.is_required(effect.place):
            return Severity.VIOLATION
        # Beside a place that is right, a row for each attempt may be an audit trail.
        others = [other for other in self.expected.effects if other.consumer == effect.consumer and other is not effect]
        states = [state for state in self.expected.states if state.consumer == effect.consumer]
        wrong = {state.place for state in states if not state.holds_in(self.traces)}
        has_right_state = any(state.place not in wrong for state in states)
        return Severity.QUESTION if has_right_state or any(map(self._is_right, others)) else Severity.VIOLATION

    def _is_right(self, effect: Effect) -> bool:
        reached = effect.reached(self.traces)
        has_extra = any(
            len(reached.get(number, ())) > allowed.most for number, allowed in self._allowed(effect).items()
        )
        return self.demands.is_work(effect.place) and is_counted(effect.place, self.demands) and not has_extra

    # --- failed requests ----------------------------------------------------------------------------------------------

    def _unmatched(self, accounts: ConsumerAccounts) -> tuple[dict[int, set[str]], Counter[str]]:
        """Return the places that each failed HTTP request has not reached, and each place's number of leftover items.

        A row may have only an id that the service has generated. If the request got no response, nothing links the row
        to it. So each item that belongs to no known request is credited to one failed request that seems to lack that
        place. The items that remain after that are the leftover ones.
        """
        failed = {number: account for number, account in accounts.inputs.items() if account.has_failed}
        if not failed:
            return {}, Counter()
        own_tokens = {token for fed in self.traces.inputs for token in fed.item.tokens}
        strays = Counter[str]()
        for effect in accounts.places_of_requests:
            if all(item.tokens.isdisjoint(own_tokens) for item in self.traces.new.get(effect.place, ())):
                number = sum(len(self.traces.strays(place)) for place in effect.places) // effect.least
                strays[effect.place] = number if number <= len(failed) else 0
        partial = {}
        for number, account in failed.items():
            if missing := {place for place in account.missing if not strays[place]}:
                partial[number] = missing
            strays -= Counter(account.missing)
        return partial, strays

    def _stray_effects(self, accounts: ConsumerAccounts) -> Iterator[Difference]:
        _, strays = self._unmatched(accounts)
        places = sorted(
            (effect.place for effect in accounts.places_of_requests if effect.is_for_all), key=strays.__getitem__
        )
        if places and (surplus := strays[places[-1]] - strays[places[0]]):
            what = f"after failed requests, {places[-1]} has {count(surplus, 'item')} for which {places[0]} has none"
            advice = "put ${id} into a field of the request that reaches both, so that they can be compared"
            yield Difference(Severity.QUESTION, what, advice)

    # --- input that is set aside --------------------------------------------------------------------------------------

    def _doubtful_dead_letters(self, effect: Effect) -> Iterator[Difference]:
        """Ask about missing input that is in a place which may or may not hold dead letters.

        A key in Redis may hold dead letters, or a lock that was left. A topic that is read may be for retries. And a
        stated number, like a pipeline, does not let input go just anywhere else.
        """
        lacking = effect.due(self.traces).difference(effect.reached(self.traces), self.spoilt)
        places = Counter(place for number, place in self._aside(effect.consumer).items() if number in lacking)
        for place, inputs in sorted(places.items()):
            is_doubtful = kind_of(place) not in (Kind.TOPIC, Kind.TABLE) or self.is_read(place)
            is_doubtful |= self.demands.per_input(effect.place) is not None and not is_for_failures(place)
            if is_doubtful and self.demands.of(place) is None:
                advice = f"if it is dead-lettered there, add {effects_line(place, Demand.DEAD_LETTERS)}"
                advice += '; "ignored" makes it a loss'
                what = f"input that is missing in {effect.place} is in {place} ({count(inputs, 'record')})"
                yield Difference(Severity.QUESTION, what, advice)

    # --- values -------------------------------------------------------------------------------------------------------

    def _other_items(self, effect: Effect) -> Iterator[Difference]:
        allowed, reached = self._allowed(effect), self._with_usual_output(effect)
        if short := [len(items) for number, items in reached.items() if len(items) < allowed[number].least]:
            stated = self.demands.per_input(effect.place)
            usual_words = "stated" if stated and max(short) < stated.least else "without faults"
            what = f"{effect.place} has fewer items than {usual_words} for {count(len(short), 'input')}"
            yield self._difference(effect.place, what, Demand.OPTIONAL)
            return
        for field, inputs in sorted(Counter(self._changed_fields(effect, reached)).items()):
            if self.demands.compares(name := f"{effect.place}#{field}"):
                what = f"{name} has another value than without faults for {count(inputs, 'input')}"
                if self.has_odd_input and self.is_required(name) and EACH not in effect.values.get(field, [EACH]):
                    # Unusual input may rightly change even that, as a transaction's marker moves the offsets.
                    yield Difference(Severity.QUESTION, f"after unusual input, {what}", "check it with verify")
                else:
                    yield self._difference(name, what, Demand.IGNORED)

    def _with_usual_output(self, effect: Effect) -> dict[int, list[Item]]:
        """Return the items of each input that should have left the same as without faults."""
        exempt, given = self.spoilt | self._set_aside, self.traces.given(effect.consumer.source)
        due, found = effect.due(self.traces), effect.reached(self.traces)
        reached = {number: items for number, items in found.items() if number in due and number not in exempt}
        # A longer run without faults may show inputs that pass a filter, although the learnt condition excludes them.
        for number in given.keys() - due - exempt - self._displaced[effect.consumer]:
            if effect.counts.get(str(number), [0])[0]:
                reached[number] = found.get(number, [])
        return reached

    def _comparable(self, effect: Effect) -> dict[str, set[int]]:
        """Return, for each field of an effect's `values`, the inputs that must have their usual values in it."""
        consumer, missing = effect.consumer, self.missing(effect)
        everything = {
            number
            for number, items in self._with_usual_output(effect).items()
            if all(item.fields for item in items) or not self._is_batched(effect)
        }
        displaced = self._displaced[consumer]
        # To know that a required field is right, even a run with unusual input must compare it.
        affected = self._after_odd_input(consumer, missing) if self.has_odd_input else displaced
        order = order_of(self.traces, consumer.source) if effect.ordered else {}
        in_order = in_same_order(effect.order, order, self._out_of_turn | missing)
        comparable = {}
        for field, by_input in effect.values.items():
            inputs = everything
            if EACH not in by_input:
                exempt = affected if self.is_required(f"{effect.place}#{field}") else displaced
                inputs = {number for number in everything - exempt if str(number) in by_input}
            comparable[field] = inputs & in_order if field in effect.ordered else inputs
        return comparable

    def _changed_fields(self, effect: Effect, reached: Mapping[int, Sequence[Item]]) -> Iterator[str]:
        """Yield a field once for each input that has other values in it than without faults."""
        columns = set(map(column_of, (*effect.values, *effect.varying)))
        comparable = self._comparable(effect)
        for number, items in reached.items():
            if not all(item.fields for item in items) and self._is_batched(effect):
                continue
            values, is_displaced = values_in(items), number in self._displaced[effect.consumer]
            # A duplicate has its own finding, and may add values.
            is_exact = not is_displaced and len(items) == effect.counts.get(str(number), [0])[0]
            for field, inputs in comparable.items():
                usual, own = usual_values(effect, field, number), values.get(field, set())
                if usual is None or number not in inputs:
                    continue
                if not own >= usual or (is_exact and (usual or not self._is_batched(effect)) and own != usual):
                    yield field
            if is_exact and effect.values:
                yield from (field for field in values.keys() - effect.values.keys() if column_of(field) not in columns)

    def _further_inputs(self, effect: Effect) -> Iterator[Difference]:
        """Yield a difference if a place has inputs that it does not get without faults.

        For example, a filter that has lost its state lets more records pass. An input that is also missing from another
        place is not reported here, because it counts as dead-lettered.
        """
        usual = set(self.expected.inputs[effect.consumer.source])
        if (
            self.has_odd_input
            or effect.keeps_last
            or not (self.demands.is_work(effect.place) and usual <= self.traces.given(effect.consumer.source).keys())
        ):
            return
        usual.update(int(number) for number, (items, _) in effect.counts.items() if not items)
        further = usual.intersection(effect.reached(self.traces))
        for other in self.expected.effects:
            due = other.due(self.traces)
            further -= due if other.place == effect.place else due.difference(other.reached(self.traces))
        if further:
            what = f"{effect.place} has {count(len(further), 'input')} that it does not get without faults"
            yield self._difference(effect.place, what, Demand.OPTIONAL)

    def _is_batched(self, effect: Effect) -> bool:
        """Whether a place has a row or record with several inputs. Its fields then belong to none of them."""
        return effect.place in self._batched_places

    @cached_property
    def _batched_places(self) -> set[str]:
        return {
            place
            for place, items in self.traces.dump.items()
            if any(len(self.traces.owners(item)) > 1 for item in items)
        }

    def _other_state(self, state: UnkeyedPlace) -> Difference:
        what = f"{state.place} ends in another state than without faults"
        if not self.counts(state):
            return Difference(Severity.NOTE, what)
        if self._has_input_of(state):
            return self._difference(state.place, what, Demand.OPTIONAL)
        what = f"{state.place} cannot be compared, because the runs without faults processed other input"
        if state.order and self._has_same_input(state.consumer):
            what = f"{state.place} cannot be compared in full, because the input had another order than without faults"
            if any(other.place == state.place and not other.order for other in self.expected.states):
                return Difference(Severity.NOTE, what)
        if any(
            effect.consumer == state.consumer and self.demands.is_work(effect.place) for effect in self.expected.effects
        ):
            return Difference(Severity.NOTE, what)
        return Difference(
            Severity.QUESTION, what, f"check it with verify, or add {effects_line(state.place, Demand.OPTIONAL)}"
        )

    def _difference(self, name: str, what: str, harmless: Demand) -> Difference:
        if self.is_required(name) or (self.demands.same_values and kind_of(name) is Kind.TOPIC):
            return Difference(Severity.VIOLATION, what)
        return Difference(Severity.QUESTION, what, both_answers(name, harmless))
