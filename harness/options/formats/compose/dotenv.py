"""`.env` and `env_file`, in the syntax of Compose. Such files hold secrets, so no error quotes them."""

import re
from collections import ChainMap
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.options.formats.compose.interpolation import interpolated_at
from fencepost.harness.options.formats.yaml_tree import YamlText
from fencepost.model.configuration.properties_file import Property, PropertyError, read_text

_SKIPPED = re.compile(r"(?:\s++|#.*+)*+")
_NAME = re.compile(r"(?:export[ \t]+)?([\w.\[\]-]*+)[^\S\n]*+(?:([=:])[^\S\n]*+|$)", re.MULTILINE)
_VALUE = re.compile(r""""((?:[^"\\]|\\.)*+)"|'((?:[^'\\]|\\.)*+)'|(?!["'])([^\n]*)""", re.DOTALL)
_ESCAPE = re.compile(r"\\(0[0-3][0-7]{2}|.)", re.DOTALL)
_IN_DOUBLE_QUOTES = {**dict(zip('abfnrtv"\\', '\a\b\f\n\r\t\v"\\', strict=True)), "$": "$$"}


class EnvFile(NamedTuple):
    """A file of variables.

    origin: where it is named.
    is_raw: quotes and variables in its values are plain text.
    """

    path: Path
    origin: str = ""
    is_required: bool = True
    is_raw: bool = False


def read_variables(files: Iterable[EnvFile], outer: Mapping[str, str]) -> dict[str, Property]:
    """Return the variables of these files by name; a later one wins. Raises PropertyError.

    outer: the values for `${NAME}` that win over those of the files themselves.
    """
    variables: dict[str, Property] = {}
    earlier: dict[str, str] = {}
    values = ChainMap(dict(outer), earlier)
    for file in files:
        text = re.sub(r"\r\n?", "\n", read_text(file.path))
        if "\0" in text:
            raise PropertyError(f"{file.path}: this is a binary file; give one with lines of NAME=value")
        for name, written, line in _raw_entries(text) if file.is_raw else _entries(text, file.path):
            place = YamlText(written or "", str(file.path), line)
            value = values.get(name) if written is None else interpolated_at(place, values)
            if name and value is not None:
                earlier[name] = value
                variables[name] = Property(name, value, place.origin)
    return variables


def read_values(paths: Iterable[Path], outer: Mapping[str, str]) -> dict[str, str]:
    """Like `read_variables`, with only the values."""
    return {name: str(item.value) for name, item in read_variables(map(EnvFile, paths), outer).items()}


def _entries(text: str, path: Path) -> Iterator[tuple[str, str | None, int]]:
    """Yield each name, its value before interpolation, and its line. A name alone has no value."""
    position = counted = 0
    line = 1
    while (skipped := _SKIPPED.match(text, position)) and skipped.end() < len(text):
        line += text.count("\n", counted, skipped.end())
        counted = skipped.end()
        if (name := _NAME.match(text, counted)) is None:
            raise PropertyError(f"{path} line {line}: must be NAME=value; put a value of several lines in quotes")
        if (value := _VALUE.match(text, name.end())) is None:
            raise PropertyError(f"{path} line {line}: a quotation mark is not closed; close it")
        yield name[1], _without_quotes(value) if name[2] else None, line
        position = value.end()


def _without_quotes(value: re.Match[str]) -> str:
    in_double, in_single, bare = value.groups()
    if in_double is not None:
        return _ESCAPE.sub(_unescaped, in_double)
    if in_single is not None:
        return _ESCAPE.sub(lambda escape: "'" if escape[1] == "'" else escape[0], in_single).replace("$", "$$")
    return bare.partition(" #")[0].rstrip()


def _unescaped(escape: re.Match[str]) -> str:
    is_octal = len(escape[1]) > 1
    return chr(int(escape[1], 8)).strip("\0") if is_octal else _IN_DOUBLE_QUOTES.get(escape[1], escape[0])


def _raw_entries(text: str) -> Iterator[tuple[str, str | None, int]]:
    for number, line in enumerate(text.split("\n"), 1):
        name, equals, value = line.lstrip().partition("=")
        if not name.startswith("#"):
            yield name, value.replace("$", "$$") if equals else None, number
