"""The user's commands that kill, stop, start, pause and resume a broker, such as `docker kill kafka-{node}`.

A command runs in the shell. It may hold a token, so its text is never stored or printed.
"""

from collections.abc import Mapping

from fencepost.harness.engines.servers.redaction import redacted
from fencepost.harness.runtime.command_secrets import possible_secrets_in_command
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.histories.errors import InputError

#: Kind of fault -> the command that injects it, and the command that undoes it.
COMMANDS_OF = {"kill": ("kill", "start"), "shutdown": ("stop", "start"), "pause": ("pause", "unpause")}
LIMIT_S = 60
_SHOWN_CHARACTERS = 500


class CommandFailed(InputError):
    """A user's command failed.

    summary: the message without the command's output; it is safe to store.
    """

    def __init__(self, summary: str, output: str = "") -> None:
        super().__init__(f"{summary}: {output}" if output else summary)
        self.summary = summary


class Commands:
    """The user's commands that control the brokers of an existing cluster.

    given: name (kill, stop, start, pause, unpause) -> command. Raises InputError if an undo command is missing.
    """

    def __init__(self, given: Mapping[str, str]) -> None:
        for name, undo in COMMANDS_OF.values():
            if name in given and undo not in given:
                raise InputError(f"--{name}: needs --{undo} too, which undoes it")
        self._given = {name: ShellCommand(f"--{name}", text) for name, text in given.items()}
        for name, command in self._given.items():
            if "node" not in command.placeholders:
                raise InputError(
                    f"--{name}: must contain {{node}} for the broker's id, as in "
                    f"--{name} 'docker {name} kafka-{{node}}'"
                )

    def cannot(self, kind: str) -> str | None:
        """Return which commands are missing for this kind of fault, or None."""
        missing = [name for name in COMMANDS_OF[kind] if name not in self._given]
        return f"it needs {' and '.join(f'--{name}' for name in missing)}" if missing else None

    def run(self, name: str, node_id: int) -> None:
        """Run a command for a broker, for at most `LIMIT_S`. Background processes continue. Raises CommandFailed."""
        command, what = self._given[name], f"--{name} for broker {node_id}"
        # Ctrl-C must end neither an unpause command nor a broker that it has started.
        done = command.run({"node": str(node_id)}, LIMIT_S, merges_output=True, survives_interrupt=True)
        if done.code is None:
            raise CommandFailed(f"{what} {done.no_result}")
        if done.code:
            last_line = (done.stdout.strip().splitlines() or [""])[-1]
            secrets = possible_secrets_in_command(command.text.replace("{node}", str(node_id)))
            raise CommandFailed(
                f"{what} {done.no_result or f'exited with code {done.code}'}",
                redacted(last_line, secrets)[-_SHOWN_CHARACTERS:],
            )
