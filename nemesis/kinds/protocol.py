"""Faults of Kafka's protocol, which only real clients meet. Without a target they hit all brokers.

Such a fault counts as injected when it first meets a request, and is recorded then. If it ends before that, it is
recorded as skipped.

A fault *meets* a request when it changes what the client gets for it.
"""

from typing import ClassVar

from fencepost.nemesis.kinds.kind import Injection, Kind, kind


class ActiveFault:
    """A fault of the protocol, from its beginning to its end. The brokers' listeners act on it, and call `meet`."""

    def __init__(self, injection: Injection, brokers: list[int]) -> None:
        self.fault, self.brokers = injection.fault, brokers
        self.times_met = 0
        self._injection = injection
        self.began_us = injection.cluster.now_us
        self._end_us = self.began_us + self.fault.duration_us

    def meet(self) -> None:
        """Note that the fault has changed what a client gets. It ends if that has happened `times` times."""
        injection, cluster = self._injection, self._injection.cluster
        self.times_met += 1
        if self.times_met == 1:
            # With links, the rules know that the fault does not disturb the servers among themselves.
            links = [(broker, client) for broker in self.brokers for client in cluster.client_ids]
            injection.record(self.brokers, links, duration_us=self._end_us - cluster.now_us)
        if self.times_met == self.fault.times:
            injection.end_early()


class ProtocolKind(Kind):
    """The base of the kinds that the brokers' listeners for real clients carry out.

    unmet: the reason that is recorded if a fault ends without having affected a request. `{request}` is a placeholder.
    """

    plane = "protocol"
    has_target = False
    ignores = ("target",)
    only_if_named = True
    unmet: ClassVar[str]

    def inject(self, injection: Injection) -> None:
        cluster, target = injection.cluster, injection.fault.target
        brokers = [
            node for node in (injection.resolve(target) if target else cluster.brokers) if node in cluster.brokers
        ]
        if cluster.protocol_faults is None:
            injection.skip("only real clients meet this fault; use it with `fencepost exec`")
        elif not brokers:
            injection.skip("no broker fits the target")
        else:
            injection.is_injected = True
            cluster.protocol_faults.begin(injection.index, ActiveFault(injection, brokers))

    def undo(self, injection: Injection) -> None:
        assert injection.cluster.protocol_faults is not None
        if not injection.cluster.protocol_faults.end(injection.index).times_met:
            injection.skip(self.unmet.format(request=f"{injection.fault.request or 'such'} request"))


@kind
class Fail(ProtocolKind):
    """The brokers respond to each request of type `request` with `error`.

    The request has no effect, unless `applied` is true. `applied` defaults to true for errors that Kafka returns only
    after a request has taken effect, such as NOT_ENOUGH_REPLICAS_AFTER_APPEND. `delay_us` delays each error response.
    With `sticky`, the brokers reject one record on every retry, and the application must make progress while the fault
    is still active.

    Stands for: a transient condition in a broker, such as a shrunken ISR or a coordinator that loads.
    """

    name = "fail"
    example = "fail Produce with NOT_ENOUGH_REPLICAS for 5s"
    needs = ("request", "error")
    may = ("times", "applied", "realistic", "subject", "peers", "delay_us", "sticky")
    unmet = "no {request} came that could get the error"
    description = "{nodes} answered {request} with {error}"


@kind
class Throttle(ProtocolKind):
    """Responses ask the client to wait for `delay_us`, and the broker ignores the connection for that long (KIP-219).

    A throttled Fetch returns no records. The next Fetch on that connection is not throttled.

    Stands for: a client that exceeds its quota.
    """

    name = "throttle"
    example = "throttle by 500ms for 5s"
    needs = ("delay_us",)
    may = ("request", "times")
    unmet = "no {request} came that can be throttled"
    description = "{nodes} throttled clients by {delay_us}"


@kind
class StaleMetadata(ProtocolKind):
    """The brokers answer Metadata requests with the metadata from when the fault began.

    The fault has an effect only if the metadata changes meanwhile, for example in a leader election.

    Stands for: a broker that lags behind the metadata log, or has missed an UpdateMetadata.
    """

    name = "stale-metadata"
    example = "stale-metadata for 5s"
    may = ("times",)
    unmet = "no Metadata request came after a change; let a leader change during the fault"
    description = "{nodes} gave clients stale metadata"


@kind
class CloseIdle(ProtocolKind):
    """The brokers close each client connection that has been idle for `delay_us`.

    Stands for: a low `connections.max.idle.ms`, or the idle timeout of a load balancer.
    """

    name = "close-idle"
    example = "close-idle by 1s for 5s"
    needs = ("delay_us",)
    may = ("times",)
    unmet = "no connection was idle for that long"
    description = "{nodes} closed connections that were idle for {delay_us}"


@kind
class EvictFetchSessions(ProtocolKind):
    """The brokers evict a consumer's fetch session before each incremental fetch (KIP-227).

    That fetch gets FETCH_SESSION_ID_NOT_FOUND, and the consumer must start over with a full one.

    Stands for: more consumers and followers than `max.incremental.fetch.session.cache.slots`.
    """

    name = "evict-fetch-sessions"
    example = "evict-fetch-sessions for 5s"
    may = ("times", "subject", "peers")
    unmet = "no incremental fetch came; some clients, such as librdkafka, use no fetch sessions"
    description = "{nodes} evicted fetch sessions"


@kind
class ExpireLogin(ProtocolKind):
    """Expires the clients' SASL sessions: a broker closes each connection at its next request (KIP-368).

    A session that begins during the fault lasts for `delay_us`, by default 2 s. The broker reports this lifetime to the
    client, which must re-authenticate before it ends.

    Stands for: `connections.max.reauth.ms`, or credentials with a short life.
    """

    name = "expire-login"
    example = "expire-login for 5s"
    may = ("delay_us", "times")
    unmet = "no client's session expired; clients have sessions only with --user or --oauth"
    description = "{nodes} let the logins of clients expire"
    lifetime_us = 2_000_000


@kind
class RefuseLogin(ProtocolKind):
    """The brokers end the SASL sessions of clients at their next request, and refuse each new login.

    Many clients do not retry after that, so random schedules do not have this fault.

    Stands for: brokers that lack a new signing key of the tokens, or a password that has been replaced too early.
    """

    name = "refuse-login"
    example = "refuse-login for 5s"
    may = ("times", "peers")
    unmet = "no client tried to log in; clients do that only with --user or --oauth"
    description = "{nodes} refused logins"
