"""Accounts for what changes beside the cluster: other services, and the files that no reader has taken."""

import filecmp
import re
from pathlib import Path
from typing import Any

from fencepost.harness.options.cluster_files.described.description import Description, Platform
from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.cluster_files.manifests.kubernetes import kind_of, name_of
from fencepost.harness.options.cluster_files.reading.forms import recognize
from fencepost.harness.options.cluster_files.syntax.relevance import administers_cluster, flat_text
from fencepost.harness.spec.procedures.account import InputAccount
from fencepost.harness.tools.advice.planned.statements import Statement, statements_of, uses_of
from fencepost.model.configuration.properties_file import PropertyError

#: The resources of programs that are only clients of the cluster.
_CLIENTS = re.compile(
    r"kafka(connect|connector|bridge|mirrormaker2?|restproxy)|connect(or)?|schemaregistry|ksqldb|controlcenter"
)
_WORKLOADS = ("deployment", "statefulset")
#: A program with such a name may be a server, or restart the servers.
_OF_CLUSTER = re.compile(r"kafka|zookeeper|strimzi|confluent|operator|broker|controller|global", re.IGNORECASE)
#: No deployment reads these. Of meta.properties, the readers have taken the ids.
_HARMLESS_FILES = (".gitignore", ".gitattributes", ".gitkeep", ".git", ".editorconfig", ".DS_Store", "meta.properties")


class OtherServices:
    """The services that are no Kafka or ZooKeeper nodes, neither in today's files nor in the planned ones."""

    def __init__(self, today: Description, planned: Description) -> None:
        self._sides = today, planned
        parts = [_parts(files) for files in self._sides]
        self._paths = [path for path in parts[0] | parts[1] if all(own.get(path, True) for own in parts)]

    def owner_of(self, statement: Statement) -> str | None:
        """Return the name of such a service, if the statement concerns only them."""
        uses = [use for files in self._sides for use in _users(statement, files)] or [statement]
        owners = [next((path[-1] for path in self._paths if use.path[: len(path)] == path), None) for use in uses]
        return owners[0] if all(owners) else None


def _users(statement: Statement, files: Description) -> list[Statement]:
    """Return the statements of Compose's services that use this variable or this volume."""
    if files.platform is not Platform.COMPOSE or statement.path[0] != "volumes" or len(statement.path) < 2:
        return uses_of(statement, files)
    mounts = sorted(
        stated for stated in statements_of(files) if stated.path[0] == "services" and "volumes" in stated.path
    )
    return [
        mount for mount in mounts if mount.value.partition(":")[0] == statement.path[1] or mount.value.startswith("$")
    ]


def _parts(files: Description) -> dict[tuple[str, ...], bool]:
    """Return the path of each service, resource or subchart -> whether it is apart from the cluster."""
    if files.platform is Platform.COMPOSE:
        paths = {statement.path[:2] for statement in statements_of(files) if statement.path[0] == "services"}
        return {path: path[-1] in files.other_services for path in sorted(paths)}
    parts: dict[tuple[str, ...], bool] = {}
    for document in (content for _, content in files.contents if isinstance(content, dict)):
        if kind_of(document):
            parts[kind_of(document), name_of(document)] = _is_other_resource(document, files)
        elif document.keys() & {"kafka", "cp-kafka"} and "image" not in document:
            parts |= {(str(name),): _is_other_program(name, values) for name, values in document.items()}
    return parts


def _is_other_resource(resource: Any, files: Description) -> bool:
    if kind_of(resource) in _WORKLOADS:
        return name_of(resource) not in files.volume_sources and _is_other_program(name_of(resource), resource)
    return bool(_CLIENTS.fullmatch(kind_of(resource)))


def _is_other_program(name: str, values: Any) -> bool:
    text = flat_text(values)
    images = re.findall(r"\n(?:image|repository): (\S*)", text)
    is_related = any(_OF_CLUSTER.search(text) and not image_of(text).is_companion for text in (name, *images))
    return bool(images) and not is_related and not administers_cluster(text) and "claimName" not in text


def add_skipped_files(account: InputAccount, today: Description, planned: Description) -> None:
    """Account for each file that was not read, and differs."""
    for name in sorted({*today.skipped_files, *planned.skipped_files}):
        sides = [(files.skipped_files[name], files) for files in (today, planned) if name in files.skipped_files]
        if len(sides) == 2 and _are_equal(sides[0][0], sides[1][0]):
            continue
        owners = [_owners_of_file(*side) for side in sides]
        if Path(name).name in _HARMLESS_FILES:
            account.harmless.append(name)
        elif all(owners):
            account.other_services += owners[-1]
        else:
            account.untested.append(f"the unread file {name}")


def _are_equal(first: Path, second: Path) -> bool:
    try:
        return filecmp.cmp(first, second, shallow=False)
    except OSError:
        return False


def _owners_of_file(path: Path, files: Description) -> list[str]:
    """Return the other services that mount a file, or of whose resources it consists."""
    if files.platform is Platform.COMPOSE:
        return [
            name for name, mounts in files.other_services.items() if any(map(path.resolve().is_relative_to, mounts))
        ]
    try:
        documents = recognize(path).documents if path.suffix in (".yaml", ".yml") else []
    except PropertyError:
        return []
    return list(map(name_of, documents)) if all(_is_other_resource(document, files) for document in documents) else []
