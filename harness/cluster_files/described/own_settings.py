"""Gives each node the settings of its own file in a procedure, such as a rolling restart.

Any other run gives all nodes the weakest value.
"""

from collections.abc import Iterable
from dataclasses import replace

from fencepost.harness.cluster_files.described.description import Description, node_id_of, roles_of, values_of
from fencepost.harness.cluster_files.described.identities import chroot_of
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.model.configuration.node import mode_of, read_server_file
from fencepost.model.configuration.properties_file import Property
from fencepost.model.procedures.settings import ALL_ZOOKEEPERS, CLUSTER_ID, CONNECT, VOTERS
from fencepost.model.procedures.steps import Procedure


def modelled_settings(properties: Iterable[Property], release: str | None) -> dict[str, str]:
    """Return the settings of one file that the simulation has. Raises PropertyError."""
    listed = list(properties)
    return read_server_file(listed, mode_of(listed) or "kraft", release)[0].modelled


def simulated_ids(description: Description, spec: RunSpec) -> list[int | None]:
    """Return the id that each described node has in the run; None if the run has no such node."""
    controllers = list(spec.shape.controller_ids()) if spec.mode != "zk" else []
    brokers = [broker for broker in spec.shape.broker_ids() if broker not in controllers]
    nodes = [
        (node_id_of(own), controllers if "controller" in roles_of(own) else brokers) for _, own in description.nodes
    ]
    if all(node_id in free for node_id, free in nodes):
        return [node_id for node_id, _ in nodes]
    ranked = sorted(range(len(nodes)), key=lambda index: nodes[index][0] or 0)
    numbered = {index: nodes[index][1].pop(0) for index in ranked if nodes[index][1]}
    return [numbered.get(index) for index in range(len(nodes))]


def with_own_settings(procedure: Procedure, description: Description, spec: RunSpec, typed: Iterable[str]) -> Procedure:
    """Return the procedure with the identities of the nodes, and the settings in which their files differ.

    typed: the names of --broker-property, which apply to all nodes.
    """
    files = [modelled_settings(properties, description.release) for _, properties in description.nodes]
    differing = sorted(
        {name for own in files for name in own if any(other.get(name) != own[name] for other in files)} - {*typed}
    )
    node_ids = simulated_ids(description, spec)
    in_run = {node_id_of(own): node_id for (_, own), node_id in zip(description.nodes, node_ids, strict=True)}
    identities = {node.node_id: node for node in description.identities if node.node_id is not None}
    cluster_ids = [node.cluster_id.value for node in description.identities if node.cluster_id]
    chroots = [chroot_of(values_of(own).get(CONNECT, "")) for _, own in description.nodes]
    nodes = {}
    for (_, properties), own, node_id, chroot in zip(description.nodes, files, node_ids, chroots, strict=True):
        changes = {name: own.get(name) for name in differing}
        if chroot != chroots[0] and spec.mode != "kraft":
            changes[CONNECT] = ALL_ZOOKEEPERS + chroot
        if (stated_id := node_id_of(properties)) is not None and (identity := identities.get(stated_id)):
            if identity.cluster_id and identity.cluster_id.value != cluster_ids[0]:
                changes[CLUSTER_ID] = identity.cluster_id.value
            voters = [in_run.get(voter) for voter in identity.voter_addresses]
            if voters and None not in voters and set(voters) != set(spec.shape.controller_ids()):
                changes[VOTERS] = ",".join(map(str, voters))
        if changes and node_id is not None:
            nodes[node_id] = changes
    return replace(
        procedure,
        nodes=nodes,
        cluster_id=next(iter(cluster_ids), procedure.cluster_id),
        chroot=next(iter(chroots), "").rstrip("/"),
    )
