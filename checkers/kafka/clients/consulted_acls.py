"""AclsConsulted: a request on a resource with ACLs succeeds only after a broker has checked them.

`AclEnforced` sees only the decisions that are made. `DenialEnforced` needs a denied client that happens to send the
right request, and a broker in KRaft mode. This rule finds a missing check in any request that succeeds.

*AclsConsulted.* Example: an ACL allows everybody to use clicks. A produce of client 2 succeeds, and no broker has
decided whether it may WRITE.

*AclsConsulted.* An ACL counts once it has reached every broker; a broker that restarts loads it before it serves. KRaft
brokers report that. Others have it 0.3 s after its creation if there has been no fault, and in ZooKeeper mode also
after a time without faults. Until then, and after an indeterminate deletion, a missing check is only counted.
"""

from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import NEVER, has_known_timing, metadata_spread_us
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import KRAFT, ZK, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.permissions import Checked, has_authorizer, needed_permissions
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.fault_windows import FOREVER_US, Needs
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

CONSULTED = Rule(
    "AclsConsulted", "No request succeeds without a check of its resource's ACLs.", "KIP-11", layer=Layer.CLIENTS
)

#: principal, operation, permission
type _Acl = tuple[str, str, str]


class _Created(NamedTuple):
    """An ACL whose creation was acknowledged.

    end: a metadata offset after the ACL's record.
    is_in_doubt: an earlier deletion may still take effect.
    """

    event: Event
    end: int
    is_in_doubt: bool


class ConsultedAcls(BaseChecker):
    """Checks that a request on a resource with ACLs succeeds only after a broker has checked them.

    Takes constant time for each event, unless a check is missing.
    """

    name = "consulted-acls"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (CONSULTED,)
    due = MappingProxyType({CONSULTED: ev.Produce})
    views = (View.WHOLE,)
    needs = frozenset({"authorised"})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return has_authorizer(header) and has_known_timing(header)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._principals: tuple[str, ...] = tuple(header.principals)
        self._super_users = [user.strip() for user in header.properties.get("super.users", "").split(";")]
        consumer = header.consumer_config
        uses_zookeeper = consumer.get("offsets.storage") == "zookeeper" or consumer.get("dual.commit.enabled") == "true"
        #: Consumers before Kafka 0.9 can do these operations without a broker.
        self._unchecked = ("commit-offsets", "fetch-offsets") if uses_zookeeper else ()
        self._first_fault_us = FOREVER_US
        #: resource -> ACL -> its acknowledged creation, until a client asks to delete it
        self._acls: dict[str | None, dict[_Acl, _Created]] = {}
        #: (resource, ACL) -> the index from which no deletion can take effect any more
        self._deleted: dict[tuple[str | None, _Acl], int] = {}
        #: process -> the ACL that it is deleting
        self._deleting: dict[int, tuple[str | None, _Acl]] = {}
        #: The end of the metadata that any node has applied.
        self._known_end = 0
        #: The resources whose znode may have changed without a notification.
        self._unnotified: set[str | None] = set()
        #: (principal, operation, resource) -> the index of the last decision
        self._decided: dict[tuple[str, str, str | None], int] = {}
        self._open: dict[int, Event] = {}

    def is_due(self, event: Event) -> bool:
        timeline, resource = self.state.timeline, f"topic:{topic_of(event.key or '')}"
        created = {
            _acl(creation)
            for creation in timeline.earlier(event.index, ev.CreateAcl, key=resource)
            if creation.type == OK
        }
        return event.type == OK and not created <= set(map(_acl, timeline.all(ev.DeleteAcl, key=resource)))

    @handles()
    def _on_fault(self, event: ev.Injected) -> None:
        if event.error is None:
            self._first_fault_us = min(self._first_fault_us, event.time_us)

    @handles()
    def _on_decision(self, event: ev.Authorised) -> None:
        self._decided[event.principal, event.operation, event.key] = event.index

    @handles(INVOKE)
    def _on_invocation(self, event: Checked | ev.CreateAcl) -> None:
        self._open[event.process] = event

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if event.end_offset > self._known_end:
            self._known_end = event.end_offset

    @handles()
    def _on_deletion(self, event: ev.DeleteAcl) -> None:
        if event.type == INVOKE:
            self._deleting[event.process] = event.key, _acl(event)
            self._acls.get(event.key, {}).pop(_acl(event), None)
        elif (acl := self._deleting.pop(event.process, None)) is not None:
            over = NEVER if event.may_act_later else event.index
            self._deleted[acl] = max(over, self._deleted.get(acl, over))

    @handles(INFO)
    def _on_indeterminate(self, event: ev.CreateAcl) -> None:
        self._unnotified.add(event.key)

    @handles(OK)
    def _on_created(self, event: ev.CreateAcl) -> None:
        acl = event.key, _acl(event)
        is_in_doubt = acl in self._deleting.values() or self._deleted.get(acl, -1) > self._open[event.process].index
        acls = self._acls.setdefault(event.key, {})
        if acl[1] not in acls or acls[acl[1]].is_in_doubt:
            acls[acl[1]] = _Created(event, self._known_end, is_in_doubt)

    @handles(OK)
    def _check(self, event: Checked) -> None:
        """Require a broker's decision since the invocation, for each permission that the request needs."""
        if isinstance(event, ev.Produce) and f"topic:{topic_of(event.key)}" not in self._acls:
            return  # The usual case.
        if event.f in self._unchecked or (isinstance(event, ev.Poll) and not event.records):
            return
        invocation = self._open[event.process]
        principal = self._principals[event.process % len(self._principals)]
        for operation, resource_type, name in needed_permissions(self.header, invocation, event):
            resource = f"{resource_type}:{name}"
            acls = self._acls.get(resource)
            if acls:
                self.compared(CONSULTED)
            if not acls or self._decided.get((principal, operation, resource), -1) > invocation.index:
                continue
            if principal in self._super_users:
                continue
            certain = [acl for acl in acls.values() if not acl.is_in_doubt]
            if not certain:
                self.withdraw(CONSULTED, NOT_OBSERVED)
                continue
            spread_us, created = min((self._spread_us(change, invocation), change.event) for change in certain)
            if not self.is_exempt(
                CONSULTED, exemptions.not_yet_due(resource, created, spread_us - 1), event, resource, began=invocation
            ):
                self.report(
                    CONSULTED,
                    f"The {event.f} request of {principal} succeeded at {seconds(event.time_us)}, but no "
                    f"broker had checked its permission {operation} on {resource}. That resource has had an ACL since "
                    f"{seconds(created.time_us)}",
                    event,
                    (created.index, invocation.index),
                    key=resource,
                )

    def _spread_us(self, created: _Created, request: Event) -> int:
        """Return a time by which every broker that can serve the request has the ACL; if unknown, one after it."""
        header = self.header
        timeline = self.state.timeline
        spread_us = created.event.time_us + metadata_spread_us(header)
        if spread_us <= min(self._first_fault_us, request.time_us):
            return spread_us
        brokers = sorted({*header.brokers, *(state.node for state in timeline.all(ev.BrokerState))})
        if header.mode == KRAFT and created.event.index < request.index:
            running = [broker for broker in brokers if not timeline.stopped(broker, request.index)]
            last = [timeline.earlier(request.index, ev.MetadataApplied, node=broker) for broker in running]
            ends = [next((applied.end_offset for applied in each if applied.role == "broker"), -1) for each in last]
            return request.time_us + 1 if min(ends, default=-1) < created.end else request.time_us
        if header.mode != ZK or created.event.key in self._unnotified:
            return request.time_us + 1
        # ZooKeeper mode: all servers must have been free of faults for as long as they may need to reconnect.
        settle_us = sum(header.recovery_us.get(name, 0) for name in ("connections", "quorum", "brokers"))
        needs = Needs((*brokers, *header.zookeepers), settle_us=settle_us, not_before_us=spread_us)
        return self.state.faults.ready_since(needs)


def _acl(change: ev.AclChange) -> _Acl:
    return change.principal, change.operation, change.permission
