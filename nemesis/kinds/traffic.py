"""Network faults that disturb traffic without cutting a link for their whole duration.

Connections are TCP, so nothing is lost, duplicated or reordered within one. Across connections all three happen: a
request whose connection broke is sent again over a new one. The first copy may already have been handled, or may stay
unread in a socket until after the second.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from fencepost.histories.recorder import SkipReason
from fencepost.nemesis.core.events import ANSWERED, SENT
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.partitions import OthersKind


@kind
class Flap(OthersKind):
    """Cuts the links between the target and `others` once per `period_us`, for a quarter to three quarters of it.

    Stands for: a flapping port, a loose cable, or a routing protocol that does not converge.
    """

    name = "flap"
    example = "flap broker 1 from broker 2 every 1s for 5s"
    needs = ("others", "period_us")
    milder = "cut-roles"
    description = "{nodes} was repeatedly cut off from {others}, every {period_us},"

    def begin(self, injection: Injection) -> None:
        self._cut(injection)

    def undo(self, injection: Injection) -> None:
        self._restore(injection)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {**super().random_fields(rng, timing), "period_us": random_period(rng, timing)}

    def _cut(self, injection: Injection) -> None:
        super().begin(injection)
        injection.state = 1
        period_us = period(injection)
        injection.after(injection.rng.between(period_us // 4, period_us * 3 // 4), self._restore)
        injection.after(period_us, self._cut)

    def _restore(self, injection: Injection) -> None:
        if injection.state:
            super().undo(injection)
        injection.state = 0


@kind
class LatencySpikes(OthersKind):
    """Once per `period_us`, adds up to `latency_us` to the links between the target and `others` for a random time.

    Stands for: a neighbour's burst of traffic, or a buffer that fills and drains.
    """

    name = "latency-spikes"
    example = "latency-spikes broker 1 by 300ms every 1s for 5s"
    needs = ("others", "latency_us", "period_us")
    milder = "slow"
    description = "messages between {nodes} and {others} had latency spikes of up to {latency_us}"

    def begin(self, injection: Injection) -> None:
        self._rise(injection)

    def undo(self, injection: Injection) -> None:
        self._fall(injection)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {
            **super().random_fields(rng, timing),
            "latency_us": rng.between(1_000, timing.session_timeout_us),
            "period_us": random_period(rng, timing),
        }

    def _rise(self, injection: Injection) -> None:
        period_us = period(injection)
        injection.state = injection.rng.between(0, injection.fault.latency_us or 0)
        self._add(injection, injection.state)
        injection.after(injection.rng.between(1, period_us * 3 // 4), self._fall)
        injection.after(period_us, self._rise)

    def _fall(self, injection: Injection) -> None:
        self._add(injection, -injection.state)
        injection.state = 0

    @staticmethod
    def _add(injection: Injection, latency_us: int) -> None:
        for source, destination in injection.links:
            injection.cluster.slow_down(source, destination, latency_us)


@kind
class PacketLoss(OthersKind):
    """Drops packets between the target and `others`. TCP retransmits with doubling delays, which block later messages;
    continued loss breaks the connection.

    Stands for: a dirty fibre, an overloaded switch, or a duplex mismatch.
    """

    name = "loss"
    example = "drop from broker 1 to brokers by 20% for 5s"
    needs = ("others", "loss_per_mille")
    description = "{loss_per_mille} of the packets between {nodes} and {others} were lost"

    def begin(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.lose(source, destination, injection.fault.loss_per_mille or 0)

    def undo(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.lose(source, destination, -(injection.fault.loss_per_mille or 0))

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {**super().random_fields(rng, timing), "loss_per_mille": rng.choice((10, 50, 200, 500, 900))}


@kind
class Hold(OthersKind):
    """Open connections between the target and `others` deliver nothing until the end, then everything at once. New
    connections work, so a retry overtakes its original.

    Stands for: one of Kafka's network threads is stuck, or a proxy stalls.
    """

    name = "hold"
    example = "hold from broker 1 to controllers for 5s"
    milder = "cut-roles"
    description = "messages on the open connections between {nodes} and {others} were held"

    def begin(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.hold(source, destination)

    def undo(self, injection: Injection) -> None:
        for source, destination in injection.links:
            injection.cluster.release(source, destination)


class MessageKind(Kind):
    """The base of the kinds that hit one connection, beginning with the message that has fired their trigger.

    families: the prefixes of the points that the trigger may have, such as `sent:`.
    """

    plane = "network"
    default_target: ClassVar[Mapping[str, Any]] = {"role": "here"}
    families: ClassVar[tuple[str, ...]] = (SENT,)

    def trigger_refusal(self, trigger: Trigger | None) -> str | None:
        if trigger is not None and trigger.point.startswith(self.families) and not trigger.delay_us:
            return None
        return f'{self.name} needs a message without a delay, such as "at_point": {{"point": "sent:ProduceRequest"}}'

    def inject(self, injection: Injection) -> None:
        """Hit the message that has fired the trigger. It is still in flight, because every link has a latency."""
        sender, receiver, socket = injection.occurrence
        if sender != injection.target or receiver is None:
            injection.skip(SkipReason.of("{node} did not send the message", injection.target))
        elif self.hit(injection):
            injection.record([injection.target], [(injection.target, receiver)], message=socket.message)
        else:
            injection.skip("the connection is held already, or broken")

    def hit(self, injection: Injection) -> bool:
        """Apply the fault to the message's connection. Return whether that was possible."""
        raise NotImplementedError


@kind
class HoldMessage(MessageKind):
    """Delays one message, and all later messages on its connection, until the end.

    The fault must be triggered by a `sent:` or `application:answered` point, which selects the message. With a `sent:`
    point, earlier messages still arrive, even if they were sent in the same step.

    Stands for: a stuck network thread or proxy, or lost packets of one connection.
    """

    name = "hold-message"
    example = "hold-message at sent:ProduceRequest for 2s"
    families = (SENT, ANSWERED)
    heal_rank = 0
    description = "one {message} of {nodes} to {others} was held"

    def hit(self, injection: Injection) -> bool:
        return injection.cluster.hold_socket(injection.occurrence.socket)

    def undo(self, injection: Injection) -> None:
        injection.cluster.release_socket(injection.occurrence.socket)


@kind
class ResetAtMessage(MessageKind):
    """Breaks one connection just as a message would arrive, so that this message and all later ones are lost.

    The fault must be triggered by a `sent:` point, which selects the message. Earlier messages still arrive, even if
    they were sent in the same step.

    Stands for: a connection that breaks between two packets.
    """

    name = "reset-at-message"
    example = "reset-at-message at sent:ProduceRequest"
    description = "a connection of {nodes} to {others} was reset in place of one {message}"

    def hit(self, injection: Injection) -> bool:
        return injection.cluster.reset_socket(injection.occurrence.socket)


@kind
class Reset(OthersKind):
    """Breaks the connections between the target and `others`. Messages in flight are lost, so a handled request may be
    sent again.

    Stands for: a firewall or load balancer that forgets its connections.
    """

    name = "reset"
    example = "reset broker 1 from clients"
    may = ("other",)
    description = "the connections between {nodes} and {others} were reset"

    def begin(self, injection: Injection) -> None:
        """Reset each pair of nodes once, although `links` has both directions."""
        for node, other in injection.links:
            if node in injection.nodes:
                injection.cluster.reset_connections(node, other)


def period(injection: Injection) -> int:
    """Return the fault's period in microseconds."""
    assert injection.fault.period_us is not None
    return injection.fault.period_us


def random_period(rng: RandomSource, timing: FaultTiming) -> int:
    """Return a period in microseconds of about a few round trips, a fetch timeout or a session timeout."""
    scale_us = rng.choice((10_000, timing.fetch_timeout_us, timing.session_timeout_us))
    return max(1_000, rng.between(scale_us // 2, scale_us * 2))
