"""The short explanation of a violation: the last faults and state changes at the nodes and the partition involved.

This is a heuristic. It selects events that are relevant and earlier; it does not prove that they were necessary.
"""

from collections.abc import Sequence

from fencepost.harness.analysis.causes.cause import Cause, is_partition
from fencepost.harness.analysis.describer import Describer, fault_nodes
from fencepost.harness.analysis.sentences import event_sentence
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import OFFSETS_TOPIC

#: The maximum number of lines of each type in a summary.
_MAX_FAULTS, _MAX_CHANGES, _MAX_TRUNCATIONS = 4, 4, 2
_CHANGES = (
    "controller-claimed", "zk-session-expired", "leader-start", "log-truncate", "coordinator-loaded", "disk-lost")
_QUORUM_FILES = ("__cluster_metadata-0", "quorum-state")


class KeyEvents:
    """The faults and the important state changes of one history."""

    def __init__(self, events: Sequence[Event], describer: Describer) -> None:
        self._describer = describer
        self._nodes = {event.index: event.node for event in events}
        self._changes: list[Event] = []
        leaderships: set[tuple[str | None, int]] = set()
        for event in events:
            if event.f == "leader-seen":
                # Every real broker reports each leadership repeatedly. Only the first report is a change.
                leadership = event.key, (event.epochs or {})["leader_epoch"]
                if leadership not in leaderships:
                    leaderships.add(leadership)
                    self._changes.append(event)
            elif event.f in _CHANGES and event.type != FAULT:
                self._changes.append(event)

    def before(self, time_us: int, node: int | None, key: str | None, indexes: Sequence[int]) -> list[Cause]:
        """Return the summary of a violation. If no earlier fault is relevant, it lists the last faults of any node."""
        involved = {one for one in (node, *map(self._nodes.get, indexes)) if one is not None}
        faults = [fault for fault in self._describer.faults if fault.time_us <= time_us]
        faults = [fault for fault in faults if _is_relevant_fault(fault, involved, key)] or faults
        changes = [one for one in self._changes if one.time_us <= time_us and self._is_relevant(one, involved, key)]
        truncations = [change for change in changes if change.f == "log-truncate"]
        others = [change for change in changes if change.f != "log-truncate"]
        chosen = [*faults[-_MAX_FAULTS:], *others[-_MAX_CHANGES:], *truncations[-_MAX_TRUNCATIONS:]]
        return [self._cause(event) for event in sorted(chosen, key=lambda event: (event.time_us, event.index))]

    def _cause(self, event: Event) -> Cause:
        # A fault's sentence already has its start and end.
        when = "" if event.type == FAULT else f" at {seconds(event.time_us)}"
        return Cause(event.time_us, event_sentence(event, self._describer) + when, event.index)

    def _is_relevant(self, change: Event, involved: set[int], key: str | None) -> bool:
        log = str(change.key).partition("/")[0]
        if change.f == "controller-claimed":
            return key is None or change.node in involved
        if change.f == "zk-session-expired":
            return key is None and self._describer.session_owners.get(change.value["session"]) in involved
        if key is None:
            return change.f == "disk-lost" and change.node in involved and log in _QUORUM_FILES
        if is_partition(key):
            return log == key and (change.f != "disk-lost" or change.node in involved)
        # The key is a group, so its coordinators and their log are relevant.
        return change.node in involved and log.startswith(f"{OFFSETS_TOPIC}-")


def _is_relevant_fault(fault: Event, involved: set[int], key: str | None) -> bool:
    """Return whether a fault hit an involved node, split the whole cluster, or was an admin request for `key`."""
    if not involved or involved.intersection(fault_nodes(fault)) or has_trait(fault.f, Trait.SPLITS_CLUSTER):
        return True
    value = fault.value if isinstance(fault.value, dict) else {}
    return key is not None and (value.get("partition") == key or value.get("topic") == key.rpartition("-")[0])
