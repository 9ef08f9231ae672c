"""Compares the coordinator of a consumer group (KIP-848) with the requests that it got, and with its responses.

A request is compared with the group just before and just after the coordinator handled it.

The coordinator reports each change as a snapshot of the whole group: `why` it changed, the `member` concerned, and
each member's epoch, topics, and `assigned` and `revoking` partitions. A request's `api` is "consumer-heartbeat" for the
new protocol; "join", "sync", "heartbeat" and "leave" come from classic members of the same group. Its `generation` is
the member epoch, and `owned` lists the partitions that the member says it still has. Each `_..._problem` function
returns a clause for the message, or None if nothing is wrong.

*GroupFollowsRequests.* Example: in the consumer protocol, a coordinator takes a heartbeat that lists no partitions for
a revocation.

*GroupResponseIsTrue.* While a member has a regular expression, topics beyond those that it has named are counted as not
checked. So is the epoch of a member whose join downgrades the group: Kafka can give it another one than the classic
group has, and the member then joins again.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.groups.coordinators import is_entitled
from fencepost.checkers.kafka.groups.rules import FOLLOWS, SPURIOUS, TRUE_RESPONSE
from fencepost.checkers.kafka.offsets.batches import has_changed_in_batch
from fencepost.checkers.kafka.offsets.generations import STALE
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition

_Group = ev.ConsumerGroupChanged


class ConsumerRequests(ExchangeChecker):
    """Checks that each change and each response of a KIP-848 coordinator follows from the members' requests."""

    name = "consumer-requests"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (FOLLOWS, TRUE_RESPONSE, SPURIOUS, STALE)
    due = MappingProxyType({STALE: ev.OffsetCommitAccepted, FOLLOWS: ev.ConsumerGroupChanged})
    needs = frozenset({ev.GroupRequest.F, _Group.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (coordinator, group id) -> its last snapshot
        self._groups: dict[tuple[int, str], _Group] = {}
        #: index of an open request -> the group before and after it was handled
        self._around: dict[int, tuple[_Group | None, _Group]] = {}
        #: (group, instance or member id) -> the index of its last request with a regular expression, while it has one
        self._with_regex: dict[tuple[str, str], int] = {}

    @handles()
    def _on_unload(self, event: ev.CoordinatorUnloaded | ev.NodeStopped) -> None:
        for lookup_key, group in list(self._groups.items()):
            if lookup_key[0] == event.node and event.key in (None, group.partition):
                del self._groups[lookup_key]

    @handles()
    def _on_request(self, request: ev.GroupRequest) -> None:
        if not request.is_deletion and (group := self._groups.get((request.node, request.key))) is not None:
            self._around[request.index] = group, group
        if request.regex:
            self._with_regex[request.key, request.instance or request.member] = request.index

    # --- changes --------------------------------------------------------------------------------------------------

    @handles()
    def _on_changed(self, group: _Group) -> None:
        """Store the snapshot, link it to the open request whose handler caused it, and check the change.

        `is_dropped` means that it is no longer a group of the consumer protocol: it was deleted or downgraded.
        """
        before = self._groups.pop((group.node, group.key), None)
        request = self.state.exchanges.handled_at(ev.GroupRequest, group)
        if not group.is_dropped:
            self._groups[group.node, group.key] = group
        if request is not None and request not in self.state.exchanges.waiting(ev.GroupRequest, group.node, group.key):
            request = None
        if request is not None and group.why == "deletion":
            self._around.pop(request.index, None)
        elif request is not None and (group.why == "downgrade" or request.member in ("", group.member)):
            self._around[request.index] = before, group
        self.compared(FOLLOWS)
        if before is None or group.is_dropped or group.why == "undo":
            return
        if problem := change_problem(before, group, request):
            self.report_coordinator(FOLLOWS, problem, group, before, *filter(None, [request]))

    @handles()
    def _check_commit(self, event: ev.OffsetCommitAccepted) -> None:
        group = self._groups.get((event.node, event.key))
        self.compared(STALE)
        if group is not None and group.members and event.generation < 0:
            if has_changed_in_batch(self.state, event):
                self.withdraw(STALE, NOT_OBSERVED)
                return
            did = f"accepted a commit without a member epoch, although it has the members {sorted(group.members)}"
            self.report_coordinator(STALE, did, event, group)

    # --- responses ------------------------------------------------------------------------------------------------

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        if (around := self._around.pop(request.index, None)) is None:
            return
        before, after = around
        name = response.member or request.member
        self.compared(TRUE_RESPONSE)
        if response.error is not None:
            self._check_refusal(after, request, response)
        elif problem := self._response_problem(before, after, name, request, response):
            self.report_coordinator(
                TRUE_RESPONSE, f"accepted the {request.api} of member {name}, {problem}", response, request, after
            )

    def _check_refusal(self, group: _Group, request: ev.GroupRequest, response: ev.GroupResponse) -> None:
        """Check that a member is not refused as unknown, or for an epoch that is its own.

        `ConsumerGroupStates` checks the heartbeats of the consumer protocol.
        """
        self.compared(SPURIOUS)
        member = group.members.get(request.member)
        if (
            request.api not in ("sync", "heartbeat", "commit")
            or member is None
            or request.instance != member["instance"]
        ):
            return
        is_right = request.generation == member["epoch"] and request.api != "commit"
        if response.error == "UNKNOWN_MEMBER_ID" or (response.error == "ILLEGAL_GENERATION" and is_right):
            did = f"refused the {request.api} of member {request.member} with {response.error}"
            self.report_coordinator(
                SPURIOUS, f"{did}, although it is a member in epoch {member['epoch']}", response, request, group
            )

    def _response_problem(
        self, before: _Group | None, after: _Group, name: str, request: ev.GroupRequest, response: ev.GroupResponse
    ) -> str | None:
        """Return a clause that says what is wrong with a response without an error."""
        api = request.api
        epoch = request.generation
        member = after.members.get(name)
        if api in ("commit", "txn-commit"):
            return None
        if (
            before
            and api not in ("join", "leave")
            and not is_entitled(before, name, request.instance, epoch, request.owned)
        ):
            return f"although it had no right to epoch {epoch} or to its instance id"
        if api == "leave" or (api == "consumer-heartbeat" and epoch < 0):
            stays = member is not None and member["epoch"] == ev.STATIC_LEAVE_EPOCH
            is_done = stays if epoch == ev.STATIC_LEAVE_EPOCH else member is None
            return None if is_done else "but the member's state does not show that leave"
        if member is None:
            return "but has no such member"
        if api in ("sync", "heartbeat"):
            assigned = {_by_name(partition) for partition in member["assigned"]}
            is_right = assigned.issuperset(response.assignment or ())
            return None if is_right else f"and gave it {response.assignment}. Its assignment is {member['assigned']}"
        if response.generation != member["epoch"] and after.why == "downgrade":
            self.skip(TRUE_RESPONSE, NOT_OBSERVED)
        elif response.generation != member["epoch"]:
            return f"and gave it epoch {response.generation} instead of {member['epoch']}"
        old = member if before is None else before.members.get(name, member)
        return self._subscription_problem(old, member, name, request) or (
            None if api == "join" else _assignment_problem(old, member, request, response)
        )

    def _subscription_problem(
        self, old: ev.GroupMember, member: ev.GroupMember, name: str, request: ev.GroupRequest
    ) -> str | None:
        """Return how a member's stored subscription differs from its request, or None.

        The stored topics also include the matches of a regular expression. A join without one has none.
        """
        lookup_key = request.key, member["instance"] or name
        if request.regex:  # A join may lack the member id.
            self._with_regex.setdefault(lookup_key, request.index)
        has_regex = lookup_key in self._with_regex
        is_join = (request.api, request.generation) == ("consumer-heartbeat", ev.JOIN_EPOCH) or request.api == "join"
        removes_regex = request.regex == "" or (is_join and request.regex is None)
        if has_regex and removes_regex and self._with_regex[lookup_key] < request.index:
            del self._with_regex[lookup_key]
            has_regex = request.topics is None
        topics = {*(old["topics"] if request.topics is None else request.topics)}
        if topics == {*member["topics"]}:
            return None
        if has_regex and {*(request.topics or ())} <= {*member["topics"]}:
            self.skip(TRUE_RESPONSE, NOT_OBSERVED)
            return None
        return f"but has its subscription as {member['topics']} instead of {sorted(topics)}"


def change_problem(before: _Group, group: _Group, request: ev.GroupRequest | None) -> str | None:
    """Return what is wrong with a change of the group's members, or None.

    Only a member's own request changes its partitions. A static member that leaves gives up those that it was
    revoking.
    """
    for name, member in group.members.items():
        old = before.members.get(name)
        if old is None or member == old:
            continue
        if name != group.member:
            if any(member[part] != old[part] for part in ("epoch", "assigned", "revoking")):
                return f"changed the epoch or the partitions of member {name}, which had sent no request"
            continue
        released = {*old["assigned"], *old["revoking"]}.difference(member["assigned"], member["revoking"])
        if group.why == "static leave":
            released.difference_update(old["revoking"])
        elif request is not None and request.owned is not None:
            released.intersection_update(map(group.by_id, request.owned))
        if released:
            return f"took {sorted(released)} from member {name}, which had not confirmed that it gave them up"
    return None


def _assignment_problem(
    old: ev.GroupMember, member: ev.GroupMember, request: ev.GroupRequest, response: ev.GroupResponse
) -> str | None:
    """Return what is wrong with the assignment in a heartbeat's response, or None.

    After a timeout a member sends all fields again, and must then get the assignment that it may have missed.
    """
    if response.assignment is not None:
        is_right = sorted(response.assignment) == sorted(member["assigned"])
        return None if is_right else f"and gave it {response.assignment}. Its assignment is {member['assigned']}"
    has_all_fields = None not in (request.topics, request.owned, request.rebalance_timeout_us)
    if has_all_fields or old["assigned"] != member["assigned"]:
        return f"but did not send it its assignment {member['assigned']}"
    return None


def _by_name(partition: str) -> str:
    """Return `orders-0` for `orders@1f-0`."""
    topic_id, index = split_partition(partition)
    return f"{topic_id.rpartition('@')[0]}-{index}"
