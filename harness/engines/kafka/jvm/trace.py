"""Compares the traces of two runs, which `VirtualJvm.trace` returns."""

from collections.abc import Sequence
from itertools import zip_longest
from typing import NamedTuple, Self

from fencepost.histories.text.plurals import count


class Output(NamedTuple):
    """Bytes that a host has sent, or a change of one of its files.

    kind: "SENT", or the name of a `FileChange`.
    object: the receiving host, or the file's path.
    number: as in `FileChanged`.
    locks, stalls: the locks at which the runtime could stall a thread so far, on all hosts, and how often it did.
    """

    time_us: int
    host: int
    kind: str
    object: str
    number: int
    size: int
    checksum: int
    locks: int
    stalls: int

    @classmethod
    def of(cls, line: str) -> Self:
        """Read a line of `launcher/Trace.java`."""
        time_us, host, kind, name, *numbers = line.split("\t")
        return cls(int(time_us), int(host), kind, name, *map(int, numbers))

    @property
    def words(self) -> str:
        """Describe it, without its time."""
        data = f"{count(self.size, 'byte')} (checksum {self.checksum:08x})"
        if self.kind == "SENT":
            return f"node {self.host} sent {data} to node {self.object}"
        if self.kind == "WRITTEN":
            return f"node {self.host} wrote {data} to {self.object}, at position {self.number:,}"
        return f"node {self.host} {self.kind.lower()} {self.object}"


class Difference(NamedTuple):
    """Where two traces first differ.

    outputs: that of each trace, or None if it has ended.
    may_be_stall: a thread was stalled after the runs had last taken equally many locks. One more lock moves the stalls,
    and with them the time and the content of all that follows, even if the code decides the same.
    """

    outputs: tuple[Output | None, Output | None]
    may_be_stall: bool


def first_difference(one: Sequence[str], other: Sequence[str]) -> Difference | None:
    """Return None if the traces have the same outputs at the same times."""
    in_step = 0  # the number of lines until the locks first differ
    for index, (own, others) in enumerate(zip_longest(one, other)):
        if own == others:
            if in_step == index:
                in_step += 1
        elif not (own and others) or own.rsplit("\t", 2)[0] != others.rsplit("\t", 2)[0]:
            outputs = Output.of(own) if own else None, Output.of(others) if others else None
            earlier = Output.of(one[in_step - 1]).stalls if in_step else 0
            return Difference(outputs, any(output.stalls > earlier for output in outputs if output))
    return None
