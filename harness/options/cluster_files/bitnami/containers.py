"""The heap, the memory limit and the probes that Bitnami's chart gives to Kafka's containers."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from fencepost.harness.options.cluster_files.bitnami import versions
from fencepost.harness.options.cluster_files.bitnami.settings import CHART_DEFAULTS, Chart, variables_of
from fencepost.harness.options.cluster_files.described.facts import Fact
from fencepost.harness.options.cluster_files.described.machines import Site
from fencepost.harness.options.cluster_files.described.slots import stated
from fencepost.harness.options.cluster_files.described.staying_up import (
    HEAP_VARIABLE,
    heap_facts,
    memory_limit,
    probe_facts,
)
from fencepost.harness.options.formats.yaml_tree import YamlText, at, flag_at, mapping_at
from fencepost.model.configuration.properties_file import Property

_PRESETS_MIB = {
    "nano": 192,
    "micro": 384,
    "small": 768,
    "medium": 1536,
    "large": 3072,
    "xlarge": 6144,
    "2xlarge": 12288,
}
#: Each probe, with the key that replaces it and its defaults.
_PROBES = {
    "livenessProbe": ("customLivenessProbe", {"enabled": "true", "initialDelaySeconds": "10"}),
    "startupProbe": ("customStartupProbe", {"enabled": "false", "initialDelaySeconds": "30", "failureThreshold": "15"}),
}


def container_facts(chart: Chart, own: Any, site: Site) -> Iterator[Fact]:
    """Yield what keeps the pods with these values from staying up. Raises PropertyError."""
    yield from heap_facts(site.name, _heap(chart, own, site), _limit(chart, own))
    if not site.is_broker:
        return
    container = {}
    for kind, (custom, defaults) in _PROBES.items():
        port = "controller" if site.name == "controller" else "client"
        probe = mapping_at(own, kind) | _as_yaml({**defaults, "tcpSocket": {"port": port}}) | mapping_at(own, kind)
        is_of_process = kind == "livenessProbe" and chart.version >= versions.PROBES_THE_PROCESS
        container[kind] = at(own, custom) or (probe if flag_at(probe, "enabled") and not is_of_process else None)
    yield from probe_facts(site.name, container, (), CHART_DEFAULTS)


def _as_yaml(default: Any) -> Any:
    if isinstance(default, dict):
        return {_as_yaml(key): _as_yaml(value) for key, value in default.items()}
    return YamlText(default, CHART_DEFAULTS, 0)


def _heap(chart: Chart, own: Any, site: Site) -> Property | None:
    """Return the JVM's heap options for a group of pods. The group's default hides the top-level `heapOpts`."""
    if variables := [item for part in (own, chart.values) for item in variables_of(part) if item.name == HEAP_VARIABLE]:
        return variables[-1]
    key = f"{site.name}.heapOpts" if chart.has_groups else "heapOpts"
    common = stated(chart.values, "heapOpts")
    if "heapOpts" in own:
        options = stated(own, "heapOpts")
        return replace(options, name=key) if options and options.value else common
    if common is not None:
        chart.ignore(common.name, common.origin, "use controller and broker")
    return Property(key, "-Xmx1024m", CHART_DEFAULTS) if chart.version < versions.RELATIVE_HEAP else None


def _limit(chart: Chart, own: Any) -> Property | None:
    if at(own, "resources") or chart.version < versions.PRESETS:
        return memory_limit(own)
    default = "small" if chart.version >= versions.SMALL_BY_DEFAULT else "none"
    preset = stated(own, "resourcesPreset") or Property("resourcesPreset", default, CHART_DEFAULTS)
    return replace(preset, value=f"{_PRESETS_MIB[preset.value]}Mi") if preset.value in _PRESETS_MIB else None
