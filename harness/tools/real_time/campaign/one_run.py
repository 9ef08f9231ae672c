"""Performs one run on real servers in a child process. The job and its outcome travel pickled, through pipes.

A campaign runs many seeds, and each run puts its servers into new Linux namespaces, which a process can enter only
once. So `perform` starts a fresh Python for each, and `serve` is that child's main function.

The `RealTarget` is the system under test, and the `RunRequest` has the seed, the duration and the faults. The
`SeedOutcome` is the summary that the campaign keeps. A shrunk run is a repetition of a failure with fewer faults.

The parent keeps the run's deadline, because a stuck client library can freeze every thread of the child. They share a
file of notes. It names the folder with the servers' logs, and after a null byte has the child's stacks.
"""

import contextlib
import faulthandler
import json
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import IO, NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.redaction import redacted
from fencepost.harness.results.report.writing import SHRUNK
from fencepost.harness.results.terminal.notes import checker_notes
from fencepost.harness.runtime import linux
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.overdue import overdue_outcome
from fencepost.harness.tools.real_time.hosts import namespaces
from fencepost.harness.tools.real_time.run.checking import RealRunResult
from fencepost.harness.tools.real_time.run.lifecycle import RealTarget, RunRequest, real_run
from fencepost.harness.tools.real_time.run.sandbox_cluster import SandboxCluster
from fencepost.histories.errors import FencepostError

#: More than the servers' start, an upgrade's last steps and the recovery take together.
_BEYOND_FAULTS_S = 1_800
#: The child has this long to write its stacks, and to clean up after SIGTERM.
_STACKS_S, _CLEANUP_S = 1, 240


class RealJob(NamedTuple):
    """The input of one run on real servers, which is sent to a child process.

    make_target: it must pickle.
    has_own_servers: Fencepost starts the servers. Otherwise an interrupted run must clean up the user's cluster.
    stored_verdicts: the run is stored if it has one of them.
    shrunk_rule: the run is stored as a shrunk one if it breaks this rule.
    """

    make_target: Callable[[], RealTarget]
    has_own_servers: bool
    request: RunRequest
    store: Path
    stored_verdicts: tuple[str, ...] = ()
    shrunk_rule: str | None = None

    @property
    def limit_s(self) -> float:
        """The time within which the run must end."""
        return self.request.duration_us / 1_000_000 + _BEYOND_FAULTS_S

    def stored_name(self, result: RealRunResult) -> str | None:
        """Return the run's name in the store, or None if it is not stored."""
        # Each checker's result counts its violations by rule.
        if any(self.shrunk_rule in checker.counts for checker in result.results):
            return result.spec.name + SHRUNK
        return result.spec.name if result.verdict in self.stored_verdicts else None


def perform(job: RealJob) -> SeedOutcome:
    """Perform the run. If the caller is interrupted, the run ends first. Raises FencepostError if it cannot start."""
    began_s = time.monotonic()
    outcome = _outcome_of_child(job)
    outcome.wall_seconds = time.monotonic() - began_s
    return outcome


def _outcome_of_child(job: RealJob) -> SeedOutcome:
    with tempfile.TemporaryFile() as notes, _start(notes.fileno()) as child:
        try:
            answer, _ = child.communicate(pickle.dumps(job), job.limit_s)
        except subprocess.TimeoutExpired:
            return overdue_outcome(job.request.seed, None, job.limit_s, _evidence(job, child.pid, notes), job.store)
        finally:
            if child.poll() is None:
                _end(job, child)
    if child.returncode:
        gap = Gap(GapKind.WORKER_DIED, f"the process of the run ended with code {child.returncode}")
        return SeedOutcome(job.request.seed, "unknown", gaps=[gap])
    outcome: SeedOutcome | FencepostError = pickle.loads(answer)
    if isinstance(outcome, FencepostError):
        raise outcome
    return outcome


def _start(notes: int) -> subprocess.Popen[bytes]:
    command = [sys.executable, "-P", "-c", f"from {__name__} import serve; serve({notes})"]
    return subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True, pass_fds=[notes]
    )


def _end(job: RealJob, child: subprocess.Popen[bytes]) -> None:
    # Without namespaces, the kernel would not end the servers with their parent.
    if not job.has_own_servers or namespaces.why_not():
        child.terminate()
        with contextlib.suppress(subprocess.TimeoutExpired):
            child.communicate(timeout=_CLEANUP_S)
    child.kill()
    child.wait()
    namespaces.sweep()  # removes what the dead run has left behind


def _evidence(job: RealJob, pid: int, notes: IO[bytes]) -> dict[str, str]:
    """Return the stacks of a run that hangs, and the logs of its servers, by the names of their files."""
    root, files = "", {}
    if job.has_own_servers:
        # In namespaces the run is a fork of the child, and only it sees the folder.
        with contextlib.suppress(OSError, IndexError):
            inner = int(Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])
            if not os.path.samefile(f"/proc/{inner}/ns/mnt", f"/proc/{pid}/ns/mnt"):
                pid, root = inner, f"/proc/{inner}/root"
    with contextlib.suppress(OSError):
        os.kill(pid, signal.SIGUSR1)
    time.sleep(_STACKS_S)
    notes.seek(0)
    folder, _, files["stacks.txt"] = notes.read().decode(errors="replace").rpartition("\0")
    if not folder:
        return files
    with contextlib.suppress(OSError):
        for log in Path(root + folder).glob("*.log"):
            files[log.name] = redacted(log.read_text("utf-8", "replace"), job.make_target().secrets)
    return files


def serve(notes: int) -> None:
    """Be the child process of `perform`."""
    faulthandler.register(signal.SIGUSR1, notes)
    if sys.platform == "linux":
        linux.die_with_parent(signal.SIGTERM)
    try:
        answer: SeedOutcome | FencepostError = _outcome(pickle.load(sys.stdin.buffer), notes)
    except FencepostError as error:
        answer = _RunError(*error.lines())
        answer.exit_code = error.exit_code
    except KeyboardInterrupt:
        sys.exit(128 + signal.SIGINT)
    pickle.dump(answer, sys.stdout.buffer)


class _RunError(FencepostError):
    """An error of the child, in a form that pickles. Its arguments are its lines."""

    def __str__(self) -> str:
        return str(self.args[0])

    def lines(self) -> list[str]:
        return list(self.args)


def _outcome(job: RealJob, notes: int) -> SeedOutcome:
    def note_folder(cluster: RealCluster, _: object) -> None:
        if job.has_own_servers and isinstance(cluster, SandboxCluster):
            os.write(notes, bytes(cluster.sandbox.work) + b"\0")

    with real_run(job.make_target(), job.request, job.store, note_folder, job.stored_name) as (result, real):
        report = real.report
        injected = sorted(injected_faults(result.events))
        return SeedOutcome(
            job.request.seed,
            result.verdict,
            digest=result.digest,
            violations=report.violations,
            excused=report.losses_by_design,
            coverage=result.coverage,
            run_directory=report.run_directory,
            replay=report.replay,
            unstored=report.unstored,
            gaps=list(result.gaps),
            claims=list(result.claims),
            faults=json.dumps([result.spec.schedule[index].to_data() for index in injected]),
            notes=checker_notes(result.verdict, ((checker.checker, checker.notes) for checker in result.results)),
            extra=real.campaign_data(),
        )
