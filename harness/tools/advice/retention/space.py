"""Compares what each broker must keep with its volumes.

retention.bytes limits one partition, and Kafka deletes only whole segments beyond it. So a replica grows to that limit
and one segment. Replicas of a partition grow together, so replication does not protect from a full disk.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from fencepost.harness.options.cluster_files.described.volumes import BrokerVolumes
from fencepost.harness.tools.advice.retention.findings import Harm, RetentionRisk
from fencepost.harness.tools.advice.retention.policies import SEGMENT, SIZE, TIME, Policy, names_of, stated_words
from fencepost.harness.tools.advice.retention.units import size_words, time_words

_MIB = 2**20
_NEARLY_FULL = 0.85


def peak_bytes(policy: Policy) -> int:
    """The most bytes that one replica holds; 0 without a limit."""
    limit = policy.limit(SIZE, on_brokers=True)
    return 0 if limit is None else limit + policy.number(SEGMENT)


def held_bytes(policy: Policy) -> int:
    """The space that one replica needs whatever its retention time is: its limit, or else its open segment."""
    return peak_bytes(policy) or (policy.number(SEGMENT) if policy.deletes else 0)


@dataclass(slots=True)
class _Broker:
    """A broker with the number of its replicas of each topic, and the sum of their limits."""

    volumes: BrokerVolumes | None
    replicas: list[tuple[Policy, int]] = field(default_factory=list)
    peak_bytes: int = 0
    held_bytes: int = 0

    @property
    def size_bytes(self) -> int:
        return sum(self.volumes.sizes_bytes) if self.volumes else 0

    def filled_after_ms(self, policy: Policy, replicas: int) -> float:
        """Return how long 1 MiB/s to an unlimited topic takes to fill the space that the other topics leave."""
        return 1000 * (self.size_bytes - self.peak_bytes) * policy.partitions / (_MIB * replicas)

    def outage_ms(self, policy: Policy, replicas: int) -> float:
        """How long the disk lasts at 1 MiB/s to a tiered topic, once no segment can be copied and so none deleted."""
        bytes_per_ms = _MIB * replicas / policy.partitions / 1000
        # The sum of the limits lacks the records of a topic that only time limits.
        local_ms = 0 if peak_bytes(policy) else policy.limit(TIME, on_brokers=True) or 0
        used_bytes = max(
            self.held_bytes + local_ms * bytes_per_ms, self.size_bytes * self.volumes.used if self.volumes else 0
        )
        return max(0, self.size_bytes - used_bytes) / bytes_per_ms

    def overflows(self, at_any_rate: bool = False) -> bool:
        """Return whether the broker's replicas can outgrow its volumes.

        A replica is in one directory, so it must also fit the largest volume.
        """
        if not (self.volumes and self.size_bytes):
            return False
        kept = [
            (peak_bytes(policy) if at_any_rate else held_bytes(policy), number)
            for policy, number in self.replicas
            if not at_any_rate or policy.limit(TIME, on_brokers=True) is None
        ]
        is_too_large = any(peak > max(self.volumes.sizes_bytes) for peak, _ in kept)
        return is_too_large or sum(peak * number for peak, number in kept) > self.size_bytes


class Space:
    """The replicas of some topics on the brokers: where they are, or else spread as evenly as possible."""

    def __init__(self, policies: Sequence[Policy], volumes: Sequence[BrokerVolumes], brokers: int) -> None:
        self._volumes = volumes
        each = [volume for volume in volumes for _ in range(volume.brokers)]
        self._brokers = [*map(_Broker, each), *(_Broker(None) for _ in range(brokers - len(each)))]
        by_id = self._by_id(policies)
        for policy in sorted(policies, key=held_bytes, reverse=True):
            for broker, number in self._placed(policy, by_id):
                broker.replicas.append((policy, number))
                broker.peak_bytes += number * peak_bytes(policy)
                broker.held_bytes += number * held_bytes(policy)
        self._sized = [broker for broker in self._brokers if broker.size_bytes]

    def _by_id(self, policies: Sequence[Policy]) -> dict[int | None, _Broker]:
        """Return the brokers by id, or none if their volumes cannot be matched to ids.

        Files do not say which volume has which id, so placements count only if all volumes are equal.
        """
        reported = {broker.volumes.broker_id: broker for broker in self._brokers if broker.volumes}
        if reported and None not in reported:
            return reported
        ids = sorted(
            {broker for policy in policies for partition in policy.topic.placement for broker in partition.replicas}
        )
        are_equal = len({broker.size_bytes for broker in self._brokers}) == 1
        return dict(zip(ids, self._brokers, strict=False)) if are_equal else {}

    def _placed(self, policy: Policy, by_id: dict[int | None, _Broker]) -> list[tuple[_Broker, int]]:
        if by_id and len(policy.topic.placement) == policy.partitions:
            numbers = Counter(broker for partition in policy.topic.placement for broker in partition.replicas)
            return [(by_id[broker], number) for broker, number in numbers.items() if broker in by_id]
        ranked = sorted(self._brokers, key=lambda broker: broker.held_bytes)
        each, rest = divmod(policy.partitions * min(policy.replicas, len(ranked)), len(ranked))
        return [
            (broker, each + 1 if position < rest else each)
            for position, broker in enumerate(ranked)
            if each or position < rest
        ]

    @property
    def fits(self) -> bool:
        """Whether each broker has room for the limits and the open segments of its replicas."""
        return not any(broker.overflows() for broker in self._sized)

    def overflow(self) -> RetentionRisk | None:
        """Say that the limits of the topics exceed the volumes, if they do."""
        full = [volume for volume in self._sized if volume.overflows()]
        if not full:
            return None
        worst = max(full, key=lambda volume: volume.held_bytes / volume.size_bytes)
        assert worst.volumes is not None
        largest, number = max(worst.replicas, key=lambda replica: held_bytes(replica[0]) * replica[1])
        kept = sum((policy.limit(SIZE, on_brokers=True) or 0) * number for policy, number in worst.replicas)
        # One full broker of several is the failure that the row `full-disk` simulates.
        together = min(2, len(self._brokers))
        if sum(volume.overflows(at_any_rate=True) for volume in full) >= together:
            harm, effect = Harm.FILLS, "so the disks fill together"
        elif len(full) >= together:
            harm, effect = Harm.MAY_FILL, "so the disks can fill together"
        else:
            harm, effect = Harm.WARNING, "so its disk can fill"
        if harm is Harm.MAY_FILL and largest.limit(TIME, on_brokers=True) is not None:
            effect += f", from about {size_words(_filling_rate(largest, number, worst.size_bytes))}/s"
        volume = _volume_words(worst.volumes)
        if 2 * kept < worst.held_bytes:
            shortage = (
                f"open segments of {size_words(largest.number(SEGMENT))} make a broker keep up to "
                f"{size_words(worst.held_bytes)} on {volume}, {effect}"
            )
        else:
            shortage = (
                f"{stated_words(largest.setting(SIZE))} counts for each partition. A broker keeps {size_words(kept)} "
                f"({size_words(worst.held_bytes)} with open segments) on {volume}, {effect}"
            )
        return RetentionRisk(harm, f"Add space: {shortage}", (largest.topic,), shortage=shortage)

    def findings(self) -> Iterator[RetentionRisk]:
        """Yield the risks of full disks that follow from the known volume sizes."""
        for described_volume in self._volumes:
            if not described_volume.sizes_bytes:
                yield RetentionRisk(
                    Harm.MAY_FILL, f"Give --volume-size: the size in {described_volume.origin} cannot be read"
                )
        if full := sorted(
            (volume for volume in self._volumes if volume.used >= _NEARLY_FULL), key=lambda volume: -volume.used
        ):
            others = f", and {len(full) - 1} more are above {_NEARLY_FULL:.0%}" if full[1:] else ""
            text = f"Add space or lower the retention: broker {full[0].broker_id} is {full[0].used:.0%} full{others}"
            yield RetentionRisk(Harm.MAY_FILL if others else Harm.WARNING, text)
        if overflow := self.overflow():
            yield overflow
        else:
            yield from self._endless()
            yield from self._by_rate()

    def _unbounded(self) -> list[tuple[Policy, int, _Broker]]:
        return [
            (policy, number, broker)
            for broker in self._sized or self._brokers
            for policy, number in broker.replicas
            if (policy.deletes or not policy.compacts) and not peak_bytes(policy)
        ]

    def _endless(self) -> Iterator[RetentionRisk]:
        """Yield a risk for a topic without any retention limit, which fills the disks at any write rate.

        That is the user's choice if the topic is meant to last.
        """
        endless = [growing for growing in self._unbounded() if growing[0].limit(TIME, on_brokers=True) is None]
        endless = [growing for growing in endless if growing[0].purpose is None] or endless
        if not endless:
            return
        policy, number, broker = min(
            endless, key=lambda growing: growing[2].size_bytes * growing[0].partitions / growing[1]
        )
        rate = _MIB * number / policy.partitions
        grows = f"adds {size_words(rate * 86_400)} a day to a broker"
        if broker.volumes and broker.size_bytes:
            time_ms = broker.filled_after_ms(policy, number)
            grows = f"fills {_volume_words(broker.volumes)} in {time_words(time_ms)}"
        policies = list(
            {
                growing_policy.topic.name: growing_policy
                for growing_policy in (policy, *(growing for growing, _, _ in endless))
            }.values()
        )
        text = f"no retention limits {names_of(policies)}; 1 MiB/s of writes {grows}"
        topics = tuple(policy.topic for policy in policies)
        if policy.purpose is None and broker.size_bytes:
            shortage = f"{text}; if that is meant, give --permanent"
            yield RetentionRisk(Harm.MAY_FILL, f"Set {SIZE}: {shortage}", topics, shortage=shortage)
        else:
            yield RetentionRisk(Harm.WARNING, text, topics)

    def _by_rate(self) -> Iterator[RetentionRisk]:
        rates = [
            (_filling_rate(policy, number, broker.size_bytes - broker.peak_bytes), policy, broker.volumes)
            for policy, number, broker in self._unbounded()
            if broker.volumes and broker.size_bytes and policy.limit(TIME, on_brokers=True) is not None
        ]
        if rates:
            # A described topic says more than one that may never exist.
            rate, policy, volumes = min(rates, key=lambda rate: (not rate[1].topic.name, rate[0]))
            number = len({growing_policy.topic.name for _, growing_policy, _ in rates} - {""})
            topic, whom = (names_of([policy]), "it") if number < 2 else ("one topic", f"{number:,} topics")
            text = (
                f"{size_words(rate)}/s of writes to {topic} can fill the disks of {_volume_words(volumes)}; "
                f"no {SIZE} limits {whom}"
            )
            yield RetentionRisk(Harm.WARNING, text, (policy.topic,))

    def store_outage(self) -> str:
        """Say how long the disks last if tiered storage is down, or what is missing to know that."""
        tiered = [
            (broker.outage_ms(policy, number), number, policy)
            for broker in self._sized or self._brokers
            for policy, number in broker.replicas
            if policy.is_tiered
        ]
        if not tiered:
            return ""
        time_ms, number, policy = min(tiered, key=lambda found: (found[0], -found[1] / found[2].partitions))
        writes = f"1 MiB/s to {names_of([policy])}"
        if len(self._sized) < len(self._brokers):
            growth = size_words(3600 * _MIB * number / policy.partitions)
            return (
                f"if the remote store is down, {writes} adds {growth} an hour to a disk (give --volume-size for a time)"
            )
        if not time_ms:
            return f"at {writes}, local retention leaves no room for an outage of the remote store"
        return f"if the remote store is down, {writes} fills a disk in {time_words(time_ms)}"

    def demand(self) -> str:
        """Say how much disk space a broker needs, where the input has no sizes or no topics to compare."""
        busiest = max(self._sized or self._brokers, key=lambda replica: replica.peak_bytes)
        new = next(
            (
                replica_policy
                for replica_policy, _ in busiest.replicas
                if not replica_policy.topic.name and peak_bytes(replica_policy)
            ),
            None,
        )
        if new and self._sized and not busiest.overflows():
            number = busiest.size_bytes // peak_bytes(new) + 1
            return f"{number:,} full partitions on one broker fill its disk of {size_words(busiest.size_bytes)}"
        if len(self._sized) == len(self._brokers):
            return _of_new_keys(busiest)
        needs = [
            _MIB * (policy.limit(TIME, on_brokers=True) or 0) / 1000 * number / policy.partitions
            for policy, number, _ in self._unbounded()
        ]
        if any(needs):
            return f"each MiB/s of writes fills {size_words(max(needs))} of a disk (see --volume-size)"
        if new:
            return f"each partition fills up to {size_words(peak_bytes(new))} of a disk (see --volume-size)"
        return f"a disk fills up to {size_words(busiest.peak_bytes)} (see --volume-size)" if busiest.peak_bytes else ""


def _of_new_keys(broker: _Broker) -> str:
    """Say how soon new keys fill a disk, if the broker has a topic that is only compacted."""
    for policy, number in broker.replicas:
        if policy.compacts and not policy.deletes and policy.purpose is None and not broker.overflows():
            time = time_words(broker.filled_after_ms(policy, number))
            return f"1 MiB/s of new keys in {names_of([policy])} fills a disk in {time}"
    return ""


def _filling_rate(policy: Policy, replicas: int, free_bytes: int) -> float:
    """The bytes a second, written evenly to the topic, at which so many of its replicas fill this space.

    A replica holds the writes of its retention time and one segment, which ends by its size or by its age. It also
    holds those since the last check of retention.
    """
    share_bytes, kept_ms = free_bytes / replicas, (policy.limit(TIME, on_brokers=True) or 0) + policy.check_ms
    by_size = (share_bytes - policy.number(SEGMENT)) / kept_ms
    by_age = share_bytes / (kept_ms + max(0, policy.number("segment.ms")))
    return 1000 * max(by_size, by_age) * policy.partitions


def _volume_words(volumes: BrokerVolumes) -> str:
    sizes = (f"{f'{n} x ' if n > 1 else ''}{size_words(size)}" for size, n in Counter(volumes.sizes_bytes).items())
    return f"{' + '.join(sizes)} ({volumes.origin})"
