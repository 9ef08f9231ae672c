"""`[dependency.NAME]`: a server that the application calls, such as its database."""

import os
import re
import shlex
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.deployment import file_values as values
from fencepost.harness.tools.applications.deployment.addresses import Address, expanded_url, read_address, variable
from fencepost.harness.tools.applications.deployment.file_values import Convert, inside, read_keys
from fencepost.harness.tools.applications.deployment.known_servers import SERVERS, Wanted, postgresql_program, psql
from fencepost.harness.tools.applications.deployment.variables import named_values
from fencepost.harness.tools.applications.processes.command import DEPENDENCY, ENTRY, PLACEHOLDERS, filled
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError

MOST_DEPENDENCIES = 16
#: Stands for a port that Fencepost chooses in each run.
FREE_PORT = "{port}"
_OF_KNOWN_SERVERS = ("user", "database", "script", "variables-file")
_MOST_SCRIPT_BYTES = 64 << 20


@dataclass(frozen=True, slots=True)
class Dependency:
    """A server outside Kafka that the application calls, such as its database.

    address: where it listens. The port is 0 if each run chooses a free one.
    variable: the application's own variable for the address, or None.
    command: runs the server for one run; None if it runs already.
    ready: succeeds once that server can be used.
    scripts: are then run once, for example to create tables.
    proxy_port: the port of instance 0's proxy. Further instances get the next ports. With 0, free ports are chosen.
    psql: the command line of its client, if it is a PostgreSQL that Fencepost starts.
    dump: prints what it has stored.
    is_known: it is one of `SERVERS`, so the processes of `command` do all its work.
    """

    name: str
    address: Address
    variable: str | None = None
    command: ShellCommand | None = None
    ready: ShellCommand | None = None
    scripts: tuple[ShellCommand, ...] = ()
    proxy_port: int = 0
    psql: str | None = None
    dump: ShellCommand | None = None
    is_known: bool = False

    def variables(self, address: Address) -> dict[str, str]:
        """Return the environment variables that give a command this address of the dependency."""
        variable_name = DEPENDENCY + self.name.upper()
        environment = {
            variable_name: address.whole,
            f"{variable_name}_HOST": address.host,
            f"{variable_name}_PORT": str(address.port),
        }
        return environment if self.variable is None else environment | {self.variable: address.whole}


def _variable_name(value: object) -> str:
    if not re.fullmatch(r"[A-Za-z_]\w*", values.word(value), re.ASCII):
        raise InputError('it must be the name of an environment variable, such as "DATABASE_URL"')
    return values.word(value)


DEPENDENCY_KEYS: dict[str, Convert] = {
    "address": lambda value: expanded_url(values.word(value)),
    "variable": _variable_name,
    **dict.fromkeys(("command", "ready", "dump"), values.shell_line),
    **dict.fromkeys(("server", "user", "database"), values.word),
    **dict.fromkeys(("script", "variables-file"), values.words),
    "proxy-port": values.number,
}


def read_dependencies(
    given: Mapping[str, object], directory: str | None = None, outer: Collection[str] = ()
) -> tuple[Dependency, ...]:
    """Parse the dependencies, each a `[dependency.NAME]` table or only an address. Raises InputError.

    directory: where their commands run.
    outer: the keys that belong at the top of the file.
    """
    if not isinstance(given, Mapping) or len(given) > MOST_DEPENDENCIES:
        raise InputError(f"dependencies: give up to {MOST_DEPENDENCIES} names, each with its address")
    taken = {*PLACEHOLDERS.keys() - ENTRY.keys(), *(f"{name}_{part}" for name in given for part in ("host", "port"))}
    dependencies = []
    for name, table in given.items():
        if not re.fullmatch(r"[a-z][a-z0-9_]{0,39}", name):
            raise InputError(f"dependency {name!r:.60}: a name has up to 40 small letters, digits and '_', such as db")
        with inside(f"dependency.{name}"):
            if name in taken:
                raise InputError(f"{{{name}}} is another placeholder; choose another name")
            short = {"server" if str(table) in (*SERVERS, "postgres", "mongo") else "address": table}
            keys = read_keys(short if isinstance(table, str) else table, DEPENDENCY_KEYS, outer)
            dependencies.append((_with_known_server if "server" in keys else _dependency)(name, keys, directory))
    return tuple(dependencies)


def query_command(option: str, text: str, dependencies: Sequence[Dependency]) -> ShellCommand | None:
    """Return the command for `SELECT ...` or `NAME: SELECT ...`, or None for another text. Raises InputError."""
    if (match := re.fullmatch(r"\s*(?:(\w+):\s*)?((?:SELECT|WITH)\s.*)", text, re.IGNORECASE | re.DOTALL)) is None:
        return None
    known = [
        dependency for dependency in dependencies if dependency.psql or dependency.address.scheme.startswith("postgres")
    ]
    if (
        len(chosen := [dependency for dependency in dependencies if dependency.name == match[1]] if match[1] else known)
        != 1
    ):
        raise InputError(f'{option}: a query needs one PostgreSQL dependency; name it, as in "db: SELECT ..."')
    [database], variable_name = chosen, DEPENDENCY + chosen[0].name.upper()
    # A driver's scheme, such as postgresql+psycopg, means nothing to psql.
    address = f"postgresql://${{{variable_name}#*://}}" if database.address.scheme else f"${variable_name}"
    client = database.psql or f'{psql(postgresql_program("psql"))} -d "{address}"'
    return ShellCommand(option, f"{client} -c {shlex.quote(match[2])}")


def _with_known_server(name: str, keys: Mapping[str, Any], directory: str | None) -> Dependency:
    if keys["server"] not in SERVERS:
        raise InputError(f"Fencepost starts only {', '.join(SERVERS)}; for another server write HOST:PORT")
    if keys.keys() & {"command", "ready"} or FREE_PORT not in keys.get("address", FREE_PORT):
        raise InputError("server takes the place of command and ready, and its address needs {port}")
    named = {**os.environ, **named_values(keys, Path(directory or ""))}
    user, database = (filled(keys.get(key, ""), {}, named) for key in ("user", "database"))
    wanted = Wanted(f"{{{name}_port}}", user, database, keys.get("address", ""))
    server = SERVERS[keys["server"]](wanted)
    scripts = []
    for path in keys.get("script", ()):
        with inside(f"script: {path}"):
            values.read_text(Path(directory or "", path), _MOST_SCRIPT_BYTES)
        scripts.append(ShellCommand(f"script {path}", f"{server.client} < {shlex.quote(path)}", directory))
    user_keys = {key: value for key, value in keys.items() if key not in _OF_KNOWN_SERVERS}
    dependency = _dependency(name, server._asdict() | user_keys, directory)
    if server.opening is not None:
        scripts.append(ShellCommand("server", server.opening))
    return replace(dependency, scripts=tuple(scripts), psql=server.psql, is_known=True)


def _dependency(name: str, keys: Mapping[str, Any], directory: str | None) -> Dependency:
    if "ready" in keys and "command" not in keys:
        raise InputError("ready waits for the server of command; give that too, or wait in setup")
    if key := next((key for key in _OF_KNOWN_SERVERS if key in keys), None):
        raise InputError(f'{key} is for a server that Fencepost starts; add server = "postgresql", or remove it')
    command, ready, dump = (
        ShellCommand(key, keys[key], directory) if key in keys else None for key in ("command", "ready", "dump")
    )
    with inside("address"):
        return Dependency(
            name, _address(keys), keys.get("variable"), command, ready, (), keys.get("proxy-port", 0), dump=dump
        )


def _address(keys: Mapping[str, str]) -> Address:
    if "command" in keys:
        text = keys.get("address", f"{LOOPBACK}:{FREE_PORT}")
        return replace(read_address(text.replace(FREE_PORT, "1")), port=0) if FREE_PORT in text else read_address(text)
    if not keys.keys() & {"address", "variable"}:
        raise InputError('it is missing; add one, such as address = "localhost:5432"')
    return read_address(keys["address"] if "address" in keys else variable(keys["variable"]))
