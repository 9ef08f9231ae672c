"""The result of a linearizability check: the verdict and its reasons, as data and as text."""

from collections.abc import Callable, Hashable
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.core.verdict import VALID, Verdict, verdict_word
from fencepost.checkers.linearizability.counterexample import Counterexample, count_operations, part_prefix, plain_value
from fencepost.histories.text.escaping import printable


@dataclass(frozen=True, slots=True)
class Undecided:
    """A part (usually one key) that could not be decided within the budget.

    part: the part's name.
    operations: the number of its operations.
    placed: the largest number of returns that a search got past.
    explored: the number of configurations explored.
    reason: the limit that ended the search, such as "the time limit of 60 s".
    """

    part: Hashable
    operations: int
    placed: int
    explored: int
    reason: str


@dataclass(slots=True)
class AnalysisDetails:
    """The details behind a verdict.

    counterexamples: (part, counterexample) for each part that is not linearizable.
    undecided: the parts that could not be decided within the budget.
    explored: the number of configurations explored.
    engine: `compiled`, `pure`, or `near-linear: <name>`; several are joined by " + ".
    untested: why no result could have contradicted the model; empty if one could.
    """

    counterexamples: list[tuple[Hashable, Counterexample]]
    undecided: list[Undecided]
    explored: int
    engine: str
    untested: str = ""


class Analysis:
    """The result of `linearizable`.

    verdict: `valid`, `invalid`, or `unknown` if the budget ran out or the history tests nothing.
    operations: the number of operations.

    The other attributes come from `AnalysisDetails`. One invalid part decides the verdict. The other parts and the
    counterexamples may then be computed only on first access, within the same budget.
    """

    __slots__ = ("_found", "operations", "verdict")

    def __init__(
        self, verdict: Verdict, operations: int, found: AnalysisDetails | Callable[[], AnalysisDetails]
    ) -> None:
        self.verdict: Verdict = verdict_word(verdict)
        self.operations, self._found = operations, found

    def __bool__(self) -> bool:
        """Whether the history is valid.

        Any other verdict is false, so that `assert analysis` cannot pass by mistake.
        """
        return self.verdict == VALID

    @property
    def _findings(self) -> AnalysisDetails:
        if not isinstance(self._found, AnalysisDetails):
            self._found = self._found()
        return self._found

    @property
    def counterexamples(self) -> list[tuple[Hashable, Counterexample]]:
        """(part, counterexample) for each part that is not linearizable."""
        return self._findings.counterexamples

    @property
    def undecided(self) -> list[Undecided]:
        return self._findings.undecided

    @property
    def explored(self) -> int:
        return self._findings.explored

    @property
    def engine(self) -> str:
        return self._findings.engine

    def words(self) -> str:
        """Return the reason for the verdict: one line for each invalid or undecided part, or what was proved."""
        lines = [counterexample.words(part) for part, counterexample in self.counterexamples]
        for undecided in self.undecided:
            lines.append(
                f"{part_prefix(undecided.part)}undecided within {undecided.reason}: {undecided.placed} of "
                f"{undecided.operations} operations were linearized, {undecided.explored:,} configurations explored"
            )
        return (
            "\n".join(map(printable, lines))
            or self._findings.untested
            or (f"{count_operations(self.operations)} {'is' if self.operations == 1 else 'are'} linearizable")
        )

    def explain(self) -> str:
        """Return the text of `words`, with the full counterexample of each invalid part."""
        lines = []
        for part, counterexample in self.counterexamples:
            lines += [counterexample.words(part), *counterexample.explanation()]
        return "\n".join([*map(printable, lines), *self.words().splitlines()[len(self.counterexamples) :]])

    def to_json(self) -> dict[str, Any]:
        return {
            "verdict": self.verdict,
            "operations": self.operations,
            "engine": self.engine,
            "explored": self.explored,
            "violations": [
                {"part": plain_value(part), "words": counterexample.words(part), **counterexample.to_json()}
                for part, counterexample in self.counterexamples
            ],
            "undecided": [
                {
                    "part": plain_value(undecided.part),
                    "operations": undecided.operations,
                    "placed": undecided.placed,
                    "explored": undecided.explored,
                    "reason": undecided.reason,
                }
                for undecided in self.undecided
            ],
        }
