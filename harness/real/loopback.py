"""Hosts where the system permits no namespaces: addresses of the loopback device (for their links, see `proxies`)."""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Address


class LoopbackEndpoint:
    """As `network.Endpoint`. Its network is 127.n.0.0/16, apart from localhost and from most other trials."""

    def __init__(self, node_id: int) -> None:
        self.node_id = node_id
        self.address = str(IPv4Address(f"127.{1 + os.getpid() % 254}.0.0") + node_id)

    @contextmanager
    def entered(self) -> Iterator[None]:
        """There is nowhere to go."""
        yield
