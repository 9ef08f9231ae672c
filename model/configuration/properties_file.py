r"""Parses Java's properties format, which Kafka's configuration files use.

- A comment starts with `#` or `!`.
- A name ends at the first `=`, `:` or whitespace.
- A backslash at the end of a line continues it on the next line, whose leading whitespace is dropped.
- `\t \n \r \f \uXXXX` are escapes. Any other escaped character stands for itself.
- If a name occurs twice, its last value applies.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from fencepost.histories.errors import InputError
from fencepost.histories.text.decoding import decoded

MAX_FILE_BYTES = 64 * 2**20
_BLANKS = " \t\f"
_ESCAPES = {"t": "\t", "n": "\n", "r": "\r", "f": "\f"}


class PropertyError(InputError):
    """Invalid properties. Each argument is one line that names a property and says what it must be."""

    def __str__(self) -> str:
        return "\n".join(self.lines())

    def lines(self) -> list[str]:
        """Return the error lines with normalised whitespace."""
        return [" ".join(str(line).split()) for line in self.args]


@dataclass(frozen=True, slots=True)
class Property:
    """One property. `origin` says where it was set, such as "server.properties line 12"."""

    name: str
    value: str
    origin: str


def read_properties_file(path: Path) -> list[Property]:
    """Return the properties of a file in order. Raises PropertyError if it cannot be read."""
    return parse_properties(read_text(path), str(path))


def read_text(path: Path) -> str:
    """Return the text of a file. Raises PropertyError if it cannot be read or is larger than MAX_FILE_BYTES."""
    try:
        with path.open("rb") as file:
            content = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise PropertyError(f"{path}: cannot be read: {error.strerror or error}") from None
    if len(content) > MAX_FILE_BYTES:
        raise PropertyError(f"{path}: a file of more than {MAX_FILE_BYTES // 2**20} MiB is not read as a configuration")
    try:
        return decoded(content)
    except UnicodeDecodeError:
        # Java's default encoding for properties files.
        return content.decode("latin-1")


def parse_properties(text: str, source: str) -> list[Property]:
    """Return the properties of a text in order. `source` names the text in origins and errors."""
    properties = []
    for number, line in _logical_lines(text):
        origin = f"{source} line {number}"
        name, value = _split(line)
        properties.append(Property(_unescape(name, origin), _unescape(value, origin).strip(), origin))
    return properties


def _logical_lines(text: str) -> Iterator[tuple[int, str]]:
    """Yield (first line number, line with its continuations joined). Skip comments and blank lines."""
    joined: list[str] = []
    first = 0
    for number, line in enumerate(text.replace("\r\n", "\n").replace("\r", "\n").split("\n"), 1):
        rest = line.lstrip(_BLANKS)
        if not joined:
            if not rest or rest[0] in "#!":
                continue
            first = number
        if _continues(rest):
            joined.append(rest[:-1])
        else:
            yield first, "".join([*joined, rest])
            joined = []
    if any(joined):
        yield first, "".join(joined)


def _continues(line: str) -> bool:
    """Return whether the line ends with an odd number of backslashes."""
    return (len(line) - len(line.rstrip("\\"))) % 2 == 1


def _split(line: str) -> tuple[str, str]:
    """Return the name and the value, both still escaped."""
    end = 0
    while end < len(line) and line[end] not in "=:" + _BLANKS:
        end += 2 if line[end] == "\\" else 1
    rest = line[end:].lstrip(_BLANKS)
    if rest and rest[0] in "=:":
        rest = rest[1:].lstrip(_BLANKS)
    return line[:end], rest


def _unescape(text: str, origin: str) -> str:
    if "\\" not in text:
        return text
    parts: list[str] = []
    position = 0
    while position < len(text):
        character = text[position]
        position += 1
        if character != "\\" or position == len(text):
            parts.append(character)
            continue
        escaped = text[position]
        position += 1
        if escaped == "u":
            digits = text[position : position + 4]
            if len(digits) < 4 or any(digit not in "0123456789abcdefABCDEF" for digit in digits):
                raise PropertyError(f"{origin}: \\u needs four hexadecimal digits; write a backslash as \\\\")
            parts.append(chr(int(digits, 16)))
            position += 4
        else:
            parts.append(_ESCAPES.get(escaped, escaped))
    return "".join(parts)
