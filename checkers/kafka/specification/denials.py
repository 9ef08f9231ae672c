"""Says when an ACL may keep the clients from reading, which explains empty polls and partitions without an owner.

A consumer that is denied gets no records or no partitions, and often no error.

Example: a DENY of READ on orders is created at 5 s, and deleted at 9 s. That explains empty polls from 5 s until the
deletion has spread.
"""

from collections import Counter
from collections.abc import Iterator

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.permissions import has_authorizer
from fencepost.checkers.kafka.specification.objects import Acl, Acls
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span, overlapping, while_true
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header


def denials(header: Header, state: SharedState, *resources: str) -> Iterator[Span]:
    """Yield when some client may lack READ on one of these resources, such as `topic:orders`."""
    if not has_authorizer(header):
        return
    is_open = header.properties.get("allow.everyone.if.no.acl.found") == "true"
    for resource in resources:
        for span in while_true(_changes(header, state, Acls(resource, is_open))):
            stale = overlapping(Span(span.until_us, span.until_us), state.disturbances.of_copies())
            yield Span(span.from_us, (stale or span).until_us).extended(state.limits.spread_us)


def _changes(header: Header, state: SharedState, acls: Acls) -> Iterator[tuple[int, bool]]:
    """Yield each time at which the ACLs may change, and whether they may deny a read afterwards."""
    steps: list[tuple[int, int, Acl, bool]] = []
    for call in state.calls.of(ev.AclChange):
        if not call.has_failed and acls.applies((asked := call.asked).key):
            acl, exists = Acl(asked.key, asked.principal, asked.operation, asked.permission), asked.f == ev.CreateAcl.F
            end_us = call.answer.time_us if call.is_ok and not call.may_act_later else NEVER
            steps += (asked.time_us, 1, acl, exists), (end_us, -1, acl, exists)
            if call.is_ok:
                steps.append((call.answer.time_us, 0, acl, exists))
    #: The ACLs after the acknowledged changes, and the open changes by their ACL and by whether they create it.
    known, undecided = dict[Acl, None](), Counter[tuple[Acl, bool]]()
    yield 0, not acls.is_open
    for time_us, opened, acl, exists in sorted(steps):
        undecided[acl, exists] += opened
        if not opened:
            known = known | {acl: None} if exists else {other: None for other in known if other != acl}
        possible = [*known, *(other for other, is_created in +undecided if is_created)]
        certain = [other for other in known if not undecided[other, False]]
        # At worst, each possible ACL exists, except for those that would allow the read.
        harmful = (other._replace(operation="") if other.permission == "ALLOW" else other for other in possible)
        worst = (*certain, *harmful)
        yield time_us, not all(acls.allows(worst, principal, "READ") for principal in header.principals)
