"""Checks what a coordinator decides about a group of the consumer protocol.

Each `consumer-group-changed` has the whole group. It is checked alone, and against the one before it from the same
coordinator. `ReplayEqualsMemory` and `DecidedBeforeUsed` carry these rules across a failover.

That event is the snapshot. For each member it has the epoch, and the `target`, `assigned` and `revoking` partitions.
`held` is the coordinator's index from a partition to its holder. `is_dropped` means that the group was deleted or
downgraded to the classic protocol. A group is *torn* if compaction and a loss have together left only some of its
records; that is the cause given with a finding about it.

*ValidPartitionEpoch.* Example: m1 is revoking orders-0 when a new target returns it. The index then loses the
partition, so the coordinator could give it to m2 as well (KAFKA-16147). Whole Kafka does not show that index, so
there only a second holder is found.

*LegalTargetAssignment.* On whole Kafka, a topic counts only if the target has one of its partitions, because the
coordinator may not know it yet.

*LegalTargetAssignment*, *ValidPartitionEpoch*, *ValidStableGroupState*, *OneOwnerPerEpoch*, *EpochsMonotone.* A finding
is a loss by design if compaction has removed a record of that group, and a loss by design took the record that replaced
it. That ends when the coordinator has the group stable or empty, and correct.

*LegalTargetAssignment*, *ValidStableGroupState.* Kafka resolves a new regular expression in the background, and keeps
the former target until then. That target's subscribers, and that member's assignment, are counted as not checked.

*NoSpuriousMemberFencing.* Example: the response to a static member's join is lost. Its retry gets
UNRELEASED_INSTANCE_ID, which is fatal, although the member itself holds the instance id. GROUP_MAX_SIZE_REACHED needs
a new member and a full group. The refusal of an overtaken request is counted as not checked.
"""

from collections.abc import Sequence
from types import MappingProxyType
from typing import Literal, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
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
from fencepost.checkers.kafka.groups.torn_groups import TornGroups
from fencepost.checkers.kafka.offsets.batches import has_changed_in_batch
from fencepost.checkers.kafka.offsets.commits import entry_at
from fencepost.checkers.kafka.offsets.generations import IN_USE, OWNER, STALE
from fencepost.checkers.kafka.promises.decisions import DECIDED
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

#: The reasons for a snapshot that does not follow from the one before it.
_NEW_STATE = ("load", "creation", "upgrade", "undo")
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
    """Checks the epochs, targets and assignments of a KIP-848 group after each change by its coordinator."""

    name = "consumer-groups"
    claim = ClaimKind.CONSUMER_GROUPS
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
    tapped_rules = (LEGAL_TARGET, PARTITION_EPOCH, STABLE_STATE, ONE_OWNER, MONOTONE, STALE, OWNER, IN_USE)
    due = MappingProxyType({REPLAY: ev.CoordinatorLoading, DECIDED: ev.MemberEpochSent})
    needs = frozenset({ev.ConsumerGroupChanged.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (coordinator, group) -> its last snapshot; -> partition -> its last holder
        self._groups: dict[tuple[int | None, str | None], ev.ConsumerGroupChanged] = {}
        self._owners: dict[tuple[int | None, str | None], dict[str, _Owner]] = {}
        self._torn = TornGroups(state)
        #: The last snapshot that broke a rule.
        self._last_wrong: ev.ConsumerGroupChanged | None = None

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded) -> None:
        self._torn.note_load(event)

    @handles()
    def _on_partition(self, event: ev.CoordinatorLoading | ev.CoordinatorUnloaded) -> None:
        self._groups = {
            key: group for key, group in self._groups.items() if (key[0], group.partition) != (event.node, event.key)
        }
        self.compared(REPLAY)
        if event.error is not None:
            self.report(
                REPLAY,
                f"At {seconds(event.time_us)} coordinator {event.node} could not load {event.key}, so its "
                f"groups have no coordinator. The load failed at {event.error}",
                event,
            )

    # --- the state of a group -------------------------------------------------------------------------------------

    @handles()
    def _on_changed(self, group: ev.ConsumerGroupChanged) -> None:
        key = group.node, group.key
        before = self._groups.get(key)
        if group.is_dropped:
            self._groups.pop(key, None)
            if group.state == "Stable":  # A downgraded group that does not rebalance keeps the target.
                self._check_target(group)
            if group.why == "deletion":
                self._check_deletion(group)
            return
        if group.why in _NEW_STATE or before is None:
            before, self._owners[key] = None, {}
        self._groups[key] = group
        self._check_target(group)
        self._check_held(group)
        self._check_epochs(group, before)
        self._check_reconciled(group)
        is_in_order = group.state in ("Stable", "Empty") and self._last_wrong is not group
        if is_in_order and self._torn.note_repair(group):
            self._owners[key] = {}
        self._check_owners(group, self._owners[key])

    def _check_deletion(self, group: ev.ConsumerGroupChanged) -> None:
        self.compared(IN_USE)
        if group.members:
            self.report(
                IN_USE, f"{_subject(group)} was deleted, although it has the member {min(group.members)}", group
            )

    def _report_state(
        self, rule: Rule, message: str, group: ev.ConsumerGroupChanged, others: Sequence[int] = ()
    ) -> None:
        self._last_wrong = group
        self.report(rule, message, group, others, cause=self._torn.cause(group))

    def _check_reconciled(self, group: ev.ConsumerGroupChanged) -> None:
        self.compared(STABLE_STATE)
        for name, member in group.members.items():
            is_reconciled = member["state"] == "STABLE" and member["epoch"] == group.group_epoch
            if not is_reconciled and group.state != "Stable":
                continue
            if member.get("awaits_matches"):
                self.skip(STABLE_STATE, NOT_OBSERVED)
                continue
            if not is_reconciled or member["revoking"] or sorted(member["assigned"]) != sorted(member["target"]):
                self._report_state(
                    STABLE_STATE,
                    f"{_subject(group)} counts member {name} as reconciled. But it is {member['state']} in "
                    f"epoch {member['epoch']} with {member['assigned']}, and its target is {member['target']}",
                    group,
                )

    def _check_target(self, group: ev.ConsumerGroupChanged) -> None:
        """Check the group's target assignment. One that is out of date need not fit the subscriptions."""
        self.compared(LEGAL_TARGET)
        expected = _subscribers(group) if group.assignment_epoch == group.group_epoch or group.is_dropped else None
        if expected is not None and any(member.get("awaits_matches") for member in group.members.values()):
            expected = None
            self.skip(LEGAL_TARGET, NOT_OBSERVED)
        given = _members_by_partition(group, "target")
        for partition in sorted({*given, *(expected or ())}):
            owners = given.get(partition, [])
            if len(owners) > 1 or (expected is not None and not (owners and owners[0] in expected.get(partition, ()))):
                self._report_state(
                    LEGAL_TARGET,
                    f"{_subject(group)} has a target that gives {partition} to {owners or 'no member'}. It "
                    f"should go to one of its subscribers {_subscribers(group).get(partition, [])}",
                    group,
                )

    def _check_held(self, group: ev.ConsumerGroupChanged) -> None:
        self.compared(PARTITION_EPOCH)
        holders = _members_by_partition(group, "assigned", "revoking")
        # Whole Kafka does not show its index.
        index = {partition: members[0] for partition, members in holders.items()} if group.held is None else group.held
        for partition in sorted({*holders, *index}):
            if holders.get(partition) != [index.get(partition)]:
                message = f"{_subject(group)} has {partition} held by {holders.get(partition, 'no member')}"
                if group.held is not None:
                    message += f", but its index of held partitions names {index.get(partition, 'no member')}"
                self._report_state(PARTITION_EPOCH, message, group)

    def _check_epochs(self, group: ev.ConsumerGroupChanged, before: ev.ConsumerGroupChanged | None) -> None:
        self.compared(MONOTONE)
        before = before or group
        # name -> (its former value, its value now, the highest that it may have)
        epochs = {
            "the group epoch": (before.group_epoch, group.group_epoch, group.group_epoch),
            "the assignment epoch": (before.assignment_epoch, group.assignment_epoch, group.group_epoch),
        }
        for name, member in group.members.items():
            if member["epoch"] > ev.JOIN_EPOCH:
                former = before.members.get(name, member)["epoch"]
                epochs[f"the epoch of member {name}"] = former, member["epoch"], group.assignment_epoch
        for what, (former, epoch, highest) in epochs.items():
            if epoch > highest:
                self._report_state(MONOTONE, f"{_subject(group)} has {what} {epoch}, which exceeds {highest}", group)
            elif epoch < former:
                self._report_state(
                    MONOTONE,
                    f"{_subject(group)} lowered {what} from {former} to {epoch}",
                    group,
                    (before.index,),
                )

    def _check_owners(self, group: ev.ConsumerGroupChanged, owners: dict[str, _Owner]) -> None:
        self.compared(ONE_OWNER)
        for member_id, member in group.members.items():
            name, epoch = _owner_name(group, member_id), member["epoch"]
            for partition in (*member["assigned"], *member["revoking"]):
                last = owners.get(partition)
                if last is not None and last.name == name:
                    owners[partition] = last._replace(last_epoch=max(last.last_epoch, epoch))
                    continue
                if last is not None and epoch <= last.last_epoch:
                    self._report_state(
                        ONE_OWNER,
                        f"{_subject(group)} gave {partition} to {name} in epoch {epoch}, but {last.name} has "
                        f"held it in epoch {last.last_epoch}",
                        group,
                        (last.event,),
                    )
                owners[partition] = _Owner(name, ev.JOIN_EPOCH if last is None else epoch, epoch, group.index)

    # --- responses ------------------------------------------------------------------------------------------------

    @handles()
    def _check_committed(self, event: ev.MemberEpochSent) -> None:
        """Check that a member learns of an epoch only after the coordinator's log has committed it."""
        self.compared(DECIDED)
        log = self.state.ledger.named.get(event.partition)
        entry = entry_at(log, event.node, event.end_offset - 1)
        leader = None if log is None else log.leaders.get(event.node)
        if (
            log is None
            or (entry is not None and log.is_committed(entry))
            or (leader is not None and leader.high_watermark >= event.end_offset)
        ):
            return
        instead = "it did not lead it" if leader is None else f"its high watermark was {leader.high_watermark}"
        self.report(
            DECIDED,
            f"At {seconds(event.time_us)} coordinator {event.node} sent member {event.member} of group "
            f"{event.key} epoch {event.member_epoch}, but {event.partition} was not committed up "
            f"to offset {event.end_offset}: {instead}",
            event,
            against=self.state.timeline.last(event.index, ev.HighWatermark, node=event.node, key=event.partition),
        )

    @handles()
    def _check_refusal(self, event: ev.MemberRefused) -> None:
        if (group := self._groups.get((event.node, event.key))) is None:
            return
        self.compared(SPURIOUS)
        name, instance, owned = event.member, event.instance, event.owned
        epoch, member = event.member_epoch, group.members.get(name)
        if not is_entitled(group, name, instance, epoch, owned):
            return
        if event.error == _LATE:
            self.withdraw(SPURIOUS, NOT_OBSERVED)
        elif event.error != "GROUP_MAX_SIZE_REACHED" or self._has_room(group, name, instance):
            known = "a new member" if member is None else f"in epoch {member['epoch']}"
            self.report(
                SPURIOUS,
                f"At {seconds(event.time_us)} coordinator {event.node} refused the "
                f"{'heartbeat in epoch ' + str(epoch) if epoch else 'join'} of member {name} of group {event.key} with "
                f"{event.error}. It should have accepted it: the member is {known}"
                + (f", and no other member holds the instance id {instance}" if instance else ""),
                event,
                (group.index,),
            )

    def _has_room(self, group: ev.ConsumerGroupChanged, name: str, instance: str | None) -> bool:
        """Whether the group's size limit admits this member. Members and static replacements always fit."""
        limit = self.header.properties.get("group.consumer.max.size")
        is_known = name in group.members or any(
            instance and member["instance"] == instance for member in group.members.values()
        )
        return is_known or limit is None or len(group.members) < int(limit)

    @handles()
    def _check_removal(self, event: ev.GroupMemberRemoved) -> None:
        if (group := self._groups.get((event.node, event.key))) is None or event.why != "rebalance-timeout":
            return
        self.compared(SPURIOUS)
        member = group.members.get(event.member)
        if member is not None and member["protocol"] == "consumer" and not member["revoking"]:
            self.report(
                SPURIOUS,
                f"At {seconds(event.time_us)} coordinator {event.node} removed member "
                f"{event.member} from group {event.key} at its rebalance timeout, but the member had nothing "
                "to revoke",
                event,
                (group.index,),
            )

    # --- offsets --------------------------------------------------------------------------------------------------

    @handles()
    def _check_commit(self, event: ev.OffsetsAccepted) -> None:
        group, epoch = self._groups.get((event.node, event.key)), event.generation
        if group is None or not event.protocol or epoch < 0:
            return
        if has_changed_in_batch(self.state, event):
            self.skip(STALE, NOT_OBSERVED)
            self.skip(OWNER, NOT_OBSERVED)
            return
        self.compared(STALE)
        self.compared(OWNER)
        member = group.members.get(event.member or "")
        accepted = (
            f"Broker {event.node}, the coordinator of group {event.key}, accepted a commit from member "
            f"{event.member} in epoch {epoch} at {seconds(event.time_us)}"
        )
        if member is None or epoch > member["epoch"]:
            problem = "it is not a member" if member is None else f"the member's epoch is {member['epoch']}"
            self.report(STALE, f"{accepted}, but {problem}", event, (group.index,))
            return
        for partition in event.offsets:
            owner = self._owners[event.node, event.key].get(group.by_id(partition))
            if owner is not None and owner.name != _owner_name(group, event.member or ""):
                self.report(
                    OWNER,
                    f"{accepted} for {partition}, but {owner.name} has received that partition since",
                    event,
                    (owner.event,),
                    cause=self._torn.cause(group),
                    details=Details(keys=(partition,)),
                )
            elif owner is not None and epoch < owner.first_epoch:
                self.report(
                    STALE,
                    f"{accepted} for {partition}, but the partition has had another owner since, until epoch "
                    f"{owner.first_epoch}",
                    event,
                    (owner.event,),
                    cause=self._torn.cause(group),
                    details=Details(keys=(partition,)),
                )

    @handles()
    def _check_unused(self, event: ev.Tombstone) -> None:
        if (group := self._groups.get((event.node, event.key))) is None:
            return
        if has_changed_in_batch(self.state, event):
            self.skip(IN_USE, NOT_OBSERVED)
            return
        self.compared(IN_USE)
        topic = topic_of(event.of or "")
        users = [name for name, member in group.members.items() if not topic or topic in member["topics"]]
        if users and event.error is None and not (isinstance(event, ev.OffsetDeleted) and event.why == "topic"):
            what = f"The offset of group {event.key} for {event.of}" if topic else f"Group {event.key}"
            self.report(
                IN_USE,
                f"{what} {'expired' if event.f == 'offset-expired' else 'was deleted'} at "
                f"{seconds(event.time_us)}, although member {users[0]} uses it",
                event,
                (group.index,),
            )


def is_entitled(
    group: ev.ConsumerGroupChanged, name: str, instance: str | None, epoch: int, owned: Sequence[str] | None
) -> bool:
    """Whether a heartbeat has the right member id, instance id and epoch. Its sender may have lost one response."""
    if epoch == ev.JOIN_EPOCH:
        return not instance or not any(
            other != name
            and facts["instance"] == instance
            and facts["protocol"] == "consumer"
            and facts["epoch"] != ev.STATIC_LEAVE_EPOCH
            for other, facts in group.members.items()
        )
    member = group.members.get(name)
    if member is None or instance not in (None, member["instance"]):
        return False
    # A negative epoch is a leave. The previous epoch is accepted if the member owns nothing beyond its assignment.
    if epoch < 0 or epoch == member["epoch"]:
        return True
    return (
        epoch == member["previous_epoch"] < member["epoch"] and owned is not None and {*owned} <= {*member["assigned"]}
    )


def _subject(group: ev.ConsumerGroupChanged) -> str:
    return f"At {seconds(group.time_us)} group {group.key} (epoch {group.group_epoch}, coordinator {group.node})"


def _owner_name(group: ev.ConsumerGroupChanged, member_id: str) -> str:
    """Return the instance id of a static member, because its replacement is the same owner; else the member id."""
    return group.members[member_id]["instance"] or member_id


def _subscribers(group: ev.ConsumerGroupChanged) -> dict[str, list[str]]:
    """Return the members that subscribe to each partition that has some."""
    return {
        f"{topic_id}-{index}": members
        for topic, (topic_id, count) in group.topics.items()
        if (members := [name for name, member in group.members.items() if topic in member["topics"]])
        for index in range(count)
    }


def _members_by_partition(
    group: ev.ConsumerGroupChanged, *fields: Literal["target", "assigned", "revoking"]
) -> dict[str, list[str]]:
    """Return, for each partition, the members that have it in one of the named fields, such as `target`."""
    holders: dict[str, list[str]] = {}
    for name, member in group.members.items():
        for partition in (partition for field in fields for partition in member[field]):
            holders.setdefault(partition, []).append(name)
    return holders
