"""The requests of the control port. docs/reference/control-port.md is generated from their docstrings.

The control port is an HTTP server through which a test in any language injects faults into a running cluster, and reads
its state and its verdict so far. A gap is a reason why the verdict cannot be VALID.
"""

import json
import threading
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from functools import partial
from hashlib import sha256
from typing import Any, Protocol

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.tools.applications.cluster.cluster_status import brokers_of, groups_of, partitions_of
from fencepost.harness.tools.applications.cluster.control_port import Routes
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.errors import InputError
from fencepost.histories.store import unique_fields
from fencepost.nemesis.schedule.lines import SYNTAX

_MOST_FAULTS, _MOST_GAPS = 100, 100

type Locked = Callable[[], AbstractContextManager[WireExecution]]


class SkippedFaultError(InputError):
    """A fault is valid, and could not happen at the moment."""


class Controlled(Protocol):
    """The members of `LiveCluster` that the HTTP control port uses."""

    diagnostics: Diagnostics

    @property
    def has_processes(self) -> bool: ...

    def inject(self, *faults: str | Mapping[str, Any]) -> None: ...

    def heal(self) -> None: ...

    def result_so_far(self) -> ApplicationResult: ...


def routes_of(cluster: Controlled, locked: Locked) -> Routes:
    """Return the handlers of the HTTP control port, by method and path.

    locked: returns a context that holds the simulation still.
    """
    refused: dict[str, Gap] = {}
    return {
        ("POST", "/faults"): partial(_inject_or_record_gap, cluster, threading.Lock(), refused),
        ("DELETE", "/faults"): partial(_heal, cluster),
        ("GET", "/brokers"): partial(_read, locked, brokers_of),
        ("GET", "/partitions"): partial(_read, locked, partitions_of),
        ("GET", "/groups"): partial(_read, locked, groups_of),
        ("GET", "/verdict"): partial(_verdict, cluster, threading.Lock()),
    }


def _inject_or_record_gap(
    cluster: Controlled, one_at_a_time: threading.Lock, refused: dict[str, Gap], body: str
) -> dict[str, Any]:
    """Inject the faults in the body, and answer with the same list as `accepted`.

    The body has a line for each: a scenario such as `lost-ack`, or a fault as it is typed into `fencepost cluster`. One
    without `for` lasts until `DELETE /faults`. The body may also be JSON: an object of a schedule, or a list of objects
    and lines. A fault that acts at once has begun when the answer comes. Each must happen, or the verdict is UNKNOWN,
    so do not end a scenario that still waits. Crash scenarios kill the command of `exec` itself, and `cluster` refuses
    them.

    An error of HTTP is easy to overlook, so a refused fault also makes the verdict UNKNOWN, unless the same request
    succeeds later. If a fault is valid but cannot happen now, such as one for the leader of a partition that has none,
    the other faults of its request stay. If it is invalid, nothing of its request is injected.
    """
    diagnostics, request = cluster.diagnostics, " ".join(body.split())
    # A digest, because `refused` keeps it for the whole run and a body can be large.
    key = sha256(request.encode(errors="backslashreplace")).hexdigest()
    with one_at_a_time:
        try:
            answer = _inject(cluster, body)
        except InputError as error:
            if key not in refused and len(diagnostics.gaps) < _MOST_GAPS:
                why = f"the control port was asked for {request!r:.200}, and {error.lines()[0]:.200}"
                refused[key] = Gap(GapKind.FAULT_MISSED, why)
                diagnostics.add_gaps(refused[key])
            raise
        if key in refused:
            diagnostics.withdraw_gap(refused.pop(key))
    return answer


def _inject(cluster: Controlled, body: str) -> dict[str, Any]:
    faults = _faults_in(body.strip())
    if not 0 < len(faults) <= _MOST_FAULTS:
        raise InputError(f"send 1 to {_MOST_FAULTS} lines, each a scenario or a fault: {SYNTAX}")
    for fault in faults:
        if isinstance(fault, str) and fault in SCENARIOS and SCENARIOS[fault].kills and not cluster.has_processes:
            raise InputError(f"{fault}: there is nothing to kill; run the application with `fencepost exec`")
    cluster.inject(*faults)
    return {"accepted": faults}


def _faults_in(body: str) -> list[Any]:
    if not body.startswith(("{", "[", '"')):
        return [line.strip() for line in body.splitlines() if line.strip()]
    try:
        data = json.loads(body, object_pairs_hook=lambda pairs: unique_fields(pairs, "the body"))
    except (RecursionError, ValueError) as error:
        raise InputError(f"the body is not valid JSON: {error!s:.100}") from None
    return data if isinstance(data, list) else [data]


def _heal(cluster: Controlled, _: str) -> dict[str, Any]:
    """End all faults, and answer with `{}`."""
    cluster.heal()
    return {}


def _read(locked: Locked, describe: Callable[[WireExecution], Any], _: str) -> Any:
    with locked() as execution:
        return describe(execution)


def _verdict(cluster: Controlled, one_at_a_time: threading.Lock, _: str) -> dict[str, Any]:
    """Check the run so far. The answer is what `exec --json` prints, and the same in words as `text`.

    It comes from a replay in which the clients are stopped at this moment, so the cluster goes on, and the request
    takes longer as the run grows. Work in progress can make it UNKNOWN. With `--verify`, `--input-ids`, `--output-ids`
    or a baseline it is never VALID, because those count only at the end. Nothing is stored.
    """
    with one_at_a_time:
        result = cluster.result_so_far()
    return {"verdict": result.verdict, "text": result.words(), **result.data}
