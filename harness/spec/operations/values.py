"""The types of the operations' fields. A type reads a value as Kafka spells it, and returns its stored form."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.partition_names import split_partition
from fencepost.histories.record_keys import is_record_key
from fencepost.histories.values import ValueType, WrongValueError, checked, one_of, spelt, whole
from fencepost.histories.vocabulary import ALL_BROKERS
from fencepost.model.configuration.known import known_names
from fencepost.nemesis.core.spellings import stored_times
from fencepost.nemesis.core.targets import is_partition, is_topic

#: Kafka's protocol has 32 bits for ids and partitions, 64 for offsets, and 15 for the length of a name.
_MAX_ID, _MAX_OFFSET, _MAX_TEXT = 2**31 - 1, 2**63 - 1, 2**15 - 1
MAX_ITEMS, MAX_STEPS = 10_000, 1000
_YEAR_US = 365 * 24 * 3_600_000_000
_MOST_SKEW_US = 1_800_000_000


def plain_int(low: int, high: int) -> ValueType[Any]:
    """Return the type of whole numbers in this range. It refuses subclasses of int, such as enums."""
    return whole(low, high).only_if(lambda value: type(value) is int)


def time_from(low_us: int) -> ValueType[Any]:
    """Return the type of times in whole microseconds, from `low_us` on.

    `reading` converts the short form with a unit first.
    """
    return plain_int(low_us, _YEAR_US).described_as(f"a time from {low_us} us to one year")


def any_case(*names: str) -> ValueType[Any]:
    """Return a type that accepts one of these names, in any letter case."""
    return spelt(one_of(*names).allowed, {name.lower(): name for name in names})


def text(allowed: str, is_allowed: Callable[[str], object] = bool) -> ValueType[Any]:
    """Return the type of texts that Kafka's protocol can hold. By default it must not be empty."""
    return checked(
        allowed,
        lambda value: isinstance(value, str) and len(value) <= _MAX_TEXT and value.isprintable() and is_allowed(value),
    )


def resource(*types: str, needs_name: bool = True) -> ValueType[Any]:
    """Return the type of texts of the form type:name."""

    def is_allowed(value: str) -> bool:
        kind, colon, name = value.partition(":")
        return kind in types and bool(name if needs_name else colon)

    return text(f"TYPE:NAME, where TYPE is {one_of(*types).allowed}", is_allowed)


def list_of(item: ValueType[Any], allowed: str, fewest: int = 1, most: int = MAX_ITEMS) -> ValueType[Any]:
    """Return the type of lists of `item`. It also accepts a tuple."""

    def read(value: Any) -> list[Any]:
        if not isinstance(value, list | tuple) or not fewest <= len(value) <= most:
            raise WrongValueError
        return [item.read(element) for element in value]

    return ValueType(allowed, read)


def _row(value: Any, types: Sequence[ValueType[Any]]) -> list[Any]:
    if not isinstance(value, list | tuple) or len(value) != len(types):
        raise WrongValueError
    return [type_.read(element) for type_, element in zip(types, value, strict=True)]


ACKS = spelt("all (or -1), 1 or 0", {"all": -1, "-1": -1, "1": 1, "0": 0})
INDEX, _OFFSET = plain_int(0, _MAX_ID), plain_int(0, _MAX_OFFSET)
TOPIC = text("the name of a topic (letters, digits, '.', '_' and '-')", is_topic)
RECORD_KEY = text(
    "a text of at most 200 letters, digits, '.', '_' and '-', and no record id such as p0-1", is_record_key
)
#: From Kafka 4.0, a broker refuses a timestamp that is more than an hour ahead (message.timestamp.after.max.ms).
SKEW = plain_int(-_MOST_SKEW_US, _MOST_SKEW_US).described_as("a time from -30 to 30 minutes")
TOPIC_LIST = list_of(TOPIC, 'a list of topics, such as ["orders"]')
PARTITION_NAME = text("a topic and a partition, such as orders-0", is_partition)
BROKER_LIST = list_of(INDEX, "a list of broker ids, such as [2, 1]", 0)
TOPIC_PROPERTY = text("the name of a topic's property, such as retention.ms", lambda name: name in known_names("topic"))


def _partition(value: Any) -> list[Any]:
    if is_partition(value):
        topic, index = split_partition(value)
        return [topic, int(index)]
    return _row(value, (TOPIC, INDEX))


def _node_id(value: Any) -> str:
    is_number = isinstance(value, str) and value.isascii() and value.isdecimal() and len(value) <= len(str(_MAX_ID))
    return str(INDEX.read(int(value) if is_number else value))


def _setting(value: Any) -> str:
    """Return a setting's value as text.

    Kafka's settings are texts, but people write numbers and flags without quotes.
    """
    if isinstance(value, float) or (isinstance(value, int) and abs(value) <= _MAX_OFFSET):
        return str(value).lower()
    return str(_ANY_TEXT.read(value))


def _configs(value: Any) -> dict[str, str]:
    if not isinstance(value, Mapping):
        raise WrongValueError
    for name in value:
        if name not in known_names("topic"):
            raise WrongValueError(f"Kafka has no topic property {name!r:.60}")
    return {name: _setting(setting) for name, setting in value.items()}


def _pause_us(value: Any) -> Any:
    try:
        return time_from(0).read(
            stored_times({"pause": value}, {"pause": "us"}, "")["us"] if isinstance(value, str) else value
        )
    except InputError:
        raise WrongValueError from None


_ANY_TEXT = text("a text", lambda _: True)
PARTITION_LIST = list_of(ValueType("", _partition), 'a list of partitions, each "orders-0" or ["orders", 0]')
OFFSET_LIST = list_of(
    ValueType("", lambda value: _row(value, (TOPIC, INDEX, _OFFSET))), "a list of [topic, partition, offset]"
)
NODE_ID = ValueType("a node's id", _node_id)
BROKER_OR_ALL = ValueType(
    f"a broker's id, or {ALL_BROKERS} for all", lambda value: value if value == ALL_BROKERS else _node_id(value)
)
SETTING = ValueType("a text, a number, true or false", _setting)
CONFIGS = ValueType('an object of topic properties, such as {"min.insync.replicas": 2}', _configs)

#: The forms of a transaction's steps: the name, and the type of each argument by its name in messages.
STEP_FORMS: tuple[tuple[str, dict[str, ValueType[Any]]], ...] = (
    ("send", {"topic": TOPIC, "partition": INDEX}),
    ("send", {"topic": TOPIC, "partition": INDEX, "count": plain_int(1, MAX_STEPS)}),
    ("send-key", {"topic": TOPIC, "partition": INDEX, "key": RECORD_KEY}),
    ("send-tombstone", {"topic": TOPIC, "partition": INDEX, "key": RECORD_KEY}),
    ("send-too-large", {"topic": TOPIC, "partition": INDEX}),
    ("poll", {}),
    ("flush", {}),
    ("offsets", {}),
    ("offsets", {"topic": TOPIC, "partition": INDEX, "offset": _OFFSET}),
    ("pause", {"time": ValueType("", _pause_us)}),
    ("lose-group", {'"leave" or "crash"': any_case("leave", "crash")}),
)


def step_words(name: str, arguments: Mapping[str, ValueType[Any]]) -> str:
    """Return a form of `STEP_FORMS` as it is written: `["send", topic, partition]`."""
    return "[" + ", ".join([f'"{name}"', *arguments]) + "]"


def _step(value: Any) -> list[Any]:
    is_list = isinstance(value, list | tuple) and value
    forms = [form for form in STEP_FORMS if is_list and form[0] == value[0]]
    for name, arguments in forms:
        try:
            return [name, *_row(value[1:], tuple(arguments.values()))]
        except WrongValueError:
            continue
    raise WrongValueError(
        f"the step {value!r:.60} must be {' or '.join(step_words(*form) for form in forms or STEP_FORMS)}"
    )


STEP_LIST = list_of(ValueType("", _step), f"a list of at most {MAX_STEPS} steps", 0, MAX_STEPS)
