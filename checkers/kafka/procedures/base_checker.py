"""The base of the checkers of an operator's procedure: which step ran when, and in which step a problem began."""

from collections.abc import Callable
from itertools import takewhile

from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.policy.causes import NO_CAUSE, Cause, Reason
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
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

    targets = (HistorySource.PROCEDURE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self.steps: list[ev.StepBegan] = []
        self.healths: list[ev.ClusterHealth] = []
        self.end: ev.ProcedureEnded | None = None
        #: topic -> the acknowledgement of its creation
        self.created: dict[str, ev.CreateTopic] = {}

    @handles()
    def _on_step(self, event: ev.StepBegan) -> None:
        self.steps.append(event)

    @handles()
    def _on_health(self, event: ev.ClusterHealth) -> None:
        self.healths.append(event)

    @handles()
    def _on_end(self, event: ev.ProcedureEnded) -> None:
        self.end = event

    @handles(OK)
    def _on_created(self, event: ev.CreateTopic) -> None:
        self.created.setdefault(event.key, event)

    def since(self, is_wrong: Callable[[ev.ClusterHealth], object]) -> ev.ClusterHealth | None:
        """Return the event from which on something was wrong until the end, or None if it is right at the end."""
        wrong = list(takewhile(is_wrong, reversed(self.healths)))
        return wrong[-1] if wrong else None

    def step_at(self, event: Event) -> ev.StepBegan:
        """Return the last step that began before an event, or else the first."""
        return next((step for step in reversed(self.steps) if step.index <= event.index), self.steps[0])

    def step_words(self, event: Event) -> str:
        """Name the step of an event, such as "step 2 (restart 101)"."""
        step = self.step_at(event)
        return f"step {step.step} ({step.action})"

    def blame(self, rule: Rule, message: str, began: Event, cause: Cause = NO_CAUSE) -> Reason | None:
        """Report a finding about the end of the run, under the step in which it began."""
        assert self.end is not None
        step = self.step_at(began)
        split = next((health for health in self.healths if split_of(health) and health.index < began.index), None)
        if split is not None:
            message += f". Before that, in {self.step_words(split)}, {split_of(split)}"
        return self.report(
            rule, message, self.end, (step.index, began.index), key=f"{STEP_KEY}{step.step}", cause=cause
        )
