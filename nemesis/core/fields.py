"""The fields of faults: their allowed values and their meaning.

Each kind declares which fields it takes. A new field needs an entry in `FIELDS` and an attribute of `Fault`.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.histories.vocabulary import TOKEN_ENDPOINT
from fencepost.nemesis.core.targets import check_target, is_partition, is_topic

#: The allowed values of the field `others`.
OTHERS = ("controllers", "brokers", "clients", "zookeepers")


class FaultError(ValueError):
    """A fault cannot be read. The message names the fault and the field, and says what to write."""


@dataclass(frozen=True, slots=True)
class Field:
    """One field of a fault.

    allowed: the allowed values in words, for messages. is_allowed: checks a value. meaning: for the reference.
    examples: values from the mildest to the harshest, for property tests.
    recorded: the fault's event in the history includes this field.
    """

    allowed: str
    is_allowed: Callable[[Any], bool]
    meaning: str
    examples: tuple[Any, ...] = ()
    recorded: bool = True

    def read(self, value: Any, name: str, where: str) -> Any:
        """Return the value if it is allowed. Raises FaultError otherwise."""
        if not self.is_allowed(value):
            raise FaultError(f"{where}: {name} must be {self.allowed}, not {value!r:.60}")
        return value


def _whole(value: Any, low: int = -(2**63), high: int = 2**63 - 1) -> bool:
    if not isinstance(value, int) or isinstance(value, bool):
        return False
    return low <= value <= high


def _microseconds(meaning: str, examples: tuple[int, ...] = (), low: int = 0) -> Field:
    allowed = "a whole number of microseconds" + (f" from {low}" if low else "")
    return Field(allowed, lambda value: _whole(value, low), meaning, examples)


def _is_target(value: Any) -> bool:
    return isinstance(value, dict) and check_target(value) is None


def _are_nodes(value: Any) -> bool:
    return (
        isinstance(value, list)
        and bool(value)
        and all(_whole(one, 0) for one in value)
        and (len(set(value)) == len(value))
    )


def _is_name(value: Any) -> bool:
    return isinstance(value, str) and value.isidentifier()


def _is_setting(value: Any) -> bool:
    return isinstance(value, str) and all(value.partition("=")[::2])


#: The fields that every fault can have.
DURATION = _microseconds("how long the fault lasts; 0 for an instant fault")
AT = _microseconds("the time of the fault, from the start of the run")
DRAWS = Field("a whole number", lambda value: _whole(value, 0), "the random stream for its choices")
PART_OF = Field("a text", lambda value: isinstance(value, str | None), "the fault of a plugin that it belongs to")
FORCED = Field("true or false", lambda value: isinstance(value, bool), "inject it even if it destroys data")
CATASTROPHIC = Field("true or false", lambda value: isinstance(value, bool), "it may destroy durable data")
#: Example delays: short, a fraction of a timeout, and about one timeout.
_DELAYS_US = (5_000, 50_000, 500_000)

#: The fields that kinds can take, in the order in which a stored schedule has them.
FIELDS: dict[str, Field] = {
    "other": Field(
        "a target",
        _is_target,
        "the other end of the link",
        tuple({"role": role} for role in ("broker", "active-controller")),
        recorded=False,
    ),
    "others": Field(
        f"{', '.join(OTHERS[:-1])} or {OTHERS[-1]}",
        lambda value: value in OTHERS,
        "a type of node",
        ("brokers", "controllers", "clients"),
        recorded=False,
    ),
    "direction": Field(
        "in or out",
        lambda value: value in ("in", "out"),
        "towards the target (in) or from it (out)",
        ("in", "out"),
        recorded=False,
    ),
    "delay_us": _microseconds("the added delay", _DELAYS_US),
    "file": Field(
        "the name of a log",
        lambda value: isinstance(value, str) and bool(value),
        "a topic-partition (`orders-0`), `__cluster_metadata-0` or `zookeeper-log`",
        ("orders-0", "__cluster_metadata-0"),
        recorded=False,
    ),
    "partition": Field(
        "the name of a topic-partition", is_partition, "such as `orders-0`", ("orders-0", "__consumer_offsets-0")
    ),
    "directory": Field(
        "a whole number from 0", lambda value: _whole(value, 0), "an index into `log.dirs`, from 0", (0,)
    ),
    "wiped": Field("true or false", lambda value: isinstance(value, bool), "the data is lost", (True,)),
    "replicas": Field(
        "a list of different brokers' ids",
        _are_nodes,
        "such as `[2, 1]`; the first is the preferred leader",
        ([1, 2], [2, 1]),
    ),
    "topic": Field(
        "the name of a topic (letters, digits, `.`, `_` and `-`)", is_topic, "such as `orders`", ("passing-a",)
    ),
    "setting": Field(
        "name=value",
        _is_setting,
        "a topic's setting, such as `min.insync.replicas=3`",
        ("retention.ms=1000000", "min.insync.replicas=3"),
    ),
    "election": Field(
        "preferred or unclean",
        lambda value: value in ("preferred", "unclean"),
        "which leader is elected",
        ("preferred", "unclean"),
    ),
    "latency_us": _microseconds("the added latency", _DELAYS_US),
    "period_us": _microseconds("the time between repetitions", (1_000_000, 300_000, 50_000), low=1_000),
    "loss_per_mille": Field(
        "a whole number from 1 to 1000",
        lambda value: _whole(value, 1, 1000),
        "how many of 1,000 messages are lost",
        (50, 300, 900),
    ),
    "offset_us": Field(
        "a whole number of microseconds, not 0, negative for back",
        lambda value: _whole(value) and value != 0,
        "how far the wall clock moves",
        (100_000, -100_000, 2_000_000, -2_000_000),
    ),
    "rate_ppm": Field(
        "a whole number from -900000 to 10000000, not 0",
        lambda value: _whole(value, -900_000, 10_000_000) and value != 0,
        "the drift in parts per million; negative is slow",
        (500, -500, 500_000, -500_000),
    ),
    "request": Field("the name of a request", _is_name, "such as `Produce`; see [Requests](requests.md)", ("Produce",)),
    "error": Field("the name of an error", _is_name, "such as `NOT_ENOUGH_REPLICAS`", ("NOT_ENOUGH_REPLICAS",)),
    "times": Field(
        "a whole number from 1", lambda value: _whole(value, 1), "the fault ends when it has hit so often", (1,)
    ),
    "applied": Field(
        "true or false", lambda value: isinstance(value, bool), "the request takes effect first", (False,)
    ),
    "realistic": Field(
        "true or false",
        lambda value: isinstance(value, bool),
        "fail only requests that Kafka could answer so, with the error that their version has",
        (True,),
    ),
    "subject": Field(
        "the name of a topic or a group",
        lambda value: isinstance(value, str) and bool(value),
        "hit only the requests for it; EndTxn has `commit` and `abort`, and FindCoordinator also `transaction`",
        ("orders",),
    ),
    "peers": Field("a list of different node ids", _are_nodes, "hit only the requests from these hosts", ([1001],)),
    "dependency": Field(
        "the name of a dependency",
        lambda value: _is_name(value) or value == TOKEN_ENDPOINT,
        f"as in `[dependency.NAME]`, or `{TOKEN_ENDPOINT}`",
        ("db",),
    ),
    "call": Field(
        "a whole number from 1",
        lambda value: _whole(value, 1),
        "the first call that it hits, counted from its beginning",
        (1,),
    ),
    "sticky": Field(
        "true or false",
        lambda value: isinstance(value, bool),
        "the error of Produce stays with the first record that it hits, and spares the batches without that",
        (False,),
    ),
    "untried": Field(
        "true or false",
        lambda value: isinstance(value, bool),
        "hit only a call whose place in a record's work or whose size recurs, and has not lost an answer yet",
        (False,),
    ),
    "remains": Field("true", lambda value: value is True, "the fault lasts to the end of the run", (True,)),
}
