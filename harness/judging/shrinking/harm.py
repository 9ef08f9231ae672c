"""What a violation did beyond breaking its rule. A smaller run that loses this would show a harmless case.

Example: a broker obeys a deposed controller, and its leader epoch goes back from 12 to 7. Without the workload the
broker still obeys, but the request changes nothing.
"""

from collections.abc import Sequence

from fencepost.checkers.kafka.procedures.base_checker import STEP_KEY
from fencepost.checkers.suite.layers import is_deadline
from fencepost.harness.results.violations.order import share_scope
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of

#: A request with an old epoch has changed the state of the node that obeyed it.
CHANGED_STATE = "changed state"


def harm_of(
    violation: ReportedViolation, violations: Sequence[ReportedViolation], events: Sequence[Event]
) -> frozenset[str]:
    """Return the consequences of a violation that shrinking must preserve.

    For a missed deadline, they are the names of the safety rules that were broken on the same partition, group or node.
    For a finding about a step, they are that step, the other broken rules and the cluster's problems at the end.
    For any other violation, the set has `CHANGED_STATE` if the node changed its state at that instant.
    """
    for began in events:
        if isinstance(began, ev.StepBegan) and violation.key == f"{STEP_KEY}{began.step}":
            return _harm_of_step(began, violations, events)
    if is_deadline(violation.rule):
        return frozenset(
            other.rule for other in violations if not is_deadline(other.rule) and share_scope(violation, other)
        )
    # The evidence of the effect can follow that of the violation, in the same step.
    step = (event for event in events if event.time_us == violation.time_us and event.node == violation.node)
    return frozenset([CHANGED_STATE] if any(map(_changes_state, step)) else [])


def with_topics(events: Sequence[Event]) -> frozenset[str]:
    """Return a consequence if each topic that clients write to was created. Java's clients wait for a missing one."""
    created = {event.key for event in events if isinstance(event, ev.CreateTopic) and event.type == OK}
    written = {topic_of(event.key) for event in events if isinstance(event, ev.Produce)}
    return frozenset(["has its topics"] if written <= created else [])


def _harm_of_step(
    step: ev.StepBegan, violations: Sequence[ReportedViolation], events: Sequence[Event]
) -> frozenset[str]:
    health = next((event for event in reversed(events) if isinstance(event, ev.ClusterHealth)), None)
    rules = (other.rule for other in violations if other.key == f"{STEP_KEY}{step.step}")
    return frozenset([step.action, *rules, *(health.unready.values() if health else ())])


def _changes_state(event: Event) -> bool:
    if isinstance(event, ev.RequestAccepted):
        return bool(event.changed)
    return isinstance(event, ev.StaleObeyed) and event.effect != "accepted"
