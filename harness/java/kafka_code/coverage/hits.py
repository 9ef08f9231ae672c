"""What has run in a JVM, as JaCoCo's probes and the stacks of exceptions show it. Names of classes have slashes."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self


class Place(NamedTuple):
    """A line as a stack frame names it."""

    class_name: str
    method: str
    line: int


@dataclass(eq=False, slots=True)
class Hits:
    """The code that has run.

    probes: by class, a bit for each probe that was passed.
    interrupted: the lines that were running when an exception was created.
    """

    probes: dict[str, int] = field(default_factory=dict)
    interrupted: set[Place] = field(default_factory=set)

    def add(self, other: Hits) -> None:
        for name, bits in other.probes.items():
            self.probes[name] = self.probes.get(name, 0) | bits
        self.interrupted |= other.interrupted

    def to_data(self) -> dict[str, str]:
        """Return the probes as the agent gives them."""
        return {
            name: bits.to_bytes((bits.bit_length() + 7) // 8, "little").hex()
            for name, bits in sorted(self.probes.items())
        }

    @classmethod
    def from_data(cls, data: Mapping[str, str]) -> Self:
        """Read the result of `to_data`."""
        return cls({name: int.from_bytes(bytes.fromhex(text), "little") for name, text in data.items()})


class Accounts:
    """Books what one JVM runs to the run that has asked for it. current: that run's hits; None for an extra run.

    A class is initialised once for all runs. Its initialiser counts for each of them, but if only an extra run has
    needed it, then only for those that use the class.
    """

    def __init__(self) -> None:
        self.current: Hits | None = None
        self._initial, self._initial_in_extra_runs = Hits(), Hits()

    def book(self, collected: Mapping[str, Any]) -> None:
        """Add an answer of the agent."""
        initial = self._initial_in_extra_runs if self.current is None else self._initial
        initial.add(Hits.from_data(collected["initialProbes"]))
        if self.current is not None:
            self.current.add(Hits.from_data(collected["probes"]))
            self.current.interrupted.update(Place(*frame) for frame in collected["frames"])

    def with_initialisers(self, hits: Hits) -> Hits:
        """Return a run's hits with those of the initialisers that count for it."""
        total = Hits({name: bits for name, bits in self._initial_in_extra_runs.probes.items() if name in hits.probes})
        total.add(self._initial)
        total.add(hits)
        return total
