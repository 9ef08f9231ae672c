"""Reads the faults that a user has written. Lines, objects and `Fault`s all become the same before any check."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Any, NamedTuple, Self

from fencepost.harness.spec.plugins.faults import expanded, own_names
from fencepost.harness.spec.run_spec import RunSpec, plugin_info
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.spellings import stored_form
from fencepost.nemesis.schedule.lines import typed_fault


class WrittenFault(NamedTuple):
    """One fault of a written schedule.

    stored: its fields in the form of `spec.json`. They are not checked yet.
    line: the line that it was written as. None for an object, and for a part of a plugin's fault.
    """

    stored: Any
    line: str | None


class FileLine(str):
    """A fault from a text file, whose errors name its `place`, such as "faults.txt line 3"."""

    place: str

    @classmethod
    def at(cls, place: str, text: str) -> Self:
        line = cls(text)
        line.place = place
        return line


def read_written_faults(
    faults: Sequence[Any], where: str, ready: str = "0s", spec: RunSpec | None = None
) -> Iterator[WrittenFault]:
    """Yield the faults, with the parts of a plugin's fault in its place. Raises InputError.

    ready: when a line without a time begins. spec: has the plugins whose faults and targets may be named.
    """
    own = own_names(spec.plugins) if spec else []
    for index, written in enumerate(faults):
        line = str(written) if isinstance(written, str) else None
        try:
            data = typed_fault(line, ready, own) if line is not None else written
        except InputError as error:
            if isinstance(written, FileLine):
                raise InputError(f"{written.place}: {error}") from None
            raise
        data = data.to_data() if isinstance(data, Fault) else dict(data) if isinstance(data, Mapping) else data
        parts = [stored_form(data, f"{where}: fault {index}", own)]
        if spec is not None:
            parts = expanded(parts, spec.plugins, partial(plugin_info, spec), where, index)
        yield from (WrittenFault(part, None if line is None or "part_of" in part else line) for part in parts)
