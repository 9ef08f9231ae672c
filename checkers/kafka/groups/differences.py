"""How a group differs from a converged one at one moment.

In a converged group, every subscribed consumer is a member, and each partition of the members' topics has exactly one
owner. In the consumer protocol (KIP-848), the group is also Stable. Example of a difference: "orders-1 had no owner".
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from fencepost.checkers.kafka.groups.memberships import Membership
from fencepost.checkers.state.roles import ConsumerInstance


class Difference(NamedTuple):
    """One difference. words: its description for a violation's message. partition: the one that it concerns, if any."""

    words: str
    partition: str | None = None


class Share(NamedTuple):
    """The topics and the partitions of one member."""

    topics: Iterable[str]
    partitions: Iterable[str]


def differences(
    consumers: Iterable[ConsumerInstance],
    membership: Membership,
    partitions: Mapping[str, Iterable[str]],
    unreported: Iterable[Share] = (),
) -> Iterator[Difference]:
    """Yield the differences of one group.

    partitions: by topic, those that exist. unreported: the shares of the members that have no rebalance listener.
    """
    shares, snapshot = list[Share](), membership.snapshot
    for consumer in consumers:
        if consumer.state is None or consumer.status in ("leaving", "left"):
            continue
        if consumer.status != "joined":
            yield Difference(f"consumer {consumer.name} had not joined")
        elif snapshot is not None and consumer.member not in snapshot.members:
            yield Difference(f"consumer {consumer.name} believed that it had joined, but was not a member")
        shares.append(Share(consumer.state.topics if consumer.rebalanced else (), consumer.owned))
    shares += unreported
    topics = dict.fromkeys(topic for share in shares for topic in share.topics)
    owners = Counter(partition for share in shares for partition in share.partitions)
    for partition in (partition for topic in topics for partition in partitions.get(topic, ())):
        if owners[partition] != 1:
            yield Difference(f"{partition} had {'several owners' if owners[partition] else 'no owner'}", partition)
    if topics and snapshot is not None and snapshot.state not in ("Stable", "Empty"):
        yield Difference("its coordinator had not made it Stable")
