"""How the instances of one program are started and stopped."""

import contextlib
import os
import re
import shutil
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import NamedTuple

from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.processes.connection_guard import ConnectionGuard
from fencepost.harness.tools.applications.processes.output_tail import STDOUT, Guard, secrets_of
from fencepost.harness.tools.applications.processes.replacements import replaced, unreplaced_parts
from fencepost.histories.errors import InputError

#: The default of terminationGracePeriodSeconds in Kubernetes.
GRACE_US = 30_000_000
RUN_DIR = "FENCEPOST_RUN_DIR"
PORT = "FENCEPOST_PORT"
SCHEMA_REGISTRY = "FENCEPOST_SCHEMA_REGISTRY_URL"
TOKEN_URL = "FENCEPOST_TOKEN_URL"
#: The rest of such a variable's name, in lower case, is a placeholder too.
DEPENDENCY = "FENCEPOST_DEPENDENCY_"
#: The one address of an instance. A dependency of the same name takes these placeholders over.
ENTRY = {"kafka": "FENCEPOST_KAFKA", "kafka_host": "FENCEPOST_KAFKA_HOST", "kafka_port": "FENCEPOST_KAFKA_PORT"}
#: Each placeholder, and the variable that has its value.
PLACEHOLDERS = {
    "bootstrap": "KAFKA_BOOTSTRAP_SERVERS",
    **ENTRY,
    "instance": "FENCEPOST_INSTANCE",
    "service": "FENCEPOST_SERVICE",
    "run_dir": RUN_DIR,
    "port": PORT,
    "schema_registry": SCHEMA_REGISTRY,
    "token_url": TOKEN_URL,
}
#: With this trap, a shell that gets SIGTERM waits for its program, which can then end cleanly.
_PATIENT_SHELL = "trap exit TERM; "
VARIABLE = re.compile(r"\$\{([A-Z_][A-Z0-9_]*)\}")
_PLACEHOLDER = re.compile(rf"(?<!\$)(?:{VARIABLE.pattern}|\{{(\w+)\}})")
_SHELL_OPERATOR = re.compile(r"[;&|\n]")


@dataclass(frozen=True, slots=True, repr=False)
class Environment:
    """The variables that the user sets for a service. Their values may have placeholders, and may be secret.

    from_files: further variables, without placeholders. `pairs` and those of Fencepost win over them.
    named: values that are only for `${NAME}`.
    replacements: the name of a variable, an address in its value, and the text with placeholders to put there.
    """

    pairs: tuple[tuple[str, str], ...] = ()
    from_files: tuple[tuple[str, str], ...] = ()
    named: tuple[tuple[str, str], ...] = ()
    replacements: tuple[tuple[str, str, str], ...] = ()

    def __repr__(self) -> str:
        return repr({name: "***" if secrets_of(name, value) else value for name, value in self.pairs})

    @property
    def secrets(self) -> list[str]:
        """The values of the secret variables, which must not be shown or stored."""
        variables = [*self._unreplaced({}).items(), *self.named]
        # A run changes the addresses in a value, so a program prints only the text around them as it is here.
        parts = [part for name, value in variables for part in unreplaced_parts(value, self._replacements_in(name, {}))]
        variables += [("", part) for part in parts]
        return list(dict.fromkeys(secret for name, value in variables for secret in secrets_of(name, value)))

    def filled(self, instance_variables: Mapping[str, str]) -> dict[str, str]:
        """Return the variables with their placeholders replaced. `${NAME}` may also be an earlier one of them.

        instance_variables: the variables that Fencepost gives to the instance.
        """
        variables = self._unreplaced(instance_variables).items()
        return {name: replaced(value, self._replacements_in(name, instance_variables)) for name, value in variables}

    def _replacements_in(self, variable: str, instance_variables: Mapping[str, str]) -> dict[str, str]:
        return {
            old: filled(new, placeholders_in(instance_variables), {})
            for name, old, new in self.replacements
            if name == variable
        }

    def _unreplaced(self, instance_variables: Mapping[str, str]) -> dict[str, str]:
        values, environment = placeholders_in(instance_variables), dict[str, str]()
        from_files = {name: value for name, value in self.from_files if name not in instance_variables}
        named = {name: value for name, value in self.named if name not in instance_variables}
        for name, text in self.pairs:
            environment[name] = filled(
                text, values, {**from_files, **os.environ, **instance_variables, **environment, **named}
            )
        return from_files | environment


@dataclass(frozen=True, slots=True)
class SettingsFile:
    """A configuration file that is written for each instance. Its name and its template may have placeholders."""

    name: str
    template: str = field(repr=False)

    def write(self, variables: Mapping[str, str]) -> None:
        """Write the configuration file for the instance with these variables. Raises InputError."""
        values = placeholders_in(variables)
        if RUN_DIR not in variables:
            raise InputError(f"templates: {self.name} needs the run's directory; give the cluster a directory")
        path = Path(variables[RUN_DIR], filled(self.name, values, {}))
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            # Another instance may be reading it.
            with NamedTemporaryFile("w", encoding="utf-8", newline="", dir=path.parent, delete=False) as file:
                file.write(filled(self.template, values, {**os.environ, **variables}))
            os.replace(file.name, path)
        except OSError as error:
            raise InputError(f"templates: {self.name} cannot be written: {error.strerror}") from None


class Controls(NamedTuple):
    """The user's commands that kill, pause and resume a program which signals do not reach, as in a container."""

    kill: ShellCommand | None = None
    pause: ShellCommand | None = None
    resume: ShellCommand | None = None


class Command(NamedTuple):
    """A program to supervise.

    words: the program and its arguments, or a line for the shell.
    output: the file descriptor that gets its standard output; None shows neither output.
    restarts: how often an instance that fails is started again.
    guard: is entered for each write to the terminal.
    variables: more of the environment, by instance.
    listener: gets an instance's number and whole lines of its standard output, in place of `output`.
    on_exit: gets its number and exit code after these lines, if no fault has ended the process.
    service: its name, if it has one.
    directory: where it runs; None for our own.
    grace_us: the time between SIGTERM and SIGKILL.
    backoff_us: the longest delay of a restart. The first has a fifth of it.
    must_stay_up: an exit with code 0 is a failure too.
    exits_when_idle: after an exit with code 0 it is always started again, which `restarts` does not count.
    hosts: each address that is fixed in the program, with the placeholder of the one that it is to reach.
    settings: the files that are written before each start.
    connections: refuses its connections to servers outside the run. Only `--init` sets it.
    """

    words: Sequence[str] | ShellCommand
    output: int | None = STDOUT
    restarts: int = 0
    guard: Guard = contextlib.nullcontext
    variables: Sequence[Mapping[str, str]] = ()
    listener: Callable[[int, list[bytes]], None] | None = None
    on_exit: Callable[[int, int], None] | None = None
    service: str = ""
    directory: str | None = None
    environment: Environment = Environment()
    grace_us: int = GRACE_US
    controls: Controls = Controls()
    backoff_us: int = 0
    must_stay_up: bool = False
    hosts: Sequence[tuple[str, str]] = ()
    settings: Sequence[SettingsFile] = ()
    connections: ConnectionGuard | None = None
    exits_when_idle: bool = False

    @property
    def takes_port(self) -> bool:
        """Whether the command's arguments, variables or redirected hosts have the placeholder `{port}`."""
        argv = [self.words.text] if isinstance(self.words, ShellCommand) else self.words
        return any(
            "{port}" in text for text in (*argv, *dict(self.environment.pairs).values(), *dict(self.hosts).values())
        )

    def words_with(self, values: Mapping[str, str]) -> list[str]:
        """Return the arguments for `subprocess`.

        values: those of the placeholders.
        """
        if not isinstance(self.words, ShellCommand):
            return [filled(word, values, {}) for word in self.words]
        *shell, script = self.words.words(values)
        is_one_program = not _SHELL_OPERATOR.search(script) and self.find(script.split()[0])
        return [*shell, ("exec " if is_one_program else _PATIENT_SHELL) + script]

    def find(self, program: str) -> str | None:
        """Return the path of an executable program, as the command would find it."""
        if os.sep in program:
            return shutil.which(os.path.join(self.directory or "", program))
        return shutil.which(program, path=self.environment.filled({}).get("PATH"))


def placeholders_in(variables: Mapping[str, str]) -> dict[str, str]:
    """Return the values of the placeholders, from the variables that Fencepost gives an instance."""
    known = PLACEHOLDERS | {
        variable.removeprefix(DEPENDENCY).lower(): variable for variable in variables if variable.startswith(DEPENDENCY)
    }
    return {name: variables[variable] for name, variable in known.items() if variable in variables}


def filled(text: str, values: Mapping[str, str], variables: Mapping[str, str]) -> str:
    """Return the text with `{name}` and `${NAME}` replaced. Other braces stay, and a value is not searched again."""
    return _PLACEHOLDER.sub(
        lambda match: variables.get(match[1], match[0]) if match[1] else values.get(match[2], match[0]), text
    )
