r"""EDN, the notation of Jepsen's, Knossos' and Maelstrom's histories (https://github.com/edn-format/edn).

Fencepost has its own reader instead of the library `edn_format`, for three reasons. It streams. It knows the line at
which each form begins. It reads every tagged literal as its data, whereas the library rejects unregistered tags. It is
also several times faster. Nothing is ever evaluated.

| EDN | here |
| --- | --- |
| `nil`, `true`, `12`, `12N`, `0x1f`, `1.5M`, `##Inf` | None, bool, int, int, int, float, float |
| `"text"`, `\a`, `:keyword`, `symbol` | str; a keyword without its colon, a namespace stays (`:a/b` is "a/b") |
| `[1 2]`, `(1 2)` | list |
| `#{2 1}` | sorted list |
| `{:a 1}` | dict; a key that is a collection becomes a tuple |
| `#tag form`, `#_ form`, `; text` | the form; nothing; nothing |

Keywords, sets and string keys of maps are read as `Keyword`, `Elements` and `TextKey`. These subclasses of str and list
let `write_form` restore the original notation.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Any

from fencepost.histories.formats.scanning import BETWEEN_FORMS, Notation
from fencepost.histories.formats.source import MAX_DEPTH, TOO_DEEP, Lines

#: The maximum length of a multi-line string, in characters. A missing quotation mark must not swallow the file.
MAX_TEXT = 100_000
_MAX_ATOMS = 10_000
#: A line longer than `_LONG_LINE` is tokenized in batches of `_TOKENS`, with a check of the limits after each.
_LONG_LINE, _TOKENS = 100_000, 10_000

_TOKEN = re.compile(
    r"""[\s,]{0,8}+(
        ;[^\n]*                                # a comment
        | "[^"\\]*+(?:\\.[^"\\]*+)*+(?:"|$)    # a string; an unclosed one continues on the next line
        | \\.[^\s,"()\[\]{};]*                 # a character
        | \#[_{] | [()\[\]{}]
        | [^\s,"()\[\]{};\\]+                  # a number, keyword, symbol, or tag
        | [^\s,]                               # a stray character
    )""",
    re.VERBOSE | re.DOTALL,
)
_INTEGER = re.compile(r"[+-]?[0-9]+N?")
_HEXADECIMAL = re.compile(r"[+-]?0[xX][0-9a-fA-F]+")
_FLOAT = re.compile(r"[+-]?[0-9]+(?:\.[0-9]*)?(?:[eE][+-]?[0-9]+)?M?")
_ESCAPE = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)
_ESCAPED = {"n": "\n", "t": "\t", "r": "\r", "b": "\b", "f": "\f"}
_WRITTEN = {"\\": "\\\\", '"': '\\"', "\n": "\\n", "\t": "\\t", "\r": "\\r"}
_CHARACTERS = {"newline": "\n", "return": "\r", "space": " ", "tab": "\t", "formfeed": "\f", "backspace": "\b"}
_NAMED: dict[str, Any] = {
    "nil": None,
    "true": True,
    "false": False,
    "##Inf": float("inf"),
    "##-Inf": float("-inf"),
    "##NaN": float("nan"),
}
_CLOSES = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_NOTHING = object()


class Keyword(str):
    """A string that EDN writes as a keyword."""

    __slots__ = ()


class TextKey(str):
    """A map key that was an EDN string. Most keys are keywords, and JSON cannot distinguish the two."""

    __slots__ = ()


class _OtherKey(TextKey):
    """A string key in a map that also has a keyword of the same name. The two must not be equal."""

    __slots__ = ()

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _OtherKey) and str.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return ~str.__hash__(self)


def distinct_keys(keys: list[Any]) -> list[Any]:
    """Return the keys, changed so that keys that are equal only in Python differ: :a and "a", or 1 and true."""
    first: dict[Any, str] = {}
    for key in sorted(keys, key=lambda key: isinstance(key, TextKey)):
        first.setdefault(key, _notation(key))
    return [
        key if first[key] == _notation(key) else _OtherKey(key if isinstance(key, str) else write_form(key))
        for key in keys
    ]


def _notation(key: Any) -> str:
    return key if type(key) is str else write_form(key)


class Elements(list[Any]):
    """A list that EDN writes as a set."""

    __slots__ = ()


class _Frame:
    """A collection, or a `#_`, that is being read."""

    __slots__ = ("items", "line", "opened", "streamed")

    def __init__(self, opened: str, line: int, streamed: bool) -> None:
        self.opened = opened
        self.line = line
        self.streamed = streamed
        self.items: list[Any] = []


def read_forms(lines: Lines, pauses: bool = False) -> Iterator[tuple[int, Any]]:
    """Yield each form with the line at which it begins. Raises HistoryError.

    If the text is a single vector or list, yield its elements as they are read.
    pauses: also yield `BETWEEN_FORMS`.
    """
    reader = _Reader(lines, streamed=True)
    for line in lines:
        yield from reader.feed(line)
        if pauses and reader.is_between_forms:
            yield lines.number, BETWEEN_FORMS
    reader.finish()


def read_piece(text: str, lines: Lines) -> list[Any]:
    """Return the forms in a piece of the current line. Raises HistoryError."""
    reader = _Reader(lines, streamed=False)
    forms = [form for _, form in reader.feed(text)]
    reader.finish()
    return forms


class _Reader:
    """Builds forms from tokens. It uses an explicit stack, so deep nesting cannot overflow Python's."""

    def __init__(self, lines: Lines, streamed: bool) -> None:
        self._lines = lines
        self._stack: list[_Frame] = []
        self._atoms: dict[str, Any] = dict(_NAMED)
        self._first, self._ended = streamed, False
        #: The line of a tag that still waits for its form, or 0.
        self._tag = 0
        #: The start of a string that continues on the next line, and its line number.
        self._text, self._text_line = "", 0

    @property
    def is_between_forms(self) -> bool:
        """Whether a whole map on the next line would be yielded, and would change nothing here."""
        is_outside = not self._stack or self._stack[-1].streamed
        return is_outside and not (self._first or self._ended or self._tag or self._text)

    def feed(self, text: str) -> Iterator[tuple[int, Any]]:
        """Read more text, and yield the forms that it completes."""
        atoms, stack, number = self._atoms, self._stack, self._lines.number
        text = self._text + text if self._text else text
        for token in _TOKEN.findall(text) if len(text) < _LONG_LINE else self._tokens(text):
            line = number
            value = atoms.get(token, _NOTHING)
            if value is _NOTHING:
                if token.isdecimal() and token.isascii() and len(token) < 20:
                    value = int(token)  # fast path: many histories are mostly long lists of integers
                elif token in ("]", ")", "}"):
                    value, line = self._close(token)
                else:
                    value, line = self._begin(token, line)
                if value is _NOTHING:
                    continue
            if self._ended:
                raise self._lines.error(f"something follows the end of the history: {token[:40]!r}")
            self._first, self._tag = False, 0
            if not stack or stack[-1].streamed:
                yield line, value
            elif stack[-1].opened == "#_":
                stack.pop()
            else:
                stack[-1].items.append(value)

    def _tokens(self, text: str) -> Iterator[str]:
        matches = _TOKEN.finditer(text)
        while tokens := [match[1] for match in islice(matches, _TOKENS)]:
            self._lines.pace()
            yield from tokens

    def finish(self) -> None:
        """Mark the end of the text. Raises HistoryError if a form is still open."""
        if self._text:
            raise self._lines.error("truncated: this string has no end", self._text_line)
        if self._stack:
            frame = self._stack[-1]
            raise self._lines.error(
                f"truncated: the history ends within this {frame.opened!r} (its writer was killed or the disk was "
                "full)",
                frame.line,
            )
        if self._tag:
            raise self._lines.error("truncated: a tag is not followed by a value", self._tag)

    def _begin(self, token: str, line: int) -> tuple[Any, int]:
        """Handle a token that is a value or opens a form."""
        first = token[0]
        if first == ";":
            return _NOTHING, line
        if token in _CLOSES or token == "#_":
            if self._ended:
                raise self._lines.error(f"something follows the end of the history: {token!r}")
            if len(self._stack) >= MAX_DEPTH:
                raise self._lines.error(TOO_DEEP)
            self._stack.append(_Frame(token, line, self._first and token in ("[", "(")))
            self._first, self._tag = False, 0
            return _NOTHING, line
        if first == '"':
            return self._string(token, line)
        if first == "#" and not token.startswith("##"):
            self._tag = line
            return _NOTHING, line
        value = _atom(token)
        if value is _NOTHING:
            raise self._lines.error(f"not EDN: {token[:40]!r}")
        if len(self._atoms) < _MAX_ATOMS and len(token) <= 40:
            self._atoms[token] = value
        return value, line

    def _string(self, token: str, line: int) -> tuple[Any, int]:
        """Handle a string, or the start of one that continues on the next line."""
        begun, self._text = self._text_line if self._text else line, ""
        if len(token) == 1 or token[-1] != '"' or _is_escaped(token):
            if len(token) > MAX_TEXT:
                raise self._lines.error(f"this string has no end within {MAX_TEXT} characters", begun)
            self._text, self._text_line = token, begun
            return _NOTHING, begun
        return _content(token), begun

    def _close(self, token: str) -> tuple[Any, int]:
        """Return the collection that this token closes, and its first line."""
        frame = self._stack.pop() if self._stack else None
        if frame is None or _CLOSES.get(frame.opened) != token or self._tag:
            against = f"; line {frame.line} opened {frame.opened!r}" if frame is not None else ""
            raise self._lines.error(f"{token!r} has no matching opening bracket{against}")
        if frame.streamed:
            self._ended = True
            return _NOTHING, frame.line
        items = frame.items
        if frame.opened == "{":
            if len(items) % 2:
                raise self._lines.error("a map with a key that has no value", frame.line)
            made = dict(zip(map(_hashable, items[::2]), items[1::2], strict=True))
            if 2 * len(made) < len(items):
                made = dict(zip(distinct_keys([*map(_hashable, items[::2])]), items[1::2], strict=True))
            if 2 * len(made) < len(items):
                raise self._lines.error("a map has the same key twice", frame.line)
            return made, frame.line
        return (Elements(sorted_elements(items)) if frame.opened == "#{" else items), frame.line


def _atom(token: str) -> Any:
    """Parse a number, keyword, character or symbol. Return `_NOTHING` for anything else."""
    first = token[0]
    if first == ":":
        return Keyword(token[1:]) if len(token) > 1 else _NOTHING
    if first == "\\":
        return _character(token[1:])
    if first.isdigit() or (first in "+-" and token[1:2].isdigit()):
        try:
            if _INTEGER.fullmatch(token):
                return int(token.rstrip("N"))
            if _HEXADECIMAL.fullmatch(token):  # in Clojure's #object[... 0x1f2 ...]
                return int(token, 16)
            return float(token.rstrip("M")) if _FLOAT.fullmatch(token) else _ratio(token)
        except ValueError:  # Python limits the digits that it converts
            return _NOTHING
    return token if first.isalpha() or first in "+-*/!_?$%&=<>.'" else _NOTHING


def _ratio(token: str) -> Any:
    """Keep a Clojure ratio as a string. Return `_NOTHING` for any other malformed number."""
    return token if re.fullmatch(r"[+-]?[0-9]+/[0-9]+", token) else _NOTHING


def _character(name: str) -> Any:
    if len(name) == 1:
        return name
    if re.fullmatch(r"u[0-9a-fA-F]{4}", name):
        return chr(int(name[1:], 16))
    return _CHARACTERS.get(name, _NOTHING)


def _content(string: str) -> str:
    if "\\" not in string:
        return string[1:-1]
    # Java escapes a character beyond 16 bits as two surrogates.
    return _ESCAPE.sub(_unescaped, string[1:-1]).encode("utf-16", "surrogatepass").decode("utf-16", "surrogatepass")


def _unescaped(match: re.Match[str]) -> str:
    escape = match[1]
    return chr(int(escape[1:], 16)) if len(escape) == 5 else _ESCAPED.get(escape, escape)


def _is_escaped(token: str) -> bool:
    """Return whether the token's final quotation mark is escaped."""
    before = token[1:-1]
    return (len(before) - len(before.rstrip("\\"))) % 2 == 1


def _hashable(value: Any) -> Any:
    """Return the value as a map key. Collections become tuples."""
    if type(value) is str:
        return TextKey(value)
    if isinstance(value, list):
        return tuple(map(_hashable, value))
    if isinstance(value, dict):
        return tuple((key, _hashable(item)) for key, item in value.items())
    return value


def sorted_elements(items: list[Any]) -> list[Any]:
    """Sort a set's elements, even if their types differ."""
    try:
        return sorted(items)
    except TypeError:
        return sorted(items, key=repr)


def _decode_atom(token: str) -> Any:
    value = _content(token) if token[0] == '"' else _NAMED.get(token, _atom(token))
    if value is _NOTHING:
        raise ValueError(token)
    return value


EDN_NOTATION = Notation(True, _decode_atom, TextKey, lambda items: Elements(sorted_elements(items)))

# --- writing ----------------------------------------------------------------------------------------------------------


def write_form(value: Any) -> str:
    """Return the value as one line of EDN. Raises TypeError for an unsupported type."""
    if value is None:
        return "nil"
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, Keyword):
        return f":{value}"
    if isinstance(value, str):
        return '"' + "".join(_WRITTEN.get(character, character) for character in value) + '"'
    if isinstance(value, int):
        return str(value)
    if isinstance(value, float):
        return _write_float(value)
    if isinstance(value, (list, tuple)):
        opened, closed = ("#{", "}") if isinstance(value, Elements) else ("[", "]")
        return f"{opened}{' '.join(map(write_form, value))}{closed}"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{write_form(key)} {write_form(item)}" for key, item in value.items()) + "}"
    raise TypeError(f"EDN has no notation for {type(value).__name__}")


def _write_float(value: float) -> str:
    if value != value:
        return "##NaN"
    if value in (float("inf"), float("-inf")):
        return "##Inf" if value > 0 else "##-Inf"
    return repr(value)
