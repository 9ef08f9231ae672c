"""The settings that a container's start script makes with plain values. The script is not run.

Its text is searched for assignments of variables and of Kafka's properties. `HIDDEN` stands for a value that the text
does not show. A property is deciding if the result of `advise` depends on it.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence

from fencepost.harness.options.cluster_files.described.storage import COMMENT
from fencepost.harness.options.cluster_files.manifests.pods import HIDDEN, expanded
from fencepost.harness.options.formats.yaml_tree import YamlText
from fencepost.model.configuration.cluster.precedence import RULES
from fencepost.model.configuration.cluster.unmodelled import OF_BROKERS
from fencepost.model.configuration.environment import unquoted
from fencepost.model.configuration.known import is_known_to_brokers
from fencepost.model.configuration.properties_file import Property

_VALUE = r"""("[^"\n]*"|'[^'\n]*'|[^\s;&|"'\\]*)"""
_VARIABLE = re.compile(rf"(?<![\w${{])([A-Z][A-Z0-9_]*)={_VALUE}", re.ASCII)
#: After --override or echo, or in a here-document.
_SETTING = re.compile(rf"(?<![\w./^|-])([a-z][a-z.]*\.[a-z]+) ?= ?{_VALUE}", re.ASCII)
#: $NAME, ${NAME} or ${NAME:-default}
_SHELL_VARIABLE = re.compile(r"\$(?:(\w+)|\{(\w+)(?::?-([^}$]*))?\})", re.ASCII)
_DECIDING = re.compile("|".join(re.escape(name) for rule in RULES for name in rule.names) + r'|(?<=")broker\.rack(?=")')
#: Kafka's tools take settings of topics and clients, which have the same names.
_OF_A_TOOL = re.compile(r"kafka-(?:topics|configs|console)|--(?:add-)?config[ =]+[\"']?[a-z.]+=")


def script_settings(
    scripts: Sequence[YamlText], variables: Sequence[Property]
) -> tuple[list[Property], list[Property]]:
    """Return the variables and the properties that the scripts set.

    A value is HIDDEN if it is computed, or if the scripts set it to different values, as in the branches of an `if`.
    So is a deciding property that they mention in another way, as in an argument of `sed`.
    """
    known = {item.name: item for item in variables}
    exported: list[Property] = []
    settings: list[Property] = []
    for line, origin in _lines(scripts):
        text = expanded(line, known)
        for name, value in _VARIABLE.findall(text):
            exported.append(Property(name, _plain(value, known), origin))
            known[name] = _agreed(item for item in exported if item.name == name)[0]
        found = [
            Property(name, _plain(value, known), origin)
            for name, value in _SETTING.findall(text)
            if is_known_to_brokers(name) or name in OF_BROKERS
        ]
        settings += found
        settings += [
            Property(name, HIDDEN, origin)
            for name in _DECIDING.findall(text.replace("\\.", "."))
            if all(item.name != name for item in found)
        ]
    return _agreed(exported), _agreed(settings)


def _lines(scripts: Sequence[YamlText]) -> Iterator[tuple[str, str]]:
    """Yield each line with its file and number, without comments and without calls of Kafka's tools."""
    for script in scripts:
        first_number = script.line + 1 if "\n" in script else script.line  # a YAML block begins below its key
        for number, line in enumerate(script.split("\n"), first_number):
            commands = re.split(r"&&|;", COMMENT.sub("", line)) if _OF_A_TOOL.search(line) else [line]
            for command in commands:
                if not _OF_A_TOOL.search(command):
                    yield COMMENT.sub("", command), f"{script.source} line {number}"


def _plain(value: str, known: Mapping[str, Property]) -> str:
    """Fill in the known variables. From the first part that the shell would compute, the value is HIDDEN."""

    def replaced(match: re.Match[str]) -> str:
        bare_name, braced_name, default = match.groups()
        if variable := known.get(bare_name or braced_name):
            return variable.value
        return HIDDEN if default is None else default

    text = _SHELL_VARIABLE.sub(replaced, unquoted(value))
    computed = re.search(r"[$`]", text)
    return text if computed is None else text[: computed.start()] + HIDDEN


def _agreed(items: Iterable[Property]) -> list[Property]:
    """Return one property for each name. Its value is HIDDEN unless all assignments agree."""
    found: dict[str, Property] = {}
    for item in items:
        if found.setdefault(item.name, item).value != item.value:
            found[item.name] = Property(item.name, HIDDEN, item.origin)
    return list(found.values())
