"""Stretches the times of a simulated spec for real servers, and translates its settings.

The simulation's usual timeouts are a tenth of Kafka's, which Java on a small machine cannot keep. All times get the
same factor, so that their ratios stay: those of the steps, of the faults, and of the servers', topics' and clients'
settings.
"""

from dataclasses import replace
from typing import Any

from fencepost.harness.spec.obstacles.real_obstacles import ELIGIBLE_LEADERS, UNUSED_FEATURES, stretch_factor
from fencepost.harness.spec.run_spec import RunSpec, config_of
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import TRANSACTION_VERSION, client_fields, definitions
from fencepost.model.configuration.modelled import ClientConfig, assignor_names
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.nemesis.core.faults import Fault

TIME_UNITS = (".ms", ".seconds", ".minutes", ".hours")
#: Many settings are Java's `int`. A time near that limit stands for "never".
_LONGEST = 2**31 - 1
_ASSIGNORS = "group.consumer.assignors"
_FAULT_TIMES = ("delay_us", "latency_us", "period_us", "offset_us")


class Pace:
    """The times and settings of one spec on real servers. In virtual time, nothing is stretched."""

    def __init__(self, spec: RunSpec, is_virtual: bool = False) -> None:
        assert spec.release is not None
        self._release = spec.release
        self._config = config_of(spec)
        self.factor = 1 if is_virtual else stretch_factor(spec)

    def setting(self, name: str, text: str) -> str:
        """Return the value of a setting, which is stretched if it is a time."""
        if not name.endswith(TIME_UNITS) or not text.replace(".", "", 1).isdecimal():
            return text
        stretched = float(text) * self.factor
        return str(max(1, round(stretched))) if 0 < stretched <= _LONGEST else text

    def operation(self, operation: Op) -> Op:
        """Return the operation with its times stretched. A transaction's pauses end by steps of their own."""
        if operation.configs:
            operation |= Op(configs={name: self.setting(name, str(text)) for name, text in operation.configs.items()})
        if operation.value is not None:
            operation |= Op(value=self.setting(operation.name, str(operation.value)))
        if operation.timeout_us:
            operation |= Op(timeout_us=operation.timeout_us * self.factor)
        return operation

    def fault(self, fault: Fault) -> Fault:
        """Return the fault with its times and its setting stretched, except for its beginning and its duration."""
        times = {name: time_us * self.factor for name in _FAULT_TIMES if (time_us := getattr(fault, name))}
        if fault.setting is not None:
            name, _, text = fault.setting.partition("=")
            fault = replace(fault, setting=f"{name}={self.setting(name, text)}")
        return replace(fault, **times)

    def server_settings(self) -> dict[str, str]:
        """Return the value of each setting that the model has in common with the release."""
        of_brokers = definitions("broker", self._release.name)
        settings = {
            name: self.setting(name, text)
            for name, text in self._config.properties.items()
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

    def features(self) -> dict[str, int]:
        """Return the feature levels that differ from those of a new cluster."""
        properties = self._config.properties
        levels = {
            TRANSACTION_VERSION: int(properties[TRANSACTION_VERSION]),
            ELR_FEATURE: 1 if properties[ELIGIBLE_LEADERS] == "true" else 0,
        }
        known = self._release.features
        return {name: level for name, level in levels.items() if name in known and known[name].default != level}

    def config(self) -> EffectiveConfig:
        """Return the configuration with the clients' times stretched."""
        config = self._config
        return replace(config, client=self._client(config.client), producer=self._client(config.producer))

    def _client(self, config: ClientConfig) -> ClientConfig:
        names = [item.name for item in client_fields().values() if item.metadata["unit"] == "ms"]
        times: dict[str, Any] = {name: min(getattr(config, name) * self.factor, _LONGEST * 1_000) for name in names}
        return replace(config, **times)
