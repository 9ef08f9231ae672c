"""Finds the triggers of the flaws that need a change of a feature's level."""

from collections.abc import Iterator

from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import (
    History,
    Sign,
    finds,
    index_of,
)
from fencepost.model.configuration.releases import ELR_FEATURE


@finds("ELR-ENABLED-OFFLINE")
def _offline_when_enabled(history: History) -> Iterator[Sign]:
    levels = (record for record in history.records("FeatureLevelRecord") if record.fields["name"] == ELR_FEATURE)
    for enabling in (level.event for level in levels if level.fields["level"]):
        for name, updates in list(history.metadata.updates.items()):
            state = history.state_at(name, enabling.index)
            if state is None or state.leader >= 0 or state.last_known_elr:
                continue
            end = history.until(name, enabling.index, lambda later: later.leader >= 0)
            for update in (update for update in updates if enabling.index < update.event.index < index_of(end)):
                if update.after and not update.after.isr and not update.after.eligible_leader_replicas:
                    yield Sign(update.event, "ELR-ENABLED-OFFLINE", name, DamageKind.PARTITION)
                    break
