"""The faults or the operations of a spec, in the form of `spec.json`, with the objects that they stand for."""

from collections.abc import Iterable
from typing import Any


class StoredList[T](list[dict[str, Any]]):
    """A list of faults or operations as JSON data, which also caches their parsed objects.

    For users it is a plain list. A copy of the spec keeps it, and so need not parse it again.
    Fencepost never changes it. A user may, so each run begins by reading its spec (`in_stored_form`).
    """

    def __init__(self, data: Iterable[dict[str, Any]] = (), objects: Iterable[T] = ()) -> None:
        super().__init__(data)
        self.objects = tuple(objects)
