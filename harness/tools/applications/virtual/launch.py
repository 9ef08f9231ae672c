"""Starts the processes of an application for a run in virtual time.

Each must load the package `guest`, which replaces its clock and network, before the user's program. So a
`sitecustomize` module is put on its PYTHONPATH, and an environment variable gives that module its *task*: to join the
simulation, or to become a fork server. A *channel* is the socket on which a process talks to Fencepost.

A command that is Python itself is started once, as a *fork server*. It stops before the user's program, imports the
libraries that the program uses, and forks for each start of an instance. That saves most of the time of a run.
"""

import atexit
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import threading
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from itertools import takewhile
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.tools.applications.processes.instances import start_program
from fencepost.harness.tools.applications.processes.probe.sitecustomize import READ_FILES
from fencepost.harness.tools.applications.processes.stack_dumps import PROBE
from fencepost.harness.tools.applications.virtual.guest.channel import FORK, REAP, VARIABLE, Channel
from fencepost.harness.tools.applications.virtual.guest.unsupported import LOST_PATH, Unsupported
from fencepost.histories.errors import InputError

#: A process may work for this long without waiting, in real time.
MOST_STEP_S = 30
_BOOT = str(Path(__file__).with_name("boot"))
_PYTHON = re.compile(r"python[\d.]*")
#: These run another program, which may be Python.
_WRAPPERS = ("sh", "bash", "dash", "zsh", "env", "nice", "nohup", "time", "timeout", "uv", "poetry", "pipenv")
#: With these options Python does not import `sitecustomize` from PYTHONPATH.
_ISOLATING = re.compile(r"-[a-zA-Z]*[IES][a-zA-Z]*")
_REPLACES_PATH = re.compile(r"\bPYTHONPATH=(?!.*\$\{?PYTHONPATH)")


class Descriptors(NamedTuple):
    """The file descriptors that a new process of the application gets.

    stack: it writes its stack there if it is stopped for what it does.
    """

    channel: int
    stack: int
    stdout: int
    stderr: int


class Invocation(NamedTuple):
    """The command line, the directory and the environment with which a program is started.

    directory: where; None for our own.
    environment: the user's variables. Python reads some at its start, so a fork server needs them too.
    """

    words: tuple[str, ...]
    directory: str | None = None
    environment: tuple[tuple[str, str], ...] = ()


class Child(NamedTuple):
    """A process of the application that has been started.

    pid: also the id of its process group.
    wait: waits for its end, and returns its exit code or minus its signal.
    """

    pid: int
    wait: Callable[[], int]


#: Starts a process with these further environment variables. Raises InputError.
Launch = Callable[[Mapping[str, str], Descriptors], Child]


def why_not_python(argv: Sequence[str]) -> Unsupported | None:
    """Return why a command cannot run in virtual time, if its command line already shows that."""
    name = os.path.basename(argv[0])
    if _PYTHON.fullmatch(name):
        options = takewhile(lambda word: word.startswith("-"), argv[1:])
        option = next(filter(_ISOLATING.fullmatch, options), None)
        return None if option is None else Unsupported(f"Python with the option {option}", "leave it out")
    if name in _WRAPPERS:
        return LOST_PATH if any(map(_REPLACES_PATH.search, argv)) else None
    is_program = shutil.which(argv[0]) is not None and _first_line(argv[0])[:2] != "#!"
    return Unsupported(f"a program that is not Python ({name})") if is_program else None


def boot_variables(task: Mapping[str, object], environment: Mapping[str, str] = os.environ) -> dict[str, str]:
    """Return the environment variables that make Python join the simulation, or become a fork server, at its start."""
    if READ_FILES in environment:
        task = {**task, "probe": str(PROBE)}
    return {
        VARIABLE: json.dumps(task),
        "PYTHONPATH": os.pathsep.join(filter(None, (_BOOT, environment.get("PYTHONPATH")))),
        "PYTHONHASHSEED": "0",
    }


def launch_command(
    program: Invocation, libraries: Sequence[str], variables: Mapping[str, str], files: Descriptors
) -> Child:
    """Start a process in virtual time: a Python program from a fork server, and any other command directly.

    libraries: what a fork server imports.
    """
    if not _is_python(program.words[0]):
        return launch_directly(program, False, variables, files)
    if os.path.basename(program.words[0]) == "faststream":
        libraries = [*libraries, "faststream.cli"]
    key = (threading.get_ident(), os.getcwd(), program, tuple(libraries), tuple(os.environ.items()))
    server = _fork_servers.pop(key, None)
    if server is None or server.has_ended:
        server = _ForkServer(program, libraries)
    _fork_servers[key] = server
    return server.fork(_without_path(variables), files)


def launch_directly(program: Invocation, has_terminal: bool, variables: Mapping[str, str], files: Descriptors) -> Child:
    """Start a process in virtual time without a fork server.

    has_terminal: it uses our own input and output, for a debugger.
    """
    process = _start(
        program,
        variables,
        {"channel": files.channel, "stack": files.stack},
        pass_fds=(files.channel, files.stack),
        **({} if has_terminal else {"stdin": subprocess.DEVNULL, "stdout": files.stdout, "stderr": files.stderr}),
        start_new_session=not has_terminal,
    )
    return Child(process.pid, process.wait)


def close_fork_servers(keep: int = 0) -> None:
    """End this thread's fork servers, except so many that it has used last. Call it between runs."""
    keys = [key for key in list(_fork_servers) if key[0] == threading.get_ident()]
    for key in keys[: max(0, len(keys) - keep)]:
        _fork_servers.pop(key).close()


atexit.register(close_fork_servers)


class _ForkServer:
    """A Python process that has imported the application's libraries, and forks for each start of an instance.

    It ends when its socket closes, so it cannot outlive Fencepost.
    """

    def __init__(self, program: Invocation, libraries: Sequence[str]) -> None:
        self._name = program.words[0]
        ours, theirs = socket.socketpair()
        ours.settimeout(2 * MOST_STEP_S)
        self._channel = Channel(ours)
        with theirs:
            self._process = _start(
                program,
                dict(program.environment),
                {"server": theirs.fileno(), "preload": list(libraries)},
                pass_fds=(theirs.fileno(),),
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                start_new_session=True,
            )

    @property
    def has_ended(self) -> bool:
        return self._process.poll() is not None

    def fork(self, variables: Mapping[str, str], files: Descriptors) -> Child:
        try:
            pid = self._ask(FORK, dict(variables), files)
        except EOFError, OSError:
            raise InputError(
                f"{self._name}: it did not start in virtual time, which needs CPython 3.11 or newer with ctypes"
            ) from None
        return Child(pid, partial(self._reap, pid))

    def close(self) -> None:
        self._channel.socket.close()
        self._process.kill()
        self._process.wait()

    def _reap(self, pid: int) -> int:
        with contextlib.suppress(EOFError, OSError):
            return self._ask(REAP, pid)
        return -signal.SIGKILL

    def _ask(self, kind: str, argument: object, descriptors: Sequence[int] = ()) -> int:
        try:
            self._channel.send(kind, argument, descriptors=descriptors)
            return int(self._channel.receive()[0])
        except BaseException:
            self.close()  # a late answer would be taken for that of the next request
            raise


#: By thread, directory, command, libraries and environment. The one that was used last is at the end.
_fork_servers: dict[tuple[object, ...], _ForkServer] = {}


def _start(
    program: Invocation, variables: Mapping[str, str], task: Mapping[str, object], **options: object
) -> subprocess.Popen[bytes]:
    boot = boot_variables(task, {**os.environ, **variables}) | {"PYTHONUNBUFFERED": "1"}
    return start_program(program.words, {**variables, **boot}, cwd=program.directory, **options)


def _without_path(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the variables without PYTHONPATH, which the fork server already has behind Fencepost's own."""
    return {name: value for name, value in variables.items() if name != "PYTHONPATH"}


def _is_python(program: str) -> bool:
    """Whether a program is Python, or a Python script such as `faststream`."""
    names = [program, *_first_line(program).split()]
    return os.path.basename(program) not in _WRAPPERS and any(
        _PYTHON.fullmatch(os.path.basename(name)) for name in names
    )


def _first_line(program: str) -> str:
    try:
        with open(shutil.which(program) or program, "rb") as file:
            line = file.readline(512)
    except OSError, ValueError:
        return ""
    return line.decode(errors="replace") if line.startswith(b"#!") else ""
