"""etcd's requests and responses. In a response, None stands for a field that the report does not have.

They are tuples, so that the search hashes them quickly and JSON has them as lists. Their `repr` is for messages.
"""

from collections.abc import Hashable
from typing import Any, NamedTuple

from fencepost.histories.text.plurals import count

COMPACTED, FUTURE = "mvcc: required revision has been compacted", "mvcc: required revision is a future revision"
#: The functions of the operations that say what the store held at a revision. No client has called them.
WATCH, OLD_RANGE = "watch", "old-range"


class Hashed(NamedTuple):
    """A long value, which etcd's tests record as its hash."""

    hash: int

    def __repr__(self) -> str:
        return f"hash {self.hash}"


class Range(NamedTuple):
    """A read of one key, or of the keys before `end`. The revision 0 is the current one."""

    start: str
    end: str
    limit: int
    keys_only: bool
    revision: int = 0

    def __repr__(self) -> str:
        keys = f"{self.start!r} to {self.end!r}" if self.end else repr(self.start)
        return keys + (f" at revision {self.revision}" if self.revision else "")


class Condition(NamedTuple):
    """The condition of an etcd transaction on one key.

    It compares the value if it has one, or else the version if that is above 0, or else the revision.
    """

    key: str
    mod_revision: int
    version: int
    value: Hashable = None

    def __repr__(self) -> str:
        if self.value is not None:
            return f"{self.key!r} = {self.value!r}"
        return f"{self.key!r} has " + (
            f"Version {self.version}" if self.version else f"ModRevision {self.mod_revision}"
        )


#: ("put", key, value, lease), ("delete", key), or "range" and the fields of a `Range`.
TxnStep = tuple[Any, ...]


class Txn(NamedTuple):
    """A transaction.

    may_make: if it has failed, the only revisions that it can have made. None if that is not known.
    """

    conditions: tuple[Condition, ...]
    on_success: tuple[TxnStep, ...]
    on_failure: tuple[TxnStep, ...]
    may_make: tuple[int, ...] | None = None

    def __repr__(self) -> str:
        condition = f"if {' and '.join(map(repr, self.conditions))}: " if self.conditions else ""
        otherwise = f"; else {', '.join(map(_step_words, self.on_failure))}" if self.on_failure else ""
        return condition + ", ".join(map(_step_words, self.on_success)) + otherwise


def _step_words(step: TxnStep) -> str:
    kind, key, *rest = step
    return f"put {key!r} = {rest[0]!r}" if kind == "put" else f"{kind} {key!r}"


class KeyValue(NamedTuple):
    """A key that a read has found."""

    key: str
    value: Hashable
    mod_revision: int | None
    version: int | None


class Found(NamedTuple):
    """The result of a range. `total` includes the keys beyond its limit."""

    kvs: tuple[KeyValue, ...]
    total: int | None

    def __repr__(self) -> str:
        return count(len(self.kvs), "key")


class StepResult(NamedTuple):
    """The result of one step of a transaction."""

    kvs: tuple[KeyValue, ...]
    total: int | None
    deleted: int | None


class TxnResult(NamedTuple):
    """What etcd has answered to a transaction.

    failure: a condition was false.
    """

    failure: bool
    results: tuple[StepResult, ...]

    def __repr__(self) -> str:
        return "failure" if self.failure else "success"


class Answer(NamedTuple):
    """A response. One with an error has the revision 0, and the error's text as its body."""

    revision: int | None
    body: Found | TxnResult | str | None = None

    def __repr__(self) -> str:
        body = "done" if self.body is None else repr(self.body)
        return f"{body} at revision {self.revision}" if self.revision else body


class KeyChange(NamedTuple):
    """What a revision did to a key. The value is None if it was deleted, or is not known."""

    revision: int
    key: str
    is_deletion: bool
    value: Hashable = None

    def __repr__(self) -> str:
        step = ("delete" if self.is_deletion else "put", self.key, self.value)
        return f"{_step_words(step)} at revision {self.revision}"
