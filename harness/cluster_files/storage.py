"""Whether the logs of a container outlive it.

Logs must outlive the container. They do not on tmpfs or `emptyDir`, on a volume without a name, outside any volume, or
with a chart's `persistence.enabled: false`, or if the start command deletes them with `rm -r`. Apache's and Confluent's
images have their own volume at `/var/lib/kafka/data`, which hides one that is mounted above it. ZooKeeper's data must
last too. Ephemeral storage makes some rows of `advise` `UNKNOWN`.

Without `log.dirs`, the image decides: `/tmp/kafka-logs` (Apache), `/var/lib/kafka/data` (Confluent),
`/bitnami/kafka/data`, or under `/kafka` (wurstmeister, Debezium). For an unknown image, any lasting volume counts. In a
properties file, `/dev/shm` and `/run` count as tmpfs, and `/tmp` gets a note.
"""

import posixpath
import re
from collections.abc import Mapping, Sequence

from fencepost.harness.cluster_files.description import Description, values_of
from fencepost.harness.cluster_files.images import APACHE, CONFLUENT, Image
from fencepost.model.configuration.environment import BITNAMI, DEBEZIUM, WURSTMEISTER
from fencepost.model.configuration.properties_file import Property

#: Path in the container -> None for a volume that outlives it, or else where the data is, such as "on tmpfs".
Volumes = Mapping[str, str | None]

TMPFS, NO_VOLUME = "on tmpfs", "in the container, outside any volume"
KAFKAS_DIRECTORY = "/tmp/kafka-logs"
#: Where each vendor's image keeps the logs without log.dirs.
_DIRECTORIES = {
    CONFLUENT: "/var/lib/kafka/data",
    BITNAMI: "/bitnami/kafka/data",
    WURSTMEISTER: "/kafka/kafka-logs",
    DEBEZIUM: "/kafka/data/1",
}
#: A part of the name of a ZooKeeper image -> its folders for snapshots and for the transaction log.
_OF_ZOOKEEPER = {
    "confluentinc/": ("/var/lib/zookeeper/data", "/var/lib/zookeeper/log"),
    "bitnami": ("/bitnami/zookeeper/data",) * 2,
}
_OF_OFFICIAL_ZOOKEEPER = ("/data", "/datalog")
_REMOVAL = re.compile(r"\brm((?: +-[\w-]+)+)((?: +[\"']?[/$][^\s;&|]*)+)")
COMMENT = re.compile(r"(?:^|\s)#.*")


def is_in_memory(path: str) -> bool:
    """Return whether Linux keeps this path on tmpfs."""
    return any(_is_under(path, folder) for folder in ("/dev/shm", "/run", "/var/run"))


def log_directories(properties: Sequence[Property], maker: str | None) -> list[str]:
    """Return the folders of a node's logs and metadata. maker: the vendor whose default applies, if one does."""
    values = values_of(properties)
    listed = values.get("log.dirs") or values.get("log.dir") or _DIRECTORIES.get(maker or "", KAFKAS_DIRECTORY)
    return [entry.strip() for entry in f"{listed},{values.get('metadata.log.dir', '')}".split(",") if entry.strip()]


def note_host_storage(description: Description) -> None:
    """Look at the folders of nodes that run outside containers. Whether /tmp lasts depends on the system."""
    temporary = []
    for source, properties in description.nodes:
        directories = log_directories(properties, None)
        for directory in filter(is_in_memory, directories):
            description.note_ephemeral(source, source, f"{TMPFS} ({directory})")
        if values_of(properties).keys() & {"log.dirs", "log.dir"}:
            temporary += [source for directory in directories if _is_under(directory, "/tmp")]
    description.notes += [
        f"{source}: the logs are under /tmp, which is assumed to last; many systems keep it on tmpfs "
        "or empty it at boot"
        for source in temporary[:1]
    ]


def zookeeper_directories(image: Image, variables: Sequence[Property]) -> list[str]:
    """Return the folders of a ZooKeeper server's data; none if its image is not known."""
    reference, values = f"{image.owner}/{image.name}", values_of(variables)
    is_official = image.name == "zookeeper" and image.owner.rpartition("/")[2] in ("", "library", "docker.io")
    defaults = next(
        (folders for part, folders in _OF_ZOOKEEPER.items() if part in reference),
        _OF_OFFICIAL_ZOOKEEPER if is_official else (),
    )
    return [
        values.get(f"ZOO_{name}") or values.get(f"ZOOKEEPER_{name}") or default
        for name, default in zip(("DATA_DIR", "DATA_LOG_DIR"), defaults, strict=False)
    ]


def with_image_volumes(image: Image, volumes: Volumes) -> Volumes:
    """Add the VOLUMEs of the image's Dockerfile that lie inside a lasting volume, and so hide that part of it."""
    declared: Sequence[str] = ()
    if image.maker in (APACHE, CONFLUENT):
        declared = (_DIRECTORIES[CONFLUENT],)
    elif image.name == "cp-zookeeper":
        declared = _OF_ZOOKEEPER["confluentinc/"]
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
    """Say where a directory is that does not outlive its container, or return None if all do.

    directories: empty if they are not known; any lasting volume is then assumed to hold them.
    """
    if not directories:
        return None if None in volumes.values() else next(iter(volumes.values()), NO_VOLUME)
    for directory in directories:
        mounted = [target for target in volumes if _is_under(directory, target)]
        place = volumes[max(mounted, key=len)] if mounted else NO_VOLUME
        if place is not None:
            return f"{place} ({directory})"
    return None


def _is_under(path: str, folder: str) -> bool:
    return f"{posixpath.normpath(path)}/".startswith(f"{posixpath.normpath(folder).rstrip('/')}/")
