"""Hosts on a system that forbids namespaces: loopback addresses, linked by `proxies`.

Each real server needs an address of its own, and normally gets it in its own network namespace. As a fallback, Linux
routes all of 127.0.0.0/8 to this machine: node 3 gets 127.n.0.3, where n follows from the process id. Network faults
are then injected by TCP proxies between the servers.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Address


class LoopbackEndpoint:
    """The counterpart of `switch.Endpoint`. Its network, 127.n.0.0/16, differs from localhost and most other runs."""

    def __init__(self, node_id: int) -> None:
        self.node_id = node_id
        self.address = str(IPv4Address(f"127.{1 + os.getpid() % 254}.0.0") + node_id)

    @contextmanager
    def entered(self) -> Iterator[None]:
        """Do nothing: there is no namespace to enter."""
        yield
