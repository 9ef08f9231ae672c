"""One trial of real servers: they are started, used and struck, then left in peace, and used once more."""

import shutil
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from fencepost.checkers.conclusion import conclude
from fencepost.harness.coverage import coverage
from fencepost.harness.real.cluster import RealCluster
from fencepost.harness.real.spec import TrialSpec
from fencepost.harness.run import RunResult, judged
from fencepost.harness.watch import Watch
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.faults import fault_from_data
from fencepost.nemesis.injector import Injector

_LOOK_S = 0.25


@dataclass
class TrialResult(RunResult):
    """What a trial gave."""

    spec: TrialSpec  # type: ignore[assignment]  # it has what stored runs and their reports look at

    def under_test(self) -> dict[str, Any]:
        """See `RunResult`."""
        return {"release": self.header["release"], "times_divided_by": 1}


class Clients(Protocol):
    """Those who use the cluster, each on a host of its own, and write down what they were answered."""

    def prepare(self) -> None:
        """Make what they need, before the time begins; no fault strikes yet."""

    def start(self) -> None:
        """Begin, in threads of their own."""

    def finish(self, limit_s: float) -> None:
        """The faults are over: let everybody be served once more, within the limit, and end."""


def play(cluster: RealCluster, clients: Clients, spec: TrialSpec, recovery_us: int, watch: Watch) -> None:
    """Play the trial; the cluster's recorder then has its history.

    recovery_us: within which everybody must be served again once the faults are over.
    Raises ServerError, and whatever fails in the nemesis.
    """
    watch.begin("starting the servers")
    cluster.start()
    clients.prepare()
    for host in cluster.site.hosts.values():
        host.disk.settle()
    clock = cluster.clock
    faults = [fault_from_data(fault, f"fault {index}") for index, fault in enumerate(spec.faults)]
    injector = Injector(cluster, faults, lambda index: Stream(spec.seed, f"fault {index}"))
    healed = threading.Event()

    def heal() -> None:
        injector.heal(recovery_us)
        healed.set()

    clock.schedule(0, injector.start)
    clock.schedule(spec.duration_us, heal)
    clock.begin()
    clients.start()
    looker = threading.Thread(target=_look, args=(cluster,), name="observer", daemon=True)
    looker.start()
    watch.begin("striking", "seconds", spec.duration_us / 1_000_000)
    while not healed.wait(_LOOK_S):
        if clock.failure is not None:
            raise clock.failure
        watch.at(min(clock.now_us, spec.duration_us) / 1_000_000, _told(cluster))
    watch.begin("recovering", limit_s=recovery_us / 1_000_000)
    clients.finish(recovery_us / 1_000_000)
    clock.stop()
    looker.join()
    cluster.look_back()
    cluster.recorder.fault(0, "quiet-end", None, cluster.describe())


def _look(cluster: RealCluster) -> None:
    while not cluster.clock.stopped:
        cluster.look()
        time.sleep(_LOOK_S)


def _told(cluster: RealCluster) -> str:
    return f"{len(cluster.recorder.events):,} events"


def judge(cluster: RealCluster, spec: TrialSpec, header: dict[str, Any], watch: Watch) -> TrialResult:
    """What the checkers find in the trial's history. header: what the target has to tell them of itself.

    The servers have done their part: they are killed first, so that judging has the machine for itself.
    """
    for host in cluster.site.hosts.values():
        host.kill()
    events = cluster.recorder.events
    whole = {
        "mode": spec.mode, "seed": spec.seed, "target": spec.target, "controllers": list(cluster.controllers),
        "brokers": list(cluster.brokers), "zookeepers": list(cluster.zookeepers), "clients": list(cluster.client_ids),
        **header}
    results = judged(whole, events, watch)
    verdict, evidence = conclude(whole, events, results)
    return TrialResult(
        spec, whole, events, results, verdict, coverage(events), 0, round(events[-1].time_us, -5), evidence=evidence)


def keep_logs(cluster: RealCluster, run_directory: Path) -> None:
    """Put what the servers have said beside the stored run."""
    folder = run_directory / "logs"
    folder.mkdir(exist_ok=True)
    for node_id, host in cluster.site.hosts.items():
        if host.log.exists():
            shutil.copyfile(host.log, folder / f"{node_id}.log")
