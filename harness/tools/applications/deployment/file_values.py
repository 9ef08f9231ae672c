"""Reads a TOML file, and converts its values. A number or a Boolean may be quoted. All functions raise InputError."""

import re
import shlex
import tomllib
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.text.decoding import decoded
from fencepost.histories.text.durations import read_duration
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.values import FLAG, OBJECT, ValueType, WrongValueError
from fencepost.nemesis.core.targets import is_topic

MOST_BYTES = 1 << 20
_MOST_NESTED = 24
#: A string, a comment, or a sign that ends a key or a part of one.
_TOML_TOKEN = re.compile(
    r'"{3}(?:\\.?|[^\\])*?(?:"{3,5}|\Z)|"(?:\\.|[^"\n])*+"?' r"|'{3}.*?(?:'{3,5}|\Z)|'[^'\n]*+'?|#[^\n]*|[.=,{}\n]",
    re.DOTALL,
)
#: Converts a value of the file. Its error does not repeat the value, which may be secret.
Convert = Callable[[object], Any]
#: What other tools call our keys.
_OTHER_WORDS = {
    **dict.fromkeys(("cmd", "run", "entrypoint"), ("command",)),
    **dict.fromkeys(("healthcheck", "readiness"), ("ready",)),
    **dict.fromkeys(("on-ready", "post-start"), ("after-ready",)),
    **dict.fromkeys(("url", "dsn"), ("address",)),
    **dict.fromkeys(("samples", "path"), ("file",)),
    "replicas": ("instances",),
    "unpause": ("resume",),
    "template": ("value",),
}
#: A line without these is one program with its arguments.
_FOR_THE_SHELL = re.compile(r"[$`;&|<>()*?\[~#\n]|^\s*(?:\w+=|exec |\. )")


def read_text(path: Path, most_bytes: int = MOST_BYTES, keeps_line_ends: bool = False) -> str:
    """Return the content of a file in UTF-8 or UTF-16, with any line ends."""
    try:
        with path.open("rb") as file:
            content = file.read(most_bytes + 1)
        if len(content) > most_bytes:
            raise InputError(f"it is larger than {most_bytes >> 20} MiB; check that it is the right file")
        return decoded(content) if keeps_line_ends else re.sub(r"\r\n?", "\n", decoded(content))
    except OSError as error:
        raise InputError(f"it cannot be read: {error.strerror}") from None
    except UnicodeDecodeError:
        raise InputError("it is not text in UTF-8; save it in that encoding") from None


def read_toml(path: Path) -> dict[str, Any]:
    """Parse a TOML file, and return its tables."""
    _check_nesting(content := read_text(path))
    try:
        return tomllib.loads(content)
    except (RecursionError, ValueError) as error:
        raise InputError(f"it is not valid TOML: {error!s:.150}; check the quotes and brackets there") from None


def _check_nesting(content: str) -> None:
    """Refuse TOML that is nested too deeply, because the parser's time grows with the square of a key's parts."""
    parts = depth = 0
    for token in _TOML_TOKEN.finditer(content):
        if token[0] == ".":
            parts += 1
        elif token[0][0] not in "\"'":
            parts, depth = 0, depth + {"{": 1, "}": -1}.get(token[0], 0)
        if max(parts, depth) >= _MOST_NESTED:
            line = content.count("\n", 0, token.start()) + 1
            raise InputError(f"line {line}: a key has more than {_MOST_NESTED} parts; put a name with dots in quotes")


@contextmanager
def inside(location: object) -> Iterator[None]:
    """Put a file or a key before the message of an InputError."""
    try:
        yield
    except InputError as error:
        raise InputError(f"{location}: {error}") from None


def read_keys(given: object, known: Mapping[str, Convert], outer: Collection[str] = ()) -> dict[str, Any]:
    """Return the converted values of a TOML table, and refuse its unknown keys.

    outer: the keys that belong at the top of the file.
    """
    values: dict[str, Any] = {}
    for written, value in table(given).items():
        key = written.replace("_", "-")
        if key not in known and key in outer:
            raise InputError(f"{key} is not a key of this table; put it at the top of the file, before any table")
        if key not in known:
            hint = did_you_mean(
                key, known, listed_by="" if outer else "fencepost exec --help", other_words=_OTHER_WORDS
            )
            raise InputError(f"there is no key {written!r:.60}; {hint}")
        if key in values:
            raise InputError(f"{key} is given twice; remove one")
        with inside(key):
            values[key] = known[key](value)
    return values


def topic_tables(kind: str, given: object, known: Collection[str]) -> Iterator[tuple[str, dict[str, object]]]:
    """Yield the topic and the content of each `[KIND.TOPIC]`. TOML takes a name with dots for nested tables.

    known: the keys of such a table.
    """
    for topic, content in table(given).items():
        if not is_topic(topic):
            raise InputError(f"{kind} {topic!r:.60}: a topic's name has 1 to 249 letters, digits, '.', '_' and '-'")
        if not isinstance(content, dict):
            raise InputError(f"{kind}.{topic}: it must be a table with a name, such as [{kind}.orders]")
        inner = {key: entry for key, entry in content.items() if isinstance(entry, dict) and key not in known}
        if len(inner) < len(content) or not content:
            yield topic, content
        yield from topic_tables(kind, {f"{topic}.{key}": entry for key, entry in inner.items()}, known)


def _text(value: object) -> str:
    if not isinstance(value, str | int | float):
        raise WrongValueError
    return str(value).lower() if isinstance(value, bool) else str(value)


def _number(value: object) -> int:
    if not (match := re.fullmatch(r"\s*\+?([0-9]{1,18})(?:\.0*)?\s*", str(value))):
        raise WrongValueError
    return int(match[1])


table: ValueType[dict[str, object]] = OBJECT.described_as(
    "a table with a name, such as [service.billing] or [feed.orders]"
)
text = ValueType("one text in quotes", _text)
number = ValueType("a whole number, such as 2", _number)
flag: ValueType[bool] = ValueType(FLAG.allowed, lambda value: FLAG.read(str(value).strip()))
time = ValueType('a time above 0, such as "30s"', text).only_if(read_duration)


def word(value: object) -> str:
    """Return a text that can be an argument of a program, or the value of a variable."""
    if "\0" in text(value):
        raise InputError("it has a null character; remove that")
    return text(value)


def words(value: object) -> list[str]:
    return list(map(word, value)) if isinstance(value, list) else [word(value)]


def pairs(value: object) -> dict[str, str]:
    """Convert a TOML table, or a list of `NAME=VALUE`, to a dictionary.

    TOML takes a name with dots for nested tables.
    """
    if not isinstance(value, dict):
        if not all("=" in entry for entry in words(value)):
            raise InputError('it must be a table, or a list such as ["NAME=VALUE"]')
        return dict(entry.split("=", 1) for entry in words(value))
    by_name: dict[str, str] = {}
    for name, entry in value.items():
        if isinstance(entry, dict):
            by_name |= {f"{name}.{rest}": inner for rest, inner in pairs(entry).items()}
        else:
            by_name[word(name)] = word(entry)
    return by_name


def command(value: object) -> list[str] | str:
    """Return a program with its arguments, or a line if it needs the shell."""
    if not "".join(words(value)[:1]).strip():
        raise InputError("the command is empty")
    if isinstance(value, list):
        return words(value)
    try:
        return word(value) if _FOR_THE_SHELL.search(word(value).strip()) else shlex.split(word(value))
    except ValueError:
        raise InputError("a quotation mark of the command is not closed") from None


def shell_line(value: object) -> str:
    return shlex.join(words(value)) if isinstance(value, list) else word(value)
