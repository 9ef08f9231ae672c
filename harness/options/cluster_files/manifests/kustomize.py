"""Finds the directives of Kustomize that make the deployed cluster differ from its files.

Kustomize is not run. A kustomization that only lists the given files, or patches other programs, costs no verdict. No
gate passes if it patches or renames Kafka's resources, leaves some out, or names resources that are not given. Then
pipe in the output of `kustomize build`.
"""

from collections.abc import Collection, Iterator, Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.described.facts import (
    PIPE_KUSTOMIZE,
    Fact,
    unread,
)
from fencepost.harness.options.cluster_files.manifests.kubernetes import kind_of, name_of, origin_of
from fencepost.harness.options.cluster_files.syntax.relevance import flat_text, may_change_cluster
from fencepost.harness.options.formats.yaml_tree import (
    YamlText,
    at,
    list_at,
    mapping_at,
    text_at,
    yaml_documents,
)
from fencepost.model.configuration.properties_file import PropertyError, read_text

_LISTS = ("resources", "bases", "components")
_PATCHES = ("patches", "patchesStrategicMerge", "patchesJson6902")
_HARMLESS = (
    *("apiVersion", "kind", "metadata", "namespace", "commonAnnotations", "commonLabels", "labels"),
    *("generatorOptions", "sortOptions", "buildMetadata", "crds", "openapi", "configurations"),
)
#: Each entry of these acts on what its `name` says.
_BY_NAME = ("replicas", "images", "configMapGenerator", "secretGenerator")


def is_kustomization(document: Any) -> bool:
    """Whether a YAML document is a Kustomization. It need not state its kind."""
    return any(Path(key.source).stem.lower() == "kustomization" for key in list(mapping_at(document))[:1])


def patch_files(documents: Sequence[Any]) -> set[Path]:
    """The files that are patches. They look like resources, but are not whole."""
    entries = (
        entry
        for document in filter(is_kustomization, documents)
        for key in _PATCHES
        for entry in list_at(document, key)
    )
    return {path for entry in entries if (path := _patch_file(entry))}


def _path(name: YamlText) -> Path:
    return (Path(name.source).parent / name).resolve()


def _patch_file(entry: Any) -> Path | None:
    name = text_at(entry, "path") or text_at(entry)
    return _path(name) if name and "\n" not in name else None


def unapplied_directives(documents: Sequence[Any], used: Sequence[Any], given: Collection[Path]) -> Iterator[Fact]:
    """Yield an unverified fact for each directive that may change the cluster.

    used: the resources from which the cluster was read.
    given: all files of the input, resolved.
    """
    sources = [(Path(resource["kind"].source).resolve(), resource) for resource in used]
    listed = {
        Path(next(iter(document)).source).resolve().parent: (
            document,
            [name for key in _LISTS for name in _names(document, key)],
        )
        for document in filter(is_kustomization, documents)
    }
    # What deploys the cluster: its files, and each kustomization that lists something which does.
    deploying = {path for path, _ in sources}
    for _ in listed:
        deploying |= {folder for folder, (_, names) in listed.items() if deploying.intersection(map(_path, names))}
    for folder, (one, names) in listed.items():
        if folder not in deploying and not may_change_cluster(flat_text(one)):
            continue
        for name in names:
            if _path(name) not in given and _path(name) not in listed:
                yield unread("a resource of the kustomization is not given", name.origin, PIPE_KUSTOMIZE)
        for key in one:
            if key not in (*_HARMLESS, *_LISTS) and any(_may_apply(key, entry, used) for entry in list_at(one, key)):
                yield unread(f"Kustomize's {key} is not applied", key.origin, PIPE_KUSTOMIZE)
    named = {_path(name) for _, names in listed.values() for name in names}
    for path, resource in sources:
        if path.parent in listed and path not in named and kind_of(resource) != "kafkatopic":
            yield unread(f"no kustomization lists {name_of(resource)}", origin_of(resource), PIPE_KUSTOMIZE)


def _names(kustomization: Any, key: str) -> list[YamlText]:
    return [name for name in list_at(kustomization, key) if isinstance(name, YamlText)]


def _may_apply(key: str, entry: Any, used: Sequence[Any]) -> bool:
    """Whether one entry of a directive may change these resources. An unknown directive may."""
    if key in _BY_NAME:
        name = text_at(entry, "name") or ""
        return any(name == name_of(resource) or f"image: {name}" in flat_text(resource) for resource in used)
    if key not in _PATCHES:
        return True
    kinds = [kind_of(target) for target in _targets(entry)]
    # A kind that is no plain word is a regular expression.
    return not kinds or any(not kind.isalnum() or kind in map(kind_of, used) for kind in kinds)


def _targets(patch: Any) -> list[Any]:
    if at(patch, "target"):
        return [patch["target"]]
    path = _patch_file(patch)
    try:
        text = read_text(path) if path and path.is_file() else text_at(patch, "patch") or text_at(patch) or ""
        return yaml_documents(text, "a patch")
    except PropertyError:
        return []
