"""Turns the stack dumps of Python, the JVM and Go into one line for each place where the program waits."""

import os
import re
from collections.abc import Iterator
from enum import IntEnum
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.tools.applications.processes.output_tail import last_lines

#: The most lines for an instance, and the most frames of the user's code in a line.
_MOST_LINES, _MOST_FRAMES = 12, 3
_CLIENT = re.compile(r"kafka|sarama|franz", re.IGNORECASE)
_HARNESS = str(Path(__file__).resolve().parents[3])

_PYTHON_STACK = re.compile(
    r"^(?:Dead task (.*)|(Task)|(?:Current t|T)hread.*) \(most recent call first\):\n((?:  File .*\n)+)", re.MULTILINE
)
_PYTHON_FRAME = re.compile(r'File "(.*)", line (\d+) in (.*)')
_PYTHON_LIBRARY = re.compile(r"/(?:site|dist)-packages/|/lib(?:64)?/python\d|^<frozen ")
_JVM_STACK = re.compile(r'^"(.*)" .*\n +java.lang.Thread.State.*\n((?:\t.*\n)+)', re.MULTILINE)
#: "at com.shop.Billing.run(Billing.java:12)"
_JVM_FRAME = re.compile(r"\tat ([^(\n]+)\((?:.*/)?(.*)\)")
_JVM_LIBRARY = re.compile(
    r"(?:javax?|jdk|sun|com\.sun|kotlinx?|scala|akka|reactor|org\.(?:apache|springframework|eclipse|rocksdb)"
    r"|io\.(?:netty|vertx|micronaut|quarkus|smallrye))\."
)
_GO_STACK = re.compile(r"^goroutine \d+ .*\]:\n((?:.*\)\n\t.*\n)+)", re.MULTILINE)
#: "main.consume(0x1)", and below it "/src/main.go:12"
_GO_FRAME = re.compile(r"^(.*)\(.*\)\n\t(.*):(\d+)", re.MULTILINE)


class _Rank(IntEnum):
    """The order in which a stalled program's stacks are shown.

    An asyncio task says more than the thread that runs it.
    """

    DEAD_TASK = 0
    TASK = 1
    THREAD = 2
    CLIENT = 3


class _Frame(NamedTuple):
    """One frame of a stack trace.

    is_own: it is the user's code.
    is_client: it is a Kafka client's.
    """

    function: str
    place: str
    is_own: bool
    is_client: bool


class _Stack(NamedTuple):
    """The stack trace of a thread or an asyncio task.

    statement: such as "a task waits".
    frames: the innermost first.
    exception: the class of the one that has ended it, or nothing.
    """

    rank: _Rank
    statement: str
    frames: list[_Frame]
    exception: str = ""


def waits_in(dump: str) -> list[str]:
    """Summarise a stack dump in lines: the dead tasks, the waits in the user's code, and those in its Kafka client."""
    stacks = [*_python_stacks(dump), *_jvm_stacks(dump), *_go_stacks(dump)]
    lines = sorted(set(filter(None, map(_ranked_line, stacks))))
    return [shown for _, line in lines[:_MOST_LINES] for shown in last_lines(line)]


def exceptions_in(dump: str) -> set[str]:
    """Return the classes of the exceptions that have ended a task of the user's code."""
    return {
        stack.exception
        for stack in _python_stacks(dump)
        if stack.exception and any(frame.is_own for frame in stack.frames)
    }


def _ranked_line(stack: _Stack) -> tuple[_Rank, str] | None:
    """Return "a thread waits for poll at app.py:7 in main"; None if neither the user nor a client has a frame."""
    user_frames = [frame for frame in stack.frames if frame.is_own]
    shown = user_frames or [frame for frame in stack.frames if frame.is_client]
    if not shown:
        return None
    statement = stack.statement
    called = stack.frames[: stack.frames.index(shown[0])]
    if called and stack.rank != _Rank.DEAD_TASK:
        statement += f" for {called[-1].function}"
    callers = ", from ".join(f"{frame.place} in {frame.function}" for frame in shown[:_MOST_FRAMES])
    return stack.rank if user_frames else _Rank.CLIENT, f"{statement} at {callers}"


def _python_stacks(dump: str) -> Iterator[_Stack]:
    for error, task, text in _PYTHON_STACK.findall(dump):
        frames = []
        for path, line, function in _PYTHON_FRAME.findall(text):
            is_own = not (_PYTHON_LIBRARY.search(path) or os.path.realpath(path).startswith(_HARNESS))
            is_client = _CLIENT.search(path.partition("-packages/")[2]) is not None
            frames.append(_Frame(function, f"{os.path.basename(path)}:{line}", is_own, is_client))
        if error:
            yield _Stack(
                _Rank.DEAD_TASK, f"a task died of {''.join(last_lines(error)):.120}", frames, error.partition(":")[0]
            )
        elif task:
            yield _Stack(_Rank.TASK, "a task waits", frames)
        else:
            yield _Stack(_Rank.THREAD, "a thread waits", frames)


def _jvm_stacks(dump: str) -> Iterator[_Stack]:
    for name, text in _JVM_STACK.findall(dump):
        frames = [
            _Frame(".".join(method.split(".")[-2:]), location, not _JVM_LIBRARY.match(method), "kafka" in method)
            for method, location in _JVM_FRAME.findall(text)
        ]
        yield _Stack(_Rank.THREAD, f"thread {name.rpartition('.')[2]:.60} waits", frames)


def _go_stacks(dump: str) -> Iterator[_Stack]:
    for text in _GO_STACK.findall(dump):
        calls, frames = _GO_FRAME.findall(text), []
        # Each stack ends in the runtime, which shows where the standard library is.
        _, outermost_path, _ = calls[-1]
        standard = outermost_path.rpartition("runtime/")[0] or "runtime/"
        for function, path, line in calls:
            is_module = "@v" in path or "/vendor/" in path
            is_own = not (is_module or path.startswith(standard))
            is_client = is_module and bool(_CLIENT.search(path))
            frames.append(_Frame(function.rpartition("/")[2], f"{os.path.basename(path)}:{line}", is_own, is_client))
        yield _Stack(_Rank.THREAD, "a goroutine waits", frames)
