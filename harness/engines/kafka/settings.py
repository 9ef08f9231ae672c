"""The settings of the Java clients, and those of the servers that a schedule's profile gives."""

import re
from collections.abc import Mapping

from fencepost.harness.real.kafka.connection.consumer_settings import FETCH_BYTES
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.modelled import ClientConfig

#: A user's settings that describe their own cluster, program or hosts. The run has its own.
_HOST_SPECIFIC = re.compile(
    r"(bootstrap\..*|client\.(id|rack|dns\.lookup)|group\.(id|instance\.id)|transactional\.id|(key|value)\.(de)?serializer"
    r"|interceptor\.classes|metric\.reporters|partitioner\.class|config\.providers.*|auto\.offset\.reset"
    r"|allow\.auto\.create\.topics|security\..*|(sasl|ssl)\..*|fencepost\..*)"
)
_IDLE_INTERVAL, _IDLE_FETCH_MS = "metadata.max.idle.interval.ms", 500
_OF_CONSUMERS = {"max.partition.fetch.bytes": str(FETCH_BYTES)}


def ignored_among(own: Mapping[str, str]) -> list[str]:
    """Return the names of the user's client settings that a run does not use."""
    return [name for name in own if _HOST_SPECIFIC.fullmatch(name)]


def client_settings(config: ClientConfig, own: Mapping[str, str], is_consumer: bool = False) -> dict[str, str]:
    """Return the settings of a Java client: the user's (`own`) on top of those that the model has too."""
    modelled = {name: _text(getattr(config, one.name), one.metadata["unit"]) for name, one in client_fields().items()}
    merged = {**(_OF_CONSUMERS if is_consumer else {}), **modelled, **own}
    return {name: text for name, text in merged.items() if text and not _HOST_SPECIFIC.fullmatch(name)}


def _text(value: object, unit: str) -> str:
    if unit == "ms" and isinstance(value, int):
        return str(value // 1_000)
    return str(value).lower() if unit == "flag" else str(value)


def with_busy_quorum(servers: Mapping[str, str]) -> dict[str, str]:
    """Return the servers' settings, with enough no-op records for their timeouts.

    The leader of the quorum holds an idle fetch for 500 ms, whatever the settings. With shorter timeouts, its followers
    would keep deposing it.
    """
    timeout_ms = min(int(servers[f"controller.quorum.{name}.timeout.ms"]) for name in ("fetch", "request"))
    if timeout_ms > _IDLE_FETCH_MS * 5 // 4:
        return dict(servers)
    return {**servers, _IDLE_INTERVAL: str(min(int(servers[_IDLE_INTERVAL]) or timeout_ms, timeout_ms // 2))}


def zookeeper_settings(modelled: Mapping[str, str]) -> dict[str, str]:
    """Return those of the model's settings that a server reads from its own file. The others are shared by a JVM."""
    return {
        name: modelled[name]
        for name in ("tickTime", "initLimit", "syncLimit", "minSessionTimeout", "maxSessionTimeout")
    }
