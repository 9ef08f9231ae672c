"""Validates a node's listeners and advertised listeners as KafkaConfig does.

Listener names are case-insensitive, except in controller.listener.names.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from fencepost.model.configuration.settings import Settings

_PROTOCOLS = ("PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL")
_LISTENER = re.compile(r"(.*)://\[?([0-9a-zA-Z\-%._:]*)\]?:(-?[0-9]+)", re.ASCII)
_MAP = "listener.security.protocol.map"
_CONTROLLERS = "controller.listener.names"


@dataclass(frozen=True, slots=True)
class Listener:
    """One entry of `listeners` or `advertised.listeners`."""

    name: str
    host: str
    port: int


def listener_refusals(settings: Settings, roles: frozenset[str]) -> Iterator[tuple[str, str]]:
    """Yield (property, error) for a node with these roles. No roles means a broker in ZooKeeper mode."""
    controllers = [name for name in settings.text(_CONTROLLERS).split(",") if name]
    if roles and not controllers:
        yield "process.roles", f"needs {_CONTROLLERS}, such as CONTROLLER"
        return
    protocols = _protocols(settings, bool(roles), controllers)
    for name, protocol in protocols.items():
        if protocol not in _PROTOCOLS:
            yield _MAP, f"must give {name} one of {', '.join(_PROTOCOLS)}"
            return
    listeners: dict[str, list[Listener]] = {}
    for source in ("listeners", "advertised.listeners"):
        listeners[source] = []
        if settings.is_given(source) and not settings.list(source):
            yield source, "must not be empty"
            return
        for entry in settings.list(source):
            match = _LISTENER.fullmatch(entry)
            if match is None:
                yield source, "must be a list of name://host:port, such as PLAINTEXT://:9092"
                return
            listener = Listener(match[1].upper(), match[2], int(match[3]))
            if listener.name not in protocols:
                hint = _hint(settings, listener.name, controllers) if roles else ""
                yield source, f"{listener.name} has no security protocol; {_MAP} must give it one{hint}"
                return
            listeners[source].append(listener)
        if len(set(_names(listeners[source]))) < len(listeners[source]):
            yield source, "must have each name once"
            return
    ports = [(listener.port, ":" in listener.host) for listener in listeners["listeners"] if listener.port]
    if len(set(ports)) < len(ports):
        yield "listeners", "must have each port once"
    early = "early.start.listeners"
    if not {name.upper() for name in settings.list(early)} <= {*_names(listeners["listeners"]), *controllers}:
        yield early, "must only have names of listeners"
    yield from _role_errors(settings, roles, controllers, listeners, protocols)


def _names(listeners: list[Listener]) -> list[str]:
    return [listener.name for listener in listeners]


def _hint(settings: Settings, name: str, controllers: list[str]) -> str:
    """Return a hint for KRaft nodes, whose controller listeners get PLAINTEXT only under some conditions."""
    if settings.is_given(_MAP):
        return ""
    if secure := _secure_listeners(settings, controllers):
        return f", as in {name}:SSL,{secure[0]}:{secure[0]}; Kafka assumes none beside a {secure[0]} listener"
    return f", or {_CONTROLLERS} ({', '.join(controllers)}) must name it, in capitals"


def _role_errors(
    settings: Settings,
    roles: frozenset[str],
    controllers: list[str],
    listeners: dict[str, list[Listener]],
    protocols: dict[str, str],
) -> Iterator[tuple[str, str]]:
    """Yield the errors that depend on the node's roles."""
    bound = _names(listeners["listeners"])
    which = f"{_CONTROLLERS} ({', '.join(controllers)})"
    if not roles and controllers and not settings.flag("zookeeper.metadata.migration.enable"):
        yield _CONTROLLERS, "must be empty for a broker on ZooKeeper"
    if "controller" in roles and settings.is_given("listeners"):
        if not set(controllers) <= set(bound):
            yield "listeners", f"must have all of {which} for a controller"
            return
        if "broker" not in roles and not set(bound) <= set(controllers):
            yield "listeners", f"must have only {which} for a controller that is not a broker"
    if roles == {"broker"}:
        if set(bound) & set(controllers):
            yield "listeners", f"must not have {which} for a broker"
        if not {name.upper() for name in controllers} <= protocols.keys():
            yield _MAP, f"must have {which}, too"
    advertised = listeners["advertised.listeners"] or listeners["listeners"]
    source = "advertised.listeners" if listeners["advertised.listeners"] else "listeners"
    # A controller listener may bind 0.0.0.0, because other nodes take its address from the list of voters.
    if any(
        listener.host == "0.0.0.0" and (source != "listeners" or listener.name not in controllers)
        for listener in advertised
    ):
        yield source, "0.0.0.0 cannot be advertised; give the address by which clients reach the node"
    if roles != {"controller"}:
        names = [listener.name for listener in advertised if listener.name not in controllers]
        if not names:
            yield "listeners", "must have a listener for clients, in addition to the controller listeners"
            return
        if not set(names) <= set(bound):
            yield "advertised.listeners", f"must only have names of listeners ({', '.join(bound)})"
            return
        yield from _inter_broker_errors(settings, names, protocols)
    else:
        yield from _inter_broker_errors(settings, None, protocols)


def _inter_broker_errors(
    settings: Settings, advertised: list[str] | None, protocols: dict[str, str]
) -> Iterator[tuple[str, str]]:
    """Check the inter-broker listener. Kafka also checks it on an isolated controller (`advertised` is None)."""
    inter, protocol = "inter.broker.listener.name", "security.inter.broker.protocol"
    if settings.is_given(inter) and not settings.text(inter):
        yield inter, "must not be empty"
        return
    if settings.is_given(inter) and settings.is_given(protocol):
        yield inter, f"cannot be used with {protocol}; remove one of them"
        return
    name = (settings.text(inter) or settings.text(protocol)).upper()
    if settings.is_given(inter) and name not in protocols:
        yield inter, f"{name} has no security protocol; {_MAP} must give it one"
        return
    if advertised is not None and name not in advertised:
        yield (
            inter
            if settings.is_given(inter)
            else protocol
            if settings.is_given(protocol)
            else "advertised.listeners"
            if settings.is_given("advertised.listeners")
            else "listeners",
            f"the inter-broker listener {name} must be one of the advertised listeners "
            f"({', '.join(advertised)}); choose it with {inter}",
        )
        return
    plane = "control.plane.listener.name"
    others = {*(advertised or ())} - {name}
    if settings.knows(plane) and settings.is_given(plane) and settings.text(plane).upper() not in others:
        yield plane, f"must be an advertised listener other than the inter-broker listener {name}"
    if (protocols[name] if settings.is_given(inter) else name).startswith("SASL"):
        mechanism = settings.text("sasl.mechanism.inter.broker.protocol")
        per_listener, default = f"listener.name.{name.lower()}.sasl.enabled.mechanisms", "sasl.enabled.mechanisms"
        source = per_listener if settings.list(per_listener) else default
        enabled = settings.list(source)
        if mechanism not in enabled:
            yield (
                "sasl.mechanism.inter.broker.protocol",
                f"{mechanism} must be one of {source} ({', '.join(enabled)})",
            )


def _protocols(settings: Settings, is_kraft: bool, controllers: list[str]) -> dict[str, str]:
    """Return listener name -> security protocol. Without an explicit map, KRaft adds its controller listeners."""
    protocols = {}
    for entry in settings.list(_MAP):
        name, _, protocol = entry.rpartition(":")
        protocols[name.strip().upper()] = protocol.strip()
    if is_kraft and not settings.is_given(_MAP) and not _secure_listeners(settings, controllers):
        protocols |= dict.fromkeys((name for name in controllers if name != "PLAINTEXT"), "PLAINTEXT")
    return protocols


def _secure_listeners(settings: Settings, controllers: list[str]) -> list[str]:
    """Return the listeners that are named after a protocol with TLS or SASL."""
    names = [*controllers, *(entry.partition("://")[0].upper() for entry in settings.list("listeners"))]
    return [name for name in names if name in _PROTOCOLS and name != "PLAINTEXT"]
