"""Checks from the clients' results that DENY ACLs are enforced.

`metadata.authorisation` checks the decisions that brokers make. This checker also finds a decision that is never made
or is ignored.

*DenialEnforced.* A denial is in force from when every running broker has applied it until a client requests its
deletion. (A restarted or added broker applies it before it serves requests. In a migration, stopped brokers must have
applied it too.) Every broker must refuse a request that starts in that time.

*DenialEnforced.* Example: the ACL that denies User:client2 WRITE on clicks is at offset 40, and all brokers have
applied offset 45. Then a produce of client 2 to clicks succeeds.

*DenialEnforced.* A produce needs WRITE on the topic, and a poll needs READ on the topics that it returns. An offset
commit needs READ on the group and on each topic. Reading offsets or settings needs DESCRIBE, which only a denial of
DESCRIBE or ALL removes. A produce with acks=0 has no response and is not checked. ZooKeeper-mode brokers are not
checked, because they do not report what they have applied.
"""

from collections.abc import Iterable, Iterator, Mapping
from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import WITH_QUORUM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.acl_patterns import covers
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

DENIAL = Rule(
    "DenialEnforced",
    "Once every broker has applied a DENY ACL, no request that it forbids succeeds.",
    "KIP-801",
    modes=WITH_QUORUM,
    layer=Layer.CLIENTS,
)


#: The operations whose permissions are checked.
Checked = ev.Produce | ev.Poll | ev.CommitOffsets | ev.FetchOffsets | ev.DescribeConfig | ev.AlterConfig


class Denial(NamedTuple):
    """An ACL with the permission DENY."""

    principal: str
    operation: str
    resource_type: str
    resource_name: str


def _is_denial(kind: str, fields: Mapping[str, Any]) -> bool:
    return kind == "AccessControlEntryRecord" and fields["permission"] == "DENY"


class DenialEnforced(BaseChecker):
    """Checks that no request succeeds against a DENY ACL that is in force.

    `header.principals` lists the principal of each client, in the order of the clients.
    """

    name = "access"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (DENIAL,)
    due = MappingProxyType({DENIAL: ev.MetadataApplied})
    needs = frozenset({"metadata-applied"})
    consumes = frozenset({ev.CreateAcl.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._principals: tuple[str, ...] = tuple(header.principals)
        self._applied = dict.fromkeys(header.brokers, 0)
        self._stopped: set[int] = set()
        #: The end offset of the records seen so far. Each record counts once, although several controllers apply it.
        self._known_end = 0
        #: denial -> the offset of its record and the event that showed it
        self._denials: dict[Denial, tuple[int, int]] = {}
        #: denial that every broker has applied -> the event that showed its record
        self._in_force: dict[Denial, int] = {}
        #: process -> the denial that it is deleting; and the denials with an indeterminate deletion
        self._deleting: dict[int, Denial] = {}
        self._perhaps_deleted: set[Denial] = set()
        #: process -> its open invocation, and the denials in force when it started
        self._open: dict[int, tuple[Event, dict[Denial, int]]] = {}

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the header names the clients' principals, and the brokers have an authorizer."""
        return bool(header.principals) and header.properties.get("authorizer.class.name") != ""

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.MetadataApplied) and any(
            _is_denial(kind, fields) for _, kind, fields in event.records
        )

    # --- the denials in force -------------------------------------------------------------------------------------

    @handles()
    def _on_broker_state(self, event: ev.BrokerState) -> None:
        """Add a new or restarted broker to those that must apply a DENY ACL before it counts as in force.

        ACLs that are already in force stay so: the broker registers after them, and applies them before it serves.
        """
        self._applied.setdefault(event.node, 0)
        self._stopped.discard(event.node)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        """Do not wait for a broker that may never return. In a migration, it may return with ZooKeeper's older ACLs."""
        if not MigrationChecker.is_wanted(self.header):
            self._stopped.add(event.node)
            self._enter_into_force()

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        for offset, kind, fields in event.records:
            if offset >= self._known_end and _is_denial(kind, fields):
                denial = Denial(
                    fields["principal"], fields["operation"], fields["resource_type"], fields["resource_name"]
                )
                if denial in self._perhaps_deleted or denial in self._deleting.values():
                    self.skip(DENIAL, NOT_OBSERVED)
                else:
                    self.compared(DENIAL)  # with the deletions that are under way
                    self._denials[denial] = (offset, event.index)
        if event.role == "controller":
            if event.end_offset > self._known_end:
                self._known_end = event.end_offset
        elif event.node in self._applied and event.end_offset > self._applied[event.node]:
            self._applied[event.node] = event.end_offset
        if len(self._in_force) != len(self._denials):
            self._enter_into_force()

    def _enter_into_force(self) -> None:
        everywhere = min((end for node, end in self._applied.items() if node not in self._stopped), default=0)
        for denial, (offset, index) in self._denials.items():
            if denial not in self._in_force and offset < everywhere:
                self._in_force[denial] = index

    @handles()
    def _on_deletion(self, event: ev.DeleteAcl) -> None:
        """Stop requiring a DENY ACL to be enforced when a client asks to delete it.

        A deletion may take effect as soon as it is requested, and at any later time if an attempt got no answer.
        """
        if event.type == INVOKE:
            resource_type, _, name = event.key.partition(":")
            denial = Denial(event.principal, event.operation, resource_type, name)
            self._deleting[event.process] = denial
            self._denials.pop(denial, None)
            self._in_force.pop(denial, None)
        else:
            denied = self._deleting.pop(event.process, None)
            if denied is not None and event.may_act_later:
                self._perhaps_deleted.add(denied)

    # --- the clients' results -------------------------------------------------------------------------------------

    @handles()
    def _on_request(self, event: Checked) -> None:
        if event.type == INVOKE:
            if self._in_force:
                self._open[event.process] = (event, dict(self._in_force))
            return
        begun = self._open.pop(event.process, None)
        if begun is None or event.type != OK:
            return
        invocation, in_force_at_start = begun
        principal = self._principals[event.process % len(self._principals)]
        for operation, resource_type, name in needed_permissions(invocation, event):
            for denial, index in in_force_at_start.items():
                self.compared(DENIAL)
                if self._in_force.get(denial) == index and _denies(denial, principal, operation, resource_type, name):
                    self.report(
                        DENIAL,
                        f"The {event.f} request of {principal} succeeded at {seconds(event.time_us)}, but it should "
                        f"have been refused. It needs {operation} on {resource_type}:{name}, and an ACL denies "
                        f"{denial.operation} to {denial.principal} (event {index}). Every running broker had "
                        "applied that ACL before the request started",
                        event,
                        (index, invocation.index),
                        key=f"{resource_type}:{name}",
                    )


def _denies(denial: Denial, principal: str, operation: str, resource_type: str, name: str) -> bool:
    return (
        denial.principal in (principal, "User:*")
        and denial.operation in (operation, "ALL")
        and denial.resource_type == resource_type
        and covers(denial.resource_name, name)
    )


def needed_permissions(invocation: Event, completion: Event) -> Iterator[tuple[str, str, str]]:
    """Yield the permissions that a successful request needed: (operation, resource type, resource name)."""
    match invocation, completion:
        case ev.Produce(), _ if invocation.acks != 0:
            yield from _on_topics("WRITE", [invocation.key])
        case ev.Poll(), ev.Poll():
            yield from _on_topics("READ", completion.records)
        case ev.CommitOffsets(), ev.CommitOffsets():
            yield "READ", "group", invocation.key
            yield from _on_topics("READ", completion.offsets or invocation.offsets or ())
        case ev.FetchOffsets(), _:
            yield "DESCRIBE", "group", invocation.key
            yield from _on_topics("DESCRIBE", invocation.partitions)
        case ev.AlterConfig(as_client=True), _:
            yield "ALTER", "topic", invocation.key
        case ev.DescribeConfig(), _:
            yield "DESCRIBE", "topic", invocation.key


def _on_topics(operation: str, partitions: Iterable[str]) -> Iterable[tuple[str, str, str]]:
    return dict.fromkeys((operation, "topic", topic_of(partition)) for partition in partitions)
