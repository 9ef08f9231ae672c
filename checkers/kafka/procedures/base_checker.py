"""The base of the checkers of an operator's procedure: which step ran when, and in which step a problem began."""

from collections.abc import Callable, Sequence
from itertools import takewhile

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header

SOURCE = "manual"
#: The key of a finding is this and the number of the step with which it began.
STEP_KEY = "step "


def split_of(health: ev.ClusterHealth) -> str | None:
    """Describe the split of the quorum or the ensemble, if there is one."""
    for name, leaders in (("quorum", health.quorum_leaders), ("ensemble", health.ensemble_leaders)):
        if leaders and len(leaders) > 1:
            return f"{' and '.join(map(str, leaders))} each lead their own {name}"
    return None


class ProcedureChecker(BaseChecker):
    """The base class of the checkers of a procedure. It collects the steps, and a subclass decides at the end."""

    views = (View.WHOLE,)
    claim = ClaimKind.PROCEDURE

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.steps)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self.steps = state.policy.steps.begun
        self.healths: list[ev.ClusterHealth] = []
        self.end: ev.ProcedureEnded | None = None
        #: topic -> the acknowledgement of its creation, unless a client has ever asked to delete it
        self.created: dict[str, ev.CreateTopic] = {}
        self.deleted: set[str] = set()
        #: What the other checkers have found.
        self.results: Sequence[Result] = ()

    @handles()
    def _on_health(self, event: ev.ClusterHealth) -> None:
        self.healths.append(event)

    @handles()
    def _on_end(self, event: ev.ProcedureEnded) -> None:
        self.end = event

    @handles(OK)
    def _on_created(self, event: ev.CreateTopic) -> None:
        if event.key not in self.deleted:
            self.created.setdefault(event.key, event)

    @handles(INVOKE)
    def _on_deletion(self, event: ev.DeleteTopic) -> None:
        self.deleted.add(event.key)
        self.created.pop(event.key, None)

    def review(self, earlier: Sequence[Result]) -> None:
        self.results = earlier

    @property
    def has_acted(self) -> bool:
        """Whether a step has done more than wait. Otherwise none is to blame for what other rules find."""
        return any(step.verb != "wait" for step in self.steps)

    def since(self, is_wrong: Callable[[ev.ClusterHealth], object]) -> ev.ClusterHealth | None:
        """Return the event from which on something was wrong until the end, or None if it is right at the end."""
        wrong = list(takewhile(is_wrong, reversed(self.healths)))
        return wrong[-1] if wrong else None

    def step_words(self, event: Event) -> str:
        """Name the step of an event, such as "step 2 (restart 101)"."""
        return self.state.policy.steps.at(event.index).words

    def blame(
        self, rule: Rule, message: str, began: Event, step: ev.StepBegan | None = None, shown: Event | None = None
    ) -> None:
        """Report a finding under a step, by default the one in which it began. shown: by default the run's end."""
        step = step or self.state.policy.steps.at(began.index)
        split = next((health for health in self.healths if split_of(health) and health.index < began.index), None)
        if split is not None:
            message += f". Before that, in {self.step_words(split)}, {split_of(split)}"
        self.report(rule, message, shown or self.end or began, (step.index, began.index), key=f"{STEP_KEY}{step.step}")
