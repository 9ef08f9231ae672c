"""Format lists and node names for messages, and parse sizes."""

import re
from collections.abc import Iterable
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.header import Header
from fencepost.histories.modes import Mode
from fencepost.histories.text.plurals import count
from fencepost.histories.tiered_storage import STORE_ID

_SIZES = {"": 1, "b": 1, "kb": 1000, "mb": 1000**2, "gb": 1000**3, "kib": 1024, "mib": 1024**2, "gib": 1024**3}


def read_size(text: str) -> int:
    """Return the bytes of a text such as "2GiB".

    The units are B (the default), kB, MB, GB, KiB, MiB and GiB. Raises InputError for any other text.
    """
    match = re.fullmatch(r"\s*(\d{1,12})(?:\.(\d{1,6}))?\s*([A-Za-z]*)\s*", text, re.ASCII)
    scale = _SIZES.get(match[3].lower()) if match is not None else None
    if match is None or scale is None:
        raise InputError(f"{text!r} is not a size; use a number with a unit, such as 2GiB or 500MB")
    return int(match[1]) * scale + int((match[2] or "0").ljust(6, "0")) * scale // 1_000_000


def joined(words: Iterable[Any], conjunction: str = "and") -> str:
    """Join words as "a, b and c"; return "none" if there are none."""
    parts = [str(word) for word in words]
    if len(parts) == 1:
        return parts[0]
    return f"{', '.join(parts[:-1])} {conjunction} {parts[-1]}" if parts else "none"


def shape_words(mode: Mode, shape: Any) -> str:
    """Describe the nodes of a cluster: "3 controllers, 3 brokers"."""
    if mode == "zk":
        return f"{count(shape.zookeepers, 'ZooKeeper server')}, {count(shape.brokers, 'broker')}"
    if mode == "migration":
        return f"{count(shape.zookeepers, 'ZooKeeper server')}, {shape_words('kraft', shape)}"
    if shape.combined:
        rest = shape.brokers - shape.controllers
        return count(shape.controllers, "combined node") + (f", {count(rest, 'broker')}" if rest else "")
    return f"{count(shape.controllers, 'controller')}, {count(shape.brokers, 'broker')}"


class NodeNames:
    """Names the nodes of a run by the roles in its history's header."""

    def __init__(self, header: Header) -> None:
        self._controllers = frozenset(header.controllers)
        self._brokers = frozenset(header.brokers)
        self._zookeepers = frozenset(header.zookeepers)
        self._store = STORE_ID if header.has_simulated_store else None
        self._clients = {node: index for index, node in enumerate(header.clients)}
        self._client = "instance" if header.application is not None else "client"

    def __call__(self, node: int) -> str:
        """Return "controller 101", "broker 2", "ZooKeeper server 201", "client 0", or "node 1" for a combined node."""
        if node in self._clients:
            return f"{self._client} {self._clients[node]}"
        if node in self._controllers:
            return f"node {node}" if node in self._brokers else f"controller {node}"
        if node == self._store:
            return "the store"
        if node in self._zookeepers:
            return f"ZooKeeper server {node}"
        return f"broker {node}" if node in self._brokers else f"node {node}"

    def all(self, nodes: Iterable[int]) -> str:
        """Name several nodes: "broker 1 and broker 2"."""
        return joined(self(node) for node in nodes)


def workers_words(workers: int | None) -> str:
    """Return the size of a Dask cluster for a progress line; nothing for None."""
    return "" if workers is None else count(workers, "worker")
