"""The user's settings beside the model's own, and the fate of each: applied, replaced or left out.

A spec's `properties` are those that the model has. Real servers also get the others, unless they describe the user's
own hosts. A spec keeps both, so that a stored run of one engine is the same cluster on the other.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, fields, replace
from enum import StrEnum
from typing import Any, Literal, NamedTuple, Self

from fencepost.histories.errors import InputError
from fencepost.histories.values import OBJECT, OBJECT_OF_TEXTS, TEXT, FieldReader, each_value, one_of, or_null
from fencepost.model.configuration.known import is_public

Scope = Literal["servers", "topics", "producers", "consumers", "zookeeper"]
SCOPES: tuple[Scope, ...] = ("servers", "topics", "producers", "consumers", "zookeeper")


class Reason(StrEnum):
    """Why a run does not have a setting as the user gave it. Stored specs have the names, and results the values."""

    HOSTS = "replaced (addresses and folders)"
    CLIENTS = "replaced (the clients' ids and formats)"
    SECURITY = "replaced (security)"
    TIMEOUTS = "replaced (short timeouts)"
    PROFILE = "replaced (--profile campaign has its own defaults)"
    SMALL_CLUSTER = "replaced (a small cluster that creates its own topics)"
    ONE_VALUE = "replaced (the model has one value for all nodes)"
    PLUGINS = "left out (plugins)"
    UNKNOWN = "left out (unknown to Kafka)"
    SECRET = "left out (may be secret)"
    NOT_MODELLED = "left out (not modelled)"


_SECURITY = r"(sasl|ssl|security)\..*"
_OF_CLIENTS = {
    Reason.HOSTS: re.compile(r"bootstrap\..*|client\.dns\.lookup"),
    Reason.SECURITY: re.compile(_SECURITY),
    Reason.CLIENTS: re.compile(
        r"client\.id|group\.(id|instance\.id)|(key|value)\.(de)?serializer|allow\.auto\.create\.topics"
    ),
    Reason.PLUGINS: re.compile(r"interceptor\.classes|metric\.reporters|partitioner\.class|config\.providers.*"),
}
#: No run applies the settings with these names. The first pattern that fits gives the reason.
_WITHHELD: Mapping[Scope, Mapping[Reason, re.Pattern[str]]] = {
    "servers": {
        Reason.SECURITY: re.compile(
            rf"{_SECURITY}|listener\.(name\..*|security\.protocol\.map)|zookeeper\.(ssl\..*|set\.acl|clientCnxnSocket)"
            r"|delegation\.token\..*|rlmm\.config\..*(security|sasl|ssl)\..*"
        ),
        Reason.HOSTS: re.compile(
            r"process\.roles|(node|broker)\.id|controller\.quorum\.(voters|bootstrap\.servers)|zookeeper\.connect"
            r"|.*listeners?(\..*)?|.*\.(dirs?|path)|rlmm\.config\..*bootstrap\..*"
        ),
        Reason.PLUGINS: re.compile(r"config\.providers.*|rsm\.config\..*|remote\.log\.metadata\.manager\..*"),
    },
    "topics": {},
    "producers": _OF_CLIENTS,
    "consumers": _OF_CLIENTS,
    "zookeeper": {
        Reason.SECURITY: re.compile(r"(ssl|quorum\.auth|authProvider)\..*|sslQuorum.*|portUnification|secureClient.*"),
        Reason.HOSTS: re.compile(
            r"(server|group|weight|admin|4lw)\..*|.*(Dir|File)|clientPort(Address)?|maxClientCnxns"
            r"|(standalone|reconfig)Enabled"
        ),
        Reason.PLUGINS: re.compile(r"metricsProvider\..*|serverCnxnFactory"),
    },
}
#: Java would read anything else, such as a space, as the end of the name.
_PLAIN_NAME = re.compile(r"[\w.-]+", re.ASCII)


def why_withheld(scope: Scope, name: str) -> Reason | None:
    """Return why no run has the user's value of a setting, or None if real servers or clients can get it."""
    if not _PLAIN_NAME.fullmatch(name):
        return Reason.UNKNOWN
    found = next((reason for reason, names in _WITHHELD[scope].items() if names.fullmatch(name)), None)
    return found or (None if is_public(name) else Reason.SECRET)


class Fate(NamedTuple):
    """The settings that a run has replaced or left out for one reason."""

    reason: Reason
    names: tuple[str, ...]

    def words(self) -> str:
        """Return it as one line, such as "replaced (security): ssl.client.auth"."""
        return f"{self.reason}: {', '.join(self.names)}"


@dataclass(frozen=True)
class FurtherSettings:
    """Settings under Kafka's names, for the real servers and clients of a run. None of them is secret.

    of_nodes: where a node's own file differs from what all nodes share. None stands for Kafka's default.
    withheld: the names of the settings that no run applies. Their values are not kept.
    may_decide: the effect of each setting without which a run shows nothing about the user's cluster.
    """

    servers: Mapping[str, str] = field(default_factory=dict)
    topics: Mapping[str, str] = field(default_factory=dict)
    producers: Mapping[str, str] = field(default_factory=dict)
    consumers: Mapping[str, str] = field(default_factory=dict)
    zookeeper: Mapping[str, str] = field(default_factory=dict)
    of_nodes: Mapping[int, Mapping[str, str | None]] = field(default_factory=dict)
    withheld: Mapping[str, Reason] = field(default_factory=dict)
    may_decide: Mapping[str, str] = field(default_factory=dict)

    def __bool__(self) -> bool:
        return any(vars(self).values())

    def __or__(self, later: Self) -> Self:
        """Return the settings of both. Those of `later` win, also over a node's own."""
        kept = self.for_all_nodes(later.servers)
        merged: dict[str, Any] = {
            field.name: {**getattr(kept, field.name), **getattr(later, field.name)} for field in fields(self)
        }
        return replace(self, **merged)

    def for_all_nodes(self, names: Iterable[str]) -> Self:
        """Return the settings in which no node has its own value of these."""
        shared = set(names)
        own = {node: {n: v for n, v in values.items() if n not in shared} for node, values in self.of_nodes.items()}
        return replace(self, of_nodes={node: values for node, values in own.items() if values})

    @property
    def names(self) -> list[str]:
        """The names that have a value for all nodes, topics or clients."""
        return list(dict.fromkeys(name for scope in SCOPES for name in getattr(self, scope)))

    @property
    def names_of_nodes(self) -> list[str]:
        """The names that have another value on some node."""
        return list(dict.fromkeys(name for values in self.of_nodes.values() for name in values))

    def fates(self, of_run: Mapping[str, Reason]) -> list[Fate]:
        """Return what a run replaces and leaves out. of_run: what its engine does so, beside `withheld`."""
        reasons = {**of_run, **self.withheld}
        grouped = (Fate(reason, tuple(name for name in reasons if reasons[name] is reason)) for reason in Reason)
        return [fate for fate in grouped if fate.names]

    def doubts(self, is_real: bool) -> list[str]:
        """Return why a run without a violation is UNKNOWN. is_real: real servers run, and not the model."""
        return [
            f"{name} was left out, and can change the verdict: {effect}"
            + ("" if name in self.withheld else "; --real-kafka applies it")
            for name, effect in self.may_decide.items()
            if name in self.withheld or not is_real
        ]

    def to_data(self) -> dict[str, Any]:
        """Return the field `further_settings` of `spec.json`."""
        data: dict[str, Any] = {
            **{str(scope): dict(getattr(self, scope)) for scope in SCOPES},
            "of_nodes": {str(node): dict(values) for node, values in self.of_nodes.items()},
            "withheld": {name: reason.name.lower() for name, reason in self.withheld.items()},
            "may_decide": dict(self.may_decide),
        }
        return {name: part for name, part in data.items() if part}

    @classmethod
    def from_data(cls, data: object, where: str) -> Self:
        """Read what `to_data` has returned. Raises InputError.

        The run may be someone else's, so it must not give a server a folder, an address or a provider of settings.
        """
        reader = FieldReader(data, where, "further_settings")
        shared = {scope: reader.take(scope, OBJECT_OF_TEXTS, {}) for scope in SCOPES}
        of_nodes = reader.take("of_nodes", OBJECT.only_if(lambda nodes: all(map(str.isdecimal, nodes))), {})
        texts = each_value(or_null(TEXT), "an object of texts")
        of_nodes = {int(node): texts.read_field(own, f"node {node}", where) for node, own in of_nodes.items()}
        reasons = each_value(one_of(*(reason.name.lower() for reason in Reason)), "an object of reasons")
        withheld = {name: Reason[reason.upper()] for name, reason in reader.take("withheld", reasons, {}).items()}
        may_decide = reader.take("may_decide", OBJECT_OF_TEXTS, {})
        reader.finish()
        parts: list[tuple[Scope, Mapping[str, str | None]]] = [*shared.items()]
        parts += (("servers", own) for own in of_nodes.values())
        for scope, settings in parts:
            for name, value in settings.items():
                if why_withheld(scope, name) or not (value or "").isprintable():
                    raise InputError(f"{where}: further_settings: a run cannot set {name!r:.80}; take it out")
        return cls(
            **{str(name): value for name, value in shared.items()},
            of_nodes=of_nodes,
            withheld=withheld,
            may_decide=may_decide,
        )
