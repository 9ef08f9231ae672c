"""YAML as a tree of texts that know their lines, built from the parser's events.

YAML may have 16 million characters, 100 levels and 2 million values after aliases are expanded. No tag
constructs an object. No scalar is converted either: `no`, `010` and `3.10` stay as they were written.
"""

from collections.abc import Iterator
from typing import Any, Self

import yaml

from fencepost.model.configuration.properties_file import PropertyError

MOST_CHARACTERS = 16_000_000
MOST_DEPTH = 100
#: An alias counts as all the values that it stands for.
MOST_VALUES = 2_000_000
_NULLS = ("", "~", "null", "Null", "NULL")
LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)


class YamlText(str):
    """A scalar with its position.

    source: its file.
    line: its first line, counted from 1.
    tag_of_value: for a key, the tag after it, such as "!reset".
    """

    source: str
    line: int
    tag_of_value: str | None = None
    is_quoted: bool = False

    def __new__(cls, value: str, source: str, line: int) -> Self:
        text = super().__new__(cls, value)
        text.source, text.line = source, line
        return text

    @property
    def origin(self) -> str:
        """The position for messages: "FILE line N"."""
        return f"{self.source} line {self.line}"

    @property
    def in_place(self) -> str:
        """The text with empty lines before it, so that its line numbers are those of its file.

        A block scalar begins after its key's line.
        """
        return "\n" * (self.line if "\n" in self else self.line - 1) + self


class NotYaml(PropertyError):
    """The text breaks YAML's syntax."""


def yaml_documents(text: str, source: str) -> list[Any]:
    """The documents that are not empty. Each value is a dict, a list, a Text or None; keys are Texts.

    Raises NotYaml for a syntax error and PropertyError beyond a limit, in one line that quotes nothing of the file.
    """
    if len(text) > MOST_CHARACTERS:
        raise PropertyError(f"{source}: YAML of more than {MOST_CHARACTERS:,} characters is not read; split the file")
    events = yaml.parse(text, LOADER)
    builder = _Builder(events, source)
    try:
        documents = [builder.value(next(events), 0) for event in events if isinstance(event, yaml.DocumentStartEvent)]
    except yaml.MarkedYAMLError as error:
        line = f" line {error.problem_mark.line + 1}" if error.problem_mark else ""
        hint = "; indent with spaces, not tabs" if "\n\t" in text else ""
        raise NotYaml(f"{source}{line}: not valid YAML: {error.problem}{hint}") from None
    except yaml.YAMLError:
        raise NotYaml(f"{source}: not valid YAML: it has a control character") from None
    return [document for document in documents if document is not None]


class _Builder:
    """Turns parser events into values. An alias shares the value of its anchor, so values must not be mutated."""

    def __init__(self, events: Iterator[Any], source: str) -> None:
        self._events = events
        self._source = source
        #: Anchor -> (its value, how many values that holds, how deep it is).
        self._anchors: dict[str, tuple[Any, int, int]] = {}
        self._values = 0
        self._deepest = 0

    def value(self, event: Any, depth: int) -> Any:
        """The value that begins with this event."""
        line = event.start_mark.line + 1
        if isinstance(event, yaml.AliasEvent):
            if event.anchor not in self._anchors:
                raise NotYaml(
                    f"{self._source} line {line}: not valid YAML: this alias has no complete anchor before "
                    "it; quote a value that begins with *"
                )
            value, size, height = self._anchors[event.anchor]
            self._count(size, depth + height, line)
            return value
        # Measure the size and height of this value alone, because each alias of it counts against the limits again.
        values_before, deepest_before = self._values, self._deepest
        self._deepest = depth
        self._count(1, depth, line)
        if isinstance(event, yaml.ScalarEvent):
            value = None if not event.style and event.value in _NULLS else YamlText(event.value, self._source, line)
            if value is not None and event.style:
                value.is_quoted = True
        elif isinstance(event, yaml.SequenceStartEvent):
            value = list(self._children(depth))
        else:
            value = self._mapping(list(self._children(depth)), line)
        if event.anchor is not None:
            self._anchors[event.anchor] = value, self._values - values_before, self._deepest - depth
        self._deepest = max(self._deepest, deepest_before)
        return value

    def _children(self, depth: int) -> Iterator[Any]:
        previous = None
        while not isinstance(event := next(self._events), yaml.CollectionEndEvent):
            if isinstance(previous, YamlText) and (tag := getattr(event, "tag", None)):
                previous.tag_of_value = tag
            previous = self.value(event, depth + 1)
            yield previous

    def _mapping(self, children: list[Any], line: int) -> dict[YamlText, Any]:
        """Build a mapping, and resolve its merge keys (`<<`).

        Own keys win over merged ones, and an earlier merged mapping over a later one.
        """
        own: dict[YamlText, Any] = {}
        merged: dict[YamlText, Any] = {}
        for key, value in zip(children[::2], children[1::2], strict=True):
            if key == "<<":
                for other in value if isinstance(value, list) else [value]:
                    if not isinstance(other, dict):
                        raise NotYaml(f"{self._source} line {line}: not valid YAML: << needs a mapping")
                    merged = {**other, **merged}
            elif isinstance(key, YamlText):
                own.pop(key, None)
                own[key] = value
            elif key is not None:
                raise NotYaml(f"{self._source} line {line}: not valid YAML: a key must be a text")
        return {**{key: value for key, value in merged.items() if key not in own}, **own}

    def _count(self, values: int, depth: int, line: int) -> None:
        self._values += values
        self._deepest = max(self._deepest, depth)
        if depth > MOST_DEPTH:
            raise PropertyError(f"{self._source} line {line}: YAML nested more than {MOST_DEPTH} deep is not read")
        if self._values > MOST_VALUES:
            raise PropertyError(
                f"{self._source} line {line}: YAML of more than {MOST_VALUES:,} values, with its "
                "aliases expanded, is not read"
            )


def at(value: Any, *keys: str) -> Any:
    """Return the value at this path of keys, or None if a key is missing."""
    for key in keys:
        value = value.get(key) if isinstance(value, dict) else None
    return value


def text_at(value: Any, *keys: str) -> YamlText | None:
    """The scalar under these keys; None for anything else and for an empty one."""
    found = at(value, *keys)
    return found if isinstance(found, YamlText) and found.strip() else None


def mapping_at(value: Any, *keys: str) -> dict[YamlText, Any]:
    """The mapping under these keys; empty for anything else."""
    found = at(value, *keys)
    return found if isinstance(found, dict) else {}


def list_at(value: Any, *keys: str) -> list[Any]:
    """The list under these keys. Another value is a list of one, and nothing is an empty list."""
    found = at(value, *keys)
    if isinstance(found, list):
        return found
    return [found] if found else []


def as_flag(text: str) -> bool | None:
    """A boolean as YAML 1.1 writes it, which Kubernetes, Helm and Spring follow; None for another text."""
    return {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}.get(text.strip().lower())


def flag_at(value: Any, *keys: str) -> bool | None:
    """The boolean under these keys, or None. Raises PropertyError for another scalar."""
    text = text_at(value, *keys)
    if text is not None and as_flag(text) is None:
        raise PropertyError(f"{text.origin}: {keys[-1]} must be true or false")
    return None if text is None else as_flag(text)


def count_at(value: Any, *keys: str, low: int = 0, high: int = 1000) -> int | None:
    """The whole number under these keys, quoted or not, or None. Raises PropertyError for another scalar."""
    text = text_at(value, *keys)
    if text is None:
        return None
    digits = text.strip()
    if not (digits.isascii() and digits.isdigit() and len(digits) < 12 and low <= int(digits) <= high):
        raise PropertyError(f"{text.origin}: {keys[-1]} must be a whole number from {low} to {high:,}")
    return int(digits)


def overlaid(base: Any, other: Any) -> Any:
    """Merge `other` over `base`: mappings are merged key by key, and anything else is replaced."""
    if not (isinstance(base, dict) and isinstance(other, dict)):
        return other
    return {
        **{key: value for key, value in base.items() if key not in other},
        **{key: overlaid(base.get(key), value) for key, value in other.items()},
    }
