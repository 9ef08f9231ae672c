"""The settings that each version of Bitnami's chart hands to Kafka, and the values that it ignores.

| Chart | Default | Settings come from |
| --- | --- | --- |
| To 23 | 1 broker; ZooKeeper up to 21 | `defaultReplicationFactor` and the like, and `extraEnvVars`; or only `config` |
| 24 to 31 | 3 combined nodes | `extraConfig` and, from 29.2, `extraConfigYaml`; or only `config` |
| 32 | 3 combined nodes | `config` and `overrideConfiguration`, as YAML and not as `name=value` |

From 25.1.6, `secretConfig` is added. From 24, the image ignores `KAFKA_CFG_` variables. Charts 24 to 31 join the
lines of `config` into one, unless its text begins with a line `|`.
"""

from collections.abc import Iterator
from itertools import product
from typing import Any

from fencepost.harness.options.cluster_files.bitnami import versions
from fencepost.harness.options.cluster_files.described.description import AUTO_CREATE, kafka_value, yaml_properties
from fencepost.harness.options.cluster_files.described.slots import Slot, Syntax, lines_slot, yaml_slot
from fencepost.harness.options.cluster_files.described.storage import COMPUTED, DIRECTORY_SETTINGS
from fencepost.harness.options.formats.yaml_tree import (
    NotYaml,
    YamlText,
    at,
    list_at,
    mapping_at,
    text_at,
    yaml_documents,
)
from fencepost.model.configuration.environment import BITNAMI, kafka_properties
from fencepost.model.configuration.known import server_fields
from fencepost.model.configuration.properties_file import Property, parse_properties

CHART_DEFAULTS = "the defaults of Bitnami's chart"
#: The values of charts up to 23 that matter -> (property, the chart's default).
OLD_VALUES = {
    "defaultReplicationFactor": ("default.replication.factor", "1"),
    "offsetsTopicReplicationFactor": ("offsets.topic.replication.factor", "1"),
    "transactionStateLogReplicationFactor": ("transaction.state.log.replication.factor", "1"),
    "transactionStateLogMinIsr": ("transaction.state.log.min.isr", "1"),
    "numPartitions": ("num.partitions", "1"),
    "logFlushIntervalMessages": ("log.flush.interval.messages", "10000"),
    "logFlushIntervalMs": ("log.flush.interval.ms", "1000"),
    "autoCreateTopicsEnable": (AUTO_CREATE, "true"),
    "logRetentionBytes": ("log.retention.bytes", "1073741824"),
    "logRetentionHours": ("log.retention.hours", "168"),
    "logSegmentBytes": ("log.segment.bytes", "1073741824"),
    "logsDirs": ("log.dirs", "/bitnami/kafka/data"),
}
_OVERRIDES = ("extraConfig", "extraConfigYaml", "overrideConfiguration", "secretConfig")
#: From chart 24, these belong under `controller` and `broker`.
_OF_PODS = (
    *("replicaCount", "persistence", "affinity", "podAntiAffinityPreset", "topologySpreadConstraints"),
    *("resources", "livenessProbe", "startupProbe"),
)
#: Values of the chart that are named like a broker's setting, and do take effect.
_KNOWN_VALUES = ("authorizerClassName", "superUsers", "allowEveryoneIfNoAclFound", "interBrokerProtocolVersion")


class Chart:
    """One version of the chart with the user's values.

    values: without those that this version does not have.
    ignored: by what to do about them, the names that have no effect, with their origins.
    is_mismatched: another version would read some of these.
    """

    def __init__(self, version: versions.Version, values: Any) -> None:
        self.version = version
        self._written = values
        self.has_groups = version >= versions.NODE_GROUPS
        self.ignored: dict[str, dict[str, str]] = {}
        self.is_mismatched = False
        self._place = "extraConfig" if self.has_groups else "extraEnvVars"
        if version >= versions.ONLY_YAML:
            self._place = "overrideConfiguration"
        self.values = self._readable(values, is_top=True)
        for group in ("controller", "broker"):
            if group in self.values:
                self.values[group] = self._readable(self.values[group], is_top=False)

    def ignore(self, name: str, origin: str, remedy: str) -> None:
        """Record a value that this version of the chart ignores."""
        self.ignored.setdefault(remedy, {}).setdefault(name, origin)

    def _readable(self, values: Any, is_top: bool) -> Any:
        version = self.version
        is_latest = version >= versions.ONLY_YAML
        exists = {
            **dict.fromkeys((*OLD_VALUES, "logRetentionCheckIntervalMs"), not self.has_groups),
            **dict.fromkeys(_OF_PODS, not (self.has_groups and is_top)),
            **dict.fromkeys(("controller", "broker"), self.has_groups),
            **dict.fromkeys(("zookeeper", "externalZookeeper", "zookeeperMigrationMode"), not is_latest),
            **dict.fromkeys(("overrideConfiguration", "brokerRackAwareness"), is_latest),
            "extraConfig": self.has_groups and not is_latest,
            "extraConfigYaml": version >= versions.YAML_CONFIG and not is_latest,
            "secretConfig": version >= versions.SECRET_CONFIG,
            "kraft": version >= versions.KRAFT and not is_latest,
            "provisioning": version >= versions.PROVISIONING,
            "brokerRackAssignment": version >= (versions.RACKS if self.has_groups else versions.OLD_RACKS)
            and not is_latest,
        }
        exists["startupProbe"] &= version >= versions.STARTUP_PROBE
        lookalikes = {"configurationoverrides", *(name.replace(".", "") for name in server_fields())}
        readable = {}
        for key, value in mapping_at(values).items():
            is_setting = key.lower().replace(".", "") in lookalikes and key not in _KNOWN_VALUES
            # This asks for the mode that the version has anyway.
            is_harmless = (key, at(value, "enabled")) in (("kraft", str(is_latest).lower()), ("zookeeper", "false"))
            if exists.get(key, not is_setting and key != "replicas"):
                readable[key] = value
            elif value and not is_harmless:
                self.is_mismatched |= key in exists
                remedy = "use controller and broker" if self.has_groups else "use the keys of that version"
                is_of_kafka = is_setting or key in (*OLD_VALUES, *_OVERRIDES)
                self.ignore(key, key.origin, f"settings belong in {self._place}" if is_of_kafka else remedy)
        return readable

    def settings(self, own: Any) -> list[Property]:
        """Return Kafka's settings for the node group with the values `own`; later ones win. Raises PropertyError."""
        parts = (self.values, own) if self.has_groups else (own,)
        variables = [item for part in parts for item in variables_of(part)]
        has_file = any(at(part, "config") for part in parts)
        if not (self.has_groups or has_file):
            return [*self._old_settings(), *_visible(kafka_properties(variables, BITNAMI))]
        is_replaced = has_file and self.version < versions.ONLY_YAML
        remedy = "config replaces all other settings" if is_replaced else f"settings belong in {self._place}"
        for item in variables:
            if kafka_properties([item], BITNAMI):
                self.ignore(item.name, item.origin, remedy)
        settings = self._properties(own if at(own, "config") else self.values, "config")
        for key, part in product((*OLD_VALUES, *_OVERRIDES), parts):
            if is_replaced and key != "secretConfig" and at(part, key):
                self.ignore(key, _origin_of(part, key), remedy)
            else:
                settings += self._properties(part, key)
        return settings

    def _old_settings(self) -> Iterator[Property]:
        for key, (name, default) in OLD_VALUES.items():
            text = text_at(self.values, key)
            if text is None:
                yield Property(name, default, CHART_DEFAULTS)
            else:
                # The chart writes large numbers as _10000, to keep Helm from making floats of them.
                yield Property(name, kafka_value(name, text.strip().lstrip("_")), text.origin)

    def _properties(self, part: Any, key: str) -> list[Property]:
        if not (value := at(part, key)):
            return []
        is_parsed = self.version >= versions.ONLY_YAML and key != "secretConfig"
        is_yaml = is_parsed or key == "extraConfigYaml"
        if key == "config" and self.has_groups and not is_parsed and text_at(value) and not value.startswith("|"):
            self.ignore(key, value.origin, "the chart joins its lines into one; use extraConfig")
            return []
        if key == "extraConfigYaml" and isinstance(value, dict) and part is not self.values:
            # Helm's `merge` takes false and 0 for missing values.
            hidden = [name for name in value if value[name] in ("false", "0") and not value[name].is_quoted]
            hidden = [name for name in hidden if at(self.values, key, name) not in (None, value[name])]
            for name in hidden:
                self.ignore(name, name.origin, "put its value in quotes")
            value = {name: text for name, text in value.items() if name not in hidden}
        if isinstance(value, YamlText) and not is_yaml:
            return [item for item in parse_properties(value.in_place, value.source) if not item.name.startswith("|")]
        if isinstance(value, YamlText) and is_parsed:
            value = _parsed(value)
        if isinstance(value, dict) and (is_yaml or key == "extraConfig"):
            return yaml_properties(value)
        form = "YAML, such as min.insync.replicas: 2" if is_yaml else "a text with lines of name=value"
        self.ignore(key, _origin_of(part, key), f"write it as {form}")
        return []

    def slot(self, own: Any) -> Slot | None:
        """Return where a patch can add a setting so that it takes effect."""
        file_owner = own if at(own, "config") else self.values
        if at(file_owner, "config") and self.version < versions.ONLY_YAML:
            return lines_slot(self._properties(file_owner, "config"))
        if not self.has_groups:
            return yaml_slot(own, ("extraEnvVars",), Syntax.ENTRIES, "KAFKA_CFG_")
        for key, part in product(("overrideConfiguration", "extraConfigYaml", "extraConfig"), (self.values, own)):
            if isinstance(at(part, key), dict):
                return yaml_slot(part, (key,), Syntax.MAP)
            if at(part, key):
                return lines_slot(self._properties(part, key)) if key == "extraConfig" else None
        return yaml_slot(self._written, (self._place,), Syntax.NEW_TEXT if self._place == "extraConfig" else Syntax.MAP)


def variables_of(values: Any) -> list[Property]:
    """Return the `extraEnvVars`. One from a Secret has the value COMPUTED."""
    return [
        Property(str(name), (text_at(entry, "value") or COMPUTED).strip(), name.origin)
        for entry in list_at(values, "extraEnvVars")
        if (name := text_at(entry, "name"))
    ]


def _visible(settings: list[Property]) -> list[Property]:
    """Drop the settings from Secrets that do not matter. The other values from Secrets are refused later."""
    return [item for item in settings if item.value != COMPUTED or item.name in (*server_fields(), *DIRECTORY_SETTINGS)]


def _origin_of(mapping: Any, name: str) -> str:
    return next(key.origin for key in mapping_at(mapping) if key == name)


def _parsed(text: YamlText) -> Any:
    """Parse a text like Helm's `fromYaml`, which drops invalid YAML.

    A template in the text becomes an unknown value.
    """
    try:
        return next(iter(yaml_documents(text.in_place.replace("{{", "${{"), text.source)), {})
    except NotYaml:
        return None
