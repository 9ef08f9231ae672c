"""What carries the links between hosts: the switch in our namespaces, or else `proxies`."""

from typing import Protocol

from fencepost.harness.real import resets
from fencepost.harness.real.late_packets import LatePackets, Link
from fencepost.harness.real.network import Network


class Wires(Protocol):
    """Each call says how a directed link is from now on."""

    def set_open(self, link: Link, is_open: bool) -> None:
        """What is sent passes, or nothing does."""

    def slow_down(self, link: Link, latency_us: int) -> None:
        """It takes so much longer."""

    def hold(self, link: Link) -> None:
        """Nothing passes over the connections that are open now."""

    def release(self, link: Link) -> None:
        """What was held arrives."""

    def reset(self, link: Link) -> None:
        """Every connection between the two breaks."""

    def heal(self) -> None:
        """No link is slow or held any more."""


class SwitchedWires(LatePackets):
    """The `Wires` of a network in namespaces."""

    def __init__(self, network: Network) -> None:
        self._endpoints = network.endpoints
        self._open_links: dict[Link, bool] = {}
        super().__init__(network, lambda link: self._open_links.get(link, True))

    def set_open(self, link: Link, is_open: bool) -> None:
        """See `Wires`."""
        self._open_links[link] = is_open
        self._endpoints[link[0]].send_to(link[1], is_open)

    def reset(self, link: Link) -> None:
        """See `Wires`."""
        resets.reset(self._endpoints[link[0]], self._endpoints[link[1]])
