"""Brings each key of a service that has several syntaxes into one, with its paths resolved."""

import os
import posixpath
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.options.formats.compose.dotenv import EnvFile
from fencepost.harness.options.formats.compose.interpolation import UNSET, Interpolated, template_of, with_values
from fencepost.harness.options.formats.yaml_tree import YamlText, flag_at, list_at, mapping_at, text_at

_VOLUME = re.compile(r"(?:(.+?):)?([/\0][^:]*)(?::[\w,]+)?")
_PORT = re.compile(r"(?:(?:(.*):)?([^:]*):)?([^:/]+)(?:/(\w+))?")
#: Every shell has these.
_OF_THE_SHELL = {"PWD": ".", "HOME": "~"}


class Mount(NamedTuple):
    """An entry of `volumes`, `configs` or `secrets`.

    source: a name or a path, as it is written. It is empty for a volume without a name.
    path: on the host, for a bind mount.
    """

    target: str
    source: str
    path: Path | None = None
    is_tmpfs: bool = False


class Port(NamedTuple):
    """An entry of `ports`. `published` is empty if Docker chooses it."""

    target: str
    published: str
    host: str
    protocol: str


class Listed(dict[YamlText, Any]):
    """Variables that Compose holds as a list of NAME=value. A tag cannot remove one of them."""


def path_in(folder: Path, written: str) -> Path:
    """Return a path of a file, with `${NAME}` for a variable without a value."""
    return Path(os.path.normpath(folder / UNSET.sub(r"${\1}", with_values(written, _OF_THE_SHELL)).replace("\0", "")))


def long_form(service: dict[YamlText, Any], folder: Path) -> dict[YamlText, Any]:
    """Return a service whose keys can be merged. Paths count from the folder. Raises PropertyError."""
    forms: dict[str, Callable[[Any], Any]] = {
        "environment": _variables,
        "build": lambda value: _build(value, folder),
        "depends_on": lambda value: _by_name(value, {"condition": "service_started"}),
        "networks": lambda value: _by_name(value, {}),
        "env_file": lambda value: list(_env_files(value, folder)),
        "volumes": lambda value: list(_volumes(value, folder)),
        "configs": lambda value: list(_granted(value, "/")),
        "secrets": lambda value: list(_granted(value, "/run/secrets")),
        "ports": lambda value: list(_ports(value)),
        "tmpfs": list_at,
    }
    return {key: forms[key](value) if key in forms else value for key, value in service.items()}


def _variables(value: Any) -> dict[YamlText, Any]:
    if isinstance(value, dict):
        return value
    variables = Listed()
    for entry in list_at(value):
        if isinstance(entry, YamlText):
            name, equals, text = entry.partition("=")
            key = YamlText(name.strip(), entry.source, entry.line)
            variables.pop(key, None)
            variables[key] = Interpolated.of(text, entry, template_of(entry).split("=", 1)[-1]) if equals else None
        variables.update(mapping_at(entry))
    return variables


def _build(value: Any, folder: Path) -> dict[Any, Any]:
    build: dict[Any, Any] = dict(mapping_at(value))
    if context := text_at(value) or text_at(value, "context"):
        build["context"] = path_in(folder, context)
    if "args" in build:
        build["args"] = _variables(build["args"])
    return build


def _by_name(value: Any, default: dict[str, str]) -> dict[Any, Any]:
    return value if isinstance(value, dict) else dict.fromkeys(filter(text_at, list_at(value)), default)


def _env_files(value: Any, folder: Path) -> Iterator[EnvFile]:
    for entry in list_at(value):
        if name := text_at(entry, "path") or text_at(entry):
            is_required = flag_at(entry, "required") is not False
            yield EnvFile(path_in(folder, name), name.origin, is_required, text_at(entry, "format") == "raw")


def _volumes(value: Any, folder: Path) -> Iterator[Mount]:
    for entry in list_at(value):
        short = _VOLUME.fullmatch((text_at(entry) or "").strip())
        source, target = short.groups("") if short else (text_at(entry, key) or "" for key in ("source", "target"))
        kind = text_at(entry, "type")
        path = path_in(folder, source) if kind == "bind" or source.startswith((".", "/", "~", "\0")) else None
        if target:
            yield Mount(posixpath.normpath(target), with_values(source, _OF_THE_SHELL), path, kind == "tmpfs")


def _granted(value: Any, folder: str) -> Iterator[Mount]:
    for entry in list_at(value):
        if name := text_at(entry, "source") or text_at(entry):
            yield Mount(posixpath.join(folder, text_at(entry, "target") or name), name)


def _ports(value: Any) -> Iterator[Port]:
    for entry in list_at(value):
        short = _PORT.fullmatch(text_at(entry) or "")
        long = (text_at(entry, key) or "" for key in ("host_ip", "published", "target", "protocol"))
        host, published, target, protocol = short.groups("") if short else long
        if target:
            yield Port(target, published, host, protocol or "tcp")
