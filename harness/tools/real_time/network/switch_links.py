"""Cuts, delays and resets the links of a network in namespaces."""

from fencepost.harness.engines.servers.links import Link
from fencepost.harness.tools.real_time.network import resets
from fencepost.harness.tools.real_time.network.packet_delay import PacketDelayer
from fencepost.harness.tools.real_time.network.switch import Network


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
