"""What a violation's message says, as data, so that no code has to read the message.

A violation has a node, a key and its events anyway. A checker adds details only where those do not show them. They
help to choose the steps of an explanation, to keep the same failure while shrinking, and to recognise known flaws.
"""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, fields
from typing import Any, Self


@dataclass(frozen=True, slots=True, kw_only=True)
class Details:
    """The details of one violation.

    nodes: other nodes that it is about.
    keys: other partitions and groups that are involved.
    row: the parts of the name of a wrong row of derived state, such as ("transaction", "app").
    since_us: since when something has been overdue.
    times_us: the moments that matter, if these are not its own time and the beginnings of its operations.
    metadata_offsets: the places in the metadata log that matter.
    producers: the ids of the transactional producers that it is about.
    input: the partition and the offset of the input record that a pipeline got wrong.
    symptom: names that tell two bugs of a client library apart if they break the same rule, such as a call that hung.
    harm: the index of the event that did the harm, if the violation showed only later. An explanation ends there.
    """

    nodes: tuple[int, ...] = ()
    keys: tuple[str, ...] = ()
    row: tuple[str, ...] = ()
    since_us: int | None = None
    times_us: tuple[int, ...] = ()
    metadata_offsets: tuple[int, ...] = ()
    producers: tuple[int, ...] = ()
    input: tuple[str, int] | None = None
    symptom: tuple[str, ...] = ()
    harm: int | None = None

    def to_data(self) -> dict[str, Any]:
        """Return the fields that are set, as JSON data."""
        given = {name: value for name, value in asdict(self).items() if value not in (None, ())}
        return {name: list(value) if isinstance(value, tuple) else value for name, value in given.items()}

    @classmethod
    def from_data(cls, stored: Mapping[str, Any]) -> Self:
        """Read the details of a violation in `results.json`. Another version may have stored none, or more."""
        known: dict[str, Any] = {}
        for field in fields(cls):
            value = stored.get(field.name, field.default)
            known[field.name] = tuple(value) if isinstance(value, list) else value
        return cls(**known)


NO_DETAILS = Details()
