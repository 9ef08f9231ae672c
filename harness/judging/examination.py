"""A finished run, as the questions of `judge` see it. Their answers go into a copy of the header, not into the run."""

from collections.abc import Sequence
from functools import cached_property

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.suite.damage import Account
from fencepost.harness.engines.engine import EngineRun
from fencepost.harness.judging.damage.account import account_of
from fencepost.harness.judging.triggers import flaws_to_recognise
from fencepost.harness.spec.used_settings import overridden_settings
from fencepost.histories.event import Event


class Examination:
    """A run that has ended, with what extra runs have shown about it.

    performed: the engine's run, which no question changes.
    header: a copy of the run's header, with the answers so far. The stored run gets this copy, so that `check` agrees
        with the verdict.
    """

    def __init__(self, performed: EngineRun) -> None:
        self.performed, self.spec, self.crash = performed, performed.spec, performed.crash
        self.header = performed.header.updated(performed.code_activity())
        if overridden := overridden_settings(self.spec, self.header, performed.events):
            self.header.overridden_settings = list(map(list, overridden))

    @property
    def events(self) -> Sequence[Event]:
        """The history."""
        return self.performed.events

    @property
    def results(self) -> list[Result]:
        """What the checkers have found."""
        return self.performed.results

    @cached_property
    def account(self) -> Account:
        """The damage in the run."""
        return account_of(flaws_to_recognise(self.spec), self.results, self.header, self.events)

    @property
    def has_failed(self) -> bool:
        """Whether the run has broken a rule."""
        return self.performed.has_failed

    @property
    def is_finished(self) -> bool:
        """Whether the run has reached its end, and no repetition has cast doubt on it."""
        return self.performed.is_finished and not self.header.doubts

    def leave_open(self, kind: GapKind, why: str) -> None:
        """Note why a run with a plugin or with Kafka's code cannot be VALID."""
        self.header.plugin_gaps = [*self.header.plugin_gaps, [kind, why]]
