"""Turns the output of `terraform show -json`, for a state or a plan, into the blocks of one module."""

import json
import re
from collections.abc import Iterator
from typing import Any

from fencepost.harness.options.cluster_files.syntax.hcl import Block, Constant, Expression
from fencepost.harness.options.formats.yaml_tree import at, list_at, mapping_at
from fencepost.model.configuration.properties_file import PropertyError

CONFIGURATION = "aws_msk_configuration"
#: The types of resource that matter, with the attributes that a plan must not leave open.
_NEEDED = {
    "aws_msk_cluster": ("kafka_version", "number_of_broker_nodes", "configuration_info"),
    CONFIGURATION: ("server_properties",),
    "aws_msk_topic": ("replication_factor", "partition_count", "configs"),
    "kafka_topic": ("replication_factor", "partitions", "config"),
    "aws_appautoscaling_target": (),
}


def is_shown(text: str) -> bool:
    """Whether a text is the output of `terraform show -json`."""
    return re.match(r"\s*\{", text) is not None and '"format_version"' in text and '"root_module"' in text


def shown_blocks(text: str, source: str) -> list[Block]:
    """Return the resources of all modules in the output of `terraform show -json`. Raises PropertyError."""
    try:
        top = json.loads(text)
        found = list(_resources(at(top, "planned_values", "root_module") or at(top, "values", "root_module")))
        blocks = [_resource(resource, found, source) for resource in found]
    except ValueError, RecursionError:
        raise PropertyError(f"{source}: not valid JSON; give the whole output of `terraform show -json`") from None
    _refuse_unknown(top, source)
    return blocks


def _resources(module: Any) -> Iterator[Any]:
    for resource in list_at(module, "resources"):
        if str(at(resource, "type")) in _NEEDED and at(resource, "mode") != "data":
            yield resource
    for child in list_at(module, "child_modules"):
        yield from _resources(child)


def _refuse_unknown(plan: Any, source: str) -> None:
    for change in list_at(plan, "resource_changes"):
        for name in _NEEDED.get(str(at(change, "type")), ()):
            unknown = at(change, "change", "after_unknown", name)
            if unknown is True or True in mapping_at(unknown).values():
                where = f"{source}: {name} of {at(change, 'address')}"
                raise PropertyError(f"{where} is known only after apply; give the state after that")


def _label(resource: Any) -> str:
    return re.sub(r"[^\w-]+", "-", str(at(resource, "address") or at(resource, "name")))


def _resource(resource: Any, found: list[Any], source: str) -> Block:
    """Convert one resource of the JSON output to a block.

    A cluster refers to its configuration as it would in a file. A plan has no `arn` yet for a new one.
    """
    origin = f"{source}, {at(resource, 'address')}"
    block = _block(("resource", resource["type"], _label(resource)), at(resource, "values"), origin)
    for info, values in zip(
        block.inner("configuration_info"), list_at(resource, "values", "configuration_info"), strict=False
    ):
        meant = [
            other
            for other in found
            if other["type"] == CONFIGURATION and at(other, "values", "arn") == at(values, "arn")
        ]
        info.attributes["arn"] = Constant(f"{CONFIGURATION}.{_label(meant[0])}" if len(meant) == 1 else "", origin)
        if meant and at(values, "revision") == at(meant[0], "values", "latest_revision"):
            info.attributes.pop("revision", None)
    return block


def _block(labels: tuple[str, ...], values: Any, origin: str) -> Block:
    attributes: dict[str, Expression] = {}
    blocks = []
    for name, value in mapping_at(values).items():
        if isinstance(value, list) and all(isinstance(entry, dict) for entry in value):
            blocks += [_block((name,), entry, origin) for entry in value]
        elif value is not None:
            attributes[name] = Constant(value, origin)
    return Block(labels, origin, attributes, blocks)
