"""The user's commands that kill, stop, start, pause and resume a broker: `docker kill {node}`, with its id filled in.

They run without a shell, unless they hold what only a shell understands. A command may hold a token, so its text is
never stored or printed.
"""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import tempfile
from collections.abc import Mapping

from fencepost.harness.real.redaction import redacted
from fencepost.histories.errors import InputError

#: Kind of fault -> the commands that it takes.
COMMANDS_OF = {"kill": ("kill", "start"), "shutdown": ("stop", "start"), "pause": ("pause", "resume")}
LIMIT_S = 60
_OF_SHELLS = re.compile(r"[|&;<>$`*?~\n]|\(|^\s*\w+=")
#: What follows a word such as "token", "-u" or "https://user:" in a command.
_SECRET = re.compile(
    r"""(?:(?:token|secret|pass\w*|key|bearer|basic|auth\w*)["']?[\s=:]+(?:bearer |basic )?|\s-[pu]\s*|://[^\s/:]+:)"""
    r"""["']?([^\s"'@&;]{4,})""", re.IGNORECASE)
_TAIL_BYTES = 500


class CommandFailed(InputError):
    """summary: what happened, without the command's output, and so fit to be stored."""

    def __init__(self, summary: str, output: str = "") -> None:
        super().__init__(f"{summary}: {output}" if output else summary)
        self.summary = summary


class Commands:
    """given: name (kill, stop, start, pause, resume) -> the command. Raises InputError for one without its remedy."""

    def __init__(self, given: Mapping[str, str]) -> None:
        for name, remedy in COMMANDS_OF.values():
            if name in given and remedy not in given:
                raise InputError(f"--{name}: needs --{remedy} too, which undoes it")
        for name, text in given.items():
            if "{node}" not in text:
                raise InputError(f"--{name}: must say where the broker's id belongs, as in "
                                 f"--{name} 'docker {name} kafka-{{node}}'")
            try:
                shlex.split(text)
            except ValueError:
                raise InputError(f"--{name}: a quotation mark is not closed") from None
        self._given = dict(given)

    def cannot(self, kind: str) -> str | None:
        """Why one of the kinds cannot be had, or None."""
        missing = [name for name in COMMANDS_OF[kind] if name not in self._given]
        return f"it takes {' and '.join(f'--{name}' for name in missing)}" if missing else None

    def run(self, name: str, node_id: int) -> None:
        """Run one for a broker, for at most `LIMIT_S`. What it puts in the background goes on. Raises CommandFailed."""
        text = self._given[name].replace("{node}", str(node_id))
        command = ["sh", "-c", text] if _OF_SHELLS.search(text) else shlex.split(text)
        what = f"--{name} for broker {node_id}"
        # A file, because a process in the background would keep a pipe open. A process group of its own, because
        # Ctrl-C must end neither the command that resumes a broker nor a broker that it has started.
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
                raise CommandFailed(f"{what} ended with {code}", redacted(lines[-1], _SECRET.findall(text)))


def _end(process: "subprocess.Popen[bytes]") -> None:
    """Kill a command and what it has started; one that runs as another user may not let us."""
    with contextlib.suppress(OSError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGKILL) if os.name == "posix" else process.kill()
        process.wait(5)
