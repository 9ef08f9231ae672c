"""The kinds of fault, one class each. The module `kind` explains how to add one."""

from fencepost.nemesis.kinds import (
    accesses,
    administration,
    clock,
    dependencies,
    disk,
    failures,
    log_directories,
    migration,
    partitions,
    process,
    protocol,
    repeated,
    retention,
    store,
    traffic,
    voters,
    zookeeper,
)
from fencepost.nemesis.kinds.kind import DEFINED, PLANES, Injection, Kind

#: Every kind by its name, ordered by plane.
KINDS: dict[str, Kind] = dict(sorted(DEFINED.items(), key=lambda item: PLANES.index(item[1].plane)))

__all__ = [
    "KINDS",
    "Injection",
    "Kind",
    "accesses",
    "administration",
    "clock",
    "dependencies",
    "disk",
    "failures",
    "log_directories",
    "migration",
    "partitions",
    "process",
    "protocol",
    "repeated",
    "retention",
    "store",
    "traffic",
    "voters",
    "zookeeper",
]
