"""Makes the table `[dependency.NAME]` for a database, and finds the script that creates its tables."""

import os
import re
from contextlib import suppress
from pathlib import Path

from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.formats.compose.interpolation import UNSET
from fencepost.harness.tools.applications.deployment.file_values import read_text
from fencepost.harness.tools.applications.deployment.known_servers import SERVERS
from fencepost.harness.tools.applications.deployment.questions import MARK
from fencepost.harness.tools.applications.discovery.candidates import project_files
from fencepost.harness.tools.applications.discovery.containers import Container, ContainerRole
from fencepost.harness.tools.applications.discovery.wiring import as_reference, login_of
from fencepost.histories.errors import InputError

_WITH_SQL = ("postgresql", "mysql", "mariadb")
_MOUNTED_SCRIPTS = "/docker-entrypoint-initdb.d"
_SQL_FILE = re.compile(r"(?i)(?!.*\bdown\.sql).*\.(?:sql|ddl)")
#: Maven's layout puts files this deep.
_DEEPEST = 6
_CREATES_TABLE = re.compile(r"(?i)\bCREATE\s+(?:\w+\s+)?TABLE\b")
#: The service may apply such a file itself, and would then fail at tables that exist. That of a test may differ.
_DOUBTFUL_PATH = re.compile(r"(?i)migrat|changelog|resources/schema|(?:^|/)tests?/")
#: A script with a client's own commands, or one that makes or reaches other databases, runs only if the user names it.
_DOUBTFUL_TEXT = re.compile(
    r"(?im)\\[a-z!]|^\s*(?:USE|CONNECT|SYSTEM|SOURCE)\s|\b(?:CREATE|DROP)\s+(?:DATABASE|USER|ROLE|SERVER|SUBSCRIPTION)\b|\bCOPY\b|dblink|\+goose|migrate:"
)


def server_of(container: Container) -> str | None:
    """Return the value of `server` that can take the place of a container, or None."""
    if container.role in (ContainerRole.POSTGRESQL, ContainerRole.REDIS):
        return container.role.name.lower()
    image = image_of(container.stage.base).name
    return next((server for server in SERVERS if server.removesuffix("db") in image), None)


def database_table(server: str, container: Container | None, folder: Path, has_setup: bool) -> dict[str, object]:
    """Return the keys of a database that each run starts. Some may be questions.

    container: the one that it replaces, if the project has one.
    has_setup: a setup may create the tables, so no script is searched for.
    """
    table: dict[str, object] = {"server": server}
    if server not in _WITH_SQL:
        return table
    if container is None:
        table |= {"user": f"{MARK}As whom does the program log in?", "database": f"{MARK}Which database does it use?"}
    else:
        login = login_of(container)
        table["user"], table["database"] = map(as_reference, login)
        if any(map(UNSET.search, login)):
            paths = [*container.definition.scope.files, *(file.path for file in container.definition.env_files)]
            table["variables-file"] = list(dict.fromkeys(map(os.path.relpath, paths)))
    if container is not None and (scripts := _mounted_scripts(container)):
        table["script"] = scripts
    elif not has_setup:
        table["script"] = _script_in(folder)
    return table


def _mounted_scripts(container: Container) -> list[str] | str:
    """Return the files that the container runs at its first start, or a question."""
    mounted = [path for target, path in sorted(container.stage.copies.items()) if target.startswith(_MOUNTED_SCRIPTS)]
    files = [file for path in mounted for file in (sorted(path.iterdir()) if os.path.isdir(path) else [path])]
    if other := next((file for file in files if file.suffix in (".sh", ".gz")), None):
        return f"{MARK}Which files of SQL create its tables? {other} is none"
    return [file.as_posix() for file in files if file.suffix == ".sql"]


def _script_in(folder: Path) -> list[str] | str:
    """Return the project's only file that creates tables, or else a question that names the possible ones."""
    scripts = {}
    for path in project_files(folder, _SQL_FILE, _DEEPEST):
        with suppress(InputError):
            if _CREATES_TABLE.search(text := read_text(path)):
                scripts[path.relative_to(folder).as_posix()] = text
    is_doubtful = any(_DOUBTFUL_PATH.search(name) or _DOUBTFUL_TEXT.search(text) for name, text in scripts.items())
    if len(scripts) == 1 and not is_doubtful:
        return list(scripts)
    perhaps = f" Perhaps {', '.join(list(scripts)[:4])}." if scripts else ""
    return f"{MARK}Which files of SQL create its tables?{perhaps} Remove this line if the service does that"
