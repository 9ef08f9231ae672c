"""Starts a test driver, the small program that uses a client library, and asks it to describe that library.

A driver gets its job as JSON in an environment variable. Its first line names the library and the features that this
lacks. `describe` starts it once only to read that line, so that the real runs can be planned.
"""

import json
import sys
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from pathlib import Path

from fencepost.harness.tools.applications.client.jobs import Job, describing_job, jobs_of
from fencepost.harness.tools.applications.client.protocol import Library, Line, ProtocolError
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.cluster.watch import WATCH_S
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.output_tail import hiding
from fencepost.histories.text.secret_names import may_name_secret

#: A first start may have to compile the driver.
_DESCRIBE_S = 60


class DriverError(Exception):
    """The driver has not described its library, so nothing can be tested. The message is one line."""


def shipped_driver(library: str, python: str | None) -> list[str]:
    """Return the command of the driver for a Python library.

    python: the interpreter that has it; None for this one.
    """
    return [python or sys.executable, str(Path(__file__).parent / "drivers" / "run.py"), library]


def environments(jobs: Sequence[Job]) -> list[dict[str, str]]:
    """Return the environment variables that give each instance of the driver its job."""
    return [{"FENCEPOST_JOB": json.dumps(job, separators=(",", ":"))} for job in jobs]


def secrets_in(properties: Mapping[str, str]) -> list[str]:
    """Return the values of the secret client properties, which must not be printed or stored."""
    return [value for name, value in properties.items() if value and may_name_secret(name)]


def hiding_secrets(properties: Mapping[str, str]) -> AbstractContextManager[None]:
    """Return a context in which the secret values of these client properties are masked in a driver's output."""
    return hiding(secrets_in(properties))


def describe(argv: Sequence[str], properties: Mapping[str, str], limit_s: float = _DESCRIBE_S) -> Library:
    """Start the driver as in a run, and return what its first line says.

    Raises InputError if it cannot be started, and DriverError if it does not print that line within `limit_s`.
    """
    lines: list[bytes] = []
    command = Command(
        argv,
        None,
        variables=environments([describing_job(properties)]),
        listener=lambda _, more: lines.extend([] if lines else filter(bytes.strip, more)),
    )
    with hiding_secrets(properties), LiveCluster(brokers=1) as cluster:
        supervisor = cluster.supervise(command)
        for _ in range(max(1, round(min(limit_s, _DESCRIBE_S) / WATCH_S))):
            if supervisor.wait(WATCH_S) or lines:
                break
        has_ended = supervisor.has_ended
    try:
        if lines:
            return _library(lines[0], properties)
        last_line = "".join(cluster.diagnostics.output[-1:])
        why = "the driver has ended" if has_ended else f"the driver has run for {min(limit_s, _DESCRIBE_S):g} s"
        why += " without printing startup_complete" + (f": {last_line}" if last_line else "; see the driver protocol")
    except ProtocolError as error:
        why = f"the driver broke the protocol: {error}"
    for secret in secrets_in(properties):
        why = why.replace(secret, "***")
    raise DriverError(why)


def _library(raw: bytes, properties: Mapping[str, str]) -> Library:
    line = Line.read(raw)
    if line.name != "startup_complete":
        raise ProtocolError(f"its first line must be startup_complete, not {line.name!r:.60}")
    library = line.library()
    if not jobs_of(0, library.unsupported, properties):
        raise ProtocolError("it lists both the producer and the consumer as unsupported, so there is nothing to test")
    return library
