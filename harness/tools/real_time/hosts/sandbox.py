"""Holds the hosts of a cluster: in private namespaces, or on loopback addresses if namespaces are forbidden."""

import contextlib
import shutil

from fencepost.harness.engines.servers.links import LinkControl
from fencepost.harness.tools.real_time.hosts import namespaces
from fencepost.harness.tools.real_time.hosts.host import Host
from fencepost.harness.tools.real_time.hosts.preload import library
from fencepost.harness.tools.real_time.network import switch
from fencepost.harness.tools.real_time.network.loopback import LoopbackEndpoint
from fencepost.harness.tools.real_time.network.proxies import Proxies
from fencepost.harness.tools.real_time.network.switch import Network
from fencepost.harness.tools.real_time.network.switch_links import SwitchLinkControl


class Sandbox:
    """The hosts by node id. Create it before any thread is started, and use it as a context manager.

    why_no_network: why there are no namespaces, or None.
    link_control: injects network faults; None if that is impossible.
    work: the folder with the files of all hosts.
    """

    def __init__(self) -> None:
        self.why_no_network = switch.why_not() or namespaces.why_not()
        self.network: Network | None = None
        self.link_control: LinkControl | None = None
        self.hosts: dict[int, Host] = {}
        if self.why_no_network is None:
            self.work = namespaces.enter()
            self.network = Network()
            self.link_control = SwitchLinkControl(self.network)
        else:
            namespaces.sweep()
            self.work, self._lock = namespaces.make_folder()
            self.link_control = Proxies() if library() else None

    def add_host(self, node_id: int) -> Host:
        """Add a host for a server or a client, connected to all others."""
        endpoint = LoopbackEndpoint(node_id) if self.network is None else self.network.add(node_id)
        host = self.hosts[node_id] = Host(endpoint, self.work)
        if isinstance(self.link_control, Proxies):
            self.link_control.add(node_id, host.address)
            host.preload.proxied_address = host.address
        return host

    def __enter__(self) -> Sandbox:
        return self

    def __exit__(self, *_: object) -> None:
        """Kill every server. In namespaces, everything else ends with the process."""
        for host in self.hosts.values():
            host.kill()
        if self.network is None:
            with contextlib.suppress(OSError):
                shutil.rmtree(self.work)
