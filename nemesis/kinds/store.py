"""Faults between the brokers and the remote store."""

from typing import Any, ClassVar

from fencepost.histories.modes import Mode
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Link, kind
from fencepost.nemesis.kinds.partitions import WholeClusterKind, links_between


class StoreKind(WholeClusterKind):
    """Acts on the links between all brokers and the remote store. The brokers still count as healthy."""

    modes: ClassVar[tuple[Mode, ...]] = ("kraft",)
    only_if_named = True
    example_options = "--workload tiered"

    def links(self, injection: Injection) -> list[Link]:
        return links_between(injection.cluster.stores, injection.cluster.brokers, True, True)

    def inject(self, injection: Injection) -> None:
        injection.nodes = list(injection.cluster.stores)
        if injection.nodes:
            super().inject(injection)
        else:
            injection.skip("the cluster has no tiered storage")


@kind
class StoreOutage(StoreKind):
    """Cuts all brokers off from the remote store.

    Stands for: an outage of S3.
    """

    name = "store-outage"
    example = "store-outage for 5s"
    description = "the remote store was cut off"


@kind
class SlowStore(StoreKind):
    """Adds `latency_us` to the links between the brokers and the remote store.

    Stands for: a throttled bucket.
    """

    name = "slow-store"
    example = "slow-store by 300ms for 5s"
    needs = ("latency_us",)
    description = "the remote store was slow"

    def begin(self, injection: Injection) -> None:
        self._slow_down(injection, injection.fault.latency_us or 0)

    def undo(self, injection: Injection) -> None:
        self._slow_down(injection, -(injection.fault.latency_us or 0))

    def _slow_down(self, injection: Injection, latency_us: int) -> None:
        for link in injection.links:
            injection.cluster.slow_down(*link, latency_us)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"latency_us": rng.between(1_000, timing.session_timeout_us // 2)}


@kind
class LoseStoreAnswers(StoreKind):
    """The remote store carries out writes and deletions, and closes the connection without an answer.

    Stands for: a gateway that times out after an upload has succeeded.
    """

    name = "lose-store-answers"
    example = "lose-store-answers for 5s"
    description = "the remote store's answers to writes were lost"

    def links(self, injection: Injection) -> list[Link]:
        return links_between(injection.cluster.stores, injection.cluster.brokers, False, True)

    def begin(self, injection: Injection) -> None:
        for _, broker in injection.links:
            injection.cluster.lose_store_answers(broker, 1)

    def undo(self, injection: Injection) -> None:
        for _, broker in injection.links:
            injection.cluster.lose_store_answers(broker, -1)


STORE_KINDS = (StoreOutage.name, SlowStore.name, LoseStoreAnswers.name)
