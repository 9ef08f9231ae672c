"""Variables in a Compose file: $NAME, ${NAME}, ${NAME:-default}, ${NAME:?error}, ${NAME:+other}, and $$ for $."""

import re
from collections.abc import Mapping

#: Stands for a variable without a value, so that its name can be reported where it matters.
UNSET = re.compile(r"\0(\w+)\0")
_START = re.compile(r"\$(?:(\$)|([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(:?[-?+])?)", re.ASCII)
_MOST_NESTED = 20


def interpolated(text: str, values: Mapping[str, str], depth: int = 0) -> str:
    """The text with values and defaults in place. A variable that has neither is marked; see UNSET."""
    parts = []
    position = 0
    while depth < _MOST_NESTED and (match := _START.search(text, position)):
        end = _closing_brace(text, match.end()) if match[3] else match.end() - 1
        if end is None:
            break
        parts.append(text[position : match.start()])
        position = end + 1
        if match[1]:
            parts.append("$")
            continue
        name, operator = match[2] or match[3], match[4] or ""
        is_set = bool(values.get(name)) if operator.startswith(":") else name in values
        if operator.endswith("+" if is_set else "-"):
            parts.append(interpolated(text[match.end() : end], values, depth + 1))
        elif not operator.endswith("+"):
            parts.append(values[name] if is_set else f"\0{name}\0")
    return "".join([*parts, text[position:]])


def _closing_brace(text: str, start: int) -> int | None:
    depth = 1
    for position in range(start, len(text)):
        depth += {"{": 1, "}": -1}.get(text[position], 0)
        if depth == 0:
            return position
    return None
