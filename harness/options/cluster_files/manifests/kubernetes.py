"""What all readers of Kubernetes manifests need: the resources of a file, with their kinds, names and positions."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.options.formats.yaml_tree import YamlText, list_at, mapping_at, text_at


def resources(documents: Sequence[Any], kinds: Sequence[str] = (), group: str = "") -> list[Any]:
    """The resources, also from lists as `kubectl get -o yaml` prints them.

    kinds: in lower case; empty for all.
    group: a part of their apiVersion.
    """
    found = [item for document in documents for item in (list_at(document, "items") or [document])]
    return [
        item
        for item in found
        if kind_of(item)
        and (not kinds or kind_of(item) in kinds)
        and (version := text_at(item, "apiVersion"))
        and group in version
    ]


def distinct(found: Sequence[Any]) -> list[Any]:
    """The first resource of each kind and name. A second one would replace it, and not add nodes."""
    first: dict[tuple[str, str], Any] = {}
    for resource in found:
        first.setdefault((kind_of(resource), name_of(resource)), resource)
    return list(first.values())


def kind_of(resource: Any) -> str:
    """Return a resource's kind in lower case; empty if the document is no resource."""
    return (text_at(resource, "kind") or "").lower()


def name_of(resource: Any) -> str:
    """Return a resource's `metadata.name`."""
    return str(text_at(resource, "metadata", "name") or "(no name)")


def origin_of(resource: Any) -> str:
    """Return the file and line of a resource's `kind`."""
    kind: YamlText = resource["kind"]
    return kind.origin


def origin_at(mapping: Any, otherwise: str) -> str:
    """The file and line of a mapping's first key."""
    return next((key.origin for key in mapping_at(mapping) if isinstance(key, YamlText)), otherwise)
