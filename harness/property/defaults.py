"""The default cluster of a property test. It is small and runs briefly, because a test runs it hundreds of times."""

from fencepost.harness.simulation.workload import PARTITIONS
from fencepost.model.configuration.shape import Shape

#: Long enough for two rounds of fencing a broker, moving a leader and recovering.
DURATION = "4s"
SHAPE = Shape(controllers=1, brokers=3, clients=2, zookeepers=1)
TOPICS = ("orders",)
#: Generated faults and operations start at this time. By then the smallest cluster has its leaders, in both modes.
BEGIN_US = 1_000_000


def partition_names(topics: tuple[str, ...]) -> list[str]:
    """Return the names of all partitions of the topics, such as "orders-0"."""
    return [f"{topic}-{index}" for topic in topics for index in range(PARTITIONS)]
