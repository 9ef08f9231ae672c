"""What the runs without faults have shown about an application's effects. Values are only hashes."""

import json
from collections.abc import Iterable, Mapping, Sequence
from hashlib import blake2b
from typing import Any, NamedTuple

from fencepost.harness.tools.applications.effects.items import DATE, Item, without_tokens
from fencepost.harness.tools.applications.effects.places import Demand, Demands, Kind, kind_of, pattern_of
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Traces

#: Stands for all inputs in `Effect.values`.
EACH = "*"


class ServiceInput(NamedTuple):
    """The work of one service on one source: a topic, or the HTTP requests.

    is_declared: a pipeline of the user's is about it.
    """

    service: str
    source: str
    is_declared: bool = False

    @property
    def setting(self) -> str:
        """The consumer's name in the table `effects`."""
        return Kind.CONSUMER.place("/".join(filter(None, (self.service, self.source or "requests"))))

    def is_checked_in(self, place: str, demands: Demands) -> bool:
        """Return whether a place matters for the verdict. Beside a declared pipeline, it must be marked as required."""
        if self.is_declared or demands.of(self.setting) is Demand.OPTIONAL:
            return demands.of(place) is Demand.REQUIRED
        return demands.counts(place)

    def __str__(self) -> str:
        who = "the handler of the requests" if self.source == REQUESTS else f"the consumer of {self.source}"
        return f"{who} in {self.service}" if self.service else who


class Effect(NamedTuple):
    """A place that the inputs of a consumer must reach.

    An item is a record, row, line or call in that place.
    writers: the services whose items count.
    earlier: how many items an input already has in the place before this consumer processes it.
    untouched: if the consumer updates rows, the field values by which a row shows that it was not updated yet.
    only: the numbers of the inputs that must reach the place; None if there is no such list.
    condition: an alternative to `only`, as (field, value). Just the inputs with that value must reach the place.
    least: the fewest items that an input must leave.
    most: the most items that an input may leave, for each record of that input.
    values: field -> an input, or `EACH` for all -> the hashed values that both runs without faults have written.
    has_order: each input is one record, so the order of the outputs can be checked.
    alternatives: other places that an input may reach instead. Each input reaches this place or one of those.
    keeps_last: only the last input of each key must be there.
    is_long_lived: the place's keys expire, but not within a day.
    copies: a question, if the runs without faults had more than `most` items, which may be duplicates.
    varying: the fields that differ between runs without faults, such as a process id. If the place
        `keeps_last`, all its fields.
    counts: input -> [its items, its records in the source] without faults. It is empty if those runs disagree.
    ordered: the fields of `values` that depend on the order of the input, such as a running balance.
    order: by partition, the inputs in the order that gives those values.
    """

    consumer: ServiceInput
    place: str
    writers: Sequence[str | None]
    earlier: int
    untouched: Mapping[str, str]
    only: Sequence[int] | None = None
    condition: Sequence[str] | None = None
    least: int = 1
    most: int = 1
    values: Mapping[str, Mapping[str, Sequence[str]]] = {}
    has_order: bool = False
    alternatives: Sequence[Effect] = ()
    keeps_last: bool = False
    is_long_lived: bool = False
    copies: str = ""
    varying: Sequence[str] = ()
    counts: Mapping[str, Sequence[int]] = {}
    ordered: Sequence[str] = ()
    order: Mapping[str, Sequence[int]] = {}

    @property
    def places(self) -> list[str]:
        return [self.place, *(other.place for other in self.alternatives)]

    @property
    def is_for_all(self) -> bool:
        return self.only is None and self.condition is None

    def applies_to(self, records: Iterable[Item]) -> bool:
        """Return whether the records of an input meet the effect's condition, if there is one."""
        return self.condition is None or self.condition[1] in values_in(records).get(self.condition[0], ())

    def due(self, traces: Traces) -> set[int]:
        """Return the inputs of a run that must reach the place."""
        given = traces.given(self.consumer.source)
        if self.keeps_last:
            return {numbers[-1] for numbers in traces.by_key(self.consumer.source)}
        if self.condition is not None:
            return {number for number, records in given.items() if self.applies_to(records)}
        return set(given) if self.only is None else given.keys() & self.only

    def reached(self, traces: Traces) -> dict[int, list[Item]]:
        """Return the items that show the consumer's work, for each input that has any."""
        found = {}
        for number, items in traces.at(self.place).items():
            own = [item for item in items if item.writer in self.writers and not self._is_untouched(item)]
            if len(own) > self.earlier:
                found[number] = own
        for other in self.alternatives:
            for number, items in other.reached(traces).items():
                found.setdefault(number, []).extend(items)
        return found

    def _is_untouched(self, item: Item) -> bool:
        values = values_in([item]) if self.untouched else {}
        return bool(values) and all(values.get(field, {""}) == {old} for field, old in self.untouched.items())


class UnkeyedPlace(NamedTuple):
    """A place that a consumer changes, but that has no ids of single inputs, such as a table of sums.

    fields: the fields that ended with the same values in both runs without faults.
    least: if the place is a topic, the fewest records that it must have.
    order: that of the input, if the values depend on it. A place may have a further state with the fields that do not.
    """

    consumer: ServiceInput
    place: str
    fields: Sequence[str]
    digest: str
    least: int = 0
    order: Mapping[str, Sequence[int]] = {}

    def holds_in(self, traces: Traces) -> bool:
        items = traces.dump.get(self.place, ())
        return len(items) >= self.least and digest_of(self.place, items, self.fields) == self.digest


class Doubt(NamedTuple):
    """A place that gets only some inputs without faults, with the question about it."""

    effect: Effect
    question: str


class ExpectedEffects(NamedTuple):
    """All that the runs without faults, the controls, have shown about where the input must end.

    unchecked: the consumers that have no output to check.
    usual_places: the places that an input has reached at any time. An input there does not count as dead-lettered.
    inputs: the numbers of the first control's inputs, by their source (a topic, or the HTTP requests).
    input_us: the amount of that input as a time at the feeds' rate, if each run must get the same input.
    questions: the reasons why no run can be VALID until the user has answered.
    doubts: the questions about a place that gets only some inputs. Showing what happened to a missing input can help
        the user to answer them.
    names: the full name of a table or key, with its server and database -> the name that results show.
    changing: the places to which anything is written.
    rejecting: the places in which a malformed record ends up.
    rejected: the consumers whose ordinary input ends up only in such places, so that they may be rejecting all of it.
    left_out: a phrase for each field or number that is not compared.
    covered_us: the amount of input whose effects are known, as a time at the feeds' rate; 0 if that is not known.
    """

    consumers: Sequence[ServiceInput] = ()
    effects: Sequence[Effect] = ()
    states: Sequence[UnkeyedPlace] = ()
    unchecked: Sequence[ServiceInput] = ()
    usual_places: Sequence[str] = ()
    inputs: Mapping[str, Sequence[int]] = {}
    input_us: int | None = None
    questions: Sequence[str] = ()
    notes: Sequence[str] = ()
    doubts: Sequence[Doubt] = ()
    names: Mapping[str, str] = {}
    changing: Sequence[str] = ()
    rejecting: Sequence[str] = ()
    rejected: Sequence[ServiceInput] = ()
    left_out: Sequence[str] = ()
    covered_us: int = 0

    def effects_of(self, consumer: ServiceInput) -> list[Effect]:
        return [effect for effect in self.effects if effect.consumer == consumer]

    def places_of(self, consumer: ServiceInput) -> list[str]:
        traced = [place for effect in self.effects_of(consumer) for place in effect.places]
        return traced + list(dict.fromkeys(state.place for state in self.states if state.consumer == consumer))


def effects_from_json(data: Sequence[Any]) -> ExpectedEffects:
    """Restore expected effects from their form in JSON. Raises TypeError or ValueError for other data."""
    plain = ExpectedEffects(*data)
    return plain._replace(
        consumers=[ServiceInput(*fields) for fields in plain.consumers],
        effects=list(map(_effect_from_json, plain.effects)),
        states=[UnkeyedPlace(*fields)._replace(consumer=ServiceInput(*fields[0])) for fields in plain.states],
        unchecked=[ServiceInput(*fields) for fields in plain.unchecked],
        doubts=[Doubt(_effect_from_json(effect), question) for effect, question in plain.doubts],
        rejected=[ServiceInput(*fields) for fields in plain.rejected],
    )


def _effect_from_json(data: Sequence[Any]) -> Effect:
    plain = Effect(*data)
    return plain._replace(
        consumer=ServiceInput(*plain.consumer), alternatives=list(map(_effect_from_json, plain.alternatives))
    )


def _hash(text: str) -> str:
    return blake2b(text.encode(errors="replace"), digest_size=8).hexdigest()


def values_in(items: Iterable[Item]) -> dict[str, set[str]]:
    """Return the hashed values of each field, without ids and times."""
    values: dict[str, set[str]] = {}
    for item in items:
        for field, text in item.fields.items():
            values.setdefault(without_tokens(field), set()).add(_hash(without_tokens(text)))
    return values


def digest_of(place: str, items: Iterable[Item], fields: Sequence[str]) -> str:
    """Return a hash of the fields with these patterns, in any order. A topic holds the last value of each key."""
    rows: dict[object, str] = {}
    for index, item in enumerate(items):
        kept = {field: DATE.sub("*", text) for field, text in item.fields.items() if column_of(field) in fields}
        row = json.dumps(kept, sort_keys=True)
        rows[(item.key or row) if kind_of(place) is Kind.TOPIC else index] = row
    return _hash("\n".join(sorted(rows.values())))


def column_of(field: str) -> str:
    """Return a field's name without data. A short number is the position of a column."""
    return field if field.isdecimal() and len(field) < 3 else pattern_of(field)
