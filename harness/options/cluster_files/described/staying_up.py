"""Finds heap sizes and probes that keep a node from staying up, or from starting again.

The fact `nodes-stay-up` is false if a heap (`-Xmx`) is not below its container's memory limit. Heaps come from
`KAFKA_HEAP_OPTS` (1 GiB by default), a chart's `heapOpts` or `heapOptions`, Strimzi's `jvmOptions` and Confluent's
`configOverrides.jvm`. Bitnami's charts 28.0.0 to 32.3.5 give 1 GiB of heap and a limit of 768 MiB by default.

After a crash, a broker opens its port only when it has recovered its logs. No file shows how long that takes. The fact
is open if a liveness or startup probe of that port kills it within five minutes. A probe of the process or of the
controller's port does no harm. The probes that operators add are not checked.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.options.cluster_files.described.facts import (
    NODES,
    Affects,
    Fact,
    FactName,
    refuted,
    without_source,
)
from fencepost.harness.options.cluster_files.described.slots import stated
from fencepost.harness.options.cluster_files.described.volumes import quantity_bytes
from fencepost.harness.options.cluster_files.syntax.positions import position_of
from fencepost.harness.options.cluster_files.syntax.relevance import flat_text
from fencepost.harness.options.formats.yaml_tree import at, count_at, mapping_at, text_at
from fencepost.model.configuration.properties_file import Property

HEAP_VARIABLE = "KAFKA_HEAP_OPTS"
_MIB = 2**20
#: united-manufacturing-hub's issue 975 asks for this, after 180 s had been too short.
_RECOVERY_S = 300
_HEAP = re.compile(r"-(?:Xmx|XX:MaxHeapSize=)(\d+[kmgtKMGT]?)\b")
_ASKS_THE_BROKER = re.compile(
    r"kafka-(?:topics|broker-api|cluster|configs|ready)|/dev/tcp|\b(?:nc|ncat|netstat|kcat|kafkacat)\b"
)
_OTHER_PORT = re.compile("controller|ctrl|jmx|metric|prometheus", re.IGNORECASE)
_KUBERNETES_DEFAULTS = {"initialDelaySeconds": 0, "periodSeconds": 10, "failureThreshold": 3}


def in_binary_units(size: str) -> str:
    """Return a size of Java or Docker, such as 2g, as Kubernetes writes it."""
    return re.sub(r"(?i)([kmgt])b?$", r"\1i", size.strip())


def memory_limit(owner: Any) -> Property | None:
    """Return `resources.limits.memory` of a container, a pool or a chart's values."""
    return stated(at(owner, "resources", "limits"), "memory")


def heap_facts(nodes: str, options: Property | None, limit: Property | None) -> Iterator[Fact]:
    """Yield a false fact if these options of the JVM give a heap that does not fit the limit."""
    if options is None or limit is None or not (sizes := _HEAP.findall(options.value)):
        return
    heap_bytes = quantity_bytes(in_binary_units(sizes[-1]))
    limit_bytes = quantity_bytes(limit.value)
    if heap_bytes and limit_bytes and heap_bytes >= limit_bytes:
        finding = f"the heap of {NODES} (-Xmx{sizes[-1]}) does not fit the memory limit of {limit_bytes // _MIB:,} MiB"
        fitting = f"-Xmx{limit_bytes // 2 // _MIB}m in {options.name}"
        remedy = f"raise the limit to {2 * heap_bytes // _MIB:,} MiB, or set {fitting}"
        origin = options.origin if position_of(options.origin) else limit.origin
        yield refuted(FactName.STAYS_UP, finding, origin, remedy).about(nodes)


def probe_facts(nodes: str, container: Any, settings: Sequence[Property], origin: str) -> Iterator[Fact]:
    """Yield an unverified fact if the probes of a broker's container may kill it during a recovery.

    Raises PropertyError.
    settings: its properties and variables, which show what its ports are for.
    """
    # Kubernetes holds the liveness probe back until the startup probe has succeeded.
    kind = next(
        (key for key in ("startupProbe", "livenessProbe") if _waits_for_logs(at(container, key), settings)), None
    )
    if kind is None:
        return
    probe = container[kind]
    delay_s, period_s, failures = (
        count_at(probe, key, high=2**31) or usual for key, usual in _KUBERNETES_DEFAULTS.items()
    )
    if (allowed_s := delay_s + period_s * failures) < _RECOVERY_S:
        finding = f"after a crash, the {kind} kills {NODES} each time if log recovery takes over {allowed_s} s"
        remedy = f"use a startupProbe that allows {_RECOVERY_S} s or more"
        origin = next((key.origin for key in mapping_at(probe) if key.line), origin)
        yield replace(without_source(FactName.STAYS_UP, finding, origin, remedy), affects=Affects.CRASHES).about(nodes)


def _waits_for_logs(probe: Any, settings: Sequence[Property]) -> bool:
    if (port := text_at(probe, "tcpSocket", "port")) is None:
        return _ASKS_THE_BROKER.search(flat_text(at(probe, "exec"))) is not None
    names = [port, *(item.name for item in settings if item.value == port)]
    names += [name for item in settings for name in re.findall(rf"(\w+)://[^,]*:{re.escape(port)}\b", item.value)]
    return not any(map(_OTHER_PORT.search, names))
