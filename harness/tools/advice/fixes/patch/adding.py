"""Adds new settings to one of the user's files, in the syntax and with the indentation that the file has there.

A slot is among the lines of a properties file, in a YAML map or list, or in a block of Terraform. Its `neighbours` are
the settings that are there already. The result is a `Splice`: text to insert at one position. Nothing else is
rewritten, so comments and layout stay.

If the layout is not one that is surely understood, `NotSafe` is raised, and the user is told to make the change by
hand.
"""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Any

import yaml

from fencepost.harness.options.cluster_files.described.slots import Slot, Syntax
from fencepost.harness.options.cluster_files.syntax.positions import file_of, position_of
from fencepost.harness.tools.advice.fixes.patch.document import Document, NotSafe, Splice

_LAYOUT = "the layout there is not understood"


def addition(document: Document, number: int, slot: Slot, settings: Mapping[str, str]) -> Splice:
    """Return the change of a file that adds settings to it.

    number: the line of the slot.
    settings: by their keys in the slot.
    Raises NotSafe.
    """
    if slot.neighbours:
        return _beside(document, slot, settings)
    if slot.syntax in (Syntax.NEW_HCL_MAP, Syntax.NEW_MSK_CONFIGURATION):
        return _in_terraform(document, number, slot, settings)
    if slot.syntax is Syntax.EMPTY_HCL:
        return _in_empty_value(document, number, slot, settings)
    return _in_yaml(document, number, slot, settings)


def written(syntax: Syntax, settings: Mapping[str, str]) -> list[str]:
    """The lines of settings, without indentation."""
    forms = {
        Syntax.MAP: '{}: "{}"',
        Syntax.LIST: "- {}={}",
        Syntax.ENTRIES: '- name: {}\n  value: "{}"',
        Syntax.HCL_MAP: '"{}" = "{}"',
        Syntax.NEW_HCL_MAP: '"{}" = "{}"',
    }
    return [line for pair in settings.items() for line in forms.get(syntax, "{}={}").format(*pair).split("\n")]


def _indented(lines: list[str], indent: str = "  ") -> list[str]:
    return [indent + line for line in lines]


def _beside(document: Document, slot: Slot, settings: Mapping[str, str]) -> Splice:
    """Insert settings after the last existing one, or earlier if the diff would show a possible secret there."""
    places: list[int] = []  # the lines, counted from 0, before which the settings could go
    indent = ""
    quote = '"?' if slot.syntax is Syntax.HCL_MAP else ""
    for item in slot.neighbours:
        position = position_of(item.origin)
        if item.name in settings:
            raise NotSafe("the key is there already, without a value")
        if position is None or position.file != file_of(slot.origin):
            continue
        start = rf"\ufeff?(\s*(?:export )?){quote}{re.escape(item.name)}{quote}\s*="
        if match := re.match(start, document.line(position.line - 1)):
            indent = match[1]
            # The value of a map's entry or of a variable may go on in the next line.
            is_whole = not quote and match.string.count('"') % 2 == match.string.count("'") % 2 == 0
            places += [position.line - 1, position.line] if is_whole else [position.line - 1]
    if not places:
        raise NotSafe(_LAYOUT)
    return document.inserted(places[::-1], _indented(written(slot.syntax, settings), indent))


def _in_empty_value(document: Document, number: int, slot: Slot, settings: Mapping[str, str]) -> Splice:
    """Fill an attribute whose value is an empty text, here-document or map."""
    match = re.match(rf'(\s*){slot.key}\s*=\s*(""|\{{\s*\}}|\{{\s*$|<<-?\w+\s*$)', document.line(number))
    if match is None:
        raise NotSafe(_LAYOUT)
    indent, value = match.groups()
    lines = written(Syntax.HCL_MAP if value.startswith("{") else Syntax.LINES, settings)
    if value.endswith("\n"):
        return document.inserted([number + 1], _indented(lines, f"{indent}  "))
    text = json.dumps("\n".join(lines)) if value == '""' else f"{{ {', '.join(lines)} }}"
    return document.changed(Splice(number, *match.span(2), text))


def _in_terraform(document: Document, number: int, slot: Slot, settings: Mapping[str, str]) -> Splice:
    """Add settings to the Terraform block that begins in this line, and ends at the next brace in the first column."""
    end = next((index for index in range(number, len(document.lines)) if document.line(index).rstrip() == "}"), None)
    inside = document.lines[number + 1 : end]
    if (
        end is None
        or not document.line(number).rstrip().endswith("{")
        or any(re.match(r"[^\s#/]", line) for line in inside)
    ):
        raise NotSafe(_LAYOUT)
    lines = _indented(written(slot.syntax, settings))
    if slot.syntax is Syntax.NEW_HCL_MAP:
        return document.inserted([end], ["", *_indented([f"{slot.key} = {{", *lines, "}"])])
    resource = f"aws_msk_configuration.{slot.key}"
    reference = _indented([f"arn      = {resource}.arn", f"revision = {resource}.latest_revision"])
    body = [
        f'name              = "{slot.key.replace("_", "-")}-durability"',
        "server_properties = <<-PROPERTIES",
        *lines,
        "PROPERTIES",
    ]
    # The cluster's own closing brace ends the new resource.
    new = [
        "",
        *_indented(["configuration_info {", *reference, "}"]),
        "}",
        "",
        f'resource "aws_msk_configuration" "{slot.key}" {{',
        *_indented(body),
    ]
    return document.inserted([end], new)


def _in_yaml(document: Document, number: int, slot: Slot, settings: Mapping[str, str]) -> Splice:
    """Add settings to a YAML file.

    Start at the mapping that has `slot.key`, follow the keys of `slot.path` that exist, and create the others.
    """
    node, path, syntax = _mapping_with(document, number, slot.key), slot.path, slot.syntax
    while path and isinstance(node, yaml.MappingNode) and path[0] in _entries(node):
        node, path = _entries(node)[path[0]], path[1:]
    if isinstance(node, yaml.SequenceNode) and syntax is Syntax.MAP and slot.prefix:
        syntax = Syntax.LIST  # Compose takes both
    wanted = yaml.MappingNode if path or syntax is Syntax.MAP else yaml.SequenceNode
    if not isinstance(node, wanted):
        raise NotSafe(_LAYOUT)
    if not path and any(
        str(child.value).partition("=")[0] in settings for child in _nodes([node]) if isinstance(child, yaml.ScalarNode)
    ):
        raise NotSafe("the key is there already, without a value")
    lines = written(syntax, settings)
    for key in reversed(path):
        lines = [f"{key}: |" if syntax is Syntax.NEW_TEXT else f"{key}:", *_indented(lines)]
    return _in_flow(document, node, lines) if node.flow_style else _in_block(document, node, lines)


def _entries(mapping: Any) -> dict[str, Any]:
    return {str(key.value): value for key, value in mapping.value}


def _nodes(roots: list[Any]) -> Iterator[Any]:
    """Yield each YAML node once, even if it has aliases."""
    seen, waiting = set(), list(roots)
    while waiting:
        node = waiting.pop()
        if id(node) not in seen:
            seen.add(id(node))
            yield node
            if isinstance(node, yaml.MappingNode):
                waiting += [part for pair in node.value for part in pair]
            elif isinstance(node, yaml.SequenceNode):
                waiting += node.value


def _mapping_with(document: Document, number: int, name: str) -> Any:
    found = [
        node
        for node in _nodes(document.yaml_nodes)
        if isinstance(node, yaml.MappingNode)
        and any((key.value, key.start_mark.line) == (name, number) for key, _ in node.value)
    ]
    if len(found) != 1:
        raise NotSafe(_LAYOUT)
    return found[0]


def _in_flow(document: Document, node: Any, lines: list[str]) -> Splice:
    """Add entries to a YAML collection in flow style, after its opening bracket. They are written as JSON."""
    number = node.start_mark.line
    bracket = re.compile(r"[{\[]").search(document.line(number), node.start_mark.column)
    if bracket is None:
        raise NotSafe(_LAYOUT)
    entries = json.dumps(yaml.safe_load("\n".join(lines)))[1:-1]
    comma = ", " if bracket.string[bracket.end() :].strip() else ","
    return document.changed(Splice(number, bracket.end(), bracket.end(), entries + comma if node.value else entries))


def _in_block(document: Document, node: Any, lines: list[str]) -> Splice:
    """Add entries to a YAML collection in block style.

    They go after the last entry if that has one line, or else before an entry that begins its line.
    """
    is_mapping = isinstance(node, yaml.MappingNode)
    places, indent = [], ""
    for entry in node.value:
        mark = (entry[0] if is_mapping else entry).start_mark
        before = re.fullmatch("( *)" if is_mapping else "( *)- +", document.line(mark.line)[: mark.column])
        # An alias has the position of its anchor.
        if before and mark.line >= node.start_mark.line:
            places.append(mark.line)
            indent = before[1]
    if not places:
        raise NotSafe(_LAYOUT)
    # A comment belongs to the entry below it.
    places.sort(key=lambda place: not document.line(place - 1).lstrip().startswith("#"))
    *_, last_entry = node.value
    last = last_entry[1] if is_mapping else last_entry
    if isinstance(last, yaml.ScalarNode) and last.start_mark.line == last.end_mark.line == max(places):
        places.append(max(places) + 1)
    return document.inserted(places[::-1], _indented(lines, indent))
