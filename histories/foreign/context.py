"""One reading of one history: the user's names, the limits, and the account of what was not read."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

from fencepost.histories.foreign.names import NameMapping


@dataclass(slots=True)
class ReadContext:
    """What all steps from the file to the model's operations share.

    names: see `NameMapping`.
    pace: called every few milliseconds, also while a pipe is silent; it raises to end the reading. None: no limits.
    notes: what the user should know of how the history was understood.
    left_out: counts of what is known to prove nothing, by a plural noun.
    gaps: why the history cannot be called valid, even if no violation is found.
    says_not_found: some read says that it found nothing, by an error or a field; its result is nil.
    """

    names: NameMapping = field(default_factory=NameMapping)
    pace: Callable[[], None] | None = None
    notes: list[str] = field(default_factory=list)
    left_out: Counter[str] = field(default_factory=Counter)
    gaps: list[str] = field(default_factory=list)
    has_not_found_read: bool = False

    def note(self, words: str) -> None:
        """Keep a note, once."""
        if words not in self.notes:
            self.notes.append(words)

    def spend(self, _: int = 0) -> None:
        """Look at the limits, if there are any."""
        if self.pace is not None:
            self.pace()

    def leave_out_field(self, name: object, count: int = 1) -> None:
        """Count the values of a field that nothing reads."""
        self.left_out[f"values of the field {name}"] += count
