"""The keys of `fencepost.toml` that give variables to a command. All functions raise InputError."""

import os
import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.options.formats.compose.dotenv import read_values
from fencepost.harness.options.formats.compose.interpolation import UNSET
from fencepost.harness.tools.applications.deployment import file_values as values
from fencepost.harness.tools.applications.deployment.file_values import Convert, inside
from fencepost.harness.tools.applications.processes.command import Environment
from fencepost.harness.tools.applications.processes.replacements import unreplaced_parts
from fencepost.histories.errors import InputError


def _environment(value: object) -> dict[str, str]:
    variables = values.pairs(value)
    if not all(name and "=" not in name for name in variables):
        raise InputError("the name of a variable cannot be empty or have =")
    if not re.search(r"\{(?:bootstrap|kafka|kafka_host)\}", variables.get("KAFKA_BOOTSTRAP_SERVERS", "{bootstrap}")):
        raise InputError("KAFKA_BOOTSTRAP_SERVERS would lead to another cluster; remove it, because Fencepost sets it")
    return variables


def _replacements(value: object) -> tuple[tuple[str, str, str], ...]:
    tables = values.table(value)
    if not all(isinstance(table, dict) and all(table) for table in tables.values()):
        raise InputError('name a variable and an address, as in replace.JAVA_OPTS = { "kafka:9092" = "{kafka}" }')
    return tuple((name, old, new) for name, table in tables.items() for old, new in values.pairs(table).items())


VARIABLE_KEYS: dict[str, Convert] = {
    "environment": _environment,
    "env-file": values.words,
    "variables-file": values.words,
    "replace": _replacements,
}


def environment_of(table: Mapping[str, Any], folder: Path) -> Environment:
    """Return the environment variables that a table of `fencepost.toml` sets. Its paths are relative to `folder`."""
    pairs = tuple(table.get("environment", {}).items())
    named = named_values(table, folder)
    outer = {**Environment(pairs, named=tuple(named.items())).filled({}), **os.environ, **named}
    from_files = _read(table, "env-file", folder, outer)
    # Only the values that are used go to the workers, and are hidden in the output.
    used = [(name, value) for name, value in named.items() if any(f"${{{name}}}" in text for _, text in pairs)]
    environment = Environment(pairs, tuple(from_files.items()), tuple(used))
    variables = environment.filled({})
    for name, old, _ in table.get("replace", ()):
        # After an edit of its file, the variable may lead to a real server.
        if len(unreplaced_parts(variables.get(name, ""), [old])) == 1:
            raise InputError(f"replace: the variable {name!r:.60} does not have {old!r:.60}; write its present address")
    return replace(environment, replacements=table.get("replace", ()))


def named_values(table: Mapping[str, Any], folder: Path) -> dict[str, str]:
    """Return the values of `variables-file`, also by their names in capitals. The shell's win, as in Compose."""
    by_name = _read(table, "variables-file", folder, os.environ)
    by_name = {name: os.environ.get(name, value) for name, value in by_name.items()}
    return {name.upper(): value for name, value in by_name.items()} | by_name


def _read(table: Mapping[str, Any], key: str, folder: Path, outer: Mapping[str, str]) -> dict[str, str]:
    with inside(key):
        by_name = read_values([folder / name for name in table.get(key, ())], outer)
    return {name: UNSET.sub("", value) for name, value in by_name.items()}
