"""One trial of real servers: they are started, used and struck, then left in peace, and used once more."""

import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Protocol

from fencepost.checkers.suite.conclusion import conclude
from fencepost.harness.analysis.coverage import coverage
from fencepost.harness.real.cluster import RealCluster
from fencepost.harness.real.deadlines import still_running
from fencepost.harness.real.redaction import redacted
from fencepost.harness.real.spec import TrialSpec
from fencepost.harness.runs.run import RunResult, check_events
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.simulation.spec import asked_in_header
from fencepost.histories.durations import seconds
from fencepost.histories.errors import StoreError
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds.kind import servers
from fencepost.nemesis.schedule.injector import Injector
from fencepost.nemesis.schedule.reading import fault_from_data

_LOOK_S = 0.25
#: How long clients get to end what is under way: longer than the timeouts of any of their operations.
STOP_S = 60.0
_LOOKER_S = 10.0
#: Faults are injected one after the other, and a command of the user's may take a minute.
_LATE_HEAL_US = 600_000_000
#: Clients ask for a little longer than the recovery period, so that their last failure lies behind its end.
_BEYOND_RECOVERY_US = 1_000_000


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

    def begin_recovery(self) -> None:
        """The faults are over: let everybody be served once more, and end."""

    @property
    def have_ended(self) -> bool:
        """Whether all of them are done, or have failed."""

    def stop(self, limit_s: float) -> list[str]:
        """Begin nothing any more, and wait at most so long; a sentence for each that has failed or does not stop."""

    def afterwards(self) -> None:
        """Send the last requests of a run that went to its end."""


def play(
    cluster: RealCluster, clients: Clients, spec: TrialSpec, recovery_us: int, watch: ProgressListener,
    interrupted: threading.Event,
) -> None:
    """Play the trial on servers that run; the cluster's recorder then has its history, and the cluster its gaps.

    recovery_us: within which everybody must be served again once the faults are over. interrupted: ends it early.
    Whatever ends it, the nemesis and the clients are stopped and the cluster is restored. Raises whatever fails in the
    nemesis.
    """
    clock = cluster.clock
    faults = [fault_from_data(fault, f"fault {index}") for index, fault in enumerate(spec.faults)]
    injector = Injector(cluster, faults, lambda index: Stream(spec.seed, f"fault {index}"))
    _skip_missing_nodes(cluster, faults, injector)
    healed = threading.Event()

    def heal() -> None:
        injector.heal(recovery_us)
        healed.set()

    def wait(is_over: Callable[[], bool], until_us: int) -> None:
        while not (is_over() or clients.have_ended or interrupted.is_set()) and clock.now_us < until_us:
            if clock.failure is not None:
                raise clock.failure
            if not healed.is_set():
                watch.at(min(clock.now_us, spec.duration_us) / 1_000_000, f"{len(cluster.recorder.events):,} events")
            time.sleep(_LOOK_S)

    looker = threading.Thread(target=_look, args=(cluster,), name="observer", daemon=True)
    clock.schedule(0, injector.start)
    clock.schedule(spec.duration_us, heal)
    clock.begin()
    try:
        looker.start()
        clients.start()
        watch.begin("striking", "seconds", spec.duration_us / 1_000_000)
        wait(healed.is_set, spec.duration_us + _LATE_HEAL_US)
        if healed.is_set():
            watch.begin("recovering", limit_s=recovery_us / 1_000_000)
            clients.begin_recovery()
            wait(lambda: False, clock.now_us + recovery_us + _BEYOND_RECOVERY_US)
        if interrupted.is_set():
            cluster.give_up(f"it was interrupted at {seconds(clock.now_us)}")
        elif not healed.is_set():
            cluster.give_up(f"it was ended at {seconds(clock.now_us)}, before all faults were over")
    finally:
        watch.begin("stopping the clients")
        _stop(cluster, clients, looker)
    if cluster.recovery_checked:
        clients.afterwards()
    cluster.look_back()
    cluster.recorder.fault(0, "quiet-end", None, cluster.describe())


def _skip_missing_nodes(cluster: RealCluster, faults: Sequence[Fault], injector: Injector) -> None:
    """A fault that names a node which the cluster does not have would hit an empty host, and count as injected."""
    nodes = {*servers(cluster), *cluster.client_ids}
    for index, fault in enumerate(faults):
        missing = [target["id"] for target in (fault.target, fault.other or {})
                   if target.get("role") == "node" and target["id"] not in nodes]
        if missing:
            injector.leave_out(index)
            cluster.recorder.fault(
                0, fault.kind, None, {"fault": index, "nodes": []}, f"the cluster has no node {missing[0]}")


def _stop(cluster: RealCluster, clients: Clients, looker: threading.Thread) -> None:
    """The user's brokers come first: whoever sent SIGTERM may not wait long."""
    if not cluster.clock.stop():
        cluster.give_up("the injection of a fault did not end")
    cluster.restore()
    cluster.give_up(*clients.stop(STOP_S))
    # It only asks who leads, and may hang on a broker that stays paused.
    still_running([looker], _LOOKER_S)


def _look(cluster: RealCluster) -> None:
    try:
        while not cluster.clock.stopped:
            cluster.look()
            time.sleep(_LOOK_S)
    except Exception as error:
        cluster.gaps.append(f"the observer of the servers failed: {type(error).__name__}: {error}")


def judge(cluster: RealCluster, spec: TrialSpec, header: dict[str, Any], watch: ProgressListener) -> TrialResult:
    """What the checkers find in the trial's history. header: what the target has to tell them of itself.

    The servers have done their part: they are killed first, so that judging has the machine for itself.
    """
    for host in cluster.site.hosts.values():
        host.kill()
    events = list(cluster.recorder.events)  # a client that did not stop may still write
    whole = {
        "mode": spec.mode, "seed": spec.seed, "target": spec.target, "controllers": list(cluster.controllers),
        "brokers": list(cluster.brokers), "zookeepers": list(cluster.zookeepers), "clients": list(cluster.client_ids),
        **asked_in_header(spec.faults), **header}
    if cluster.gaps:
        whole |= {"gaps": list(dict.fromkeys(cluster.gaps)), "recovery_checked": cluster.recovery_checked}
    results = check_events(whole, events, watch)
    verdict, evidence = conclude(whole, events, results)
    return TrialResult(
        spec, whole, events, results, verdict, coverage(events), 0, round(events[-1].time_us, -5), evidence=evidence)


def keep_logs(cluster: RealCluster, run_directory: Path, secrets: Sequence[str]) -> None:
    """Put the servers' logs beside the stored run, without the secrets. Raises StoreError."""
    folder = run_directory / "logs"
    try:
        folder.mkdir(exist_ok=True)
        for node_id, host in cluster.site.hosts.items():
            if host.log.exists():
                text = redacted(host.log.read_text(encoding="utf-8", errors="replace"), secrets)
                (folder / f"{node_id}.log").write_text(text, encoding="utf-8")
    except OSError as error:
        raise StoreError(f"{folder}: the servers' logs cannot be stored: {error.strerror}") from None
