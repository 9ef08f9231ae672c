"""Compares the texts of today's files and the planned ones, to find the differences that no reader knows."""

import re
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from fencepost.harness.options.cluster_files.described.description import Description, Platform
from fencepost.harness.options.cluster_files.manifests.kubernetes import kind_of, name_of

_ASSIGNMENT = re.compile(r"\s*(?:export\s+)?([\w.-]+)\s*=(.*)", re.DOTALL)
#: The value of a key such as `cruiseControl: {}`, whose presence switches something on.
_EMPTY = "{}"


class Statement(NamedTuple):
    """One value in a file.

    path: the keys that lead to it. The first of a Kubernetes resource are its kind and its name.
    """

    path: tuple[str, ...]
    value: str

    @property
    def words(self) -> str:
        """Its place, without its value, which may be a secret."""
        return ".".join(self.path)

    def sets(self, settings: Collection[str]) -> bool:
        """Return whether it gives one of these settings, in any spelling such as KAFKA_NUM_IO_THREADS."""
        key = _letters(self.path[-1])
        return any(re.fullmatch(f"(kafka|kafkacfg|zookeeper|zoo)?{_letters(name)}", key) for name in settings)


def _letters(name: str) -> str:
    return re.sub("[^a-z0-9]", "", name.lower())


def statements_of(description: Description) -> set[Statement]:
    """Return all values of the files that were read, apart from the reports of Kafka's tools."""
    found: set[Statement] = set()
    for name, content in description.contents:
        if isinstance(content, str):
            found.update(_of_lines((), content, name))
        else:
            found.update(_of_value((kind_of(content), name_of(content)) if kind_of(content) else (), content))
    return found


def differing_statements(today: Description, planned: Description) -> list[Statement]:
    """Return the statements that only one side has. An empty mapping that the other side fills counts by its keys."""
    differing = statements_of(today) ^ statements_of(planned)
    filled = {statement.path[:length] for statement in differing for length in range(len(statement.path))}
    return sorted(statement for statement in differing if statement.value != _EMPTY or statement.path not in filled)


def uses_of(variable: Statement, description: Description) -> list[Statement]:
    """Return the statements of Compose's services that refer to a variable of an environment file, with its value."""
    if description.platform is not Platform.COMPOSE or len(variable.path) > 1:
        return []
    stated = sorted(statement for statement in statements_of(description) if statement.path[0] == "services")
    # Through an env_file, a server may get the variable itself.
    if any(
        "env_file" in statement.path and statement.path[1] not in description.other_services for statement in stated
    ):
        return []
    name, value = re.escape(variable.path[0]), variable.value.strip("\"'")
    reference = re.compile(rf"\${name}\b|\$\{{{name}\b[^}}]*\}}")
    return [
        statement._replace(value=value.join(reference.split(statement.value)))
        for statement in stated
        if reference.search(statement.value)
    ]


def _of_value(path: tuple[str, ...], value: Any) -> Iterator[Statement]:
    if isinstance(value, dict) and value:
        for key, inner in value.items():
            yield from _of_value((*path, str(key)), inner)
    elif isinstance(value, list) and value:
        for index, item in enumerate(value):
            if isinstance(item, dict) and item.keys() == {"name", "value"}:
                yield from _of_value((*path, str(item["name"])), item["value"])
            elif isinstance(item, str) and (match := _ASSIGNMENT.fullmatch(item)):
                yield Statement((*path, match[1]), match[2])
            else:
                yield from _of_value((*path, str(item.get("name", index) if isinstance(item, dict) else index)), item)
    elif isinstance(value, str) and "\n" in value:
        yield from _of_lines(path, value, "text")
    elif path and not isinstance(value, dict):
        # An empty value can switch a default off, as `command: []` does.
        yield Statement(path, str(value) if value or value == "" else _EMPTY)
    elif isinstance(value, dict) and path:
        yield Statement(path, _EMPTY)


def _of_lines(path: tuple[str, ...], text: str, name: str) -> Iterator[Statement]:
    for line in map(str.strip, re.sub(r"\\\r?\n\s*", "", text).splitlines()):
        if match := _ASSIGNMENT.fullmatch(line):
            yield Statement((*path, match[1]), match[2].strip())
        elif line and not line.startswith(("#", "!")):
            yield Statement((*path, name), line)
