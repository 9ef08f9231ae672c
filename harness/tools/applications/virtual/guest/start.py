"""Puts a process into the simulation.

This runs inside the application's Python, before its program. `install` replaces what would differ between runs.
`attach` connects to the host, the process that simulates the cluster, through a socket called the channel. A fork
server does the first step once, and forks for each start of the application, which is faster.
"""

import asyncio
import atexit
import concurrent.futures
import contextlib
import faulthandler
import fcntl
import gc
import importlib
import json
import os
import resource
import runpy
import signal
import socket
import sys
import threading
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from . import clocks, connections, debugger, guards, libraries, loop, native, randomness, sqlite, threads, unhandled
from .channel import EXEC, EXEC_FAILED, REAP, SECOND_PROCESS, VARIABLE, Channel
from .patching import original, redirect
from .scheduler import scheduler


def boot() -> None:
    """Prepare a starting Python process as its environment asks: seed it, join the simulation, or serve forks.

    On return, Python runs the user's program.
    """
    task = json.loads(os.environ.get(VARIABLE, "{}"))
    if "probe" in task:
        runpy.run_path(task["probe"])["note_reads"]()
    # A setup command runs in real time, and only gets seeded randomness.
    if "seed" in task:
        randomness.install()
        randomness.seed(task["seed"])
    elif task:
        can_simulate_sqlite = install()
        if "server" in task:
            task = _serve_forks(Channel(socket.socket(fileno=task["server"]), takes_descriptors=True), task["preload"])
        attach(task["channel"], task["stack"], can_simulate_sqlite)


def install() -> bool:
    """Replace the clocks, randomness, threads and event loop. Return whether SQLite's could be replaced too."""
    # The event loop collects garbage at fixed turns instead, so that finalizers run at the same moments in each run.
    gc.disable()
    for part in (clocks, randomness, threads, connections, loop, libraries, debugger, unhandled):
        part.install()
    randomness.hash_by_seed(asyncio.Future, concurrent.futures.Future, threading.Thread)
    return sqlite.install()


def attach(channel: int, stack: int, can_simulate_sqlite: bool) -> None:
    """Connect this process to the simulation, through the socket `channel`.

    stack: the file that gets the stack if SIGSYS ends the process.
    """
    gc.freeze()
    try:
        # Only one Python process of an instance can join. A second one finds the file locked.
        fcntl.lockf(stack, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        os.write(stack, SECOND_PROCESS)
        os._exit(1)
    # A program that replaces itself with `os.exec` joins again.
    os.environ[VARIABLE] = json.dumps({"channel": channel, "stack": stack})
    for descriptor in (channel, stack):
        os.set_inheritable(descriptor, True)
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    faulthandler.register(signal.SIGSYS, stack, all_threads=False, chain=True)
    native.confine()
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    randomness.seed(scheduler.attach(Channel(_Unclosed(fileno=channel))))
    _flush_before_end()
    randomness.seed_process_id()
    guards.install(can_simulate_sqlite)


def _flush_before_end() -> None:
    """Send the queued writes before the process exits or kills itself, as a real socket would deliver them."""

    def flush_and_call(function: Callable[..., Any], *given: Any, **named: Any) -> Any:
        scheduler.flush()
        return function(*given, **named)

    atexit.register(scheduler.flush)
    for function in (os._exit, os.abort, os.kill, os.killpg, signal.raise_signal):
        redirect(function, partial(flush_and_call, original(function)))
    for execute in (os.execv, os.execve):
        redirect(execute, partial(_announce_exec, original(execute)))


def _announce_exec(execute: Callable[..., Any], *given: Any, **named: Any) -> None:
    scheduler.tell(EXEC)
    try:
        execute(*given, **named)
    finally:
        scheduler.tell(EXEC_FAILED)


class _Unclosed(socket.socket):
    """A socket that Python's garbage collection does not close, so it stays open until the process has exited.

    The simulation takes the closing of this socket as the sign that the process has ended.
    """

    def __del__(self) -> None:
        self.detach()


def _serve_forks(host: Channel, modules: Sequence[str]) -> dict[str, int]:
    """Import libraries once, then fork for each start of the application. Only the new processes return."""
    for name in modules:
        with contextlib.suppress(Exception):  # the application will get the error itself
            importlib.import_module(name)
    gc.freeze()
    with contextlib.suppress(EOFError, OSError):
        while True:
            kind, argument = host.receive()
            if kind == REAP:
                host.send(os.waitstatus_to_exitcode(os.waitpid(argument, 0)[1]))
            elif pid := os.fork():
                while host.descriptors:
                    os.close(host.descriptors.pop())
                host.send(pid)
            else:
                host.socket.close()
                os.environ.update(argument)
                return take_descriptors(*host.descriptors)
    os._exit(0)


def take_descriptors(channel: int, stack: int, stdout: int, stderr: int) -> dict[str, int]:
    """In a new fork: begin a process group with this output. Return the first arguments of `attach`."""
    os.setsid()
    for descriptor, stream in ((stdout, sys.__stdout__), (stderr, sys.__stderr__)):
        assert stream is not None
        os.dup2(descriptor, stream.fileno())
        os.close(descriptor)
    return {"channel": channel, "stack": stack}
