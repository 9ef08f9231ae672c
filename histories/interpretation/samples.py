"""Finds the few calls of a long history that need interpretation, so that the others can go straight to the model.

A call is *plain* if no step of the interpretation changes, counts or refuses it, apart from renaming its function,
splitting off its key and counting its metadata.
That depends only on its kind (see `CallTable`). The *sample* has all other calls. It also has
the plain ones from which the steps learn about the whole history: the first of each kind, and the first to succeed on
each key. So the interpretation of the sample gives the same calls, notes, gaps and errors as that of all calls.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial

from fencepost.histories.errors import LineError
from fencepost.histories.foreign.context import ReadContext
from fencepost.histories.interpretation.keys import has_keys_in_values, split_keys
from fencepost.histories.interpretation.unread_fields import field_names, only_counted
from fencepost.histories.pairing import OK, Call
from fencepost.histories.tables import CallTable

#: A sample of more calls saves time only if it is less than half of the history.
_MANY = 1_000


class Sample:
    """The sample of one history. Call `choose`, interpret its calls, and give them to `merged`.

    synonyms_of: returns the new name of each function of these calls that is renamed. Its errors are passed on.
    per_key, fields: see `interpret_calls`.
    """

    def __init__(
        self,
        table: CallTable,
        synonyms_of: Callable[[Sequence[Call]], Mapping[str, str]],
        per_key: bool | None,
        fields: Collection[str],
    ) -> None:
        self._table = table
        self._metadata = only_counted(table.first_extras, fields)
        self._first_numbers = table.first_of_each_kind(self._metadata)
        examples = [table[number] for number in self._first_numbers]
        self._new_names = synonyms_of(examples)
        self._examples = list(map(self._renamed, examples))
        self._splits_keys = has_keys_in_values(self._examples) if per_key is None else per_key
        self._chosen: dict[int, Call] = {}

    def choose(self, is_plain: Callable[[Call], bool], needs_all: Callable[[list[Call]], bool]) -> list[Call] | None:
        """Return the sample's calls as the history has them, or None if all calls must be interpreted.

        Both functions get calls with their new names and their keys.
        is_plain: whether the model's steps leave a kind alone. needs_all: whether a step must see the other calls too.
        """
        try:
            plain_kinds = list(map(partial(self._is_plain, is_plain), self._examples))
            numbers = sorted({*self._first_numbers, *self._table.select(plain_kinds, self._splits_keys)})
            if len(numbers) > _MANY and 2 * len(numbers) > len(self._table):
                return None
            self._chosen = {number: self._table[number] for number in numbers}
            prepared = self._with_keys(list(map(self._renamed, self._chosen.values())))
        except LineError:
            return None
        return None if needs_all(prepared) else list(self._chosen.values())

    def merged(self, interpreted: Sequence[Call], reading: ReadContext) -> Iterator[list[Call]]:
        """Yield all calls in batches, with the interpreted calls in place of the sample. Some may have been dropped."""
        # A process has one invocation at each moment.
        replacements = {(call.process, call.call): call for call in interpreted}
        waiting = list(reversed(self._chosen))
        for start, batch in self._table.batches(self._new_names, self._splits_keys):
            calls: list[Call | None] = list(batch)
            counts = Counter(field_names(batch) if self._metadata else ())
            while waiting and waiting[-1] < start + len(batch):
                offset = waiting.pop() - start
                if counts:  # the interpretation has counted the fields of the sample
                    counts -= Counter(field_names([batch[offset]]))
                calls[offset] = replacements.get((batch[offset].process, batch[offset].call))
            for name, count in counts.items():
                reading.leave_out_field(name, count)
            yield list(filter(None, calls))

    def _is_plain(self, is_plain: Callable[[Call], bool], example: Call) -> bool:
        (call,) = self._with_keys([example])
        # If only the argument loses its key, the kind does not say whether the two values are then equal.
        is_half_split = call is not example and call.result is example.result and call.result is not None
        has_only_metadata = self._metadata.issuperset(field_names([call]))
        return has_only_metadata and not is_half_split and _is_simple(call) and is_plain(call)

    def _renamed(self, call: Call) -> Call:
        return call._replace(f=self._new_names[call.f]) if call.f in self._new_names else call

    def _with_keys(self, calls: list[Call]) -> list[Call]:
        return split_keys(calls) if self._splits_keys else calls


def _is_simple(call: Call) -> bool:
    """Whether this call can stand for all calls of its kind (see `CallTable`).

    It cannot if its interpretation may depend on the exact values. That is so for a transaction, a floating-point
    result, an `ok` with an error, and a key that is neither an integer nor a string.
    """
    return (
        (call.error is None or call.type != OK)
        and (call.key is None or type(call.key) is int or isinstance(call.key, str))
        and not isinstance(call.result, float)  # NaN does not equal itself
        and call.f != "txn"
    )
