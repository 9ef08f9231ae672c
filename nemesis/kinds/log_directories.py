"""The failure of one of a broker's log directories (`log.dirs`, JBOD)."""

from collections.abc import Mapping
from typing import Any, ClassVar

from fencepost.histories.recorder import SkipReason
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.disk import FAILING, repair
from fencepost.nemesis.kinds.kind import Injection, Kind, Nodes, kind
from fencepost.nemesis.kinds.process import DOWN, start_again
from fencepost.nemesis.kinds.voters import replace_lost_voter

#: The controlled shutdown for the repair begins at most this long before the end of the fault.
_SHUTDOWN_US = 1_000_000
#: Values of `Injection.state`: the broker runs, it shuts down for the repair, or the failure has stopped it.
_RUNS, _SHUTS_DOWN, _HALTED = range(3)


@kind
class LogDirectoryFailure(Kind):
    """Fails one of a broker's log directories: number `directory`, the one that holds `partition`, or a random one. At
    the end the broker restarts with the directory repaired.

    The replicas in that directory go offline, and the broker keeps serving the others. The broker stops if that was its
    last directory or the one with the KRaft metadata log, and always in a migration. With `wiped` the data is lost.
    With `removed` it is lost too, and the broker restarts without that directory in `log.dirs`.
    `--faults all` includes this kind for brokers with several `log.dirs`.

    Stands for: one disk of several fails (JBOD; KIP-112, KIP-858).
    """

    name = "log-directory-failure"
    example = "log-directory-failure broker 1 for 5s"
    plane = "disk"
    may = ("directory", "partition", "wiped", "removed")
    default_target: ClassVar[Mapping[str, Any]] = {"role": "broker"}
    only_if_named = True
    heal_rank = 1
    description = "a log directory of {nodes} failed"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        """Choose the directory of a partition on its leader or a follower, wiped or not."""
        partition = rng.choice(timing.partitions)
        return {
            "target": {"role": rng.choice(("leader", "follower")), "partition": partition},
            "partition": partition,
            **({"wiped": True} if rng.chance(1, 2) else {}),
        }

    def refusal(self, fields: Mapping[str, Any]) -> str | None:
        both = "directory" in fields and "partition" in fields
        return "directory and partition both choose the log directory; keep one of them" if both else None

    def applies_to(self, cluster: Nodes, node: int) -> bool:
        return node in cluster.brokers

    def inject(self, injection: Injection) -> None:
        cluster, node, fault = injection.cluster, injection.target, injection.fault
        index = self._directory(injection)
        if isinstance(index, str):
            injection.skip(index)
            return
        injection.record([node], directory=index, partitions=cluster.log_directories(node)[index])
        injection.remaining = [index]
        if not cluster.fail_log_directory(node, index, bool(fault.wiped or fault.removed)):
            injection.state = _HALTED
            injection.hold(DOWN, node)
            injection.hold(FAILING, node)
            cluster.fail_disk(node, "broken")
        else:
            injection.after(fault.duration_us - min(fault.duration_us // 4, _SHUTDOWN_US), self._shut_down)

    @staticmethod
    def _directory(injection: Injection) -> int | str:
        """Return the index of the directory to fail, or the reason why the fault is skipped."""
        cluster, node, fault = injection.cluster, injection.target, injection.fault
        if node not in cluster.brokers:
            return SkipReason.of("{node} is no broker", node)
        if not cluster.is_running(node):
            return SkipReason.of("{node} is down already", node)
        fitting = [
            index
            for index, partitions in cluster.log_directories(node).items()
            if fault.directory in (None, index) and fault.partition in (None, *partitions)
        ]
        if not fitting:
            return SkipReason.of("{node} has no such log directory that works", node)
        if fault.removed and not (fitting := [index for index in fitting if cluster.runs_without(node, index)]):
            return SkipReason.of("{node} cannot run without that log directory", node)
        danger = injection.why_not_destroy(None) if fault.wiped or fault.removed else None
        return danger or int(injection.rng.choice(fitting))

    @staticmethod
    def _shut_down(injection: Injection) -> None:
        injection.state = _SHUTS_DOWN
        injection.hold(DOWN, injection.target)
        injection.cluster.shut_down(injection.target)

    def undo(self, injection: Injection) -> None:
        """Repair or remove the directory while the broker is down, then start the broker."""
        cluster, node = injection.cluster, injection.target
        if injection.state == _RUNS:
            injection.hold(DOWN, node)
        if cluster.is_running(node):
            cluster.kill(node)
        if injection.fault.removed:
            cluster.remove_log_directory(node, injection.remaining[0])
        else:
            cluster.repair_log_directory(node, injection.remaining[0])
        if injection.state == _HALTED:
            repair(injection)
        start_again(injection, node)
        replace_lost_voter(injection, node)
