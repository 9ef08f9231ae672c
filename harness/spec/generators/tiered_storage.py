"""Makes the usual topics of a simulated run tiered.

Their segments are small, and most leave the disks soon. `payments` keeps all its records, so its final reads go
through the store. The others also expire there, and their retention changes. `orders` gets more writes, reassignments
and elections. `clicks` may become tiered only during the faults.
"""

from collections.abc import Iterator
from operator import attrgetter

from fencepost.harness.spec.generators.clients import Operations, one_write
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.histories.tiered_storage import AS_WHOLE_LOG, TIERED_TOPIC
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import BYTES_PER_RECORD
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream

_BUSY, _KEPT, _LATE = TOPICS
_WRITES = 50
_CHANGES = 6
#: Kafka refuses a local limit above that of the whole log. These lie between the values of both.
_LOCAL_RECORDS = 8
_LOCAL_MS = 2000


class TieredOperations:
    """Generates the settings and the operations of the tiered topics.

    is_real: they are for real servers, whose segments have at least 1 MiB, and so end only by time.
    """

    def __init__(self, rng: Stream, shape: Shape, replication_factor: int, times: Phases, is_real: bool) -> None:
        self._is_real = is_real
        self._rng = rng
        self._shape = shape
        self._replication_factor = replication_factor
        self._times = times

    def added_to(self, plain: Operations) -> Operations:
        """Return the workload with tiered topics, sorted by time. The user's settings of topics stay."""
        settings = {topic: self._settings(topic) for topic in TOPICS}
        added = [*self._writes(), *(self._sometime() | self._change() for _ in range(_CHANGES))]
        if self._rng.chance(1, 3):
            del settings[_LATE][TIERED_TOPIC]
            added.append(self._sometime() | Op("alter-config", key=_LATE, name=TIERED_TOPIC, value="true"))
        operations = []
        given: set[str] = set()
        for operation in plain:
            if operation.f == "create-topic" and operation.key in settings:
                given.update(name.removeprefix("local.") for name in operation.configs)
                chosen = {name: value for name, value in settings[operation.key].items() if _is_free(name, given)}
                operations.append(operation | Op(configs={**chosen, **operation.configs}))
            elif operation.key not in settings or operation.name != "cleanup.policy":  # they cannot be compacted
                operations.append(operation)
        operations += [operation for operation in added if _is_free(operation.name, given)]
        return sorted(operations, key=attrgetter("at_us"))

    def _settings(self, topic: str) -> dict[str, str]:
        rng = self._rng
        settings = {
            TIERED_TOPIC: "true",
            "cleanup.policy": "delete",
            "segment.bytes": self._limit("segment.bytes"),
            "retention.ms": "-1",
            "retention.bytes": "-1",
        }
        names = list(rng.sample(("retention.ms", "retention.bytes"), 0 if topic == _KEPT else rng.between(1, 2)))
        if topic != _KEPT and rng.chance(1, 2):
            # As by Kafka's defaults, segments end by time, and the brokers keep all that the store has.
            settings |= {"segment.ms": str(rng.between(50, 500)), "segment.bytes": str(64 * BYTES_PER_RECORD)}
            settings |= dict.fromkeys(("local.retention.ms", "local.retention.bytes"), str(AS_WHOLE_LOG))
        else:
            names.append(rng.choice(("local.retention.ms", "local.retention.ms", "local.retention.bytes")))
        if self._is_real:
            settings.setdefault("segment.ms", str(rng.between(200, 1000)))
        return settings | {name: self._limit(name) for name in names}

    def _limit(self, name: str) -> str:
        ranges = {
            "segment.bytes": (BYTES_PER_RECORD, BYTES_PER_RECORD * self._rng.choice((3, 12))),
            "local.retention.ms": (50, self._rng.choice((_LOCAL_MS // 4, _LOCAL_MS))),
            "local.retention.bytes": (0, BYTES_PER_RECORD * _LOCAL_RECORDS),
            "retention.ms": (_LOCAL_MS, 5 * _LOCAL_MS),
            "retention.bytes": (BYTES_PER_RECORD * _LOCAL_RECORDS, 4 * BYTES_PER_RECORD * _LOCAL_RECORDS),
        }
        return str(self._rng.between(*ranges[name]))

    def _sometime(self) -> Op:
        rng = self._rng
        return Op(at_us=rng.between(self._times.faults_us, self._times.heal_us), client=rng.below(self._shape.clients))

    def _writes(self) -> Iterator[Op]:
        for _ in range(_WRITES):
            when = self._sometime()
            yield one_write(when.at_us, when.client, _BUSY, self._index()) | Op(count=self._rng.between(1, 3))

    def _index(self) -> int:
        return 0 if self._rng.chance(1, 2) else self._rng.below(PARTITIONS)

    def _change(self) -> Op:
        rng = self._rng
        partition = f"{_BUSY}-{self._index()}"
        name = rng.choice(("retention.ms", "retention.bytes", "local.retention.ms", "local.retention.bytes"))
        changes = (
            Op("alter-config", key=rng.choice((_BUSY, _LATE)), name=name, value=self._limit(name)),
            Op("reassign", key=partition, replicas=rng.sample(self._shape.broker_ids(), self._replication_factor)),
            Op("elect-leader", key=partition, election_type="preferred"),
        )
        return changes[rng.below(len(changes))]


def _is_free(name: str, given: set[str]) -> bool:
    """Return whether a topic's setting may be generated, because the user has not chosen it.

    A local limit and that of the whole log must fit together, so the user's choice of either decides both.
    """
    return name.removeprefix("local.") not in given
