"""The cluster of a property test. By default it is small and runs briefly, because it runs hundreds of times."""

from collections.abc import Iterable
from dataclasses import dataclass, fields

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.topics import PARTITIONS
from fencepost.histories.text.durations import read_duration
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.validation import targets_of

#: Long enough for two rounds of fencing a broker, moving a leader and recovering.
DURATION = "4s"
DURATION_US = read_duration(DURATION)
SHAPE = Shape(controllers=1, brokers=3, clients=2, zookeepers=1)
#: The marker's arguments that are fields of `Shape`.
SIZES = ("brokers", "controllers", "zookeepers", "clients")
#: The smallest quorum that can fail over, and the sizes that are quorums in each mode.
QUORUM = 3
QUORUMS = {"kraft": ("controllers",), "zk": ("zookeepers",), "migration": ("controllers", "zookeepers")}
#: The chance that a generated example has such a quorum. Shrinking takes it away if the failure does not need it.
QUORUM_SHARE = 0.85
TOPICS = ("orders",)
#: Generated faults and operations start at this time. By then the smallest cluster has its leaders, in both modes.
BEGIN_US = 1_000_000


@dataclass(frozen=True, slots=True, eq=False)
class ClusterSettings:
    """The cluster that a test asks for.

    given: the names of the marker's arguments that the test has set. A generated case may choose the others.
    accept: the marker's argument, as the values of `--accept`.
    """

    spec: RunSpec
    given: frozenset[str]
    accept: tuple[str, ...] = ()

    @property
    def is_whole_kafka(self) -> bool:
        """Whether Kafka's own servers run in place of the model."""
        return "real_kafka" in self.given

    @property
    def open_quorums(self) -> list[str]:
        """The sizes that the test leaves open, of "controllers" and "zookeepers" as far as the mode has them."""
        return [name for name in QUORUMS[self.spec.mode] if name not in self.given]

    def quorums_for(self, faults: Iterable[Fault]) -> list[str]:
        """Return the open sizes whose nodes these faults hit. A single controller or server has no successor."""
        hit: set[str | None] = set()
        for fault in faults:
            hit.add("controllers" if fault.kind == "controller-exception" else None)
            hit.add(fault.others if fault.whole else None)
            for field, target in targets_of(fault):
                hit.update(QUORUMS["migration"] if (field, target["role"]) == ("target", "server") else ())
                hit.add(next((name for name in QUORUMS["migration"] if name[:-1] in target["role"]), None))
                # An id that the small cluster has keeps its meaning.
                if target.get("id") in Shape(controllers=QUORUM).controller_ids()[1:]:
                    hit.add("controllers")
                if target.get("id") in Shape(zookeepers=QUORUM).zookeeper_ids()[1:]:
                    hit.add("zookeepers")
        return [name for name in self.open_quorums if name in hit]


@dataclass(frozen=True, slots=True, repr=False)
class GeneratedCluster:
    """The cluster that a strategy has generated an example for. The marker and `cluster.run` can override it.

    quorum: the number of controllers, or of ZooKeeper servers.
    duration: the fault period. None lets it last until each fault has ended, and at least 4 s.
    campaign_seed: the case is a part of this seed's run in a campaign, and has its cluster.
    """

    quorum: int | None = None
    brokers: int | None = None
    clients: int | None = None
    duration: str | None = None
    topics: tuple[str, ...] = TOPICS
    campaign_seed: int | None = None

    def __repr__(self) -> str:
        chosen = [field.name for field in fields(self) if getattr(self, field.name) != field.default]
        return f"GeneratedCluster({', '.join(f'{name}={getattr(self, name)!r}' for name in chosen)})"


def partition_names(topics: tuple[str, ...]) -> list[str]:
    """Return the names of all partitions of the topics, such as "orders-0"."""
    return [f"{topic}-{index}" for topic in topics for index in range(PARTITIONS)]
