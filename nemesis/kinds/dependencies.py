"""Faults between a real application and a server that it depends on, such as its database.

Without `dependency` they hit all dependencies, and without a target all instances. Like a fault of the protocol, each
is recorded when it first hits a call, and as skipped if it ends before that.
"""

from collections.abc import Mapping
from enum import StrEnum
from typing import Any, ClassVar

from fencepost.nemesis.kinds.kind import Injection, Kind, kind

#: So many of the calls for one record are tried, each by its place.
MOST_PLACES = 8


class CallProtocol(StrEnum):
    """The protocols in which a call can be rejected."""

    HTTP = "HTTP"
    POSTGRESQL = "PostgreSQL"
    MYSQL = "MySQL"


#: The values of `error`. The first is the default.
HTTP_ERRORS = {"SERVICE_UNAVAILABLE": 503, "TOO_MANY_REQUESTS": 429}


def rejection_of(protocol: str, error: str | None) -> str:
    """Return the code with which a call is rejected: a status of HTTP, or that of a deadlock."""
    if protocol == CallProtocol.HTTP:
        return str(HTTP_ERRORS[error or next(iter(HTTP_ERRORS))])
    return "40P01" if protocol == CallProtocol.POSTGRESQL else "1213"


class CallFault:
    """A fault of dependencies, from its beginning to its end.

    hosts: the nodes of the instances whose calls it hits.
    """

    def __init__(self, injection: Injection, hosts: list[int]) -> None:
        self.fault, self.hosts = injection.fault, hosts
        self.times_met = 0
        self._injection = injection
        self._calls = 0
        self._end_us = injection.cluster.now_us + self.fault.duration_us

    def hits(self, host: int, dependency: str, is_call: bool) -> bool:
        """Return whether the fault hits this call or new connection. It ends after `times` hits.

        is_call: False for the opening of a connection, which `call` does not count.
        """
        if host not in self.hosts or self.fault.dependency not in (None, dependency):
            return False
        if is_call:
            self._calls += 1
        if self._calls < (self.fault.call or 0):
            return False
        self.times_met += 1
        if self.times_met == 1:
            left_us = self._end_us - self._injection.cluster.now_us
            # It has no links, so the rules about Kafka excuse nothing for it.
            self._injection.record(self.hosts, [], duration_us=left_us, dependency=dependency)
        if self.times_met == self.fault.times:
            self._injection.end_early()
        return True


class DependencyKind(Kind):
    """A kind that the proxies in front of the dependencies carry out."""

    plane = "dependency"
    has_target = False
    ignores = ("target",)
    may: ClassVar[tuple[str, ...]] = ("dependency", "call", "times")
    only_if_named = True

    def inject(self, injection: Injection) -> None:
        cluster, target = injection.cluster, injection.fault.target
        nodes = injection.resolve(target) if target else cluster.client_ids
        hosts = [node for node in nodes if node in cluster.client_ids]
        if cluster.dependency_faults is None:
            injection.skip("only a real application has dependencies; use this fault with `fencepost exec`")
        elif not hosts:
            injection.skip("no instance of the application fits the target")
        else:
            injection.is_injected = True
            cluster.dependency_faults.begin(injection.index, CallFault(injection, hosts))

    def undo(self, injection: Injection) -> None:
        assert injection.cluster.dependency_faults is not None
        if not injection.cluster.dependency_faults.end(injection.index).times_met:
            injection.skip(f"no call to {injection.fault.dependency or 'a dependency'} came that it could hit")


@kind
class RefuseCalls(DependencyKind):
    """Resets new connections to a dependency, and resets open connections at their next call. The call has no effect.

    Stands for: a database that restarts or fails over.
    """

    name = "refuse-calls"
    example = "refuse-calls db for 5s"
    description = "{dependency} refused the calls of {nodes}"


@kind
class RejectCalls(DependencyKind):
    """A dependency responds with an error in its own protocol, and the call has no effect.

    An HTTP/1 call gets status 503, or 429 if `error` is TOO_MANY_REQUESTS. In PostgreSQL and MySQL, a statement that
    takes locks gets a deadlock error, and its transaction is rolled back. Other calls, and calls over TLS, are not
    affected or counted.

    Stands for: a rate limit, an overloaded server, or two transactions that wait for each other.
    """

    name = "reject-calls"
    example = "reject-calls db for 5s"
    may = (*DependencyKind.may, "error")
    description = "{dependency} rejected the calls of {nodes}"

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        return None if fields.get("error") in (None, *HTTP_ERRORS) else f"error must be {' or '.join(HTTP_ERRORS)}"


@kind
class SlowCalls(DependencyKind):
    """Each call to a dependency takes effect at once, and its answer comes `delay_us` late.

    Stands for: an overloaded database, whose clients time out although their writes succeed.
    """

    name = "slow-calls"
    example = "slow-calls db by 2s for 5s"
    needs = ("delay_us",)
    description = "{dependency} answered {nodes} late by {delay_us}"


@kind
class LoseAnswers(DependencyKind):
    """Each call to a dependency takes effect, but the connection is reset before the response arrives.

    Stands for: a connection that breaks between a COMMIT and its acknowledgement.
    """

    name = "lose-answers"
    example = "lose-answers db for 5s"
    may = (*DependencyKind.may, "untried")
    description = "an answer of {dependency} to {nodes} was lost"
