"""The event: one flat, immutable record in a history.

Clients write `invoke`, `ok`, `fail` and `info`, as in Jepsen. `info` means that the result is indeterminate, and the
process id is not used again. The nemesis writes `fault`. The cluster writes `observe` after a state change that matters
for safety (see `vocabulary`).
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

INVOKE = "invoke"
OK = "ok"
FAIL = "fail"
INFO = "info"
FAULT = "fault"
OBSERVE = "observe"

#: The types that a client operation's completion may have.
COMPLETIONS = (OK, FAIL, INFO)


class _Fields(NamedTuple):
    index: int  # type: ignore[assignment]  # shadows tuple.index, which events do not need
    time_us: int
    type: str
    f: str
    process: int | None = None
    node: int | None = None
    key: str | None = None
    value: Any = None
    error: str | None = None
    epochs: dict[str, int] | None = None


class Event(_Fields):
    """One event of a history. All values are plain JSON data (str, int, bool, None, list, dict with str keys).

    index: the position in the history, from 0.
    time_us: microseconds since the start of the run; virtual, or monotonic on real clusters.
    type: `invoke`, `ok`, `fail`, `info`, `fault` or `observe`.
    f: the name of the operation, fault or observation.
    process: the client process of an operation.
    node: the node that was observed or hit by a fault.
    key: the subject: a partition (`orders-0`), group, topic or resource.
    value: the operation's argument or result, or the observation's fields.
    error: the name of the error, or why a fault was skipped.
    epochs: epochs and versions by Kafka's names, such as `leader_epoch` and `generation`.

    Each event is an instance of the subclass that `vocabulary` declares for it, which has the fields of `value` and
    `epochs` as attributes.
    """

    __slots__ = ()

    def __new__(
        cls,
        index: int,
        time_us: int,
        type: str,  # noqa: A002
        f: str,
        process: int | None = None,
        node: int | None = None,
        key: str | None = None,
        value: Any = None,
        error: str | None = None,
        epochs: dict[str, int] | None = None,
    ) -> Event:
        declared = FAULT_CLASSES.get(f, FAULT_CLASSES[""]) if type == FAULT else CLASSES.get(f, Event)
        return tuple.__new__(declared, (index, time_us, type, f, process, node, key, value, error, epochs))

    @classmethod
    def _make(cls, fields: Iterable[Any]) -> Any:  # type: ignore[override]  # `_replace` calls it
        return Event(*fields)


#: The declared classes by `f`, which `vocabulary` fills. Among the faults, "" stands for every kind.
CLASSES: dict[str, type[Event]] = {}
FAULT_CLASSES: dict[str, type[Event]] = {}
