"""Bursts of concurrent operations on one object, timed so that they are under way when a role changes hands.

The ordinary load is spread so thinly that two operations seldom meet. In a *burst*, several clients act on the same
object within a few round trips. Example: one client reassigns a partition, a second cancels that, and a third deletes
the topic. `objects` generates the operations. Other bursts take their time and their object from work that is still
open, such as the offset that another producer's transaction has sent.
"""

from collections.abc import Callable, Sequence
from functools import partial
from operator import attrgetter

from fencepost.harness.spec.generators.clients import GROUPS, Operations
from fencepost.harness.spec.generators.invalid_requests import about_missing_nodes
from fencepost.harness.spec.generators.life_cycles import GROUP_WITH_MEMBERS, NAME
from fencepost.harness.spec.generators.objects import EMPTY_TOPIC, SHARED_ID, Objects
from fencepost.harness.spec.topics import EXTRA_TOPICS, TOPICS
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.transaction_steps import Pause, SendOffset
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming, log_uniform
from fencepost.nemesis.core.faults import Fault

#: Returns the possible operations on one object, given a number that no other operation has.
type Contested = Callable[[int], Operations]
#: A burst takes from less than one round trip to several commits.
_LENGTH_US = (300, 100_000)
#: A healthy cluster completes a request within this time.
_REQUEST_US = 5_000
_TOPICS = (EXTRA_TOPICS[1], EMPTY_TOPIC)


class Contention:
    """Generates the bursts of concurrent operations of one run."""

    def __init__(self, rng: Stream, shape: Shape, config: EffectiveConfig, timing: FaultTiming) -> None:
        self._rng, self._timing, self._clients = rng, timing, shape.clients
        self._from_us = timing.begin_us * 3 // 4  # late in the warm-up
        self._objects = Objects(rng, shape, config)
        self._invalid = about_missing_nodes(shape.broker_ids()[0])
        self._has_coordinator = not config.consumer.is_used

    def for_schedule(self, faults: Sequence[Fault]) -> Operations:
        """Return bursts of concurrent operations on a few objects, some of which these faults hit."""
        rng, timing = self._rng, self._timing
        attacked = [fault.target["partition"] for fault in faults if "partition" in fault.target]
        operations = [self._objects.creation(topic, 1) | Op(at_us=self._from_us, client=0) for topic in _TOPICS]
        for _ in range(rng.between(2, 4)):
            partition = rng.choice(rng.choice((attacked or timing.partitions, timing.partitions)))
            contested = self.in_metadata() if rng.chance(2, 5) else self.in_partition(partition)
            operations += self.bursts(contested, self.moments_us(faults, rng.between(2, 5)))
        # Few of the partitions are a coordinator's, so its objects would seldom be chosen in the runs that test it.
        for topic, is_tested in ((TRANSACTIONS_TOPIC, timing.has_transactions), (OFFSETS_TOPIC, timing.group_protocol)):
            if is_tested:
                operations += self.bursts(self.in_partition(f"{topic}-0"), self.moments_us(faults, rng.between(3, 6)))
        if rng.chance(1, 6):
            operations += self.bursts(lambda _: self._invalid, self.moments_us(faults, 1))
        return sorted(operations, key=attrgetter("at_us"))

    def on_open_work(self, workload: Operations) -> Operations:
        """Return bursts on the objects of a few transactions while they pause, and of reassignments as they begin."""
        rng, operations = self._rng, []
        work = [operation for operation in workload if self._from_us < operation.at_us < self._timing.end_us]
        paused = [operation for operation in work if _pause_us(operation) > _REQUEST_US and not operation.output]
        of_offsets = [
            operation for operation in paused if any(isinstance(step, SendOffset) for step in operation.steps)
        ]
        moves = [
            operation
            for operation in work
            if operation.f == "reassign" and operation.replicas and topic_of(operation.key) in TOPICS
        ]
        for candidates, most in ((of_offsets, 2), (paused, 2), (moves, 1)):
            for chosen in rng.sample(candidates, min(len(candidates), self._timing.scaled(most))):
                for _ in range(rng.between(2, 3)):
                    at_us = chosen.at_us + rng.between(1, max(_REQUEST_US, _pause_us(chosen) // 2))
                    operation = rng.choice(self._objects.beside(chosen, at_us))
                    operations.append(operation | Op(at_us=at_us, client=rng.below(self._clients)))
        return [operation for operation in operations if operation.at_us < self._timing.end_us]

    def of_administrators(self, moments_us: Sequence[int], has_records: bool) -> Operations:
        """Return bursts on two objects of the metadata at each time. has_records: clients may write to the topic."""
        topic = self._rng.choice(_TOPICS) if has_records else EMPTY_TOPIC
        operations = [self._objects.creation(topic, 1) | Op(at_us=self._from_us, client=0)]
        for moment_us in moments_us:
            for topic_weight in (6, 0):
                operations += self.bursts(self.in_metadata([topic], topic_weight), [moment_us])
        return operations

    def in_metadata(self, topics: Sequence[str] = _TOPICS, topic_weight: int = 6) -> Contested:
        """Choose a topic, an ACL resource or a quota entity, and return the generator of its operations."""
        rng, objects = self._rng, self._objects
        resource = rng.choice((f"topic:{EMPTY_TOPIC}", f"group:{NAME}"))
        entity = rng.choice((f"user:{NAME}", f"user:{NAME}", f"client:{NAME}", "user:"))
        choices = (
            (objects.topic, rng.choice(topics), topic_weight),
            (objects.acls, resource, 1),
            (objects.entity, entity, 1),
        )
        return rng.weighted([(partial(generate, name), weight) for generate, name, weight in choices])

    def in_partition(self, partition: str) -> Contested:
        """Return a generator of operations on a partition, or on a group or transactional id if it is internal."""
        rng, objects, topic = self._rng, self._objects, topic_of(partition)
        if topic == OFFSETS_TOPIC and self._has_coordinator and rng.chance(4, 5):
            return partial(objects.group, rng.weighted(((GROUP_WITH_MEMBERS, 4), (NAME, 2), (rng.choice(GROUPS), 1))))
        if topic == TRANSACTIONS_TOPIC and rng.chance(4, 5):
            return partial(objects.transactional_id, SHARED_ID)
        return partial(objects.partition, partition)

    def moments_us(self, faults: Sequence[Fault], number: int) -> list[int]:
        """Return times at which a role may change hands: a fault begins, lasts, is noticed, or ends."""
        rng, timing, moments_us = self._rng, self._timing, []
        for _ in range(number):
            if faults:
                fault = rng.choice(faults)
                delays_us = (0, 0, rng.below(fault.duration_us + 1), timing.session_timeout_us, fault.duration_us)
                moments_us.append(fault.begin_us + rng.choice(delays_us))
            else:
                moments_us.append(rng.between(timing.begin_us, timing.end_us))
        return moments_us

    def bursts(self, contested: Contested, moments_us: Sequence[int]) -> Operations:
        """Return a burst of concurrent operations around each of these times, as far as it lies in the fault phase.

        Often only a few clients take part, so that a producer or a member meets the changes since its last operation.
        """
        rng, operations = self._rng, []
        clients = rng.sample(range(self._clients), min(self._clients, rng.choice((2, 3, self._clients))))
        for moment_us in moments_us:
            length_us = log_uniform(rng, *_LENGTH_US)
            for _ in range(rng.between(2, 7)):
                at_us = moment_us - length_us * 3 // 4 + rng.below(length_us)
                if self._from_us < at_us < self._timing.end_us:
                    operations.append(rng.choice(contested(at_us)) | Op(at_us=at_us, client=rng.choice(clients)))
        return operations


def _pause_us(operation: Op) -> int:
    return sum(step.time_us for step in operation.steps if isinstance(step, Pause))
