"""Recognises known flaws by their triggers, in the history of either engine.

The catalogue states each flaw's trigger, and the rules that it can break. A finder in this package looks for that
trigger, and yields `Act`s: the objects that it reaches, and for how long. A violation is explained only by an act of a
flaw that the run has, that can break its rule, and that covers its object and its time.
"""

from collections.abc import Collection, Sequence

from fencepost.harness.java.kafka_code.choice import KafkaCode, Part
from fencepost.harness.java.kafka_code.part import QUORUM, WHOLE_CLUSTER, Act
from fencepost.harness.judging.triggers import (
    consumers,
    controller,
    groups,
    logs,
    migration,
    raft,
    settings,
    share_groups,
    transactions,
    upgrades,
    zookeeper,
)
from fencepost.harness.judging.triggers.history import FINDERS, History
from fencepost.harness.results.violations.reported import ReportedViolation, Subject
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.run_spec import RunSpec, is_own_build, modelled_release, real_releases
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import Poll
from fencepost.model.bugs.catalogue import all_entries, is_known_for, rules_of
from fencepost.model.bugs.released import client_flaws_of, flaws_of

#: Importing these registers their finders.
_MODULES = (
    consumers,
    controller,
    groups,
    logs,
    migration,
    raft,
    settings,
    share_groups,
    transactions,
    upgrades,
    zookeeper,
)
#: The flaws of Kafka's controller are traced with its Python twin instead.
_OF_PARTS = {Part.COORDINATOR: groups, Part.RAFT: raft}


def flaws_in_run(spec: RunSpec) -> list[str]:
    """Return the flaws of whole Kafka and its Java clients, or those that are switched on in the model."""
    if not spec.abilities.has_real_servers or is_own_build(spec):
        return list(spec.flaws or ())
    release = exact_release(spec)
    flaws = [*flaws_of(release, spec.mode), *client_flaws_of(release, spec.mode)]
    for target in real_releases(spec)[1:]:
        flaws += flaws_of("{}.{}".format(*modelled_release(target)), spec.mode)
    return list(dict.fromkeys(flaw.bug.bug_id for flaw in flaws))


def flaws_in_parts(code: KafkaCode | None) -> list[str]:
    """Return the flaws with a trigger in the parts of the model that Kafka's own classes replace."""
    if code is None:
        return []
    modules = [module.__name__ for part, module in _OF_PARTS.items() if part in code.parts]
    found = {flaw for finder, flaws in FINDERS.items() if finder.__module__ in modules for flaw in flaws}
    return [flaw.bug.bug_id for flaw in flaws_of(code.release, "kraft") if flaw.bug.bug_id in found]


def triggered_flaws(
    flaws: Collection[str], violations: Sequence[ReportedViolation], header: Header, events: Sequence[Event]
) -> dict[Subject, tuple[str, ...]]:
    """Return those of the flaws that explain each subject. A subject is left out unless they explain it entirely."""
    rules = {violation.rule for violation in violations}
    suspects = {flaw for flaw in flaws if any(is_known_for(flaw, rule) for rule in rules)}
    # KAFKA-18137 includes TXN-PARTIAL-LOAD, and has the same trigger.
    for alike in FINDERS.values():
        patches = {flaw: set(all_entries()[flaw].patches) for flaw in suspects.intersection(alike)}
        suspects -= {flaw for flaw, own in patches.items() if own and any(own < other for other in patches.values())}
    if not (finders := [finder for finder, found in FINDERS.items() if suspects.intersection(found)]):
        return {}
    history = History(header, events)
    return explained_by([act for find in finders for act in find(history) if act.flaw in suspects], violations, events)


def explained_by(
    acts: Sequence[Act], violations: Sequence[ReportedViolation], events: Sequence[Event]
) -> dict[Subject, tuple[str, ...]]:
    """Return the flaws for each subject whose violations are all covered by one of these acts.

    An act explains the rules for which its flaw is known. Only if one of those has broken does it also explain the
    flaw's consequences, on its own object and on those that it reaches through that one.
    """
    keys = {event.index: event.group if isinstance(event, Poll) else event.key for event in events} if acts else {}
    covering = [(one, [act for act in acts if _covers(act, one, keys)]) for one in violations]
    harmful = {_source(act) for one, own in covering for act in own if is_known_for(act.flaw, one.rule)}
    flaws: dict[Subject, list[list[str]]] = {}
    for one, own in covering:
        typical = [act.flaw for act in own if is_known_for(act.flaw, one.rule)]
        flaws.setdefault(one.subject, []).append(typical or [act.flaw for act in own if _source(act) in harmful])
    return {
        subject: tuple(dict.fromkeys(flaw for some in each for flaw in some))
        for subject, each in flaws.items()
        if all(each)
    }


def _source(act: Act) -> tuple[str, int, str]:
    return act.flaw, act.time_us, act.through or act.object


def _covers(act: Act, violation: ReportedViolation, keys: dict[int, str | None]) -> bool:
    if violation.time_us < act.time_us or (act.until_us is not None and violation.time_us > act.until_us):
        return False
    if violation.rule not in rules_of(act.flaw) or (act.rules is not None and violation.rule not in act.rules):
        return False
    if act.node is not None and act.node not in (violation.node, *violation.details.nodes):
        return False
    if act.events is not None and not any(index in act.events for index in violation.events):
        return False
    own = (violation.key,) if violation.key else (f"broker {violation.node}", QUORUM)
    return act.object in (WHOLE_CLUSTER, *own, *violation.details.keys, *map(keys.get, violation.events))
