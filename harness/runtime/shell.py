"""Runs a command line that the user gave in an option, such as `--setup "rm -f orders.db && python seed.py"`.

It always runs in `sh`. A placeholder such as `{node}` stands for exactly its value, whether the user wrote it bare, in
double quotes or in single quotes. The line may hold a password, so no message repeats it.
"""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import IO

from fencepost.histories.errors import InputError

#: How much is kept of the end of each output, unless the caller asks for more.
TAIL_BYTES = 4_000
#: The exit codes of a shell that cannot start a program (POSIX, Shell Command Language, 2.8.2).
_NOT_STARTED = {126: "the program is not executable", 127: "the program was not found"}
_LOOK_S = 0.1
#: `${name}` is a variable of the shell.
_PLACEHOLDER = re.compile(r"(?<![$\\])\{(\w+)\}")
_TOKEN = re.compile(rf"{_PLACEHOLDER.pattern}|\$\(|.", re.DOTALL)
#: Innermost open quote -> how a variable is written there, so that it is neither split nor expanded again.
_REFERENCES = {'"': "${%s}", "'": "'\"${%s}\"'"}


@dataclass(frozen=True, slots=True)
class Finished:
    """The result of a command.

    code: the exit code, negative for a signal; None if the command was killed at its time limit or `sh` did not start.
    no_result: why the code says nothing about what the command was to do, such as "did not end within 60 s"; or None.
    stdout, stderr: the end of each output.
    is_truncated: whether the start of `stdout` is missing.
    """

    code: int | None
    no_result: str | None
    stdout: str = ""
    stderr: str = ""
    is_truncated: bool = False


@dataclass(frozen=True, slots=True)
class ShellCommand:
    """A user's command line.

    option: such as "--setup".
    Raises InputError if it is empty or `sh` cannot parse it.
    """

    option: str
    text: str = field(repr=False)
    #: Where `run` runs it; None for the current directory.
    directory: str | None = None

    def __post_init__(self) -> None:
        if not self.text.strip():
            raise InputError(f"{self.option}: the command is empty")
        try:
            parsed = subprocess.run(["sh", "-n", "-c", "--", self.text], stdin=subprocess.DEVNULL, capture_output=True)
        except (OSError, ValueError) as error:
            raise InputError(f"{self.option}: `sh` cannot be started with this command: {error}") from None
        if parsed.returncode:
            raise InputError(
                f"{self.option}: `sh` cannot read the command; perhaps a quotation mark is not closed, "
                "or it has syntax that only bash knows"
            )

    @property
    def placeholders(self) -> list[str]:
        """The names that the command has in braces."""
        return _PLACEHOLDER.findall(self.text)

    def words(self, values: Mapping[str, str]) -> list[str]:
        """Return the arguments for `subprocess`.

        values: placeholder's name -> value; other braces stay as they are.
        """
        return ["sh", "-c", "--", _substituted(self.text, values)]

    def run(
        self,
        values: Mapping[str, str],
        limit_s: float,
        *,
        environment: Mapping[str, str] | None = None,
        keep_bytes: int = TAIL_BYTES,
        merges_output: bool = False,
        survives_interrupt: bool = False,
        ends_when_full: bool = False,
    ) -> Finished:
        """Run the command without input. At the time limit it is killed with its children; otherwise they continue.

        environment: all variables; by default, those of this process.
        keep_bytes: how much of `stdout` is kept.
        merges_output: `stdout` gets both outputs.
        survives_interrupt: the command continues after Ctrl-C.
        ends_when_full: it is killed once it has printed more than `keep_bytes`.
        """
        # The output goes to files, because a background process would keep a pipe open.
        with tempfile.TemporaryFile() as stdout, tempfile.TemporaryFile() as stderr:
            try:
                process = subprocess.Popen(
                    self.words(values),
                    env=environment,
                    cwd=self.directory,
                    stdin=subprocess.DEVNULL,
                    stdout=stdout,
                    stderr=stdout if merges_output else stderr,
                    process_group=0,
                )
            except OSError as error:
                return Finished(None, f"cannot be run: {error.strerror}")

            def is_full() -> bool:
                return os.fstat(stdout.fileno()).st_size > keep_bytes

            code = _wait(process, limit_s, survives_interrupt, lambda: ends_when_full and is_full())
            no_result = f"did not end within {limit_s:g} s" if code is None else None
            if code in _NOT_STARTED:
                no_result = f"cannot be run: {_NOT_STARTED[code]}"
            return Finished(code, no_result, _tail(stdout, keep_bytes), _tail(stderr, TAIL_BYTES), is_full())


def _substituted(text: str, values: Mapping[str, str]) -> str:
    """Return the script with its placeholders replaced.

    A value with special characters goes into a variable, so the shell never parses it as code, even where the quotes
    are misjudged here (in a comment or a here-document).
    """
    variables: dict[str, str] = {}
    pieces, opened, is_escaped = [], [""], False
    for token in _TOKEN.finditer(text):
        piece, name = token[0], token[1]
        if name in values and shlex.quote(values[name]) == values[name]:
            piece = values[name]
        elif name in values:
            variables[f"_fencepost_{name}"] = values[name]
            piece = _REFERENCES.get(opened[-1], '"${%s}"') % f"_fencepost_{name}"
        elif not is_escaped:
            _track_quotes(opened, piece)
        is_escaped = token[0] == "\\" and not is_escaped and opened[-1] != "'"
        pieces.append(piece)
    return "".join([*(f"{name}={shlex.quote(value)}; " for name, value in variables.items()), *pieces])


def _track_quotes(opened: list[str], token: str) -> None:
    """Update the stack of the characters that will close the open quotes and command substitutions."""
    if token == opened[-1]:
        opened.pop()
    elif opened[-1] != "'" and (token in ("$(", "`") or (opened[-1] != '"' and token in ("(", "'", '"'))):
        opened.append(")" if token.endswith("(") else token)


def _wait(
    process: subprocess.Popen[bytes], limit_s: float, survives_interrupt: bool, must_end: Callable[[], bool]
) -> int | None:
    deadline_s = time.monotonic() + limit_s
    try:
        while (left_s := deadline_s - time.monotonic()) > 0 and not must_end():
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(min(left_s, _LOOK_S))
        if process.poll() is not None:
            return process.returncode
        _kill(process)
        return None
    except BaseException:
        if not survives_interrupt:
            _kill(process)  # it has its own process group, so Ctrl-C has not reached it
        raise


def _kill(process: subprocess.Popen[bytes]) -> None:
    """Kill a command and its children. That may fail if they run as another user."""
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        if os.name == "posix":
            os.killpg(process.pid, signal.SIGKILL)
        else:
            process.kill()
        process.wait(5)


def _tail(file: IO[bytes], size_bytes: int) -> str:
    file.seek(max(0, file.seek(0, os.SEEK_END) - size_bytes))
    return file.read(size_bytes).decode(errors="replace")
