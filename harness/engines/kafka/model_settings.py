"""Translates the model's configuration into the settings and feature levels of Kafka's servers."""

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.obstacles.virtual_obstacles import ELIGIBLE_LEADERS, UNUSED_FEATURES
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.known import TRANSACTION_VERSION, client_fields, definitions
from fencepost.model.configuration.modelled import assignor_names
from fencepost.model.configuration.releases import ELR_FEATURE

TIME_UNITS = (".ms", ".seconds", ".minutes", ".hours")
#: Many settings are Java's `int`. A time near that limit stands for "never".
_LONGEST = 2**31 - 1
_ASSIGNORS = "group.consumer.assignors"


def as_whole_time(name: str, text: str, factor: int = 1) -> str:
    """Return the value of a setting. A time is multiplied by the factor, and rounded as Kafka needs it."""
    if not name.endswith(TIME_UNITS) or not text.replace(".", "", 1).isdecimal():
        return text
    stretched = float(text) * factor
    return str(max(1, round(stretched))) if 0 < stretched <= _LONGEST else text


def server_settings(spec: RunSpec) -> dict[str, str]:
    """Return the value of each setting that the model has in common with the spec's release."""
    assert spec.release is not None
    of_brokers = definitions("broker", spec.release.name)
    settings = {
        name: as_whole_time(name, text)
        for name, text in config_of(spec).properties.items()
        if text and name in of_brokers and name not in client_fields() and not name.startswith(UNUSED_FEATURES)
    }
    # Kafka keeps the timeouts of KIP-848 between limits, which the model does not have.
    for name in ("session.timeout.ms", "heartbeat.interval.ms"):
        if (text := settings.get(f"group.consumer.{name}")) is not None:
            settings[f"group.consumer.min.{name}"] = text
            limit = f"group.consumer.max.{name}"
            settings[limit] = str(max(int(text), int(of_brokers[limit].default)))
    if _ASSIGNORS in settings:  # before 4.0, Kafka takes only the names of classes
        own = of_brokers[_ASSIGNORS].default
        spelled = dict(zip(assignor_names(own), own.split(","), strict=True))
        settings[_ASSIGNORS] = ",".join(spelled.get(name, name) for name in settings[_ASSIGNORS].split(","))
    return settings


def feature_levels(spec: RunSpec) -> dict[str, int]:
    """Return the feature levels that differ from those of a new cluster of the spec's release."""
    assert spec.release is not None
    properties, known = config_of(spec).properties, spec.release.features
    levels = {
        TRANSACTION_VERSION: int(properties[TRANSACTION_VERSION]),
        ELR_FEATURE: 1 if properties[ELIGIBLE_LEADERS] == "true" else 0,
    }
    return {name: level for name, level in levels.items() if name in known and known[name].default != level}
