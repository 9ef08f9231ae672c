"""What a run has shown about Kafka's code, as its header and its result have it."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, Self

from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import seconds

_SHOWN_FRAMES = 8


class DifferentDecision(NamedTuple):
    """A request that a patch and its baseline answered differently. Each answer is its records, then its response."""

    time_us: int
    node: int
    request: str
    patch: Sequence[str]
    baseline: Sequence[str]
    role: str = "controller"

    def lines(self) -> list[str]:
        """Describe it. What both answers have is shown once, unless only the order differs."""
        is_reordered = sorted(self.patch) == sorted(self.baseline)
        shared = [] if is_reordered else [line for line in self.patch if line in self.baseline]
        lines = [f"first different decision, at {seconds(self.time_us)} on {self.role} {self.node}: {self.request}"]
        for side, answer in (("patch", self.patch), ("baseline", self.baseline)):
            lines += [f"{side}: {line}" for line in answer if line not in shared] or [f"{side}: no such record"]
        return lines + [f"both: {line}" for line in shared]


class JavaException(NamedTuple):
    """An exception that Kafka treats as a fault. is_new: the baseline throws none for the same request.

    request: empty with whole Kafka, whose logs do not name it.
    """

    time_us: int
    node: int
    request: str
    message: str
    frames: Sequence[str]
    effect: str
    is_new: bool
    role: str = "controller"

    def lines(self) -> list[str]:
        """Describe it, with its innermost frames."""
        when = f"at {seconds(self.time_us)}, {self.role} {self.node} {self.effect}"
        when += f" after {self.request}" if self.request else ""
        return [f"{when}: {self.message}", *(f"  at {frame}" for frame in self.frames[:_SHOWN_FRAMES])]


class CodeFindings(NamedTuple):
    """The field `kafka_findings` of a header and a result.

    exceptions: the first from each place in the source.
    broke, fixed: the rules that, on some object, break only with the patch, and only with the baseline.
    both: those that break with both, or because of a known flaw that both have.
    unclear: those for which it is open whether a known flaw is the cause.
    slowed_nodes: those whose Raft client has polled or fetched in a busy loop, which the simulation has slowed down.
    unapplied: the rules on the patch's modules for which whole Kafka gives no evidence.
    new_errors: the first ERROR line of each kind that the servers log only with the patch.
    """

    first_difference: DifferentDecision | None = None
    exceptions: Sequence[JavaException] = ()
    broke: Sequence[str] = ()
    fixed: Sequence[str] = ()
    both: Sequence[str] = ()
    unclear: Sequence[str] = ()
    slowed_nodes: Sequence[int] = ()
    unapplied: Sequence[str] = ()
    new_errors: Sequence[str] = ()

    @property
    def rules(self) -> dict[str, Sequence[str]]:
        """The four lists of rules, by their names."""
        return {"broke": self.broke, "fixed": self.fixed, "both": self.both, "unclear": self.unclear}

    def to_data(self) -> dict[str, Any]:
        return {
            "first_difference": self.first_difference and self.first_difference._asdict(),
            "exceptions": [exception._asdict() for exception in self.exceptions],
            **{name: list(rules) for name, rules in self.rules.items()},
            **({"slowed_nodes": list(self.slowed_nodes)} if self.slowed_nodes else {}),
            **({"unapplied": list(self.unapplied)} if self.unapplied else {}),
            **({"new_errors": list(self.new_errors)} if self.new_errors else {}),
        }

    @classmethod
    def from_data(cls, data: Mapping[str, Any] | None) -> Self | None:
        """Read the result of `to_data`, or None. Raises InputError."""
        if data is None:
            return None
        try:
            first = data["first_difference"] and DifferentDecision(**data["first_difference"])
            thrown = [JavaException(**exception) for exception in data["exceptions"]]
            broke, fixed, both, unclear = (list(map(str, data[name])) for name in cls().rules)
            slowed = list(map(int, data.get("slowed_nodes", ())))
            unapplied, errors = (list(map(str, data.get(name, ()))) for name in ("unapplied", "new_errors"))
            return cls(
                first, thrown, broke, fixed, both, unclear, slowed_nodes=slowed, unapplied=unapplied, new_errors=errors
            )
        except LookupError, TypeError, ValueError:
            raise InputError("the stored run: kafka_findings is damaged; run it again") from None
