"""The user's commands that kill, stop, start, pause and resume a broker, such as `docker kill kafka-{node}`.

A command runs in a shell only if it uses shell syntax. It may hold a token, so its text is never stored or printed.
"""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import tempfile
from collections.abc import Mapping

from fencepost.harness.real.run.redaction import redacted
from fencepost.histories.errors import InputError

#: Kind of fault -> the command that injects it, and the command that undoes it.
COMMANDS_OF = {"kill": ("kill", "start"), "shutdown": ("stop", "start"), "pause": ("pause", "resume")}
LIMIT_S = 60
_SHELL_SYNTAX = re.compile(r"[|&;<>$`*?~\n]|\(|^\s*\w+=")
#: Matches the secret after a word such as "token", "-u" or "https://user:" in a command.
_SECRET = re.compile(
    r"""(?:(?:token|secret|pass\w*|key|bearer|basic|auth\w*)["']?[\s=:]+(?:bearer |basic )?|\s-[pu]\s*|://[^\s/:]+:)"""
    r"""["']?([^\s"'@&;]{4,})""", re.IGNORECASE)
_TAIL_BYTES = 500


class CommandFailed(InputError):
    """A user's command failed. summary: the message without the command's output; it is safe to store."""

    def __init__(self, summary: str, output: str = "") -> None:
        super().__init__(f"{summary}: {output}" if output else summary)
        self.summary = summary


class Commands:
    """given: name (kill, stop, start, pause, resume) -> command. Raises InputError if an undo command is missing."""

    def __init__(self, given: Mapping[str, str]) -> None:
        for name, undo in COMMANDS_OF.values():
            if name in given and undo not in given:
                raise InputError(f"--{name}: needs --{undo} too, which undoes it")
        for name, text in given.items():
            if "{node}" not in text:
                raise InputError(f"--{name}: must contain {{node}} for the broker's id, as in "
                                 f"--{name} 'docker {name} kafka-{{node}}'")
            try:
                shlex.split(text)
            except ValueError:
                raise InputError(f"--{name}: a quotation mark is not closed") from None
        self._given = dict(given)

    def cannot(self, kind: str) -> str | None:
        """Return which commands are missing for this kind of fault, or None."""
        missing = [name for name in COMMANDS_OF[kind] if name not in self._given]
        return f"it needs {' and '.join(f'--{name}' for name in missing)}" if missing else None

    def run(self, name: str, node_id: int) -> None:
        """Run a command for a broker, for at most `LIMIT_S`. Background processes continue. Raises CommandFailed."""
        text = self._given[name].replace("{node}", str(node_id))
        command = ["sh", "-c", text] if _SHELL_SYNTAX.search(text) else shlex.split(text)
        what = f"--{name} for broker {node_id}"
        # The output goes to a file, because a background process would keep a pipe open. The command gets its own
        # process group, so that Ctrl-C ends neither a resume command nor a broker that it has started.
        with tempfile.TemporaryFile() as output:
            try:
                process = subprocess.Popen(
                    command, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0)
            except OSError as error:
                raise CommandFailed(f"{what} cannot be run: {error.strerror}") from None
            try:
                code = process.wait(LIMIT_S)
            except subprocess.TimeoutExpired:
                _end(process)
                raise CommandFailed(f"{what} did not end within {LIMIT_S} s") from None
            if code:
                output.seek(max(0, output.seek(0, os.SEEK_END) - _TAIL_BYTES))
                lines = output.read(_TAIL_BYTES).decode(errors="replace").strip().splitlines() or [""]
                raise CommandFailed(f"{what} exited with code {code}", redacted(lines[-1], _SECRET.findall(text)))


def _end(process: "subprocess.Popen[bytes]") -> None:
    """Kill a command and its children. That may fail if they run as another user."""
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGKILL) if os.name == "posix" else process.kill()
        process.wait(5)
