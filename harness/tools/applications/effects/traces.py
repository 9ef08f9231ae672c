"""Finds the input that each row, record, line or call belongs to.

An input's tokens are those that no other input has. A token that appears beside just one input, such as a UUID that
the service has made, is its *alias*, and leads to it too.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from fencepost.harness.tools.applications.effects.items import ID_NAME, Dump, Item
from fencepost.harness.tools.applications.effects.places import Kind, kind_of, pattern_of

#: The source of the inputs that are HTTP requests. Any other source is a topic.
REQUESTS = ""


class Input(NamedTuple):
    """A record or a request of a feed.

    number: its `${id}`, which is the same in each run.
    response: that of a request which has succeeded.
    """

    number: int
    source: str
    item: Item
    response: Item | None = None


class Delivery(NamedTuple):
    """The partition of a batch, the consumer that fetched it, and the index of that event."""

    partition: str
    service: str
    connection: int
    event: int = 0


class Traces:
    """Where each input is, in the contents of all places at one moment (a dump).

    before: the dump from before the first input. Its items are no traces.
    deliveries: those of each batch, in their order.
    """

    def __init__(
        self,
        inputs: Sequence[Input],
        dump: Dump,
        before: Dump,
        deliveries: Mapping[str, Sequence[Delivery]] | None = None,
    ) -> None:
        self.deliveries = deliveries or {}
        self.inputs = inputs
        self.dump = dump
        self.before = before
        own = {fed.number: fed.item.tokens | fed.item.context_tokens for fed in inputs}
        uses = Counter(token for tokens in own.values() for token in tokens)
        self._owner = {token: number for number, tokens in own.items() for token in tokens if uses[token] == 1}
        self._owner_of_item = {fed.response: fed.number for fed in inputs if fed.response is not None}
        new = {place: _without(items, before.get(place, ())) for place, items in dump.items()}
        #: The items that have come since the first input.
        self.new = new
        old_tokens = {token for items in before.values() for item in items for token in item.tokens}
        stored = [item for place, items in new.items() if kind_of(place) is not Kind.LOG for item in items]
        self._learn_aliases([*self._owner_of_item, *stored], old_tokens.union(uses))
        self._follow_short_ids(new)
        self._at = {place: self._by_input(items) for place, items in new.items()}

    @property
    def places(self) -> list[str]:
        """The places that some input has reached."""
        return sorted(place for place, by_input in self._at.items() if by_input)

    def at(self, place: str) -> Mapping[int, Sequence[Item]]:
        """Return the items of each input that has reached a place."""
        return self._at.get(place, {})

    def given(self, source: str) -> Mapping[int, Sequence[Item]]:
        """Return the committed records of each input in a topic, or the requests that have succeeded."""
        if source != REQUESTS:
            return self.at(Kind.TOPIC.place(source))
        return {fed.number: [fed.item] for fed in self.inputs if fed.response is not None}

    def partition_of(self, record: Item) -> str:
        """Return the partition of a record; nothing for a request, or if nobody has fetched it."""
        return next((delivery.partition for delivery in self.deliveries.get(record.batch, ())), "")

    def fetched_after(self, event: int) -> set[int]:
        """Return the inputs that no consumer had fetched from their feed's topic before the event with this index."""
        early = {batch for batch, deliveries in self.deliveries.items() if deliveries[0].event < event}
        return {
            fed.number
            for fed in self.inputs
            if not any(record.batch in early for record in self.at(Kind.TOPIC.place(fed.source)).get(fed.number, ()))
        }

    def by_key(self, source: str) -> list[list[int]]:
        """Return, for each record key of a topic, the numbers of its inputs in log order.

        A key whose records are in several partitions is left out, because they have no order.
        """
        records: dict[tuple[str, ...], list[Item]] = {}
        for record in self.new.get(Kind.TOPIC.place(source), ()):
            if record.key:
                records.setdefault(record.key, []).append(record)
        # The last record may be a tombstone, which has no token.
        return [
            [number for record in own for number in sorted(self.owners(record))]
            for own in records.values()
            if self.owners(own[-1]) and len(set(map(self.partition_of, own)) - {""}) < 2
        ]

    def is_written(self, place: str) -> bool:
        """Return whether the application, and not only a feed, has added an item to a place."""
        return any(kind_of(place) is not Kind.TOPIC or item.writer is not None for item in self.new.get(place, ()))

    def strays(self, place: str) -> list[Item]:
        """Return the new items of a place that belong to no input."""
        return [item for item in self.new.get(place, ()) if not self.owners(item)]

    def owners(self, item: Item) -> set[int]:
        """Return the inputs that an item belongs to. A batch has several."""
        if item in self._owner_of_item:
            return {self._owner_of_item[item]}
        return self._owners_of(item.tokens) or self._owners_of(item.context_tokens)

    def _owners_of(self, tokens: Iterable[str]) -> set[int]:
        return {self._owner[token] for token in tokens if token in self._owner}

    def _learn_aliases(self, items: Sequence[Item], taken: set[str]) -> None:
        """Assign each id that a service has made to its input. Each round follows the ids through one more service."""
        while True:
            beside = defaultdict[str, set[int]](set)
            for item in items:
                owners = sorted(self.owners(item))[:2]
                if not owners:
                    continue
                for token in item.tokens - taken:
                    beside[token].update(owners)
            aliases = {token: min(owners) for token, owners in beside.items() if len(owners) == 1}
            if not aliases:
                return
            self._owner |= aliases
            taken.update(beside)

    def _follow_short_ids(self, new: Dump) -> None:
        """Assign items to HTTP requests by a short id in the responses.

        A response may have a row number as its id. That is too short to search for, so a whole field must match.
        """
        responses = {fed.number: fed.response.fields for fed in self.inputs if fed.response is not None}
        names = [name for name in next(iter(responses.values()), ()) if ID_NAME.search(name)]
        choices = (
            {fields.get(name): number for number, fields in responses.items()} for name in sorted(names, key=len)
        )
        by_id = next((choice for choice in choices if len(choice) == len(responses)), {})
        for items in new.values():
            if not (by_id and items) or any(map(self.owners, items)):
                continue
            # A table's own `id` counts its rows, and would match by chance.
            columns = [name for name in items[0].fields if ID_NAME.search(name) and name != "id"]
            hits = {name: len(by_id.keys() & {item.fields.get(name) for item in items}) for name in columns}
            best = max(hits, key=hits.__getitem__, default=None)
            if best is not None and 4 * hits[best] > len(items):  # a customer's number would repeat far more often
                self._owner_of_item |= {
                    item: by_id[item.fields[best]] for item in items if item.fields.get(best, "") in by_id
                }

    def _by_input(self, items: Iterable[Item]) -> dict[int, list[Item]]:
        found: dict[int, list[Item]] = {}
        for item in items:
            owners = self.owners(item)
            if len(owners) == 1:
                found.setdefault(min(owners), []).append(item)
            elif owners:
                for number, parts in self._split(item, owners).items():
                    found.setdefault(number, []).extend(parts)
        return found

    def _split(self, batch: Item, owners: set[int]) -> dict[int, list[Item]]:
        """Split an item that holds several inputs, such as a bulk insert, into items for the single inputs.

        The new items have no fields. Inputs are batched differently in each run, so the content cannot be compared.
        """
        times = {number: Counter[str]() for number in owners}
        for name, tokens in batch.tokens_by_field.items():
            for number in self._owners_of(tokens):
                times[number][pattern_of(name)] += 1
        part = Item({}, writer=batch.writer)
        return {number: [part] * max(by_field.values(), default=1) for number, by_field in times.items()}


def _without(items: Iterable[Item], old: Iterable[Item]) -> list[Item]:
    left = Counter(item.content for item in old)
    new = []
    for item in items:
        left[item.content] -= 1
        if left[item.content] < 0:
            new.append(item)
    return new
