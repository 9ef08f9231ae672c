"""Checks that brokers enforce the ACLs that they have applied (AclEnforced).

*AclEnforced.* Example: an ACL that denies User:client2 WRITE on orders is committed at offset 40. Broker 11 has applied
offset 45, and still lets User:client2 write to orders.

Each `authorised` event has the metadata offset that the broker had applied. The checker evaluates the ACLs that were
committed at that offset. If no controller has reported that offset yet, the check waits until one does.

*AclEnforced.* Any decision about a resource without ACLs passes, because `allow.everyone.if.no.acl.found` decides
there. In ZooKeeper mode, a broker does not know when a name or pattern lost its last ACL. Its decisions about these are
counted as `not-observed`.
"""

from bisect import bisect_left
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.acls import allowing, covers
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

ACL_ENFORCED = Rule(
    "AclEnforced",
    "A broker allows or denies each request according to the ACLs that it has applied.",
    "KIP-11, KIP-801",
    layer=Layer.METADATA,
)


#: principal, operation, permission, resource type, resource name
type Acl = tuple[str, str, str, str, str]


class AclEnforced(BaseChecker):
    """Checks each authorisation decision of a broker against the ACLs that it has applied.

    The work for each decision is linear in the number of ACLs.
    """

    name = "authorisation"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (ACL_ENFORCED,)
    due = MappingProxyType({ACL_ENFORCED: ev.Authorised})
    views = (View.QUORUM, View.ZOOKEEPER)
    needs = frozenset({"authorised", "metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._known_end = 0
        #: The offset of each ACL change, and the ACLs after it, each with the index of the event that added it.
        self._offsets: list[int] = []
        self._states: list[dict[Acl, int]] = []
        self._waiting: list[ev.Authorised] = []
        #: The decisions that were found correct: (number of ACL changes, resource, principal, operation, allowed).
        self._correct: set[tuple[int, str, str, str, bool]] = set()
        #: The number of decisions that were checked. `finish` counts them, after the last one.
        self._checked = 0

    @handles()
    def _on_decision(self, event: ev.Authorised) -> None:
        if event.metadata_offset <= self._known_end:
            self._check_decision(event)
        else:
            self._waiting.append(event)

    def finish(self) -> Result:
        """Check the decisions that still wait. Only NoOp records can lie between them and the last known offset."""
        for event in self._waiting:
            self._check_decision(event)
        self._waiting.clear()
        self.compared(ACL_ENFORCED, self._checked)
        return super().finish()

    # --- the committed ACLs -----------------------------------------------------------------------------------------

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if event.role != "controller":
            return
        for offset, kind, fields in event.records:
            if offset >= self._known_end and kind in ("AccessControlEntryRecord", "RemoveAccessControlEntryRecord"):
                acl: Acl = (
                    fields["principal"],
                    fields["operation"],
                    fields["permission"],
                    fields["resource_type"],
                    fields["resource_name"],
                )
                state = dict(self._states[-1]) if self._states else {}
                if kind == "AccessControlEntryRecord":
                    state[acl] = event.index
                else:
                    state.pop(acl, None)
                self._offsets.append(offset)
                self._states.append(state)
        if event.end_offset > self._known_end:
            self._known_end = event.end_offset
            waiting, self._waiting = self._waiting, []
            for decision in waiting:
                self._on_decision(decision)

    # --- decisions --------------------------------------------------------------------------------------------------

    def _check_decision(self, event: ev.Authorised) -> None:
        changes = bisect_left(self._offsets, event.metadata_offset)
        if event.metadata_offset == 0:  # the broker does not know how old its ACLs are
            self.skip(ACL_ENFORCED, NOT_OBSERVED)
            return
        self._checked += 1
        if changes == 0:
            return
        principal, operation, allowed = event.principal, event.operation, event.allowed
        case = changes, event.key, principal, operation, allowed
        if case in self._correct:
            return
        resource_type, _, name = event.key.partition(":")
        acls: dict[Acl, int] = {}
        for acl, index in self._states[changes - 1].items():
            _, _, _, acl_resource_type, name_pattern = acl
            if acl_resource_type == resource_type and covers(name_pattern, name):
                acls[acl] = index
        if not acls:
            self._correct.add(case)
            return
        expected, deciding = decide(list(acls), principal, operation)
        if allowed == expected:
            self._correct.add(case)
            return
        reason = "no ACL allows it"
        if deciding is not None:
            reason = f"the ACL {' '.join(deciding)} (event {acls[deciding]}) decides"
        self.report(
            ACL_ENFORCED,
            f"At {seconds(event.time_us)} broker {event.node} {'allowed' if allowed else 'refused'} {principal} the "
            f"operation {operation} on {event.key}. It had applied the metadata up to offset "
            f"{event.metadata_offset}. There, {reason}: it must be {'allowed' if expected else 'refused'}.",
            event,
            () if deciding is None else (acls[deciding],),
        )


def decide(acls: list[Acl], principal: str, operation: str) -> tuple[bool, Acl | None]:
    """Return whether a resource's ACLs allow a request, and the ACL that decides (None if no ACL matches).

    A matching DENY wins. Otherwise a matching ALLOW is needed. An ACL matches by principal (or "User:*") and by
    operation (or ALL). An ALLOW for READ, WRITE, DELETE or ALTER also allows DESCRIBE.
    """
    first_allow = None
    for acl in acls:
        acl_principal, acl_operation, permission, _, _ = acl
        if acl_principal not in (principal, "User:*"):
            continue
        if permission == "DENY" and acl_operation in (operation, "ALL"):
            return False, acl
        if permission == "ALLOW" and acl_operation in allowing(operation) and first_allow is None:
            first_allow = acl
    return first_allow is not None, first_allow
