"""Tasks for worker processes; they must be importable by name in a spawned process."""

import ctypes
import multiprocessing
import os
import signal
import time
from dataclasses import replace

from reports.reported import reported

from fencepost.checkers.core.claims import Checks, Claim, ClaimKind, Count
from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.results.analysis.outages.measurement import Outage
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.violations.reported import ReportedLoss
from fencepost.harness.runtime.pool import set_deadline
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.worker import Task


def _press_ctrl_c() -> None:
    parent = multiprocessing.parent_process()
    assert parent is not None
    assert parent.pid is not None
    os.kill(parent.pid, signal.SIGINT)


def claims_of(faults: int = 1, violations: int = 0) -> list[Claim]:
    """Return the claims of a run that has checked one guarantee."""
    controller = Claim(ClaimKind.SINGLE_CONTROLLER, rules={"ElectionSafety": Checks(3, violations)})
    controller.count(Count.ELECTIONS, 2)
    schedule = Claim(ClaimKind.FAULT, confirmed=1)
    schedule.count(Count.INJECTED, faults)
    return [controller, schedule]


def fake_seed(item: Task) -> SeedOutcome:
    """A campaign's seed without any cluster: multiples of 7 fail, 5 kills its worker."""
    _, seed, _ = item
    if seed == 5:
        os.kill(os.getpid(), signal.SIGKILL)
    reached = Coverage(faults={"pause": seed}, fail_overs=1)
    if seed % 7 == 0 and seed:
        violation = {
            "rule": "ElectionSafety" if seed < 20 else "WeakIsr",
            "checker": "raft",
            "message": f"seed {seed} is bad",
            "time_us": 1_500_000,
            "node": 1,
            "key": None,
            "events": [1],
            "because": ["broker 1 was paused"],
        }
        later = {**violation, "rule": "LogMatching"}
        outcome = SeedOutcome(
            seed,
            "invalid",
            f"digest {seed}",
            [reported(violation), reported(later)],
            [],
            reached,
            f"store/kraft-{seed}",
        )
        return replace(outcome, claims=claims_of(seed, violations=1))
    excused = (
        [
            ReportedLoss(
                rule="NoAckedRecordLost",
                checker="committed",
                reason="last-replica-standing",
                message="1 record",
                events=[],
            )
        ]
        if seed == 4
        else []
    )
    return SeedOutcome(seed, "valid", f"digest {seed}", [], excused, reached, claims=claims_of(seed))


def dying_seed(item: Task) -> SeedOutcome:
    """From seed 3 on, kill the worker, as the system does when memory runs out."""
    if item[1] >= 3:
        os.kill(os.getpid(), signal.SIGKILL)
    return fake_seed(item)


def interrupted_seed(item: Task) -> SeedOutcome:
    """As `fake_seed`, but seed 3 presses Ctrl-C, and repeats that if it has no effect."""
    if item[1] % 1_000 == 3:
        _press_ctrl_c()
    return SeedOutcome(item[1], "valid", f"digest {item[1]}", claims=claims_of())


def trivial_seed(item: Task) -> SeedOutcome:
    """A seed whose result has something of every kind, and that always ends."""
    seed = item[1]
    outage = Outage("leader", "orders-0", 0, 1 + seed * 7919 % 30_000_000, True, "kill", None)
    outcome = fake_seed((item[0], 7 if seed % 10 == 0 else 4, ()))
    return replace(outcome, seed=seed, digest=f"digest {seed}", run_directory=None, away=OutageStats.of([outage]))


def version_from_environment() -> str:
    """Name a version that a test can set for one process."""
    return os.environ.get("PRETENDED_VERSION", "version 1")


def named_case(name: str, _keeping: object) -> SeedOutcome:
    """Hang, or return the verdict with which the name begins."""
    if name in ("slow", "asleep", "frozen"):
        set_deadline(600 if name == "slow" else 0.2, lambda: ["its last line"])
        if name == "frozen":  # a deadlock in native code that keeps the interpreter's lock
            libc, mutex = ctypes.PyDLL(None), ctypes.create_string_buffer(128)
            libc.pthread_mutex_init(mutex, None)
            libc.pthread_mutex_lock(mutex)
            libc.pthread_mutex_lock(mutex)
        time.sleep(600)
    return SeedOutcome(0, name.partition("-")[0])
