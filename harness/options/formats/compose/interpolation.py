"""Variables in a Compose file: $NAME, ${NAME}, ${NAME:-default}, ${NAME:?error}, ${NAME:+other}, and $$ for $."""

import re
from collections.abc import Mapping
from typing import Any, Self

from fencepost.harness.options.formats.yaml_tree import YamlText
from fencepost.model.configuration.properties_file import PropertyError

#: Stands for a variable without a value, so that its name can be reported where it matters.
UNSET = re.compile(r"\0(\w+)\0")
_START = re.compile(
    r"\$(?:(?P<dollar>\$)|(?P<bare>[A-Za-z_]\w*)|\{(?P<braced>[A-Za-z_]\w*)(?P<operator>:?[-?+])?)", re.ASCII
)
_MOST_NESTED = 20
#: Variables that repeat each other could otherwise fill the memory.
_LONGEST = 1_000_000


class Interpolated(YamlText):
    """A scalar with the values of its variables.

    template: the same with a mark in place of each value, so it has nothing of `.env`.
    """

    template: str

    @classmethod
    def of(cls, value: str, place: YamlText, template: str) -> Self:
        """Return a value at the position of another scalar."""
        text = cls(value, place.source, place.line)
        text.template = template
        return text


def marked(name: str) -> str:
    """Return the placeholder that marks a variable in a text; see UNSET."""
    return f"\0{name}\0"


def template_of(text: str) -> str:
    """Return a text of a Compose file with marks in place of the values of its variables."""
    return text.template if isinstance(text, Interpolated) else text


def with_values(template: str, values: Mapping[str, str]) -> str:
    """Replace the marks of these variables."""
    return UNSET.sub(lambda mark: values.get(mark[1], mark[0]), template)


def interpolated_tree(value: Any, values: Mapping[str, str]) -> Any:
    """Return a copy of a YAML value with the variables in its scalars replaced. Raises PropertyError."""
    if isinstance(value, dict):
        return {key: interpolated_tree(inner, values) for key, inner in value.items()}
    if isinstance(value, list):
        return [interpolated_tree(inner, values) for inner in value]
    if value is None or "$" not in value:
        return value
    return interpolated_at(value, values)


def interpolated_at(text: YamlText, values: Mapping[str, str]) -> Interpolated:
    """Like `interpolated`, for a text of a file. Raises PropertyError if the result would be too long."""
    if sum(len(values.get(start["bare"] or start["braced"], "")) for start in _START.finditer(text)) > _LONGEST:
        raise PropertyError(f"{text.origin}: its variables have more than {_LONGEST:,} characters; shorten them")
    template = _template(text, values, 0)
    return Interpolated.of(with_values(template, values), text, template)


def interpolated(text: str, values: Mapping[str, str]) -> str:
    """The text with values and defaults in place. A variable that has neither is marked; see UNSET."""
    return with_values(_template(text, values, 0), values)


def _template(text: str, values: Mapping[str, str], depth: int) -> str:
    parts = []
    position = 0
    while depth < _MOST_NESTED and (match := _START.search(text, position)):
        last = _closing_brace(text, match.end()) if match["braced"] else match.end() - 1
        if last is None:
            break
        parts.append(text[position : match.start()])
        parts.append(_replacement(match, text[match.end() : last], values, depth))
        position = last + 1
    return "".join([*parts, text[position:]])


def _replacement(start: re.Match[str], argument: str, values: Mapping[str, str], depth: int) -> str:
    """Return the text that replaces one variable.

    argument: the text after its operator, which may have variables too.
    """
    if start["dollar"]:
        return "$"
    name = start["bare"] or start["braced"]
    operator = start["operator"] or ""
    # With a colon, an empty value counts as none.
    is_set = bool(UNSET.sub("", values.get(name, ""))) if operator.startswith(":") else name in values
    if operator.endswith("+"):
        return _template(argument, values, depth + 1) if is_set else ""
    if operator.endswith("-") and not is_set:
        return _template(argument, values, depth + 1)
    return marked(name)


def _closing_brace(text: str, start: int) -> int | None:
    depth = 1
    for position in range(start, len(text)):
        depth += {"{": 1, "}": -1}.get(text[position], 0)
        if depth == 0:
            return position
    return None
