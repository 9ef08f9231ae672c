"""Where the hosts of a cluster are: in namespaces of our own, or, where these are not permitted, on loopback."""

import contextlib
import shutil

from fencepost.harness.real import namespaces, network
from fencepost.harness.real.hindrances import library
from fencepost.harness.real.host import Host
from fencepost.harness.real.loopback import LoopbackEndpoint
from fencepost.harness.real.network import Network
from fencepost.harness.real.proxies import Proxies
from fencepost.harness.real.wires import SwitchedWires, Wires


class Site:
    """The hosts by their nodes' ids. Make it before there are threads, and use it as a context.

    why_no_network: why there are no namespaces, or None. wires: by which links are struck; None where they cannot be.
    work: the folder in which everything is that the hosts have.
    """

    def __init__(self) -> None:
        self.why_no_network = network.why_not() or namespaces.why_not()
        self.network: Network | None = None
        self.wires: Wires | None = None
        self.hosts: dict[int, Host] = {}
        if self.why_no_network is None:
            self.work = namespaces.enter()
            self.network = Network()
            self.wires = SwitchedWires(self.network)
        else:
            namespaces.sweep()
            self.work, self._lock = namespaces.make_folder()
            self.wires = Proxies() if library() else None

    def add_host(self, node_id: int) -> Host:
        """A new host that reaches all others: a server's or a client's."""
        endpoint = LoopbackEndpoint(node_id) if self.network is None else self.network.add(node_id)
        host = self.hosts[node_id] = Host(endpoint, self.work)
        if isinstance(self.wires, Proxies):
            self.wires.add(node_id, host.address)
            host.hindrances.proxied_address = host.address
        return host

    def __enter__(self) -> "Site":
        return self

    def __exit__(self, *_: object) -> None:
        """Every server is killed; in namespaces the rest goes with the process."""
        for host in self.hosts.values():
            host.kill()
        if self.network is None:
            with contextlib.suppress(OSError):
                shutil.rmtree(self.work)
