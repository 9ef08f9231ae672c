"""What was found about a history: the verdict, and for each bad or undecided part why, as data and in words."""

from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.linearizability.counterexample import Counterexample, counted, plain_value, where
from fencepost.histories.escaping import printable


@dataclass(frozen=True, slots=True)
class Undecided:
    """A part that the budget did not suffice for.

    part: its name. operations: how many it has. placed: how many returns some configuration survives.
    explored: configurations looked at. reason: which limit ended it, such as "the time limit of 60 s".
    """

    part: Hashable
    operations: int
    placed: int
    explored: int
    reason: str


@dataclass(slots=True)
class AnalysisDetails:
    """What stands behind a verdict.

    deaths: for each part that is not linearizable, (part, where it stops being so).
    undecided: the parts that the budget did not suffice for, with how far the search got.
    explored: configurations looked at.
    engine: `compiled`, `pure`, or `near-linear: <name>`; several are joined by " + ".
    untested: why no answer could have contradicted the model; empty if one could.
    """

    deaths: list[tuple[Hashable, Counterexample]]
    undecided: list[Undecided]
    explored: int
    engine: str
    untested: str = ""


class Analysis:
    """What was found.

    verdict: `valid`, `invalid`, or `unknown` when the budget ran out or nothing was tested. operations: how many.
    See `AnalysisDetails`. One refused part is enough for a verdict: what else is wrong, and why, is then
    looked for when somebody asks, within the same budget.
    """

    __slots__ = ("_found", "operations", "verdict")

    def __init__(self, verdict: str, operations: int, found: AnalysisDetails | Callable[[], AnalysisDetails]) -> None:
        self.verdict, self.operations, self._found = verdict, operations, found

    @property
    def _findings(self) -> AnalysisDetails:
        if not isinstance(self._found, AnalysisDetails):
            self._found = self._found()
        return self._found

    @property
    def counterexamples(self) -> list[tuple[Hashable, Counterexample]]:
        """See `AnalysisDetails`."""
        return self._findings.deaths

    #: The earlier name of `counterexamples`.
    deaths = counterexamples

    @property
    def undecided(self) -> list[Undecided]:
        """See `AnalysisDetails`."""
        return self._findings.undecided

    @property
    def explored(self) -> int:
        """See `AnalysisDetails`."""
        return self._findings.explored

    @property
    def engine(self) -> str:
        """See `AnalysisDetails`."""
        return self._findings.engine

    def words(self) -> str:
        """The verdict's reason: a line for each part that is bad or undecided, or what was proved."""
        lines = [counterexample.words(part) for part, counterexample in self.counterexamples]
        for undecided in self.undecided:
            lines.append(
                f"{where(undecided.part)}undecided within {undecided.reason}: {undecided.placed} of "
                f"{undecided.operations} operations are placed, {undecided.explored:,} configurations explored")
        return "\n".join(map(printable, lines)) or self._findings.untested or (
            f"{counted(self.operations)} {'is' if self.operations == 1 else 'are'} linearizable")

    def explain(self) -> str:
        """As `words`, with the whole counterexample of each bad part."""
        lines = []
        for part, counterexample in self.counterexamples:
            lines += [counterexample.words(part), *counterexample.explanation()]
        return "\n".join([*map(printable, lines), *self.words().splitlines()[len(self.counterexamples):]])

    def to_json(self) -> dict[str, Any]:
        """As plain data."""
        return {
            "verdict": self.verdict,
            "operations": self.operations,
            "engine": self.engine,
            "explored": self.explored,
            "violations": [
                {"part": plain_value(part), "words": counterexample.words(part), **counterexample.to_json()}
                for part, counterexample in self.counterexamples],
            "undecided": [
                {"part": plain_value(undecided.part), "operations": undecided.operations, "placed": undecided.placed,
                 "explored": undecided.explored, "reason": undecided.reason}
                for undecided in self.undecided],
        }
