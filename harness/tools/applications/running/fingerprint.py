"""The fingerprint of an application's test: its options, the program's own files, and its input.

`--resume` takes results only from a command with the same fingerprint, under every clock.
"""

import contextlib
import dataclasses
import hashlib
import os
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from fencepost.harness.results.runs.program_files import MOST_FILES, ProgramFiles
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.processes.output_tail import secrets_of
from fencepost.harness.tools.applications.processes.probe.sitecustomize import READ_FILES
from fencepost.harness.tools.applications.processes.stack_dumps import listing_files
from fencepost.harness.tools.applications.running.plan import ApplicationPlan

#: These start a program whose files are elsewhere.
_LAUNCHERS = frozenset(("docker", "docker-compose", "podman", "nerdctl", "kubectl", "ssh"))
#: Runtimes read these variables, although no code names them.
_OF_RUNTIMES = ("PYTHONPATH", "CLASSPATH", "NODE_PATH", "NODE_OPTIONS", "JAVA_TOOL_OPTIONS")
#: These differ from one shell to the next, or name folders that are not the program's.
_OF_THE_SHELL = ("_", "PWD", "OLDPWD", "SHLVL", "HOME", "PATH", "TMPDIR", "HOSTNAME")


@dataclasses.dataclass(slots=True)
class Reads:
    """The files that the Python processes of a run have read.

    began_ns: the wall-clock time before that run.
    """

    began_ns: int = dataclasses.field(default_factory=time.time_ns)
    paths: list[Path] = dataclasses.field(default_factory=list)


@contextlib.contextmanager
def noting_reads() -> Iterator[Reads]:
    """Collect the files that Python programs read, if they are started in the block."""
    reads = Reads()
    with listing_files(READ_FILES, reads.paths):
        yield reads


class Fingerprint:
    """A hash of a test's options, program files and input, by which `--resume` notices a change.

    digest: a hash, for which secrets are left out.
    unknown: why an edit of the program may not change it, or None.
    """

    def __init__(self, plan: ApplicationPlan, reads: Reads) -> None:
        deployment = plan.deployment
        self.files = files = ProgramFiles(reads.began_ns, [deployment.store])
        for path in reads.paths:
            files.add_read(path)
        _add_commands(files, deployment)
        inherited = {
            name: value
            for name, value in sorted(os.environ.items())
            if (name in files.words or name in _OF_RUNTIMES)
            and name not in _OF_THE_SHELL
            and not secrets_of(name, value)
        }
        for name, value in inherited.items():
            if name in _OF_RUNTIMES or os.path.isfile(value):
                files.add_named(value, Path())
        options = {name: value for name, value in vars(plan).items() if name not in ("output", "perform", "time")}
        text = ascii([list(_parts(options)), plan.time.identity(), inherited, files.digest()])
        for secret in (*deployment.secrets, *deployment.cluster.users.passwords.values()):
            text = text.replace(secret, "")
        self.digest = hashlib.sha256(text.encode()).hexdigest()[:16]
        self.unknown = why_elsewhere(deployment)
        if not files.is_complete:
            self.unknown = self.unknown or f"its folders have more than {MOST_FILES:,} files"


def _add_commands(files: ProgramFiles, deployment: Deployment) -> None:
    for service in deployment.services:
        command, directory = service.command, Path(service.command.directory or "")
        for word in _words_of(command.words):
            files.add_named(word, directory)
            if (program := command.find(word)) is not None:
                files.add_file(Path(program))
        for name, value in command.environment.filled({}).items():
            if name not in _OF_THE_SHELL:
                files.add_named(value, directory)
        files.add_folder(directory)
    for part in _parts(deployment):
        if isinstance(part, ShellCommand):
            files.add_named(part.text, Path(part.directory or ""))


def _words_of(argv: Sequence[str] | ShellCommand) -> Sequence[str]:
    return argv.text.split() if isinstance(argv, ShellCommand) else argv


def command_texts(deployment: Deployment) -> Iterator[str]:
    """Yield the user's command lines and variable values, any of which may name a file."""
    yield from (part.text for part in _parts(deployment) if isinstance(part, ShellCommand))
    for service in deployment.services:
        yield from _words_of(service.command.words)
        yield from (
            value for name, value in service.command.environment.filled({}).items() if name not in _OF_THE_SHELL
        )


def why_elsewhere(deployment: Deployment) -> str | None:
    """Return a sentence if a service runs where its files and processes cannot be seen, as in a container."""
    for service in deployment.services:
        argv = " ".join(_words_of(service.command.words)).split()
        if any(service.command.controls) or not _LAUNCHERS.isdisjoint(map(os.path.basename, argv)):
            return f"{service.name or 'it'} runs in a container or on another machine"
    return None


def _parts(value: object) -> Iterator[object]:
    """Yield all that a value holds, in a fixed order. Its `repr` would leave out whatever may be secret."""
    if isinstance(value, ShellCommand):
        yield from (value, value.text)
    elif dataclasses.is_dataclass(value):
        yield from _parts({field.name: getattr(value, field.name) for field in dataclasses.fields(value)})
    elif isinstance(value, Mapping):
        yield from _parts(list(value.items()))
    elif isinstance(value, list | tuple | set | frozenset):
        yield len(value)
        for item in value if isinstance(value, list | tuple) else sorted(value, key=repr):
            yield from _parts(item)
    else:
        yield value
