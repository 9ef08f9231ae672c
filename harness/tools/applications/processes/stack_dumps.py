"""Asks the processes of a stalled instance for their stacks, each in the way of its runtime."""

import contextlib
import os
import signal
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path

from fencepost.harness.runtime.clock import Clock
from fencepost.harness.runtime.process_table import PROC, members
from fencepost.harness.tools.applications.processes.output_tail import OutputTail

#: The module through which Python answers.
PROBE = Path(__file__).with_name("probe") / "sitecustomize.py"
#: A dump is complete after this silence. A program that gives none is waited for as long as `_LOOKS` of them.
_SILENCE_S, _LOOKS = 0.5, 8
#: The name of the ELF note with Go's build id, which is at the start of the program.
_GO_NOTE, _NOTES_BYTES = b"\x04\0\0\0Go\0\0", 1 << 16


def with_probe(variables: Mapping[str, str]) -> dict[str, str]:
    """Return these environment variables with a PYTHONPATH that loads Fencepost's `sitecustomize` into Python."""
    path = variables.get("PYTHONPATH", os.environ.get("PYTHONPATH"))
    return {**variables, "PYTHONPATH": os.pathsep.join(filter(None, (str(PROBE.parent), path)))}


@contextlib.contextmanager
def listing_files(variable: str, paths: list[Path]) -> Iterator[None]:
    """Collect into `paths` the files that Python programs report to have opened during the block.

    variable: the environment variable that tells them where to report.
    """
    with tempfile.NamedTemporaryFile(prefix="fencepost-files-") as file:
        os.environ[variable] = file.name
        try:
            yield
        finally:
            del os.environ[variable]
        paths += [Path(os.fsdecode(name)) for name in sorted(set(file.read().split(b"\0")[:-1]))]


def dump_stacks(group: int, tail: OutputTail, clock: Clock) -> str:
    """Signal a process group to print its stack traces, and return them. A Go program exits at that signal."""
    with tail.diverted() as dump, contextlib.suppress(OSError):
        os.killpg(group, signal.SIGURG)
        if PROC.exists():
            for pid in filter(_dumps_on_quit, members(group)):
                os.kill(pid, signal.SIGQUIT)
        for _ in range(_LOOKS):
            size = len(dump)
            clock.sleep(_SILENCE_S)
            if len(dump) == size > 0:
                break
    return dump.decode(errors="replace")


def _dumps_on_quit(pid: int) -> bool:
    """Whether a process prints its stacks at SIGQUIT, as the JVM and Go do.

    Any other would end silently. `go run` ignores the signal.
    """
    with contextlib.suppress(OSError):
        return is_go(PROC / f"{pid}/exe") or b"/libjvm.so" in (PROC / f"{pid}/maps").read_bytes()
    return False


def is_go(program: Path) -> bool:
    """Return whether a file is a program that Go has built."""
    with contextlib.suppress(OSError), program.open("rb") as file:
        return _GO_NOTE in file.read(_NOTES_BYTES)
    return False
