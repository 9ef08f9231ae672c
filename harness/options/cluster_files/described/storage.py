"""Whether the folders of a node survive its restart.

Logs must outlive the container. They do not on tmpfs or `emptyDir`, on a volume without a name, outside any volume, or
with a chart's `persistence.enabled: false`, or if the start command deletes them with `rm -r`. Apache's and Confluent's
images have their own volume at `/var/lib/kafka/data`, which hides one that is mounted above it; `apache/kafka-native`
has none. ZooKeeper's data must last too.

Without `log.dirs`, the image decides: `/tmp/kafka-logs` (Apache), `/var/lib/kafka/data` (Confluent),
`/bitnami/kafka/data`, or under `/kafka` (wurstmeister, Debezium). wurstmeister's folder is named after the container,
so it lasts only with a fixed host name.

Storage is not known to last if the image is unknown and no setting names the folder, if the folder or the volume is
computed, or on a `hostPath` of a pod that may move. On a host, `/dev/shm`, `/run`, `/tmp` and `/var/tmp` do not last,
and Kafka's default is in `/tmp`. Other folders of a host are assumed to last.
"""

import posixpath
import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.options.cluster_files.described.description import Description, node_id_of, roles_of
from fencepost.harness.options.cluster_files.described.facts import (
    NODES,
    Fact,
    FactName,
    FactSource,
    assumed,
    refuted,
    shown,
    without_source,
)
from fencepost.harness.options.cluster_files.described.images import APACHE, CONFLUENT, Image
from fencepost.harness.options.formats.yaml_tree import flag_at, text_at
from fencepost.model.configuration.environment import BITNAMI, DEBEZIUM, WURSTMEISTER
from fencepost.model.configuration.properties_file import Property


class Unsure(str):
    """A storage location that may or may not outlive its container."""


#: Path in the container -> None for a volume that outlives it, or else where the data is, such as "on tmpfs".
Volumes = Mapping[str, str | None]

#: Stands for a folder, or a part of its path, that the files do not show.
COMPUTED = "(computed)"
DIRECTORY_SETTINGS = ("log.dirs", "log.dir", "metadata.log.dir")
TMPFS, NO_VOLUME = "on tmpfs", "in the container, outside any volume"
_NOT_SHOWN = Unsure("in a folder that the files do not show")
KAFKAS_DIRECTORY = "/tmp/kafka-logs"
#: Where each vendor's image keeps the logs without log.dirs.
_DIRECTORIES = {
    CONFLUENT: "/var/lib/kafka/data",
    BITNAMI: "/bitnami/kafka/data",
    WURSTMEISTER: "/kafka/kafka-logs",
    DEBEZIUM: "/kafka/data/1",
}
CONFLUENTS_ZOOKEEPER = ("/var/lib/zookeeper/data", "/var/lib/zookeeper/log")
_REMOVAL = re.compile(r"\brm((?: +-[\w-]+)+)((?: +[\"']?[/$][^\s;&|]*)+)")
COMMENT = re.compile(r"(?:^|\s)#.*")


def with_computed_parts(value: str) -> str:
    """Replace variables, commands and placeholders by COMPUTED."""
    return re.sub(r"\$\{[^}]*\}|\$\([^)]*\)|\$\w*|\0\w+\0|\{\{.*?\}\}|`[^`]*`|<[^>]*>", COMPUTED, value)


def place_on_host(path: str) -> str | None:
    """Say where a path of a host is if it may not survive a reboot, or return None."""
    if with_computed_parts(path).lstrip("/").startswith(COMPUTED):
        return _NOT_SHOWN
    if any(_is_under(path, folder) for folder in ("/dev/shm", "/run", "/var/run")):
        return TMPFS
    if any(_is_under(path, folder) for folder in ("/tmp", "/var/tmp", "/private/tmp")):
        return "in a temporary folder, which many systems empty"
    return None


def storage_fact(name: FactName, place: str | None, origin: str, remedy: str) -> Fact:
    """Return the statement "these logs survive a restart" as true, false or open. `advise` relies on it.

    place: None for a lasting volume (true), words such as "on tmpfs" (false), or an `Unsure` (open).
    origin, remedy: the file and line that show it, and what the user should change there.

    NODES is a placeholder, which `Fact.about` fills with the names of the nodes.
    """
    if place is None:
        return shown(name, f"the logs of {NODES} are on a lasting volume", origin)
    make = without_source if isinstance(place, Unsure) else refuted
    return make(name, f"the logs of {NODES} are {place}", origin, remedy)


def chart_storage(name: FactName, values: Any) -> Fact:
    """Return whether data survives a restart, as a fact, from a chart's `persistence`.

    If that is off, charts mount an emptyDir.
    """
    enabled = text_at(values, "persistence", "enabled")
    if enabled is None:
        return Fact(name, FactSource.DEFAULT, f"the chart claims volumes for {NODES}")
    place = None if flag_at(values, "persistence", "enabled") else "on emptyDir"
    return storage_fact(name, place, enabled.origin, "set persistence.enabled: true")


def moved_folders(settings: Sequence[Property], volumes: Volumes) -> list[Fact]:
    """Return facts on whether the user's own log folders survive a restart, given the volumes that are mounted."""
    remedy = f"use a folder in {next(iter(volumes))}"
    return [
        storage_fact(FactName.STORAGE, volatile_place(_folders(item), volumes), item.origin, remedy)
        for item in _folder_settings(settings)
    ]


def _folder_settings(properties: Sequence[Property]) -> list[Property]:
    items = {item.name: item for item in properties if item.name in DIRECTORY_SETTINGS and item.value}
    return [item for name, item in items.items() if name != "log.dir" or "log.dirs" not in items]


def _folders(item: Property) -> list[str]:
    return [entry.strip() for entry in with_computed_parts(item.value).split(",") if entry.strip()]


def default_directory(maker: str | None) -> str:
    """Where this vendor's image, or else Kafka, keeps the logs without log.dirs."""
    return _DIRECTORIES.get(maker or "", KAFKAS_DIRECTORY)


def uses_default_directory(properties: Sequence[Property]) -> bool:
    """Whether a node has data for which no setting names a folder. A dedicated controller has only its metadata."""
    names = {item.name for item in _folder_settings(properties)}
    return not names or (names == {"metadata.log.dir"} and "broker" in roles_of(properties))


def log_directories(properties: Sequence[Property], default: str) -> list[str]:
    """Return the folders of a node's logs and metadata."""
    stated = [folder for item in _folder_settings(properties) for folder in _folders(item)]
    return [default, *stated] if uses_default_directory(properties) else stated


def host_storage(name: FactName, setting: Property) -> Fact:
    """Return, as a fact, whether the host folders that a setting names survive a reboot."""
    for folder in _folders(setting):
        if place := place_on_host(folder):
            remedy = f"move them while the node is stopped, and set {setting.name}"
            if isinstance(place, Unsure):
                remedy = f"write the folder in {setting.name}"
            return storage_fact(name, _with_folder(place, folder), setting.origin, remedy)
    return replace(shown(name, f"the folders of {NODES} are on a lasting disk", setting.origin), is_assumed=True)


def note_host_storage(description: Description) -> None:
    """Add the storage facts for nodes that run outside containers, or that have reported their folders."""
    for source, properties in description.nodes:
        settings, node_id = _folder_settings(properties), node_id_of(properties)
        facts = [host_storage(FactName.STORAGE, item) for item in settings]
        if uses_default_directory(properties):
            facts.append(_without_folder(source, properties, description))
        description.facts += [fact.about("the brokers" if node_id is None else f"node {node_id}") for fact in facts]


def _without_folder(source: str, properties: Sequence[Property], description: Description) -> Fact:
    """Return the storage fact for a node without log.dirs.

    Only its own complete file proves that Kafka's default applies.
    """
    if description.has_node_files:
        fact = host_storage(FactName.STORAGE, Property("log.dirs", KAFKAS_DIRECTORY, source))
        return replace(fact, source=FactSource.DEFAULT)
    if "broker" not in roles_of(properties):
        return assumed(FactName.STORAGE, f"the folders of {NODES} are on a lasting disk")
    return storage_fact(FactName.STORAGE, _NOT_SHOWN, source, "give the brokers' files")


def with_image_volumes(image: Image, volumes: Volumes) -> Volumes:
    """Add the VOLUMEs of the image's Dockerfile that lie inside a lasting volume, and so hide that part of it."""
    declared: Sequence[str] = ()
    if image.maker in (APACHE, CONFLUENT) and image.name != "kafka-native":
        declared = (_DIRECTORIES[CONFLUENT],)
    elif image.name == "cp-zookeeper":
        declared = CONFLUENTS_ZOOKEEPER
    mounted = set(map(posixpath.normpath, volumes))
    return {
        **volumes,
        **{
            folder: "on the image's own volume, not on the one above it"
            for folder in declared
            if folder not in mounted and not volatile_place([folder], volumes)
        },
    }


def deleted_place(directories: Sequence[str], command: str) -> str | None:
    """Say which directory the command empties with `rm -r`, or return None."""
    removed = [
        re.sub(r"[\"']", "", word).removesuffix("*")
        for options, words in _REMOVAL.findall(COMMENT.sub("", command))
        if "r" in options.lower().replace("--force", "")
        for word in words.split()
    ]
    return next(
        (
            f"deleted by the start command ({directory})"
            for directory in directories
            if any(path.startswith("/") and _is_under(directory, path) for path in removed)
        ),
        None,
    )


def volatile_place(directories: Sequence[str], volumes: Volumes) -> str | None:
    """Say where a directory is that does not outlive its container, else one that may not. None if all do."""
    places = [_with_folder(place, directory) for directory in directories if (place := _place_of(directory, volumes))]
    return min(places, key=lambda place: isinstance(place, Unsure), default=None)


def mount_of(directory: str, targets: Iterable[str]) -> str:
    """The innermost of these mount paths that has the directory; empty if none does."""
    return max((target for target in targets if _is_under(directory, target)), key=len, default="")


def _place_of(directory: str, volumes: Volumes) -> str | None:
    """Return the place of the innermost volume that has the directory. An unknown path may be on any volume."""
    if target := mount_of(directory, volumes):
        return volumes[target]
    lasting = [target for target, place in volumes.items() if place is None or isinstance(place, Unsure)]
    if COMPUTED in directory or not directory.startswith("/"):
        return _NOT_SHOWN if lasting else next(iter(volumes.values()), NO_VOLUME)
    return NO_VOLUME


def _with_folder(place: str, folder: str) -> str:
    return place if folder == COMPUTED else type(place)(f"{place} ({folder})")


def _is_under(path: str, folder: str) -> bool:
    return f"{posixpath.normpath(path)}/".startswith(f"{posixpath.normpath(folder).rstrip('/')}/")
