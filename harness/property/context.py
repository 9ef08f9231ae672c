"""The state that the pytest plugin shares with code that no fixture can reach, such as a state machine."""

from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from fencepost.checkers.core.decision import Evidence


class FencepostWarning(UserWarning):
    """A test passes, but did not test all that it seems to. The command line prints the same as a note."""


@dataclass(frozen=True, slots=True)
class Desirable:
    """A subject that some example of a test should test. If none does, the test gets a warning and does not fail."""

    subject: Hashable


@dataclass(slots=True)
class PytestContext:
    """The plugin's options and the running test.

    seed: the value of `--fencepost-seed`, if given. store: where failing runs are stored, relative to `folder`.
    folder: the directory in which pytest was started. test: pytest's id of the running test.
    width: the terminal's columns that a failure message may use; None without a terminal.
    examples: the evidence of the running test's Hypothesis examples, by subject (see `property.examples`).
    notes: those that all runs of these examples have had; None before the first run.
    unread: for each run of the test that is not valid and that it has not looked at, a function that describes it.
    virtual_cluster: the arguments of the running test's markers of that name.
    """

    seed: int | None = None
    store: Path = Path(".fencepost")
    folder: Path = Path()
    test: str = ""
    width: int | None = None
    examples: "dict[Hashable, Evidence] | None" = None
    notes: list[str] | None = None
    virtual_cluster: dict[str, Any] = field(default_factory=dict)
    unread: dict[int, Callable[[], str]] = field(default_factory=dict)


context = PytestContext()
