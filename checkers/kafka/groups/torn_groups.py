"""Finds the groups that compaction and a loss of committed records have together left in a state that they never had.

Example: compaction removes `billing#group=e3` because `billing#group=e4` follows, and an unclean election then loses
the latter. The next coordinator loads a group without an epoch, whose members are in epoch 3. Kafka serves it.

The checker of group states asks here for the cause of a wrong state, and tolerates it if the loss was expected.

The checkers' copy of a log keeps all its `entries`, and marks the compacted offsets as `absent`. Compaction never
removes a key's last value, so an absent last value shows a tear. A tear or a repair is stored with the log's last entry
at that time, and applies to a log that still `holds` this entry.
"""

from dataclasses import dataclass, field

from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev


@dataclass(slots=True)
class _Tear:
    """A record of a group that compaction has removed, although the log has lost the record that replaced it.

    repairs: broker -> the end of its log when it last had the group in order. Each broker compacts by itself, so
    another one can load other records.
    """

    group: str
    removed: LogEntry
    cause: Cause
    repairs: dict[int, LogEntry] = field(default_factory=dict)


class TornGroups:
    """Tracks the groups that a coordinator has loaded from a log with missing records, and so has wrong.

    Such a group is torn until that coordinator has it stable or empty without breaking a rule.
    """

    def __init__(self, state: SharedState) -> None:
        self._state = state
        #: (partition, the end of the log that was loaded) -> its tears
        self._tears: dict[tuple[str, LogEntry], list[_Tear]] = {}

    def note_load(self, event: ev.CoordinatorLoaded) -> None:
        """When a coordinator has loaded a compacted log that lost records, find the groups that this tears."""
        partition = self._state.ledger.named.get(event.key)
        log = None if partition is None else partition.replicas.get(event.node)
        if partition is None or log is None or not log.absent or not partition.losses():
            return
        known = [tear.removed for tear in self._tears_in(event.key, log)]
        last_by_key = {entry.record.partition("=")[0]: entry for entry in log.entries}
        for key, entry in last_by_key.items():
            is_tombstone = entry.record.endswith("=None")
            is_offset_commit = "/" in key
            if entry.offset in log.absent and not is_tombstone and not is_offset_commit and entry not in known:
                tear = _Tear(key.partition("#")[0], entry, _loss_of_replacement(partition, key, entry))
                self._tears.setdefault((event.key, log.entries[-1]), []).append(tear)

    def cause(self, group: ev.ConsumerGroupChanged) -> Cause:
        """Return the loss that has torn the group, if it is torn."""
        return next((tear.cause for tear, _ in self._unrepaired(group) if tear.cause != NO_CAUSE), NO_CAUSE)

    def note_repair(self, group: ev.ConsumerGroupChanged) -> bool:
        """Forget the missing records of a group that is consistent again. Return whether it had any."""
        unrepaired = self._unrepaired(group)
        for tear, log in unrepaired:
            tear.repairs[group.node] = log.entries[-1]
        return bool(unrepaired)

    def _tears_in(self, partition: str, log: ReplicaLog) -> list[_Tear]:
        return [
            tear for (key, end), tears in self._tears.items() if key == partition and log.holds(end) for tear in tears
        ]

    def _unrepaired(self, group: ev.ConsumerGroupChanged) -> list[tuple[_Tear, ReplicaLog]]:
        if not self._tears:
            return []
        log = self._state.ledger.named[group.partition].replica(group.node)
        return [
            (tear, log)
            for tear in self._tears_in(group.partition, log)
            if tear.group == group.key and not (group.node in tear.repairs and log.holds(tear.repairs[group.node]))
        ]


def _loss_of_replacement(partition: PartitionLedger, key: str, removed: LogEntry) -> Cause:
    for loss in partition.losses():
        if any(entry.offset > removed.offset and entry.record.startswith(f"{key}=") for entry in loss.entries):
            cause = loss.consequence()
            return cause._replace(explanation=f"{cause.explanation}, after compaction had removed the older {key}")
    return NO_CAUSE
