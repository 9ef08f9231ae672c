"""The failure of one of a broker's log directories (`log.dirs`, JBOD)."""

from collections.abc import Mapping
from typing import Any, ClassVar

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.disk import FAILING, mend
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.process import DOWN, start_again
from fencepost.nemesis.kinds.voters import replace_lost_voter

#: The controlled shutdown for the repair begins at most this long before the end of the fault.
_SHUTDOWN_US = 1_000_000
#: `Injection.state`: the broker runs; it was asked to shut down for the repair; the failure has stopped it.
_RUNS, _SHUTS_DOWN, _HALTED = range(3)


@kind
class LogDirectoryFailure(Kind):
    """One log directory of a broker fails: the one with the index `directory`, the one that holds `partition`, or a
    random one. Its replicas go offline, and the broker keeps serving the others. The broker stops if that was its last
    directory or the one with the KRaft metadata log, and always in a migration. With `wiped` the data is lost; unless
    the fault is asked, it is then skipped where that could be the last copy. At the end the broker is restarted with
    the directory repaired. Generated only for brokers with several `log.dirs`, or where `--faults` names it.

    Stands for: one disk of several fails (JBOD; KIP-112, KIP-858).
    """

    name = "log-directory-failure"
    plane = "disk"
    may = ("directory", "partition", "wiped")
    default_target: ClassVar[Mapping[str, Any]] = {"role": "broker"}
    only_if_named = True
    heal_rank = 1
    description = "a log directory of {nodes} failed"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """The directory of a partition's leader or follower, with its data or without."""
        partition = draws.choice(rhythm.partitions)
        return {"target": {"role": draws.choice(("leader", "follower")), "partition": partition},
                "partition": partition, **({"wiped": True} if draws.chance(1, 2) else {})}

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        """A directory is chosen in one way."""
        both = "directory" in fields and "partition" in fields
        return "directory and partition both choose the log directory; keep one of them" if both else None

    def applies_to(self, cluster: Cluster, node: int) -> bool:
        """Only brokers have log.dirs."""
        return node in cluster.brokers

    def inject(self, injection: Injection) -> None:
        """Choose the directory, and let it fail."""
        cluster, node, fault = injection.cluster, injection.target, injection.fault
        index = self._directory(injection)
        if isinstance(index, str):
            injection.skip(index)
            return
        injection.record([node], directory=index, partitions=cluster.log_directories(node)[index])
        injection.left = [index]
        if not cluster.fail_log_directory(node, index, bool(fault.wiped)):
            injection.state = _HALTED
            injection.hold(DOWN, node)
            injection.hold(FAILING, node)
            cluster.fail_disk(node, "broken")
        else:
            injection.after(fault.duration_us - min(fault.duration_us // 4, _SHUTDOWN_US), self._shut_down)

    @staticmethod
    def _directory(injection: Injection) -> int | str:
        """The index of the directory, or why none fails."""
        cluster, node, fault = injection.cluster, injection.target, injection.fault
        if node not in cluster.brokers:
            return f"node {node} is no broker"
        if not cluster.is_running(node):
            return f"node {node} is down already"
        fitting = [index for index, partitions in cluster.log_directories(node).items()
                   if fault.directory in (None, index) and fault.partition in (None, *partitions)]
        if not fitting:
            return f"node {node} has no such log directory that works"
        danger = injection.may_destroy(None) if fault.wiped else None
        return danger or int(injection.draws.choice(fitting))

    @staticmethod
    def _shut_down(injection: Injection) -> None:
        injection.state = _SHUTS_DOWN
        injection.hold(DOWN, injection.target)
        injection.cluster.shut_down(injection.target)

    def undo(self, injection: Injection) -> None:
        """Repair the directory while the broker is down, and start it."""
        cluster, node = injection.cluster, injection.target
        if injection.state == _RUNS:
            injection.hold(DOWN, node)
        if cluster.is_running(node):
            cluster.kill(node)
        cluster.repair_log_directory(node, injection.left[0])
        if injection.state == _HALTED:
            mend(injection)
        start_again(injection, node)
        replace_lost_voter(injection, node)
