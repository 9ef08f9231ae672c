"""Recognises known flaws by their triggers, in the history of either engine.

The catalogue states each flaw's trigger, and the rules that it can break. A finder in this package looks for that
trigger, and yields a `Sign`: the violation that the flaw predicts. The package `damage` derives the further
consequences.
"""

from collections.abc import Collection

from fencepost.harness.java.kafka_code.choice import KafkaCode, Part
from fencepost.harness.judging.triggers import (
    administration,
    consumers,
    controller,
    deletions,
    disks,
    groups,
    java_clients,
    logs,
    migration,
    producer_states,
    raft,
    settings,
    share_groups,
    tiered_storage,
    transactions,
    upgrades,
    zookeeper,
)
from fencepost.harness.judging.triggers.history import FINDERS, History, Sign
from fencepost.harness.judging.variants import is_changed
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.run_spec import RunSpec, is_own_build, modelled_release, real_releases
from fencepost.model.bugs.catalogue import all_entries, is_known_for
from fencepost.model.bugs.released import client_flaws_of, flaws_of

#: Importing these registers their finders.
_MODULES = (
    administration,
    consumers,
    controller,
    deletions,
    disks,
    groups,
    java_clients,
    logs,
    migration,
    producer_states,
    raft,
    settings,
    share_groups,
    tiered_storage,
    transactions,
    upgrades,
    zookeeper,
)
#: The finders for each bridged part of Kafka. The bridged controller has none, because `questions.controller_flaws`
#: finds its flaws with the model's controller.
_OF_PARTS = {Part.COORDINATOR: groups, Part.RAFT: raft}


def flaws_in_run(spec: RunSpec) -> list[str]:
    """Return the flaws of whole Kafka's release and of its Java clients, or those that the model has switched on."""
    if not spec.abilities.has_real_servers or (is_own_build(spec) and not spec.has_patch):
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


def flaws_to_recognise(spec: RunSpec) -> list[str]:
    """Return the flaws that a run's account of damage may name.

    In the model, the user's own change can break a rule at the place where a flaw's trigger appears. Only a second run
    can tell which of the two is the cause, so the model's flaws are then left to `attribution`.
    """
    needs_reruns = spec.abilities.has_repairs and is_changed(spec)
    return [*(() if needs_reruns else flaws_in_run(spec)), *flaws_in_parts(spec.kafka_code)]


def signs_of(flaws: Collection[str], rules: Collection[str], history: History) -> list[Sign]:
    """Return the signs of those of the flaws that can break one of these rules."""
    suspects = {flaw for flaw in flaws if any(is_known_for(flaw, rule) for rule in rules)}
    # KAFKA-18137 includes TXN-PARTIAL-LOAD, and has the same trigger.
    for alike in FINDERS.values():
        patches = {flaw: set(all_entries()[flaw].patches) for flaw in suspects.intersection(alike)}
        suspects -= {flaw for flaw, own in patches.items() if own and any(own < other for other in patches.values())}
    finders = [finder for finder, found in FINDERS.items() if suspects.intersection(found)]
    return [sign for find in finders for sign in find(history) if sign.cause in suspects]
