"""The clients' part in role episodes (see `nemesis.generators.role_episodes`).

Each kind of object has a life (`life_cycles`) that begins before the episode's node leaves, and ends before it returns.
Often the next life begins then, under the same name.
"""

from collections.abc import Callable, Iterable, Sequence
from functools import partial
from itertools import count

from fencepost.harness.spec.generators.changed_settings import SettingChanges
from fencepost.harness.spec.generators.clients import Operations, new_topic
from fencepost.harness.spec.generators.life_cycles import LifeCycles
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.topics import PARTITIONS
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.partition_names import index_of, topic_of
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.histories.transaction_steps import Flush, Pause, Send, TransactionStep
from fencepost.histories.vocabulary import ALL_BROKERS
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import DYNAMIC_QUORUM
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.generators.holders import Scripts
from fencepost.nemesis.generators.role_episodes import Turn, add_episodes, in_turns
from fencepost.nemesis.generators.themes.opening import Opening

#: So many clients leave the ordinary load, and perform the changes.
CLIENTS = 3
#: Each episode takes its unique values from its own range of this size.
_VALUES = 10_000_000
#: The partitions of a topic that only fills the metadata log.
_WIDE = (16, 40)
_REMOVALS = ("delete-topic", "delete-acl", "delete-offsets", "delete-group")
_MIN_ISR = "min.insync.replicas"


def role_opening(spec: RunSpec, config: EffectiveConfig, timing: FaultTiming) -> Opening | None:
    """Return a seed's role episodes, or None if it has too little time or too few clients."""
    if spec.shape.clients <= CLIENTS:
        return None
    opening = opening_with(in_turns, Stream(spec.seed, "role episodes"), spec, config, timing)
    return opening if opening.faults else None


def opening_with(
    turns: Callable[[Stream], Iterable[Turn]], rng: Stream, spec: RunSpec, config: EffectiveConfig, timing: FaultTiming
) -> Opening:
    """Return the faults and operations of these episodes. They have transactions if `timing` has."""
    opening = Opening(rng, timing.normalized(), spec.shape.broker_ids())
    changes = partial(RoleChanges, rng, spec, config, timing.partitions, timing.has_transactions)
    numbers, clients = count(1), range(spec.shape.clients - CLIENTS, spec.shape.clients)
    replicas = min(spec.shape.brokers, max(3, config.kafka.default_replication_factor))
    is_dynamic = spec.mode == "kraft" and config.properties[DYNAMIC_QUORUM] == "true"
    add_episodes(opening, turns(rng), lambda brokers: changes(next(numbers), brokers), clients, replicas, is_dynamic)
    return opening


class RoleChanges:
    """The `Changes` of one episode.

    usual: the partitions of the ordinary load. number: makes its names and values unique.
    replicas: those of its topic. The first may get settings of its own.
    """

    def __init__(
        self,
        rng: Stream,
        spec: RunSpec,
        config: EffectiveConfig,
        usual: Sequence[str],
        has_transactions: bool,
        number: int,
        replicas: Sequence[int],
    ) -> None:
        self._rng, self._replicas, self._has_transactions = rng, list(replicas), has_transactions
        self._name, self._wide = f"episode-{number}", f"wide-{number}"
        internal = (*INTERNAL_TOPICS, REMOTE_METADATA_TOPIC)
        self._usual = [
            (topic_of(partition), index_of(partition)) for partition in usual if not partition.startswith(internal)
        ]
        self._timeout_us = config.producer.transaction_timeout_us
        self.partitions = [f"{self._name}-{index}" for index in range(PARTITIONS)]
        self._lives = LifeCycles(
            rng,
            spec.shape.clients,
            len(replicas),
            not config.consumer.is_used,
            self._usual,
            self._name,
            number * _VALUES,
        )
        settings = SettingChanges(rng, spec.shape, phases(spec.mode, spec.duration_us, config, spec.shape))
        # Some of these refuse writes or delete records at once, and so hide what the episode does to a log.
        owner = rng.weighted(((str(replicas[0]), 3), (ALL_BROKERS, 1), (None, 4)))
        self._settings = settings.of_broker(owner) if owner else []
        lives = self._lives
        self._kinds = [
            kind for kind in (lives.acls, lives.quotas, lives.credentials, lives.offsets) if rng.chance(1, 2)
        ]
        self._halves = [_halves(kind()) for kind in self._kinds]
        self._fillers: list[str] = []
        self._is_unreplicated = False

    def beginnings(self, is_unreplicated: bool = False) -> Scripts:
        self._is_unreplicated = is_unreplicated
        # The filler comes last, so that a snapshot has the rest.
        return [self._new_topic(trims=True), [*self._settings, self._filler()], *(first for first, _ in self._halves)]

    def backlog(self) -> Scripts:
        places = self._rng.shuffled([*self._own_places(), *self._usual])
        writes = [self._write(*place) | Op(acks=1, idempotent=False, count=8) for place in places]
        return [[self._filler()], writes, [self._filler()]]

    def endings(self) -> Scripts:
        rng = self._rng
        trims = [_trim(*place) for place in self._usual if rng.chance(1, 3)]
        if rng.chance(3, 4):
            topic = [Op("delete-topic", key=self._name, retry=True), *self._new_topic(trims=rng.chance(1, 4))]
        else:
            topic = [step for place in self._own_places() for step in (self._write(*place), _trim(*place))]
        removals = [change | Op(value=None, retry=True) for change in self._settings]
        self._settings = []
        lives = [
            [*second, *(_halves(kind())[0] if rng.chance(1, 2) else ())]
            for kind, (_, second) in zip(self._kinds, self._halves, strict=True)
        ]
        fillers = [self._filler() for _ in range(rng.below(3))]
        return [topic, [*removals, *fillers], [*self._transactions(0), *trims], *lives]

    def slow_work(self, duration_us: int) -> Scripts:
        removals = [step for _, second in self._halves for step in second]
        return [self._transactions(duration_us), self._transactions(duration_us, "other"), removals]

    def uses(self) -> Scripts:
        # Later faults may destroy a single copy.
        copies = [
            *(Op("reassign", key=partition, replicas=self._replicas, retry=True) for partition in self.partitions),
            Op("alter-config", key=self._name, name=_MIN_ISR, value=None, retry=True),
        ]
        removals = [
            *(change | Op(value=None, retry=True) for change in self._settings),
            *(Op("delete-topic", key=name, retry=True) for name in self._fillers),
        ]
        reads = [Op("list-offsets", topic=topic, partition=index) for topic, index in self._own_places()]
        writes = [self._write(*place) for place in self._own_places()]
        return [[*(copies if self._is_unreplicated else ()), *writes, *reads], removals, self._transactions(0)]

    def _new_topic(self, trims: bool) -> Operations:
        """Return the creation of the episode's topic, and writes to it."""
        replicas, configs = (self._replicas[:1], {_MIN_ISR: "1"}) if self._is_unreplicated else (self._replicas, {})
        steps = [new_topic(self._name, -1, -1, configs) | Op(assignments=[replicas] * PARTITIONS, retry=True)]
        for place in self._own_places():
            steps.append(self._write(*place))
            if trims and self._rng.chance(2, 3):
                steps.append(_trim(*place))
            steps.append(self._write(*place))
        return steps

    def _own_places(self) -> list[tuple[str, int]]:
        return [(self._name, index) for index in range(PARTITIONS)]

    def _write(self, topic: str, index: int) -> Op:
        return Op("produce", topic=topic, partition=index, count=self._rng.between(1, 4), acks=-1, idempotent=True)

    def _filler(self) -> Op:
        self._fillers.append(f"{self._wide}-{len(self._fillers)}")
        return new_topic(self._fillers[-1], self._rng.between(*_WIDE), 1, {})

    def _transactions(self, pause_us: int, producer: str = "first") -> Operations:
        """Return a transaction in the episode's topic and a usual one, if the run has transactions."""
        rng = self._rng
        sends = [Send(*rng.choice(places)) for places in (self._own_places(), self._usual)]
        steps: list[TransactionStep] = [*sends, Flush(), Pause(pause_us)] if pause_us else [*sends, Flush()]
        txn = Op("txn", key=f"{self._name}-{producer}", steps=steps, timeout_us=self._timeout_us)
        txn |= Op(end=rng.choice(("commit", "abort")))
        return [txn] if self._has_transactions else []


def _trim(topic: str, index: int) -> Op:
    return Op("delete-records", topic=topic, partition=index, offset=-1)


def _halves(life: Operations) -> tuple[Operations, Operations]:
    """Split a life before its first removal."""
    removals = (place for place, step in enumerate(life) if step.f in _REMOVALS or step | Op(value=None) == step)
    first = next(removals, len(life))
    return life[:first], life[first:]
