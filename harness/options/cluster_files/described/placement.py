"""Find partitions that are less safe than their topic's settings suggest.

If the placement is known, `advise` assesses each partition as it is, and lists the weak ones with `--verbose`. The rack
checks need each replica's real `broker.rack`.

- `offline`: without a leader
- `below-min-isr`: fewer in-sync replicas than `min.insync.replicas`
- `shrunk-isr`: some replica is not in sync
- `fewer-replicas`: fewer replicas than most partitions of the topic
- `one-rack`: all replicas, or all that are in sync, in one of several racks
- `rack-below-min-isr`: placed so unevenly that losing one rack leaves fewer than `min.insync.replicas`
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from fencepost.harness.options.cluster_files.described.topics import MIN_ISR, DescribedTopic, Partition

#: The kinds of weakness, worst first.
KINDS = ("offline", "below-min-isr", "one-rack", "fewer-replicas", "rack-below-min-isr", "shrunk-isr")
_MOST_NAMED = 4


@dataclass(frozen=True, slots=True)
class WeakPartitions:
    """The partitions of one topic that have the same weakness.

    kind: one of KINDS.
    problem: the same in words.
    """

    kind: str
    topic: str
    partitions: tuple[int, ...]
    problem: str


def weak_partitions(
    topics: Iterable[DescribedTopic], racks: Mapping[int, str], min_isr: int
) -> tuple[WeakPartitions, ...]:
    """The weaknesses of all topics whose placement is known, worst first.

    racks: broker id -> rack, where known. A partition with a replica in an unknown rack is not checked against racks.
    min_isr: the brokers' min.insync.replicas, for topics without their own.
    """
    found: dict[tuple[str, str, str], list[int]] = {}
    for topic in topics:
        minimum = int(dict(topic.settings).get(MIN_ISR, min_isr))
        for partition in topic.stages:
            for kind, problem in (
                *_of_replicas(partition, topic, minimum),
                *_of_racks(partition, racks, minimum),
                *_of_racks_in_sync(partition, racks),
            ):
                found.setdefault((kind, topic.name, problem), []).append(partition.number)
    ranked = sorted(found, key=lambda key: (KINDS.index(key[0]), key[1:]))
    return tuple(
        WeakPartitions(kind, name, tuple(sorted(set(found[kind, name, problem]))), problem)
        for kind, name, problem in ranked
    )


def weak_lines(found: Sequence[WeakPartitions]) -> list[str]:
    """One line for each problem, with the first few partitions that have it and the number of the others."""
    named: dict[str, list[str]] = {}
    for weak in found:
        named.setdefault(weak.problem, []).extend(f"{weak.topic}-{number}" for number in weak.partitions)
    return [
        f"{', '.join(names[:_MOST_NAMED])}"
        f"{f' and {len(names) - _MOST_NAMED:,} more' if len(names) > _MOST_NAMED else ''}: {problem}"
        for problem, names in named.items()
    ]


def _of_replicas(partition: Partition, topic: DescribedTopic, minimum: int) -> Iterator[tuple[str, str]]:
    replicas, in_sync = len(partition.replicas), len(partition.isr)
    if partition.leader is None:
        yield "offline", "offline, there is no leader"
    elif in_sync < min(minimum, replicas):
        yield (
            "below-min-isr",
            (f"{in_sync} of {replicas} replicas in sync, fewer than {MIN_ISR}={minimum}, so writes with acks=all fail"),
        )
    elif in_sync < replicas:
        yield "shrunk-isr", f"only {in_sync} of {replicas} replicas in sync"
    if topic.replicas is not None and replicas < topic.replicas:
        yield "fewer-replicas", f"only {replicas} of the topic's {topic.replicas} replicas assigned"


def _of_racks(partition: Partition, racks: Mapping[int, str], minimum: int) -> Iterator[tuple[str, str]]:
    replicas = len(partition.replicas)
    if replicas < 2 or not all(broker in racks for broker in partition.replicas):
        return
    sizes = Counter(racks.values())
    rack, most = Counter(racks[broker] for broker in partition.replicas).most_common(1)[0]
    # The fullest rack of the most even placement that these brokers allow.
    fewest = next(cap for cap in range(1, most + 1) if sum(min(cap, size) for size in sizes.values()) >= replicas)
    if most == replicas and len(sizes) > 1:
        yield "one-rack", f"all {replicas} replicas in rack {rack}"
    elif replicas - most < minimum <= replicas - fewest:
        yield (
            "rack-below-min-isr",
            (
                f"{most} of {replicas} replicas in rack {rack}, whose loss leaves fewer than "
                f"{MIN_ISR}={minimum}; an even placement would not"
            ),
        )


def _of_racks_in_sync(partition: Partition, racks: Mapping[int, str]) -> Iterator[tuple[str, str]]:
    in_sync, assigned = ({racks.get(broker) for broker in brokers} for brokers in (partition.isr, partition.replicas))
    if len(partition.isr) > 1 and len(in_sync) == 1 < len(assigned) and None not in in_sync:
        yield "one-rack", f"all {len(partition.isr)} in-sync replicas in rack {in_sync.pop()}"
