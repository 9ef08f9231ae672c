"""Finds the violations that follow the trigger of a known flaw in Kafka's coordinator or Raft.

These parts keep their own state, so no repaired Python twin can be asked. Each part reads its triggers in the history.
"""

from collections.abc import Sequence

from fencepost.harness.kafka_code.choice import KafkaCode
from fencepost.harness.kafka_code.part import WHOLE_CLUSTER, Act
from fencepost.harness.results.violations.reported import ReportedViolation, Subject
from fencepost.histories.event import Event
from fencepost.histories.vocabulary import Poll
from fencepost.model.bugs.catalogue import is_known_for
from fencepost.model.bugs.released import flaws_of


def triggered_flaws(
    code: KafkaCode | None, violations: Sequence[ReportedViolation], events: Sequence[Event]
) -> dict[Subject, tuple[str, ...]]:
    """Return the flaws for each subject whose violations all follow a trigger that `explained_by` accepts."""
    if code is None or not violations:
        return {}
    from fencepost.harness.kafka_code.parts import PARTS

    known = {flaw.bug.bug_id for flaw in flaws_of(code.release, "kraft")}
    finders = filter(None, (PARTS[part].triggers for part in code.parts))
    acts = [act for find in finders for act in find(events, code.release) if act.flaw in known]
    return explained_by(acts, violations, events)


def explained_by(
    acts: Sequence[Act], violations: Sequence[ReportedViolation], events: Sequence[Event]
) -> dict[Subject, tuple[str, ...]]:
    """Return the flaws for each subject whose violations all follow one of these triggers on their object.

    A trigger counts only if a violation after it is a harm for which its flaw is known. That harm can then bring
    violations of other rules with it, also on the objects that the trigger reaches through the harmed one.
    """
    keys = {event.index: event.group if isinstance(event, Poll) else event.key for event in events} if acts else {}
    before = [(one, [act for act in acts if _precedes(act, one, keys)]) for one in violations]
    harmful = {act for one, earlier in before for act in earlier if is_known_for(act.flaw, one.rule)}
    harmful |= {act for act in acts if act.through and act._replace(object=act.through, through=None) in harmful}
    flaws: dict[Subject, list[list[str]]] = {}
    for one, earlier in before:
        typical = [act.flaw for act in earlier if is_known_for(act.flaw, one.rule)]
        flaws.setdefault(one.subject, []).append(typical or [act.flaw for act in earlier if act in harmful])
    return {
        subject: tuple(dict.fromkeys(flaw for some in each for flaw in some))
        for subject, each in flaws.items()
        if all(each)
    }


def _precedes(act: Act, violation: ReportedViolation, keys: dict[int, str | None]) -> bool:
    if violation.time_us < act.time_us or (act.until_us is not None and violation.time_us > act.until_us):
        return False
    own = violation.key or f"broker {violation.node}"
    return act.object in (WHOLE_CLUSTER, own, *violation.details.keys, *map(keys.get, violation.events))
