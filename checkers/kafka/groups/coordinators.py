"""Checks what a coordinator decides about a group of the consumer protocol.

Each `consumer-group-changed` has the whole group. It is checked alone, and against the one before it from the same
coordinator. `ReplayEqualsMemory` and `DecidedBeforeUsed` carry these rules across a failover.

*ValidPartitionEpoch.* Example: m1 is revoking orders-0 when a new target returns it. The index then loses the
partition, so the coordinator could give it to m2 as well (KAFKA-16147).

*NoSpuriousMemberFencing.* Example: the response to a static member's join is lost. Its retry gets
UNRELEASED_INSTANCE_ID, which is fatal, although the member itself holds the instance id.
"""

from typing import Any, NamedTuple

from fencepost.checkers.core.observations import OffsetCommitAccepted, OptionalEpochs, Tombstone
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.groups.rules import (
    LEGAL_TARGET,
    MONOTONE,
    ONE_OWNER,
    PARTITION_EPOCH,
    REPLAY,
    SPURIOUS,
    STABLE_STATE,
)
from fencepost.checkers.kafka.groups.snapshots import GROUP_CHANGED, GroupSnapshot
from fencepost.checkers.kafka.offsets.committed_offsets import entry_at
from fencepost.checkers.kafka.offsets.generations import IN_USE, OWNER, STALE
from fencepost.checkers.kafka.promises.decisions import DECIDED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

_JOIN_EPOCH, _STATIC_LEAVE_EPOCH = 0, -2
#: The reasons for a snapshot that does not follow from the one before it.
_NEW_STATE = ("load", "creation", "upgrade")
#: The error for a request that a newer one has overtaken.
_LATE = "OUT_OF_ORDER_SEQUENCE_NUMBER"


class _Owner(NamedTuple):
    """The last holder of a partition: its instance or member id, and the first and the last epoch in which it held it.

    event: the index of the snapshot in which it got the partition.
    """

    name: str
    first_epoch: int
    last_epoch: int
    event: int


class ConsumerGroupStates(BaseChecker):
    """Each change costs one pass over the group."""

    name = "consumer-groups"
    rules = (
        LEGAL_TARGET,
        PARTITION_EPOCH,
        STABLE_STATE,
        ONE_OWNER,
        MONOTONE,
        REPLAY,
        SPURIOUS,
        DECIDED,
        STALE,
        OWNER,
        IN_USE,
    )
    needs = frozenset({GROUP_CHANGED})
    consumes = frozenset(
        {
            GROUP_CHANGED,
            "member-epoch-sent",
            "member-refused",
            "group-member-removed",
            "offset-commit-accepted",
            "txn-offsets-accepted",
            "offset-expired",
            "offset-deleted",
            "coordinator-loading",
            "coordinator-unloaded",
        }
    )

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: (coordinator, group) -> its last snapshot; -> partition -> its last holder
        self._groups: dict[tuple[int | None, str | None], GroupSnapshot] = {}
        self._owners: dict[tuple[int | None, str | None], dict[str, _Owner]] = {}

    def feed(self, event: Event) -> None:
        group = self._groups.get((event.node, event.key))
        if event.f == GROUP_CHANGED:
            self._on_changed(GroupSnapshot(event), group)
        elif event.f.startswith("coordinator-"):
            self._on_partition(event)
        elif event.f == "member-epoch-sent":
            self._check_committed(event)
        elif group is None:
            return
        elif event.f == "member-refused":
            self._check_refusal(event, group)
        elif event.f == "group-member-removed":
            self._check_removal(event, group)
        elif event.f in ("offset-expired", "offset-deleted"):
            self._check_unused(event, group)
        elif event.value.get("protocol") and OptionalEpochs(event).generation >= 0:
            self._check_commit(event, group)

    def _on_partition(self, event: Event) -> None:
        self._groups = {
            key: group for key, group in self._groups.items() if (key[0], group.partition) != (event.node, event.key)
        }
        if event.error is not None:
            self.report(
                REPLAY,
                f"At {seconds(event.time_us)} coordinator {event.node} could not load {event.key}, so its "
                f"groups have no coordinator. The load failed at {event.error}",
                event,
            )

    # --- the state of a group -------------------------------------------------------------------------------------

    def _on_changed(self, group: GroupSnapshot, before: GroupSnapshot | None) -> None:
        key = group.event.node, group.event.key
        if group.is_dropped:
            self._groups.pop(key, None)
            if group.state == "Stable":  # A downgraded group that does not rebalance keeps the target.
                self._check_target(group)
            return
        if group.why in _NEW_STATE or before is None:
            before, self._owners[key] = None, {}
        self._groups[key] = group
        self._check_target(group)
        self._check_held(group)
        self._check_epochs(group, before)
        self._check_owners(group, self._owners[key])
        for name, member in group.members.items():
            is_reconciled = member["state"] == "STABLE" and member["epoch"] == group.epoch
            if (is_reconciled or group.state == "Stable") and (
                not is_reconciled or member["revoking"] or sorted(member["assigned"]) != sorted(member["target"])
            ):
                self.report(
                    STABLE_STATE,
                    f"{group.words} counts member {name} as reconciled. But it is {member['state']} in "
                    f"epoch {member['epoch']} with {member['assigned']}, and its target is {member['target']}",
                    group.event,
                )

    def _check_target(self, group: GroupSnapshot) -> None:
        """A target that is out of date need not fit the subscriptions."""
        expected = group.subscribers() if group.assignment_epoch == group.epoch or group.is_dropped else None
        given = group.members_by_partition("target")
        for partition in sorted({*given, *(expected or ())}):
            owners = given.get(partition, [])
            if len(owners) > 1 or (expected is not None and not (owners and owners[0] in expected.get(partition, ()))):
                self.report(
                    LEGAL_TARGET,
                    f"{group.words} has a target that gives {partition} to {owners or 'no member'}. It "
                    f"should go to one of its subscribers {group.subscribers().get(partition, [])}",
                    group.event,
                )

    def _check_held(self, group: GroupSnapshot) -> None:
        holders = group.members_by_partition("assigned", "revoking")
        for partition in sorted({*holders, *group.held}):
            if holders.get(partition) != [group.held.get(partition)]:
                self.report(
                    PARTITION_EPOCH,
                    f"{group.words} has {partition} held by {holders.get(partition, 'no member')}, "
                    f"but its index of held partitions names {group.held.get(partition, 'no member')}",
                    group.event,
                )

    def _check_epochs(self, group: GroupSnapshot, before: GroupSnapshot | None) -> None:
        before = before or group
        epochs = {
            "the group epoch": (before.epoch, group.epoch, group.epoch),
            "the assignment epoch": (before.assignment_epoch, group.assignment_epoch, group.epoch),
        }
        for name, member in group.members.items():
            if member["epoch"] > _JOIN_EPOCH:
                former = before.members.get(name, member)["epoch"]
                epochs[f"the epoch of member {name}"] = former, member["epoch"], group.assignment_epoch
        for what, (former, epoch, highest) in epochs.items():
            if epoch > highest:
                self.report(MONOTONE, f"{group.words} has {what} {epoch}, which exceeds {highest}", group.event)
            elif epoch < former:
                self.report(
                    MONOTONE,
                    f"{group.words} lowered {what} from {former} to {epoch}",
                    group.event,
                    (before.event.index,),
                )

    def _check_owners(self, group: GroupSnapshot, owners: dict[str, _Owner]) -> None:
        for member_id, member in group.members.items():
            name, epoch = group.owner_name(member_id), member["epoch"]
            for partition in (*member["assigned"], *member["revoking"]):
                last = owners.get(partition)
                if last is not None and last.name == name:
                    owners[partition] = last._replace(last_epoch=max(last.last_epoch, epoch))
                    continue
                if last is not None and epoch <= last.last_epoch:
                    self.report(
                        ONE_OWNER,
                        f"{group.words} gave {partition} to {name} in epoch {epoch}, but {last.name} has "
                        f"held it in epoch {last.last_epoch}",
                        group.event,
                        (last.event,),
                    )
                owners[partition] = _Owner(name, _JOIN_EPOCH if last is None else epoch, epoch, group.event.index)

    # --- responses ------------------------------------------------------------------------------------------------

    def _check_committed(self, event: Event) -> None:
        value, log = event.value, self.state.ledger.named.get(event.value["partition"])
        entry = entry_at(log, event.node, value["end_offset"] - 1)
        leader = None if log is None else log.leaders.get(event.node or -1)
        if (
            log is None
            or (entry is not None and log.is_committed(entry))
            or (leader is not None and leader.high_watermark >= value["end_offset"])
        ):
            return
        self.report(
            DECIDED,
            f"At {seconds(event.time_us)} coordinator {event.node} sent member {value['member']} of group "
            f"{event.key} epoch {(event.epochs or {})['member_epoch']}, but {value['partition']} was not committed up "
            f"to offset {value['end_offset']}",
            event,
        )

    def _check_refusal(self, event: Event, group: GroupSnapshot) -> None:
        name, instance, owned = event.value["member"], event.value["instance"], event.value["owned"]
        epoch, member = (event.epochs or {})["member_epoch"], group.members.get(name)
        if event.error == _LATE or (event.error == "GROUP_MAX_SIZE_REACHED" and member is None):
            return
        if epoch == _JOIN_EPOCH:
            is_entitled = not any(
                other != name
                and facts["instance"] == instance
                and facts["protocol"] == "consumer"
                and facts["epoch"] != _STATIC_LEAVE_EPOCH
                for other, facts in group.members.items()
                if instance
            )
        else:
            is_entitled = (
                member is not None
                and instance in (None, member["instance"])
                and (
                    epoch < 0
                    or epoch == member["epoch"]
                    or (
                        epoch == member["previous_epoch"] < member["epoch"]
                        and owned is not None
                        and {*owned} <= {*member["assigned"]}
                    )
                )
            )
        if is_entitled:
            known = "a new member" if member is None else f"in epoch {member['epoch']}"
            self.report(
                SPURIOUS,
                f"At {seconds(event.time_us)} coordinator {event.node} refused the "
                f"{'heartbeat in epoch ' + str(epoch) if epoch else 'join'} of member {name} of group {event.key} with "
                f"{event.error}. It should have accepted it: the member is {known}"
                + (f", and no other member holds the instance id {instance}" if instance else ""),
                event,
                (group.event.index,),
            )

    def _check_removal(self, event: Event, group: GroupSnapshot) -> None:
        member = group.members.get(event.value["member"])
        if (
            event.value["why"] == "rebalance-timeout"
            and member is not None
            and member["protocol"] == "consumer"
            and not member["revoking"]
        ):
            self.report(
                SPURIOUS,
                f"At {seconds(event.time_us)} coordinator {event.node} removed member "
                f"{event.value['member']} from group {event.key} at its rebalance timeout, but the member had nothing "
                "to revoke",
                event,
                (group.event.index,),
            )

    # --- offsets --------------------------------------------------------------------------------------------------

    def _check_commit(self, event: Event, group: GroupSnapshot) -> None:
        commit, epoch = OffsetCommitAccepted(event), OptionalEpochs(event).generation
        member = group.members.get(commit.member or "")
        accepted = (
            f"Broker {event.node}, the coordinator of group {event.key}, accepted a commit from member "
            f"{commit.member} in epoch {epoch} at {seconds(event.time_us)}"
        )
        if member is None or epoch > member["epoch"]:
            problem = "it is not a member" if member is None else f"the member's epoch is {member['epoch']}"
            self.report(STALE, f"{accepted}, but {problem}", event, (group.event.index,))
            return
        for partition in commit.offsets:
            owner = self._owners[event.node, event.key].get(group.by_id(partition))
            if owner is not None and owner.name != group.owner_name(commit.member or ""):
                self.report(
                    OWNER,
                    f"{accepted} for {partition}, but {owner.name} has received that partition since",
                    event,
                    (owner.event,),
                )
            elif owner is not None and epoch < owner.first_epoch:
                self.report(
                    STALE,
                    f"{accepted} for {partition}, but the partition has had another owner since, until epoch "
                    f"{owner.first_epoch}",
                    event,
                    (owner.event,),
                )

    def _check_unused(self, event: Event, group: GroupSnapshot) -> None:
        tombstone = Tombstone(event)
        topic = (tombstone.of or "").rpartition("-")[0]
        users = [name for name, member in group.members.items() if not topic or topic in member["topics"]]
        if users and event.error is None and tombstone.why != "topic":
            what = f"The offset of group {event.key} for {tombstone.of}" if topic else f"Group {event.key}"
            self.report(
                IN_USE,
                f"{what} {'expired' if event.f == 'offset-expired' else 'was deleted'} at "
                f"{seconds(event.time_us)}, although member {users[0]} uses it",
                event,
                (group.event.index,),
            )
