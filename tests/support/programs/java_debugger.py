"""Replays a stored run with `--java-debugger`, and stops it at a breakpoint with jdb."""

import socket
import sys
from subprocess import PIPE, Popen
from typing import NamedTuple


class Debugged(NamedTuple):
    """What a replay under jdb has shown.

    stopped: jdb's line for the breakpoint, or its answer to the question; empty if the breakpoint was not hit.
    exit_code, output: those of the replay.
    """

    stopped: str
    exit_code: int
    output: str


def debugged(*arguments: str, breakpoint_: str, resume: str = "cont", question: str | None = None) -> Debugged:
    """Run `fencepost` with these arguments and a free port for the debugger.

    breakpoint_, resume, question: commands of jdb. The last is a `print`, which is sent at the breakpoint.
    """
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command, stopped = [sys.executable, "-m", "fencepost", *arguments, f"--java-debugger={port}"], ""
    last_words = "Breakpoint hit" if question is None else f"{question.removeprefix('print ')} = "
    with Popen(command, stdout=PIPE, text=True) as replay:
        while not stopped and replay.poll() is None:  # jdb ends at once until the JVM listens
            with Popen(["jdb", "-attach", f"127.0.0.1:{port}"], stdin=PIPE, stdout=PIPE, text=True) as jdb:
                for line in jdb.stdout or ():
                    if "No frames" in line:
                        print(breakpoint_, resume, sep="\n", file=jdb.stdin, flush=True)
                    elif last_words in line:
                        stopped = line
                        print("exit", file=jdb.stdin, flush=True)
                    elif "Breakpoint hit" in line:
                        print(question, file=jdb.stdin, flush=True)
        output = replay.communicate()[0]
    return Debugged(stopped, replay.returncode, output)
