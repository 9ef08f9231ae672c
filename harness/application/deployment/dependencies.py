"""`[dependency.NAME]`: a server that the application calls, such as its database."""

import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace

from fencepost.harness.application.deployment import file_values as values
from fencepost.harness.application.deployment.addresses import Address, expanded_url, read_address, variable
from fencepost.harness.application.deployment.file_values import Convert, inside, read_keys
from fencepost.harness.application.processes.command import DEPENDENCY, PLACEHOLDERS
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError

MOST_DEPENDENCIES = 16
#: Stands for a port that Fencepost chooses in each run.
FREE_PORT = "{port}"


@dataclass(frozen=True, slots=True)
class Dependency:
    """A server outside Kafka.

    address: where it listens. The port is 0 if each run chooses a free one.
    variable: the application's own variable for the address, or None.
    command: runs the server for one run; None if it runs already.
    ready: succeeds once that server can be used.
    """

    name: str
    address: Address
    variable: str | None = None
    command: ShellCommand | None = None
    ready: ShellCommand | None = None

    def variables(self, address: Address) -> dict[str, str]:
        """Return the environment that leads a command to this address."""
        own = DEPENDENCY + self.name.upper()
        found = {own: address.whole, f"{own}_HOST": address.host, f"{own}_PORT": str(address.port)}
        return found if self.variable is None else found | {self.variable: address.whole}


def _variable_name(value: object) -> str:
    if not re.fullmatch(r"[A-Za-z_]\w*", values.word(value), re.ASCII):
        raise InputError('it must be the name of an environment variable, such as "DATABASE_URL"')
    return values.word(value)


DEPENDENCY_KEYS: dict[str, Convert] = {
    "address": lambda value: expanded_url(values.word(value)),
    "variable": _variable_name,
    **dict.fromkeys(("command", "ready"), values.shell_line),
}


def read_dependencies(
    given: Mapping[str, object], directory: str | None = None, outer: Collection[str] = ()
) -> tuple[Dependency, ...]:
    """Read a table or an address for each name. Raises InputError.

    directory: where their commands run.
    outer: the keys that belong at the top of the file.
    """
    if not isinstance(given, Mapping) or len(given) > MOST_DEPENDENCIES:
        raise InputError(f"dependencies: give up to {MOST_DEPENDENCIES} names, each with its address")
    taken = {*PLACEHOLDERS, *(f"{name}_{part}" for name in given for part in ("host", "port"))}
    found = []
    for name, table in given.items():
        if not re.fullmatch(r"[a-z][a-z0-9_]{0,39}", name):
            raise InputError(f"dependency {name!r:.60}: a name has up to 40 small letters, digits and '_', such as db")
        with inside(f"dependency.{name}"):
            if name in taken:
                raise InputError(f"{{{name}}} is another placeholder; choose another name")
            keys = read_keys({"address": table} if isinstance(table, str) else table, DEPENDENCY_KEYS, outer)
            commands = {key: ShellCommand(key, keys[key], directory) for key in ("command", "ready") if key in keys}
            if "ready" in keys and "command" not in keys:
                raise InputError("ready waits for the server of command; give that too, or wait in setup")
            with inside("address"):
                found.append(Dependency(name, _address(keys), keys.get("variable"), **commands))
    return tuple(found)


def _address(keys: Mapping[str, str]) -> Address:
    if "command" in keys:
        text = keys.get("address", f"{LOOPBACK}:{FREE_PORT}")
        return replace(read_address(text.replace(FREE_PORT, "1")), port=0) if FREE_PORT in text else read_address(text)
    if not keys:
        raise InputError('it is missing; add one, such as address = "localhost:5432"')
    return read_address(keys["address"] if "address" in keys else variable(keys["variable"]))
