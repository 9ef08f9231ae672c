"""The marker's arguments that are options of `fencepost run`. `SimulationOptions` declares their names and types."""

import re
from collections.abc import Collection, Mapping
from dataclasses import fields
from pathlib import Path
from typing import Any, Literal, Union, get_args, get_origin

from fencepost.harness.options.given import ClusterOptions, SimulationOptions
from fencepost.harness.property.context import context
from fencepost.harness.property.overrides import as_tuple
from fencepost.histories.errors import InputError

#: An option -> the argument that has another name.
_RENAMED = {"broker_property": "properties", "bugs": "bug"}
#: `run` lacks them too.
_OF_RUNNING_CLUSTER = ("bootstrap_server", "command_config")
_NAMES = (
    *(field.name for field in fields(ClusterOptions) if field.name not in (*_RENAMED, *_OF_RUNNING_CLUSTER)),
    *("rate", "upgrade_to", "transaction_version", "assume"),
)
#: Each argument -> the type of its option's value.
TYPES: Mapping[str, Any] = {field.name: field.type for field in fields(SimulationOptions) if field.name in _NAMES}
_FLAG = re.compile(r"(?<![\w-])--(?:mode (kraft|zk|migration)\b|([a-z]+(?:-[a-z]+)*))")
_WORDS = {Path: "a path", bool: "True or False", int: "a whole number from 0", str: "a text"}


def option_value(name: str, value: object) -> Any:
    """Return an argument as the value of its option. A dict stands for `NAME=VALUE` texts. Raises InputError."""
    kind = TYPES[name]
    kind = get_args(kind)[0] if get_origin(kind) is Union else kind
    if get_origin(kind) is not tuple:
        return _converted(name, kind, value)
    if isinstance(value, Mapping) and name.endswith("_property"):
        value = [f"{setting}={text}" for setting, text in value.items() if text is not None]
    return tuple(_converted(name, get_args(kind)[0], item) for item in as_tuple(value))


def _converted(name: str, kind: Any, value: object) -> object:
    if get_origin(kind) is Literal:
        if str(value) not in get_args(kind):
            raise InputError(f"{name}={value!r:.60}: must be {' or '.join(get_args(kind))}")
        return str(value)
    if kind is Path and isinstance(value, str | Path):
        return Path(context.found(value, Path.exists))
    if type(value) is not kind or (isinstance(value, int) and value < 0):
        raise InputError(f"{name}={value!r:.60}: must be {_WORDS[kind]}")
    return value


def with_argument_names(message: str, arguments: Collection[str]) -> str:
    """Return a message in which each option that the marker takes has the name of its argument."""

    def argument(flag: re.Match[str]) -> str:
        if flag[1]:
            return f'mode="{flag[1]}"'
        name = _RENAMED.get(name := flag[2].replace("-", "_"), name)
        return name if name in arguments else flag[0]

    return _FLAG.sub(argument, message)
