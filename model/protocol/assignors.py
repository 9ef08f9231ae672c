"""The assignors that coordinators and group leaders share. A topic is a name or an id, as the caller chooses.

Each takes the members' topics, in the order in which they are served, and the number of partitions of each topic. A
topic that is missing from `counts` is not assigned.

`sticky_assignment` stands for Kafka's uniform and sticky assignors. It is as balanced as they are if all members have
the same topics, but may choose other partitions. Racks are not modelled.
"""

from collections.abc import Collection, Mapping

from fencepost.model.protocol.group import TopicPartition

Subscriptions = Mapping[str, Collection[str]]
Assignments = dict[str, list[TopicPartition]]


def _subscribers(subscriptions: Subscriptions, counts: Mapping[str, int]) -> dict[str, list[str]]:
    """Return the members of each topic that has some, in the order of the topics."""
    by_topic = {
        topic: [member_id for member_id, topics in subscriptions.items() if topic in topics] for topic in sorted(counts)
    }
    return {topic: members for topic, members in by_topic.items() if members}


def range_assignment(subscriptions: Subscriptions, counts: Mapping[str, int]) -> Assignments:
    """Give each subscriber a range of each topic. The first ones get one partition more."""
    assigned: Assignments = {member: [] for member in subscriptions}
    for topic, members in _subscribers(subscriptions, counts).items():
        size, longer = divmod(counts[topic], len(members))
        for place, member in enumerate(members):
            first = place * size + min(place, longer)
            assigned[member] += [(topic, index) for index in range(first, first + size + (place < longer))]
    return assigned


def round_robin_assignment(subscriptions: Subscriptions, counts: Mapping[str, int]) -> Assignments:
    """Give the partitions of all topics to their subscribers in turn."""
    assigned: Assignments = {member: [] for member in subscriptions}
    turn = 0
    for topic, members in _subscribers(subscriptions, counts).items():
        for index in range(counts[topic]):
            assigned[members[turn % len(members)]].append((topic, index))
            turn += 1
    return assigned


def sticky_assignment(
    subscriptions: Subscriptions, counts: Mapping[str, int], previous: Mapping[str, Collection[TopicPartition]]
) -> Assignments:
    """Balance the partitions, and move as few of the `previous` ones as possible."""
    subscribers = _subscribers(subscriptions, counts)
    assigned: Assignments = {
        member: [
            (topic, index)
            for topic, index in previous.get(member, ())
            if topic in topics and index < counts.get(topic, 0)
        ]
        for member, topics in subscriptions.items()
    }
    kept = {partition for partitions in assigned.values() for partition in partitions}

    def least_loaded(topic: str) -> list[TopicPartition]:
        return min((assigned[member] for member in subscribers[topic]), key=len)

    for topic in sorted(subscribers, key=lambda topic: len(subscribers[topic])):
        for index in range(counts[topic]):
            if (topic, index) not in kept:
                least_loaded(topic).append((topic, index))
    while move := next(
        (
            (partitions, partition)
            for partitions in sorted(assigned.values(), key=len, reverse=True)
            for partition in reversed(partitions)
            if len(least_loaded(partition[0])) + 1 < len(partitions)
        ),
        None,
    ):
        partitions, partition = move
        least_loaded(partition[0]).append(partition)
        partitions.remove(partition)
    return {member: sorted(partitions) for member, partitions in assigned.items()}
