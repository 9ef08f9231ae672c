"""The fields of faults: their allowed values and their meaning.

Each kind declares which fields it takes. A new field needs an entry in `FIELDS` and an attribute of `Fault`.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.values import BOOLEAN, TEXT, ValueType, WrongValueError, checked, each, one_of, or_null, whole
from fencepost.histories.vocabulary import TOKEN_ENDPOINT
from fencepost.nemesis.core.targets import check_target, is_partition, is_topic

#: The allowed values of the field `others`.
OTHERS = ("controllers", "brokers", "clients", "zookeepers")


class FaultError(ValueError):
    """A fault cannot be read. The message names the fault and the field, and says what to write.

    kind: that of the fault, if it is well-formed but does not fit its run.
    """

    def __init__(self, message: str, kind: str | None = None) -> None:
        super().__init__(message)
        self.kind = kind


class WrongFaultError(InputError):
    """A `FaultError` as the user gets it."""

    kind: str | None = None

    @classmethod
    def of(cls, error: FaultError) -> WrongFaultError:
        wrong = cls(str(error))
        wrong.kind = error.kind
        return wrong


@dataclass(frozen=True, slots=True)
class Field:
    """One field of a fault.

    meaning: for the reference.
    examples: values from the mildest to the harshest, for property tests.
    recorded: the fault's event in the history includes this field.
    """

    type: ValueType[Any]
    meaning: str
    examples: tuple[Any, ...] = ()
    recorded: bool = True

    def read(self, value: Any, name: str, where: str) -> Any:
        """Return the value if it is allowed. Raises FaultError otherwise."""
        try:
            return self.type.read(value)
        except WrongValueError:
            raise FaultError(f"{where}: {name} must be {self.type.allowed}, not {value!r:.60}") from None


def _whole(low: int) -> ValueType[Any]:
    return whole(low, 2**63 - 1)


def _microseconds(meaning: str, examples: tuple[int, ...] = (), low: int = 0) -> Field:
    allowed = "a whole number of microseconds" + (f" from {low}" if low else "")
    return Field(_whole(low).described_as(allowed), meaning, examples)


def _text(allowed: str, is_allowed: Callable[[str], object] = bool) -> ValueType[Any]:
    return TEXT.only_if(is_allowed).described_as(allowed)


def _nodes(allowed: str) -> ValueType[Any]:
    return each(_whole(0), allowed).only_if(lambda nodes: 0 < len(nodes) == len(set(nodes)))


#: The fields that every fault can have.
DURATION = _microseconds("how long the fault lasts; 0 for an instant fault")
AT = _microseconds("the time of the fault, from the start of the run")
EVERY = _microseconds("the time from one occurrence to the next", low=1_000)
MOST_REPEATS = 1000
REPEATS = Field(whole(1, MOST_REPEATS), "the number of occurrences")
DRAWS = Field(_whole(0).described_as("a whole number"), "the random stream for its choices")
PART_OF = Field(or_null(TEXT).described_as("a text"), "the fault of a plugin that it belongs to")
FORCED = Field(BOOLEAN, "inject it even if it destroys data")
CATASTROPHIC = Field(BOOLEAN, "it may destroy durable data")
#: Example delays: short, a fraction of a timeout, and about one timeout.
_DELAYS_US = (5_000, 50_000, 500_000)

#: The fields that kinds can take, in the order in which a stored schedule has them.
FIELDS: dict[str, Field] = {
    "other": Field(
        checked("a target", lambda value: isinstance(value, dict) and check_target(value) is None),
        "the other end of the link, or any nodes in place of `others`",
        tuple({"role": role} for role in ("broker", "active-controller")),
        recorded=False,
    ),
    "others": Field(one_of(*OTHERS), "a type of node", ("brokers", "controllers", "clients"), recorded=False),
    "direction": Field(one_of("in", "out"), "towards the target (in) or from it (out)", ("in", "out"), recorded=False),
    "delay_us": _microseconds("the added delay", _DELAYS_US),
    "file": Field(
        _text("the name of a log"),
        "a topic-partition (`orders-0`), `__cluster_metadata-0` or `zookeeper-log`",
        ("orders-0", "__cluster_metadata-0"),
        recorded=False,
    ),
    "partition": Field(
        checked("the name of a topic-partition", is_partition),
        "such as `orders-0`",
        ("orders-0", "__consumer_offsets-0"),
    ),
    "directory": Field(_whole(0), "an index into `log.dirs`, from 0", (0,)),
    "wiped": Field(BOOLEAN, "the data is lost", (True,)),
    "new_address": Field(
        BOOLEAN, "the node returns at another address, behind the same name; needs whole Kafka", (True,)
    ),
    "removed": Field(BOOLEAN, "the directory is taken out of `log.dirs` instead of repaired", (True,)),
    "replicas": Field(
        _nodes("a list of different brokers' ids"),
        "such as `[2, 1]`; the first is the preferred leader",
        ([1, 2], [2, 1]),
    ),
    "topic": Field(
        checked("the name of a topic (letters, digits, `.`, `_` and `-`)", is_topic), "such as `orders`", ("passing-a",)
    ),
    "setting": Field(
        _text("name=value", lambda text: all(text.partition("=")[::2])),
        "a topic's setting, such as `min.insync.replicas=3`",
        ("retention.ms=1000000", "min.insync.replicas=3"),
    ),
    "election": Field(one_of("preferred", "unclean"), "which leader is elected", ("preferred", "unclean")),
    "latency_us": _microseconds("the added latency", _DELAYS_US),
    "period_us": _microseconds("the time between repetitions", (1_000_000, 300_000, 50_000), low=1_000),
    "loss_per_mille": Field(whole(1, 1000), "how many of 1,000 messages are lost", (50, 300, 900)),
    "offset_us": Field(
        _whole(-(2**63)).only_if(bool).described_as("a whole number of microseconds, not 0, negative for back"),
        "how far the wall clock moves",
        (100_000, -100_000, 2_000_000, -2_000_000),
    ),
    "rate_ppm": Field(
        whole(-900_000, 10_000_000).only_if(bool).described_as("a whole number from -900000 to 10000000, not 0"),
        "the drift in parts per million; negative is slow",
        (500, -500, 500_000, -500_000),
    ),
    "request": Field(
        _text("the name of a request", str.isidentifier), "such as `Produce`; see [Requests](requests.md)", ("Produce",)
    ),
    "error": Field(
        _text("the name of an error", str.isidentifier), "such as `NOT_ENOUGH_REPLICAS`", ("NOT_ENOUGH_REPLICAS",)
    ),
    "times": Field(_whole(1), "end the fault after it has hit this many times", (1,)),
    "applied": Field(BOOLEAN, "the request takes effect before the error is returned", (False,)),
    "realistic": Field(
        BOOLEAN,
        "fail a request only if Kafka could return this error for it; for example, NOT_ENOUGH_REPLICAS needs "
        "`acks=all`. If Kafka uses another error code for the request's version, return that code",
        (True,),
    ),
    "subject": Field(
        _text("the name of a topic or a group"),
        "hit only requests for this topic or group. For EndTxn, use `commit` or `abort` instead. For "
        "FindCoordinator, `transaction` selects lookups of a transaction coordinator",
        ("orders",),
    ),
    "peers": Field(_nodes("a list of different node ids"), "hit only the requests from these hosts", ([1001],)),
    "dependency": Field(
        _text("the name of a dependency", lambda text: text.isidentifier() or text == TOKEN_ENDPOINT),
        f"as in `[dependency.NAME]`, or `{TOKEN_ENDPOINT}`",
        ("db",),
    ),
    "call": Field(
        _whole(1), "the number of the first call, read or write to hit, counted from the start of the fault", (1,)
    ),
    "sticky": Field(
        BOOLEAN,
        "for Produce only. Reject the first record that the fault hits, and every later batch that contains that "
        "record. Other batches are not affected",
        (False,),
    ),
    "untried": Field(
        BOOLEAN,
        "hit only a kind of call that has occurred before and has not yet lost a response. Two calls are of the "
        "same kind if they have the same position since the last fetch or offset commit, or the same request and "
        "response sizes",
        (False,),
    ),
    "whole": Field(
        BOOLEAN,
        "the run is UNKNOWN unless every node has its turn; `period_us` defaults to an equal share of the duration. "
        "A line sets it",
        (False,),
        recorded=False,
    ),
    "remains": Field(checked("true", lambda value: value is True), "the fault lasts to the end of the run", (True,)),
}
