"""Compares the coordinator of a classic group with the requests that it got, and with its responses.

In a rebalance, the members send JoinGroup, and the coordinator begins a *generation*. The group's leader then sends the
assignment in its SyncGroup, and the coordinator stores it. The checker keeps a `_Group` for the current generation at
each coordinator, and compares each later event with it. A *static* member has an instance id. Its *successor* joins
with the same instance id, and can take over its partitions without a rebalance.

*GroupFollowsRequests.* Example: a generation begins without a member that waits for the response to its JoinGroup. Or
the stored assignment is not the one that the group's leader has sent.

*GroupResponseIsTrue.* Example: a heartbeat of generation 3 succeeds in generation 4. Or a member changes its
subscription, and gets the current generation without a rebalance.

*GroupResponseIsTrue.* When the replacement of a static member is stored, Kafka answers the JoinGroup that the successor
has open then, even one for a later rebalance. That response may name a former leader, so its leader and subscriptions
are counted as not checked.

*GroupFollowsRequests.* If that write fails or times out, Kafka gives the replaced member its place back. Only a member
that this coordinator has replaced may return in that way.

*OffsetInUseNeverExpires.* In a classic group that has members, an offset expires only while the group is stable and no
member subscribes to its topic (KIP-496).

*GroupFollowsRequests*, *GroupResponseIsTrue.* This holds after a loss too, because each coordinator is followed from
what it has loaded.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from urllib.parse import unquote

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.groups.rules import FOLLOWS, SPURIOUS, TRUE_RESPONSE
from fencepost.checkers.kafka.offsets.batches import has_changed_in_batch
from fencepost.checkers.kafka.offsets.generations import IN_USE, STALE
from fencepost.checkers.kafka.offsets.loaded_groups import loaded_groups
from fencepost.checkers.kafka.promises.decisions import DECIDED
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

_FENCING_ERRORS = ("UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "FENCED_INSTANCE_ID")


@dataclass(slots=True)
class _Group:
    """One generation of a classic group, as one coordinator has it.

    began: the event in which the coordinator began this generation, or loaded the group.
    home: its partition of __consumer_offsets.
    assignment: by member, once it is stored.
    proposals: the assignments that the group's leader has sent in SyncGroup requests.
    told, sent: member -> its subscribed topics. `told` is what the coordinator told the group's leader, and `sent` is
        what the member's own JoinGroup had.
    inherited: instance id -> the partitions of a replaced static member, until its successor is answered.
    storing: the instance ids of replaced static members, while the coordinator may still be writing the replacement to
        its log. Such a write ends before the next assignment is stored.
    rejoined: the members that have sent JoinGroup since this generation began.
    waiting: the JoinGroup requests that have no response yet, by their request numbers.
    """

    began: Event
    home: str
    generation: int
    members: set[str]
    assignment: dict[str, Sequence[str]] | None = None
    leader: str | None = None
    proposals: list[Mapping[str, Sequence[str]]] = field(default_factory=list)
    told: Mapping[str, Sequence[str]] = field(default_factory=dict)
    sent: dict[str, Sequence[str]] = field(default_factory=dict)
    inherited: dict[str | None, Sequence[str]] = field(default_factory=dict)
    storing: set[str | None] = field(default_factory=set)
    rejoined: set[str] = field(default_factory=set)
    waiting: dict[int, ev.GroupRequest] = field(default_factory=dict)
    removed: dict[str, ev.GroupMemberRemoved] = field(default_factory=dict)

    @property
    def is_rebalancing(self) -> bool:
        """Whether a rebalance must have begun. The replacement of a static member needs none."""
        return self.has_join or not all(removal.is_exchange for removal in self.removed.values())

    @property
    def has_join(self) -> bool:
        """Whether a member waits for the next generation."""
        return any(request.member or request.instance is None for request in self.waiting.values())

    def restore(self, member: str, successor: str, instance: str | None) -> None:
        """Give a static member back the place of its successor."""
        self.members.add(member)
        self.removed.pop(member, None)
        self.storing.discard(instance)
        inherited = self.inherited.pop(instance, ())
        if self.assignment is not None:
            self.assignment[member] = self.assignment.pop(successor, inherited)
        if self.leader == successor:
            self.leader = member


class ClassicRequests(ExchangeChecker):
    """Checks that each generation and each response of a classic coordinator follows from the members' requests."""

    name = "classic-requests"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (FOLLOWS, TRUE_RESPONSE, SPURIOUS, STALE, DECIDED, IN_USE)
    due = MappingProxyType({FOLLOWS: ev.GroupGeneration})
    needs = frozenset({ev.GroupRequest.F})

    @classmethod
    def rules_on_whole_kafka(cls) -> tuple[Rule, ...]:
        """It needs the moment of each removal. `logged_groups` checks what whole Kafka shows."""
        return ()

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (coordinator, group id) -> the group, while it is known to be a classic one
        self._groups: dict[tuple[int, str], _Group] = {}
        #: member id -> the instance id with which it has joined
        self._instances: dict[str | None, str | None] = {}
        #: The indexes of the unanswered heartbeats that deserved a success when they arrived.
        self._acceptable: set[int] = set()

    # --- the group ------------------------------------------------------------------------------------------------

    @handles()
    def _on_load(self, report: ev.DerivedState) -> None:
        for name, (generation, assignment) in loaded_groups(report).items():
            self._groups[report.node, name] = _Group(report, report.key or "", generation, {*assignment}, assignment)

    @handles()
    def _on_unload(self, event: ev.CoordinatorUnloaded | ev.NodeStopped) -> None:
        for node_and_group, group in list(self._groups.items()):
            if node_and_group[0] == event.node and event.key in (None, group.home):
                del self._groups[node_and_group]

    @handles()
    def _on_end_of_group(self, event: ev.ConsumerGroupChanged | ev.Tombstone) -> None:
        """Forget a group that is deleted, has expired, or converted to the consumer protocol."""
        if isinstance(event, ev.ConsumerGroupChanged) or (event.of is None and event.error is None):
            self._groups.pop((event.node, event.key), None)

    @handles()
    def _on_removed(self, event: ev.GroupMemberRemoved) -> None:
        if (group := self._groups.get((event.node, event.key))) is None:
            return
        if event.why == "replaced" and event.member in group.members:
            group.inherited[event.instance] = (group.assignment or {}).get(event.member, ())
            if group.assignment is not None and not group.is_rebalancing:
                group.storing.add(event.instance)
        if event.restored is not None:
            group.restore(event.restored, event.member, event.instance)
        group.members.discard(event.member)
        group.removed[event.member] = event

    @handles()
    def _on_generation(self, event: ev.GroupGeneration) -> None:
        before = self._groups.get((event.node, event.key))
        home = self.state.metadata.home(OFFSETS_TOPIC, event.key)
        self._groups[event.node, event.key] = _Group(
            event,
            home,
            event.generation,
            {*event.members},
            None,
            event.leader,
            storing=before.storing if before else set(),
        )
        self.compared(FOLLOWS)
        if before is not None and (problem := _generation_problem(before, event)):
            self.report_coordinator(FOLLOWS, f"began generation {event.generation} {problem}", event, before.began)

    @handles()
    def _on_assignment(self, event: ev.GroupAssignment) -> None:
        if (group := self._groups.get((event.node, event.key))) is None:
            return
        group.assignment = given = dict(event.assignment)
        group.storing.clear()
        did = f"gave generation {event.generation} the assignment {given}"
        self.compared(FOLLOWS)
        self.compared(DECIDED)
        if event.generation != group.generation or group.is_rebalancing:
            self.report_coordinator(FOLLOWS, f"{did}, although the next rebalance had begun", event, group.began)
        elif not any(given == {member: sent.get(member, []) for member in group.members} for sent in group.proposals):
            sent = f"sent {group.proposals[-1]}" if group.proposals else "sent none"
            self.report_coordinator(FOLLOWS, f"{did}, but the group's leader had {sent}", event, group.began)
        elif not self._is_stored(group, event):
            self.report_coordinator(DECIDED, f"{did}, but {group.home} had not committed it", event, group.began)

    def _is_stored(self, group: _Group, event: ev.GroupAssignment) -> bool:
        """Whether the coordinator's log has committed the generation's record, such as `group=g3[...]`."""
        partition = self.state.ledger.named[group.home]
        log = partition.replica(event.node)
        return any(
            unquote(entry.record.partition("[")[0]) == f"{event.key}=g{event.generation}"
            and (entry.offset < (log.high_watermark or 0) or partition.is_committed(entry))
            for entry in reversed(log.entries)
        )

    # --- requests and responses -----------------------------------------------------------------------------------

    @handles()
    def _on_request(self, request: ev.GroupRequest) -> None:
        if (group := self._groups.get((request.node, request.key))) is None:
            return
        if request.api == "join":
            group.rejoined.add(request.member)
            group.waiting[request.request] = request
        elif request.api == "sync" and (request.member, request.generation) == (group.leader, group.generation):
            group.proposals.append(request.assignment)
        elif request.api == "heartbeat" and _member_problem(group, request) is None:
            self._acceptable.add(request.index)

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        api = request.api
        group = self._groups.get((response.node, response.key))
        # A heartbeat is decided when it arrives. Its response may wait for earlier writes, while the group changes.
        was_acceptable = request.index in self._acceptable
        self._acceptable.discard(request.index)
        if api == "join" and response.error is None:
            self._instances[response.member] = request.instance
        if group is None or api == "consumer-heartbeat":
            return
        if request.index < group.began.index and response.time_us > group.began.time_us:
            return  # It was handled before a downgrade.
        group.waiting.pop(request.request, None)
        if is_stored := _has_waited_for_write(group, request, response):
            group.storing.remove(request.instance)
        self.compared(TRUE_RESPONSE)
        # Only an immediate refusal is checked, because the group may have changed while a request waited.
        if response.error in _FENCING_ERRORS and self.state.exchanges.handled_at(ev.GroupRequest, response) is request:
            self._check_refusal(group, request, response)
        elif is_stored and request.member == response.member and request.member in group.members:
            self.withdraw(TRUE_RESPONSE, NOT_OBSERVED)
        elif response.error is None and not was_acceptable and (problem := _response_problem(group, request, response)):
            did = f"accepted the {api} of member {response.member or request.member}"
            self.report_coordinator(TRUE_RESPONSE, f"{did}, {problem}", response, request, group.began)

    def _check_refusal(self, group: _Group, request: ev.GroupRequest, response: ev.GroupResponse) -> None:
        self.compared(SPURIOUS)
        is_member = request.member in group.members and request.instance in (None, self._instances.get(request.member))
        if is_member and (request.api in ("join", "leave") or request.generation == group.generation):
            did = f"refused the {request.api} of member {request.member} with {response.error}"
            why = f"although it is a member of generation {group.generation}"
            self.report_coordinator(SPURIOUS, f"{did}, {why}", response, request, group.began)

    @handles()
    def _check_commit(self, event: ev.OffsetsAccepted) -> None:
        """Check an accepted offset commit that names no generation.

        Only a group without members may accept one, unless the commit is in a transaction (KAFKA-9365).
        """
        group = self._groups.get((event.node, event.key))
        if group is None or (event.generation < 0 and (not group.members or isinstance(event, ev.TxnOffsetsAccepted))):
            return
        if has_changed_in_batch(self.state, event):
            self.skip(STALE, NOT_OBSERVED)
            return
        self.compared(STALE)
        if event.generation != group.generation or event.member not in group.members | group.rejoined:
            did = f"accepted a commit of {event.member or 'no member'} in generation {event.generation}"
            why = f"although generation {group.generation} has the members {sorted(group.members)}"
            self.report_coordinator(STALE, f"{did}, {why}", event, group.began)

    @handles()
    def _check_unused(self, event: ev.Tombstone) -> None:
        """Check that a tombstone does not remove an offset that is in use. `event.of` is the offset's partition."""
        group = self._groups.get((event.node, event.key))
        is_expiry = isinstance(event, ev.OffsetExpired)
        if group is None or event.of is None or event.error is not None or not (group.members or group.has_join):
            return
        has_new_join = event.batched_us and any(join.time_us >= event.batched_us for join in group.waiting.values())
        if has_new_join or has_changed_in_batch(self.state, event):
            self.skip(IN_USE, NOT_OBSERVED)
            return
        self.compared(IN_USE)
        did = f"{'expired' if is_expiry else 'deleted'} the offset of {event.of}"
        if group.assignment is None or group.is_rebalancing:
            if is_expiry:
                self.report_coordinator(IN_USE, f"{did} during a rebalance", event, group.began)
        elif not (isinstance(event, ev.OffsetDeleted) and event.why == "topic"):
            users = sorted(member for member in group.members if topic_of(event.of) in self._topics_of(group, member))
            if users:
                why = f"although member {users[0]} subscribes to that topic"
                self.report_coordinator(IN_USE, f"{did}, {why}", event, group.began)

    def _topics_of(self, group: _Group, member: str) -> Sequence[str]:
        """Return the topics to which a member is known to subscribe.

        They come from its JoinGroup. If the coordinator has only loaded the member from its log, the topics of its
        assignment are used instead. That is not done for a static member, which may have inherited its assignment from
        a predecessor with another subscription.
        """
        if member in group.sent or self._instances.get(member, "") is not None:
            return group.sent.get(member, ())
        return [topic_of(partition) for partition in (group.assignment or {}).get(member, ())]


def _generation_problem(before: _Group, event: ev.GroupGeneration) -> str | None:
    """Return a clause that says what is wrong with a new generation, or None.

    `event.members` maps member ids to instance ids. A static member stays even if it does not join again.
    """
    if event.generation <= before.generation:
        return f"after generation {before.generation}"
    if back := sorted(before.removed.keys() & event.members.keys()):
        return f"with the member {back[0]}, which it had removed"
    if absent := sorted(
        member_id for member_id in before.members - before.rejoined if event.members.get(member_id, "") is None
    ):
        return f"with the member {absent[0]}, which had not sent JoinGroup"
    waiting = {request.member for request in before.waiting.values() if request.member}
    if dropped := sorted(waiting.union(before.members.difference(event.replaced)).difference(event.members)):
        return f"without the member {dropped[0]}, which had neither left nor missed the rebalance"
    return None


def _has_waited_for_write(group: _Group, request: ev.GroupRequest, response: ev.GroupResponse) -> bool:
    """Whether the JoinGroup of a replacing static member has waited, and then got an unchanged generation."""
    return (
        (request.api, response.error, response.generation) == ("join", None, group.generation)
        and request.instance in group.storing
        and group.began.index < request.index
        and request.time_us < response.time_us
    )


def _response_problem(group: _Group, request: ev.GroupRequest, response: ev.GroupResponse) -> str | None:
    """Return a clause that says what is wrong with a response without an error."""
    member = request.member
    if request.api == "join":
        return _join_problem(group, request, response)
    if request.api == "leave":
        return "but kept it in the group" if member in group.members else None
    if request.api not in ("sync", "heartbeat"):
        return None
    if problem := _member_problem(group, request):
        return problem
    assigned = None if group.assignment is None else sorted(group.assignment.get(member, ()))
    if request.api == "sync" and assigned != sorted(response.assignment or ()):
        return f"and gave it {response.assignment}. Its assignment is {'not stored' if assigned is None else assigned}"
    return None


def _member_problem(group: _Group, request: ev.GroupRequest) -> str | None:
    """Return a clause that says why a SyncGroup or a heartbeat cannot succeed in the group's present state, or None."""
    if request.member not in group.members or request.generation != group.generation:
        members = sorted(group.members)
        return f"which had generation {request.generation}. Generation {group.generation} has the members {members}"
    return "although a rebalance had begun" if group.is_rebalancing else None


def _join_problem(group: _Group, request: ev.GroupRequest, response: ev.GroupResponse) -> str | None:
    """Return a clause that says what is wrong with a successful JoinGroup response, or None.

    Also note the successor of a static member, and the subscriptions of a new generation.
    """
    member = response.member or ""
    if member not in group.members and request.instance in group.inherited:
        group.members.add(member)
        if group.assignment is not None:
            group.assignment[member] = group.inherited.pop(request.instance)
    if member not in group.members or response.generation != group.generation:
        return f"into generation {response.generation}. Generation {group.generation} has {sorted(group.members)}"
    group.sent[member] = request.topics or ()
    if group.assignment is None and response.leader != group.leader:
        return f"and named the leader {response.leader} instead of {group.leader}"
    if group.assignment is None and member == group.leader:
        group.told = response.subscriptions
        if group.told.keys() != group.members:
            return f"and told this leader of the members {sorted(group.told)} instead of {sorted(group.members)}"
    to_compare = group.sent if member == group.leader else (member,)
    for name in to_compare:
        if sorted(group.sent[name]) != sorted(group.told.get(name, group.sent[name])):
            return f"but the leader assigns {name} the topics {group.told[name]}. It subscribes to {group.sent[name]}"
    return None
