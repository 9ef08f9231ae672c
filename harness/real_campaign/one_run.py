"""Performs one run on real servers in a child process. The job and its outcome travel pickled, through pipes.

A campaign runs many seeds, and each run puts its servers into new Linux namespaces, which a process can enter only
once. So `perform` starts a fresh Python for each, and `serve` is that child's main function.

The `Target` is the system under test, and the `Request` has the seed, the duration and the faults. The `SeedOutcome` is
the summary that the campaign keeps. A shrunk run is a repetition of a failure with fewer faults.
"""

import json
import pickle
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.real.run.course import Request, Target, real_run
from fencepost.harness.real.run.execution import RealRunResult
from fencepost.harness.real.system import linux, namespaces
from fencepost.harness.report.writing import SHRUNK
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.terminal.notes import checker_notes
from fencepost.histories.errors import FencepostError


class Job(NamedTuple):
    """One run.

    make_target: it must pickle.
    has_own_servers: Fencepost starts the servers. Otherwise an interrupted run must clean up the user's cluster.
    stored_verdicts: the run is stored if it has one of them.
    shrunk_rule: the run is stored as a shrunk one if it breaks this rule.
    """

    make_target: Callable[[], Target]
    has_own_servers: bool
    request: Request
    store: Path
    stored_verdicts: tuple[str, ...] = ()
    shrunk_rule: str | None = None

    def stored_name(self, result: RealRunResult) -> str | None:
        """Return the run's name in the store, or None if it is not stored."""
        # Each checker's result counts its violations by rule.
        if any(self.shrunk_rule in one.counts for one in result.results):
            return result.spec.name + SHRUNK
        return result.spec.name if result.verdict in self.stored_verdicts else None


def perform(job: Job) -> SeedOutcome:
    """Perform the run. If the caller is interrupted, the run ends first. Raises FencepostError if it cannot start."""
    command, began_s = [sys.executable, "-P", "-c", f"from {__name__} import serve; serve()"], time.monotonic()
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as child:
        try:
            answer, _ = child.communicate(pickle.dumps(job))
        except BaseException:
            # Without namespaces, the kernel would not end the servers with their parent.
            child.send_signal(signal.SIGKILL if job.has_own_servers and not namespaces.why_not() else signal.SIGTERM)
            child.communicate()
            namespaces.sweep()  # removes what the dead run has left behind
            raise
    if child.returncode:
        gap = Gap(GapKind.WORKER_DIED, f"the process of the run ended with code {child.returncode}")
        return SeedOutcome(job.request.seed, "unknown", gaps=[gap])
    outcome: SeedOutcome | FencepostError = pickle.loads(answer)
    if isinstance(outcome, FencepostError):
        raise outcome
    outcome.wall_seconds = time.monotonic() - began_s
    return outcome


def serve() -> None:
    """Be the child process of `perform`."""
    if sys.platform == "linux":
        linux.die_with_parent(signal.SIGTERM)
    try:
        answer: SeedOutcome | FencepostError = _outcome(pickle.load(sys.stdin.buffer))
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


def _outcome(job: Job) -> SeedOutcome:
    with real_run(job.make_target(), job.request, job.store, stored_name=job.stored_name) as (result, data):
        injected = sorted(injected_faults(result.events))
        return SeedOutcome(
            job.request.seed,
            result.verdict,
            digest=result.digest,
            violations=data["violations"],
            excused=data["excused"],
            coverage=result.coverage,
            run_directory=data["run_directory"],
            replay=data.get("replay"),
            unstored=data["unstored"],
            gaps=list(result.gaps),
            claims=list(result.claims),
            faults=json.dumps([result.spec.faults[index] for index in injected]),
            notes=checker_notes(result.verdict, ((one.checker, one.notes) for one in result.results)),
            extra={"phases": data["phases"], "left_behind": data["left_behind"]},
        )
