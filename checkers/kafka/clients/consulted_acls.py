"""AclsConsulted: a request on a resource with ACLs succeeds only after a broker has checked them.

`AclEnforced` sees only the decisions that are made. `DenialEnforced` needs a denied client that happens to send the
right request, and a broker in KRaft mode. This rule finds a missing check in any request that succeeds.

*AclsConsulted.* Example: an ACL allows everybody to use clicks. A produce of client 2 succeeds, and no broker has
decided whether it may WRITE.

*AclsConsulted.* Only ACLs that reached every broker before the first fault count. A broker that restarts loads them
before it serves.
"""

from typing import Any

from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.clients.access import Checked, DenialEnforced, needed_permissions
from fencepost.checkers.kafka.deadlines import has_known_timing
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event

CONSULTED = Rule("AclsConsulted", "No request succeeds without a check of its resource's ACLs.", "KIP-11")

#: The time in which an ACL reaches every broker, if there is no fault.
_SPREAD_US = 300_000

#: principal, operation, permission
_Acl = tuple[str, str, str]


class ConsultedAcls(BaseChecker):
    """Takes constant time for each event."""

    name = "consulted-acls"
    rules = (CONSULTED,)
    views = (View.WHOLE,)
    needs = frozenset({"authorised"})

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return DenialEnforced.is_wanted(header) and has_known_timing(header)

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._principals: tuple[str, ...] = tuple(header["principals"])
        self._super_users = [user.strip() for user in header["properties"].get("super.users", "").split(";")]
        consumer = header.get("consumer_config") or {}
        uses_zookeeper = consumer.get("offsets.storage") == "zookeeper" or consumer.get("dual.commit.enabled") == "true"
        #: Consumers before Kafka 0.9 can do these operations without a broker.
        self._unchecked = ("commit-offsets", "fetch-offsets") if uses_zookeeper else ()
        self._first_fault_us = FOREVER_US
        #: resource -> ACL -> its acknowledged creation, until a client asks to delete it
        self._acls: dict[str | None, dict[_Acl, Event]] = {}
        self._deleted: set[tuple[str | None, _Acl]] = set()
        #: (principal, operation, resource) -> the index of the last decision
        self._decided: dict[tuple[str, str, str | None], int] = {}
        self._open: dict[int, Event] = {}

    @handles()
    def _on_fault(self, event: ev.Injected) -> None:
        if event.error is None:
            self._first_fault_us = min(self._first_fault_us, event.time_us)

    @handles()
    def _on_decision(self, event: ev.Authorised) -> None:
        self._decided[event.principal, event.operation, event.key] = event.index

    @handles(INVOKE)
    def _on_invocation(self, event: Checked) -> None:
        self._open[event.process] = event

    @handles(INVOKE)
    def _on_deletion(self, event: ev.DeleteAcl) -> None:
        self._deleted.add((event.key, _acl(event)))
        self._acls.get(event.key, {}).pop(_acl(event), None)

    @handles(OK)
    def _on_created(self, event: ev.CreateAcl) -> None:
        acl = _acl(event)
        if (event.key, acl) not in self._deleted and event.time_us + _SPREAD_US <= self._first_fault_us:
            self._acls.setdefault(event.key, {}).setdefault(acl, event)

    @handles(OK)
    def _check(self, event: Checked) -> None:
        if isinstance(event, ev.Produce) and f"topic:{event.key.rpartition('-')[0]}" not in self._acls:
            return  # The usual case.
        if event.f in self._unchecked or (isinstance(event, ev.Poll) and not event.records):
            return
        invocation, principal = self._open[event.process], self._principals[event.process % len(self._principals)]
        for operation, resource_type, name in needed_permissions(invocation, event):
            resource = f"{resource_type}:{name}"
            acls = self._acls.get(resource)
            if not acls or self._decided.get((principal, operation, resource), -1) > invocation.index:
                continue
            created = next(iter(acls.values()))
            is_known = created.time_us + _SPREAD_US <= min(self._first_fault_us, invocation.time_us)
            if is_known and principal not in self._super_users:
                self.report(
                    CONSULTED,
                    f"The {event.f} request of {principal} succeeded at {seconds(event.time_us)}, but no "
                    f"broker had checked its permission {operation} on {resource}. That resource has had an ACL since "
                    f"{seconds(created.time_us)}",
                    event,
                    (created.index, invocation.index),
                    key=resource,
                )


def _acl(change: ev.AclChange) -> _Acl:
    return change.principal, change.operation, change.permission
