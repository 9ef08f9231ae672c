"""Says which address a program that never connects has tried, and which line would lead it to the cluster."""

from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.complaints import KAFKA_PORT
from fencepost.harness.tools.applications.processes.instances import Supervisor


def _tried(server: ClusterServer, supervisor: Supervisor) -> list[str]:
    lists = [server.bootstrap_servers(number) for number in supervisor.started]
    ours = {int(address.rpartition(":")[2]) for servers in lists for address in servers.split(",")}
    ours |= {server.entry(number)[1] for number in supervisor.started}
    addresses = (*supervisor.complaints.addresses, *supervisor.peers())
    tried = [f"{host}:{port}" for host, port in addresses if port not in ours]
    return [address for address in tried if address not in dict(supervisor.hosts)]


def tried_brokers(server: ClusterServer, supervisor: Supervisor) -> list[str]:
    """Return the Kafka-like addresses, other than the cluster's, that a service's output or sockets show."""
    return [address for address in _tried(server, supervisor) if KAFKA_PORT.fullmatch(address.rpartition(":")[2])]


def wrong_address(server: ClusterServer, supervisor: Supervisor, is_sure: bool = False) -> str | None:
    """Return a sentence about the wrong address that a service has tried, with the remedy; or None.

    is_sure: only an address that looks like Kafka's counts.
    """
    complaints, table = supervisor.complaints, f"[service.{supervisor.service or 'NAME'}] in fencepost.toml"
    lists = [server.bootstrap_servers(number) for number in supervisor.started]
    tried = _tried(server, supervisor)
    if address := next(iter(tried_brokers(server, supervisor)), None):
        return f'it tried {address}; add hosts = {{ "{address}" = "{{kafka}}" }} to {table}'
    if is_sure:
        return None
    if complaints.unknown_names:
        name = complaints.unknown_names[0]
        return (
            f'it could not resolve {name}; if that is Kafka, add hosts = {{ "{name}:9092" = "{{kafka}}" }} to {table}'
        )
    # A client that takes one broker splits the list at a colon, and finds no number there.
    signs = ["NaN", *(servers.split(":")[1] for servers in lists if "," in servers)]
    if any(sign in line for line in complaints.errors for sign in signs):
        return f'it may take only one broker; add environment.KAFKA_BOOTSTRAP_SERVERS = "{{kafka}}" to {table}'
    if address := next((f"{host}:{port}" for host, port in complaints.addresses if f"{host}:{port}" in tried), None):
        return f'it tried {address}; if that is Kafka, add hosts = {{ "{address}" = "{{kafka}}" }} to {table}'
    return None
