"""The interface through which network faults are injected, and its implementation for the switch."""

from typing import Protocol

from fencepost.harness.real.network import resets
from fencepost.harness.real.network.packet_delay import Link, PacketDelayer
from fencepost.harness.real.network.switch import Network


class LinkControl(Protocol):
    """Sets the state of directed links. `SwitchLinkControl` and `proxies.Proxies` implement it."""

    def set_open(self, link: Link, is_open: bool) -> None:
        """Open or cut the link."""

    def slow_down(self, link: Link, latency_us: int) -> None:
        """Set the link's extra latency."""

    def hold(self, link: Link) -> None:
        """Stall the connections that are open now."""

    def release(self, link: Link) -> None:
        """Deliver the data that was held."""

    def reset(self, link: Link) -> None:
        """Reset every connection between the two nodes."""

    def heal(self) -> None:
        """Remove all latencies and holds."""


class SwitchLinkControl(PacketDelayer):
    """The `LinkControl` of a network in namespaces."""

    def __init__(self, network: Network) -> None:
        self._endpoints = network.endpoints
        self._open_links: dict[Link, bool] = {}
        super().__init__(network, lambda link: self._open_links.get(link, True))

    def set_open(self, link: Link, is_open: bool) -> None:
        self._open_links[link] = is_open
        self._endpoints[link[0]].send_to(link[1], is_open)

    def reset(self, link: Link) -> None:
        resets.reset(self._endpoints[link[0]], self._endpoints[link[1]])
