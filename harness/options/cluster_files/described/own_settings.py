"""Gives each node the settings of its own file in a procedure, such as a rolling restart.

Any other run gives all nodes the weakest value.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace

from fencepost.harness.options.cluster_files.described.description import (
    Description,
    Platform,
    node_id_of,
    roles_of,
    values_of,
)
from fencepost.harness.options.cluster_files.described.facts import Fact, FactName, merged_facts, unread
from fencepost.harness.options.cluster_files.described.identities import chroot_of
from fencepost.harness.spec.procedures.account import AUTHORIZER, AUTO_JOIN, InputAccount
from fencepost.harness.spec.procedures.releases import with_patch_number
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.node import mode_of, read_server_file
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.startup import is_only_checked
from fencepost.model.procedures.settings import ALL_ZOOKEEPERS, CLUSTER_ID, CONNECT, VOTERS, first_settings
from fencepost.model.procedures.steps import RELEASE, Procedure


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


def checked_lines(values: Mapping[str, str]) -> dict[str, str]:
    """Return the lines of a file that are not modelled, and that the start check of a simulated node reads."""
    return {
        name: value
        for name, value in values.items()
        if is_only_checked(name, value) and value.isprintable() and "${" not in value
    }


def with_checked_lines(spec: RunSpec, description: Description, typed: Mapping[str, str]) -> RunSpec:
    """Return the spec whose procedure has each node's `checked_lines`.

    A node without a file gets those of the first file with its roles. typed: the settings of all nodes.
    """
    procedure = spec.procedure
    assert procedure is not None
    files = [own for _, own in description.nodes]
    by_id, nodes = dict(zip(simulated_ids(description, spec), files, strict=True)), dict(procedure.nodes)
    for node_id, settings in first_settings(procedure, spec.mode, spec.shape, is_dynamic=False).items():
        alike = (own for own in files if ("controller" in roles_of(own)) == settings.is_controller)
        of_others = AUTHORIZER if settings.is_controller else AUTO_JOIN
        shared = {name: value for name, value in typed.items() if name != of_others}
        lines = checked_lines(values_of(by_id.get(node_id) or next(alike, [])) | shared)
        if lines and not settings.is_zookeeper:
            nodes[node_id] = {**lines, **nodes.get(node_id, {})}
    return replace(spec, procedure=replace(procedure, nodes=nodes))


def with_own_releases(procedure: Procedure, description: Description, spec: RunSpec) -> Procedure:
    """Return the procedure with the release of each node whose image is newer than the cluster's oldest."""
    nodes = dict(procedure.nodes)
    for (name, _), node_id in zip(description.nodes, simulated_ids(description, spec), strict=True):
        release = description.release_of(name)
        exact = None if release == description.release or procedure.other_release else with_patch_number(release)
        if node_id is not None and exact:
            nodes[node_id] = {**nodes.get(node_id, {}), RELEASE: exact}
    return replace(procedure, nodes=nodes)


def untested_input(account: InputAccount, description: Description) -> list[str]:
    """Return a sentence for each part of the input that prevents a pass, unless the user assumes all-input-read."""
    # A pod that restarts is a new one. The simulated nodes keep their disks.
    facts = description.ephemeral if description.platform is Platform.KUBERNETES else []
    facts += merged_facts(fact for fact in description.facts if fact.name is FactName.ALL_READ and not fact.holds)
    return [
        f"{fact.words}; {fact.remedy}, or --assume {FactName.ALL_READ}" for fact in (*untested_facts(account), *facts)
    ]


def untested_facts(account: InputAccount) -> list[Fact]:
    """Return what the account leaves open, as facts that the user can assume."""
    return [unread(doubt, "", "check it by other means") for doubt in account.doubts()]
