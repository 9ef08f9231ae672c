"""The names of places, such as `table:shipments`, and what the user has said about them."""

import glob
import re
from collections.abc import Iterable, Mapping
from enum import StrEnum
from fnmatch import fnmatchcase
from typing import NamedTuple

from fencepost.histories.errors import InputError

UUID = r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"
#: The usual names of topics that a framework creates for itself.
INTERNAL_TOPIC = re.compile(r"^__|changelog|repartition|(?i:-subscription-(?:registration|response)(?:-\d+)?-topic$)")
_FOR_FAILURES = re.compile(
    r"(?i)(?<![a-z])(?:dlq|dlt|dead(?:letters?)?|retry|retries|errors?|failed|failures|invalid)(?![a-z])"
)
_FOR_UNFINISHED_WORK = re.compile(
    r"(?i)(?<![a-z])(?:outbox|inbox|progress|locks?|leases?|claims?|retry|retries|logs?)(?![a-z])"
)
_VARIABLE = re.compile(rf"{UUID}|[\w.+-]+@[\w.-]+|[A-Za-z]*\d[A-Za-z\d]*|\b[a-f]{{8,}}\b")
_LONGEST_NAME = 200
_DATABASE = re.compile(r"(?<=^table:)[^#]*/|(?<=^redis:|^cache:)(?:[^/]+/)?\d+/")


class Kind(StrEnum):
    """The kind of a place, which is the start of its name."""

    TOPIC = "topic"
    TABLE = "table"
    REDIS = "redis"
    FILE = "file"
    #: The lines of a dependency's dump that name no table.
    DUMP = "dump"
    CALLS = "calls"
    #: These three do not last: log files, keys that expire, and calls that need not have changed anything.
    LOG = "log"
    CACHE = "cache"
    QUERIES = "queries"
    #: No place, but all work on one input topic.
    CONSUMER = "consumer"

    def place(self, name: str) -> str:
        return f"{self}:{name}"


class Demand(StrEnum):
    """How the user wants a place to be checked: a value of the table `effects`."""

    REQUIRED = "required"
    OPTIONAL = "optional"
    IGNORED = "ignored"
    DEAD_LETTERS = "dead-letters"


def kind_of(place: str) -> Kind:
    return Kind(place.partition(":")[0])


def name_of(place: str) -> str:
    return place.partition(":")[2]


def pattern_of(name: str) -> str:
    """Return a key, a path or a field with `*` for the parts that look like data."""
    return re.sub(r"\*(?:[-_.]\*)+", "*", _VARIABLE.sub("*", name[:_LONGEST_NAME]))


def is_for_failures(name: str) -> bool:
    """Return whether a topic or another place is named as one for retries or dead letters."""
    return bool(_FOR_FAILURES.search(name))


def is_for_unfinished_work(place: str) -> bool:
    """Return whether a place is so named that an input which is left there is still in work, or only reported."""
    return bool(_FOR_UNFINISHED_WORK.search(place))


def without_database(place: str) -> str:
    """Return `table:orders` for `table:shop/orders`."""
    return _DATABASE.sub("", place)


def matches(place: str, name: str) -> bool:
    """Return whether a name in the table `effects` means a place. `**` stands for any text.

    A single star is part of a place's name, so that `redis:order:*` says nothing about `redis:order:*:lock`.
    """
    pattern = "*".join(map(glob.escape, name.split("**")))
    return fnmatchcase(place, pattern) or fnmatchcase(without_database(place), pattern)


class PerInput(NamedTuple):
    """How many records, rows or lines one input leaves in a place: a value of the table `effects-per-input`."""

    least: int
    most: int

    def __str__(self) -> str:
        return str(self.most) if self.least == self.most else f"{self.least}-{self.most}"


class Demands(NamedTuple):
    """The tables `effects` and `effects-per-input`.

    given: by place, or by `PLACE#FIELD`. In a name, `**` stands for any text.
    same_values: `expect` demands the values of a run without faults in all topics.
    numbers: by place, the stated number of effects per input.
    """

    given: tuple[tuple[str, Demand], ...] = ()
    same_values: bool = False
    numbers: tuple[tuple[str, PerInput], ...] = ()

    def per_input(self, place: str) -> PerInput | None:
        """Return the number of effects per input that the user has stated for a place, if any."""
        return _stated_for(place, self.numbers)

    def of(self, place: str) -> Demand | None:
        """Return what the user has said about a place or a field. Its exact name wins over wildcards."""
        if place.startswith(Kind.CONSUMER.place("")) and "/" in place:  # without a service, a name means any
            return _stated_for(place, self.given) or self.of(Kind.CONSUMER.place(place.rpartition("/")[2]))
        return _stated_for(place, self.given)

    def counts(self, place: str) -> bool:
        """Return whether a difference in this place matters for the verdict."""
        if (demand := self.of(place)) is not None:
            return demand in (Demand.REQUIRED, Demand.DEAD_LETTERS)
        if kind_of(place) is Kind.TOPIC:
            return not INTERNAL_TOPIC.search(name_of(place))
        return kind_of(place) not in (Kind.LOG, Kind.CACHE, Kind.QUERIES)

    def is_work(self, place: str) -> bool:
        """Return whether an input that ends here was processed, and not only logged or set aside."""
        demand = self.of(place)
        return demand is Demand.REQUIRED or (demand is None and self.counts(place) and not is_for_failures(place))

    @property
    def required(self) -> list[str]:
        return [name for name, demand in self.given if demand is Demand.REQUIRED and "#" not in name]

    @property
    def required_fields(self) -> list[str]:
        return [name for name, demand in self.given if demand is Demand.REQUIRED and "#" in name]

    @property
    def requires_any(self) -> bool:
        return bool(self.required or self.required_fields)

    def compares(self, field_name: str) -> bool:
        """Return whether another value in a `PLACE#FIELD` matters."""
        return self.of(field_name) in (None, Demand.REQUIRED)


def _stated_for[Stated](place: str, table: tuple[tuple[str, Stated], ...]) -> Stated | None:
    matching = (value for name, value in table if ("#" in name) == ("#" in place) and matches(place, name))
    exact = dict(table)
    return exact.get(place) or exact.get(without_database(place)) or next(matching, None)


def is_place(text: str) -> bool:
    return text.partition(":")[0] in list(Kind) and bool(name_of(text))


def read_demands(given: Iterable[str] | Mapping[str, str]) -> dict[str, Demand]:
    """Read texts such as `table:audit=optional`, or such a mapping. Raises InputError."""
    pairs = _pairs(given)
    for place, demand in pairs:
        if not is_place(place):
            raise InputError(
                f"effects {place or demand!r:.60}: name a place as a result does, as in table:audit=optional"
            )
        if demand not in list(Demand):
            raise InputError(f"effects {place!r:.60}: it must be one of {', '.join(Demand)}")
    return {place: Demand(demand) for place, demand in pairs}


def read_numbers(given: Iterable[str] | Mapping[str, str]) -> dict[str, PerInput]:
    """Read texts such as `table:lines=2` and `topic:alerts=0-1`, or such a mapping. Raises InputError."""
    numbers = {}
    for place, text in _pairs(given):
        where = f"effects-per-input {place or text!r:.60}"
        if not is_place(place) or "#" in place or kind_of(place) is Kind.CONSUMER:
            raise InputError(f"{where}: name a place as a result does, as in table:shipments=1")
        match = re.fullmatch(r"([0-9]{1,6})(?:\.0+|\s*-\s*([0-9]{1,6}))?", text.strip())
        number = match and PerInput(int(match[1]), int(match[2] or match[1]))
        if not number or number.most < max(1, number.least):
            raise InputError(f'{where}: it must be a number above 0, or a range such as "0-1"')
        numbers[place] = number
    return numbers


def _pairs(given: Iterable[str] | Mapping[str, str]) -> list[tuple[str, str]]:
    return list(given.items()) if isinstance(given, Mapping) else [text.rpartition("=")[::2] for text in given]
