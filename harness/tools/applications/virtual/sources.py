"""Finds the source files of the user's application: the Python files around its script, or its class path.

A run in virtual time repeats exactly only with the same code. So a replay and a remote worker compare a hash of these
files. Their imports also show which slow libraries can be loaded once, before a process is forked for each run. The
`deployment` describes the application, and a service is one of its programs.
"""

import hashlib
import os
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.results.runs.program_files import digest_of
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.java_command import is_java, read_command

_MOST_FILES, _MOST_FOLDERS = 2_000, 2_000
#: These are slow to import, and importing them does the same in every run.
_LIBRARIES = ("aiokafka", "aiosqlite", "pydantic", "sqlalchemy", "faststream", "faststream.kafka")
_IMPORT = re.compile(rb"^(?:from|import) +([\w.]+)", re.MULTILINE)
_NOT_SOURCES = ("__pycache__", "node_modules", "site-packages")


class Sources(NamedTuple):
    """The application's source files, as far as a replay must know them.

    digest: a hash of the files' names and contents.
    libraries: the slow libraries to load before the fork: those of `_LIBRARIES` that every service imports.
    """

    digest: str
    libraries: tuple[str, ...]


def is_description_hashed(deployment: Deployment) -> bool:
    """Return whether the hash covers the deployment's description: always, except for one command without a file."""
    return deployment.file is not None or len(deployment.services) != 1


def read_sources(deployment: Deployment, directory: Path = Path()) -> Sources:
    """Read the sources of all services."""
    commands = [service.command for service in deployment.services]
    by_service = [
        _of_java(command, directory)
        if is_java(command)
        else _of_command(command.words_with({}), directory / (command.directory or ""))
        for command in commands
    ]
    if not is_description_hashed(deployment):
        return by_service[0]
    # `store` is only the folder for the results, so it must not change the hash.
    described = repr((by_service, replace(deployment, store=Path()), deployment.command_lines()))
    libraries = [name for name in _LIBRARIES if all(name in sources.libraries for sources in by_service)]
    return Sources(hashlib.sha256(described.encode()).hexdigest()[:16], tuple(libraries))


def _of_java(command: Command, directory: Path) -> Sources:
    """Hash the class path of a Java program. Raises InputError if its command cannot be read."""
    java = read_command(command, {}, {**os.environ, **command.environment.filled({})}, directory)
    return Sources(digest_of([os.pathsep.join(map(str, java.class_path))])[:16], ())


def _of_command(argv: Sequence[str], directory: Path) -> Sources:
    """Hash the Python files around a command's script, and list the slow libraries that they import.

    Without a script, the sources are those of the directory in which the command runs.
    """
    script = next(
        (directory / word for word in argv if word.endswith(".py") and os.path.isfile(directory / word)), None
    )
    root = directory if script is None else script.parent
    digest, imported = hashlib.sha256(), set[str]()
    paths = [script] if script else []
    paths += islice(_python_files(root), _MOST_FILES)
    for path in dict.fromkeys(paths):
        try:
            text = path.read_bytes()
        except OSError:
            continue
        digest.update(b"%s\0%s\0" % (os.fsencode(path.relative_to(root)), text))
        imported.update(name.decode() + "." for name in _IMPORT.findall(text))
    libraries = [
        name
        for name in _LIBRARIES
        if any(module.startswith(f"{name}.") for module in imported) and not _is_hidden(name.partition(".")[0], root)
    ]
    return Sources(digest.hexdigest()[:16], tuple(libraries))


def _python_files(root: Path) -> Iterator[Path]:
    for folder, folders, names in islice(os.walk(root), _MOST_FOLDERS):
        is_environment = "pyvenv.cfg" in names
        folders[:] = sorted(
            folder for folder in folders if not (is_environment or folder[0] == "." or folder in _NOT_SOURCES)
        )
        yield from (path for name in sorted(names) if name.endswith(".py") and (path := Path(folder, name)).is_file())


def _is_hidden(package: str, root: Path) -> bool:
    """Whether the application has its own copy of a library."""
    return (root / package).exists() or (root / f"{package}.py").exists()
