"""Runs the `command` of a dependency, so that each run has a server of its own."""

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterator, Mapping

from fencepost.harness.tools.applications.deployment.addresses import Address
from fencepost.harness.tools.applications.deployment.dependencies import Dependency
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.instances import start_program
from fencepost.harness.tools.applications.processes.output_tail import OutputTail, last_lines
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError

_POLL_S, _ATTEMPT_S, _GRACE_S = 0.1, 10, 10
#: Stops a process group once its input ends, as it does even if Fencepost is killed.
_WATCHDOG = f'read -r line || {{ kill -TERM "-$0" && sleep {_GRACE_S} && kill -KILL "-$0"; }}'


@contextlib.contextmanager
def free_port() -> Iterator[int]:
    """Yield a port of loopback, which nobody else gets before the end of the block."""
    with socket.socket() as bound:
        bound.bind((LOOPBACK, 0))
        yield bound.getsockname()[1]


def is_listening(address: Address) -> bool:
    """Return whether a connection to this address succeeds."""
    with contextlib.suppress(OSError), socket.create_connection((address.host, address.port), _ATTEMPT_S):
        return True
    return False


@contextlib.contextmanager
def own_server(
    dependency: Dependency, variables: Mapping[str, str], values: Mapping[str, str], limit_s: float
) -> Iterator[int]:
    """Run a dependency's server during the block, and yield its process id.

    Raises InputError if it is not ready in time.

    variables, values: the environment and the placeholders of its commands.
    """
    assert dependency.command is not None
    where, address = f"dependency.{dependency.name}", dependency.address
    if is_listening(address):
        raise InputError(f"{where}: another server listens on {address}; stop it, or write {{port}} for a free port")

    def is_ready() -> bool:
        if dependency.ready is None:
            return is_listening(address)
        return dependency.ready.run(values, _ATTEMPT_S, environment={**os.environ, **variables}).code == 0

    with contextlib.closing(OutputTail(None, contextlib.nullcontext)) as tail:
        process = start_program(
            Command(dependency.command, directory=dependency.command.directory).words_with(values),
            variables,
            cwd=dependency.command.directory,
            stdin=subprocess.DEVNULL,
            stdout=tail.stdout,
            stderr=tail.stderr,
            start_new_session=True,
        )
        with _stopping(process):
            deadline_s = time.monotonic() + limit_s
            while (code := process.poll()) is None and time.monotonic() < deadline_s:
                if is_ready():
                    _run_scripts(dependency, values, limit_s)
                    yield process.pid
                    return
                time.sleep(_POLL_S)
    what = f"was not ready after {limit_s:g} s" if code is None else f"exited with code {code}"
    last_line = f" (its last line: {tail.lines[-1].strip()})" if tail.lines else ""
    raise InputError(f"{where}: the command {what}{last_line}; it must serve {address} until it is stopped")


def _run_scripts(dependency: Dependency, values: Mapping[str, str], limit_s: float) -> None:
    for script in dependency.scripts:
        if (finished := script.run(values, limit_s)).code != 0:
            why = next(iter(last_lines(finished.stderr)), finished.no_result)
            raise InputError(f"dependency.{dependency.name}: {script.option} has failed: {why}; correct it")


@contextlib.contextmanager
def _stopping(process: subprocess.Popen[bytes]) -> Iterator[None]:
    watchdog = subprocess.Popen(
        ["/bin/sh", "-c", _WATCHDOG, str(process.pid)],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
    )
    try:
        yield
    finally:
        for number in (signal.SIGTERM, signal.SIGKILL):
            with contextlib.suppress(ProcessLookupError, PermissionError, subprocess.TimeoutExpired):
                os.killpg(process.pid, number)
                process.wait(_GRACE_S)
        watchdog.communicate(b"\n")
