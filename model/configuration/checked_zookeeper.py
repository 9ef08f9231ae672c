"""Classifies and validates a ZooKeeper server's properties (zoo.cfg, or Kafka's zookeeper.properties).

Names that ZooKeeper knows and the model does not use are listed as not modelled. ZooKeeper turns unknown names in a
file into Java system properties, so they are listed too, with a warning if they look like a typo. The `server.<id>`
lines give the number of voting servers. Observers are not modelled. An ensemble needs initLimit and syncLimit.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field
from difflib import get_close_matches

from fencepost.histories.text.suggestions import nearest
from fencepost.model.configuration.known import known_zookeeper_names, shown, zookeeper_fields
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import check_flag, check_number, refused, whole_number

_FLAGS = (
    "localSessionsEnabled",
    "localSessionsUpgradingEnabled",
    "quorumListenOnAllIPs",
    "syncEnabled",
    "standaloneEnabled",
    "reconfigEnabled",
    "sslQuorum",
    "portUnification",
    "sslQuorumReloadCertFiles",
    "multiAddress.enabled",
    "multiAddress.reachabilityCheckEnabled",
    "quorum.auth.enableSasl",
    "quorum.auth.serverRequireSasl",
    "quorum.auth.learnerRequireSasl",
    "jvm.pause.monitor",
    "admin.enableServer",
)
_NUMBERS = (
    "clientPort",
    "secureClientPort",
    "observerMasterPort",
    "clientPortListenBacklog",
    "maxClientCnxns",
    "connectToLearnerMasterLimit",
    "autopurge.snapRetainCount",
    "autopurge.purgeInterval",
    "quorum.cnxn.threads.size",
    "admin.serverPort",
)
#: The properties with a fixed set of values. ZooKeeper has only one election algorithm left.
_CHOICES = {"electionAlg": ("3",), "peerType": ("participant", "observer")}
_SERVER = re.compile(r"server\.(\d{1,9})", re.ASCII)
_QUORUM_NAMES = re.compile(r"(group|weight|authProvider|metricsProvider)\..+", re.ASCII)
#: host:port:electionPort[:role][;[clientAddress:]clientPort]. `|` separates addresses, and IPv6 is in brackets.
_HOST = r"(?:\[[0-9A-Fa-f:.%\w]+\]|[^:\[\]|;]+)"
_ADDRESS = re.compile(
    rf"{_HOST}:\d+:\d+(?:\|{_HOST}:\d+:\d+)*(?::(?P<role>participant|observer))?(?:;(?:{_HOST}:)?\d+)?",
    re.ASCII | re.IGNORECASE,
)


@dataclass(slots=True)
class GivenZooKeeper:
    """A user's ZooKeeper properties.

    modelled: name -> value, for the properties that the model uses.
    not_modelled: the other names, in order.
    servers: the number of voting servers, or None if the file lists none.
    source: the name of the file, for messages.
    remarks: warnings for the user, one line each.
    """

    modelled: dict[str, str] = field(default_factory=dict)
    not_modelled: list[str] = field(default_factory=list)
    servers: int | None = None
    source: str = ""
    remarks: list[str] = field(default_factory=list)


def read_zookeeper_properties(
    properties: Iterable[Property], source: str = "given", typed: bool = False
) -> GivenZooKeeper:
    """Classify a ZooKeeper server's properties. typed: they come from the command line, so names must be known.

    Raises PropertyError with one line for each reason why ZooKeeper would not start.
    """
    given = GivenZooKeeper(source=source)
    items = {item.name: item for item in properties}
    voters: set[int] = set()
    errors: list[str] = []
    for item in items.values():
        try:
            _take(given, item, voters, typed)
        except PropertyError as error:
            errors += error.args
    if len(voters) == 1 and any(map(_SERVER.fullmatch, given.not_modelled)):
        errors.append(f"{source}: observers need more than one voting server")
    alone = items["standaloneEnabled"].value.lower() != "false" if "standaloneEnabled" in items else True
    if len(voters) > alone and not typed:
        errors += [
            f"{source}: {name}: missing; ZooKeeper does not start an ensemble without it"
            for name in ("initLimit", "syncLimit")
            if name not in items
        ]
    if errors:
        raise PropertyError(*errors)
    given.servers = len(voters) or None
    return given


def _take(given: GivenZooKeeper, item: Property, voters: set[int], typed: bool) -> None:
    server = _SERVER.fullmatch(item.name)
    if item.name in zookeeper_fields():
        check_zookeeper_value(item)
        given.modelled[item.name] = item.value
        return
    if server is not None:
        address = _ADDRESS.fullmatch(item.value)
        if address is None:
            raise refused(item, "host:port:electionPort, such as zk1:2888:3888 or [2001:db8::1]:2888:3888")
        if (address["role"] or "").lower() != "observer":
            voters.add(int(server[1]))
            return
    elif _QUORUM_NAMES.fullmatch(item.name) or item.name in known_zookeeper_names():
        _check_unmodelled_value(item)
    else:
        known = sorted(known_zookeeper_names() | zookeeper_fields().keys())
        if typed:
            near = nearest(item.name, known)
            hint = f"did you mean {near[0]}?" if near else "remove it, or look it up in ZooKeeper's documentation"
            raise PropertyError(f"{item.origin}: {shown(item)}: ZooKeeper has no property of that name; {hint}")
        by_letters = {name.lower(): name for name in known}
        for meant in get_close_matches(item.name.lower(), by_letters, n=1, cutoff=0.85):
            given.remarks.append(
                f"{item.origin}: {item.name}: ZooKeeper ignores this name; did you mean {by_letters[meant]}?"
            )
    given.not_modelled.append(item.name)


def check_zookeeper_value(item: Property) -> int:
    """Return the value in the model's units. Raises PropertyError if it is invalid."""
    return check_number(item, zookeeper_fields()[item.name].metadata, 2**31 - 1)


def _check_unmodelled_value(item: Property) -> None:
    if item.name in _FLAGS:
        check_flag(item)
    if item.name in _NUMBERS and whole_number(item.value) is None:
        raise refused(item, "a whole number")
    only = _CHOICES.get(item.name)
    if only is not None and item.value.lower() not in only:
        raise refused(item, " or ".join(only))
