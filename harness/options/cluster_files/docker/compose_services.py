"""Extracts from the services of a Compose project what matters for a Kafka cluster.

`deploy.replicas`, a mounted `server.properties` and `--override` are read, also from `configs`. Settings inside an
image and commands such as `RACK_COMMAND` are not. `--env-file` replaces `.env`. A modelled setting with an unset
variable is refused. Apache's and Confluent's images ignore their variables if a command runs `kafka-server-start`
itself.
"""

import re
from dataclasses import replace

from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.cluster_files.described.machines import Disk, Site
from fencepost.harness.options.cluster_files.described.scheduling import in_swarm
from fencepost.harness.options.cluster_files.described.slots import Syntax, stated, yaml_slot
from fencepost.harness.options.cluster_files.described.staying_up import in_binary_units, memory_limit
from fencepost.harness.options.cluster_files.described.storage import TMPFS, place_on_host
from fencepost.harness.options.cluster_files.docker.containers import ComposeService
from fencepost.harness.options.formats.compose.interpolation import UNSET
from fencepost.harness.options.formats.compose.project import ComposeProject
from fencepost.harness.options.formats.compose.service import Service
from fencepost.harness.options.formats.yaml_tree import at, mapping_at, text_at
from fencepost.model.configuration.environment import kafka_properties, unquoted

#: Mounts that cannot hold logs.
_IS_A_FILE = re.compile(r"\.(?:sock|sh|properties|conf|cfg|jar|jks|ya?ml)$|/(?:secrets|certs|localtime)/?$")
#: No two nodes have the same values of these.
_OF_ONE_NODE = ("node.id", "broker.id", "advertised.listeners", "advertised.host.name")


def containers_of(project: ComposeProject) -> list[ComposeService]:
    """Return a container for each service, in their order. Raises PropertyError."""
    networks = mapping_at(project.sections, "networks").values()
    is_swarm = any(at(network, "driver") == "overlay" for network in networks) or any(
        at(service.keys, "deploy", "placement") for service in project.services.values()
    )
    containers = [_container(service, project, is_swarm) for service in project.services.values()]
    of_brokers = {item for container in containers if container.image.is_kafka for item in container.variables}

    def without_borrowed(container: ComposeService) -> ComposeService:
        """Remove the KAFKA_ variables that a container has only because it shares an `env_file` with a broker."""
        own = [item for item in container.variables if item not in of_brokers or not item.name.startswith("KAFKA_")]
        may_be_node = container.image.is_kafka or any(item.name in _OF_ONE_NODE for item in kafka_properties(own))
        return container if may_be_node else replace(container, variables=own)

    return list(map(without_borrowed, containers))


def _container(service: Service, project: ComposeProject, is_swarm: bool) -> ComposeService:
    keys = service.keys
    # The site says on which machine and disk it runs, so that `advise` knows what fails together.
    site = Site(str(service.name), service.name.origin, service.replicas, disk=_disk(service, project))
    limit = memory_limit(at(keys, "deploy")) or stated(keys, "mem_limit")
    return ComposeService(
        name=site.name,
        origin=site.origin,
        image=image_of(UNSET.sub("", text_at(keys, "image") or "")),
        variables=[replace(item, value=unquoted(item.value.strip())) for item in service.environment],
        command=" ".join([*service.texts_at("entrypoint"), *service.texts_at("command")]),
        volumes=_volumes(service, project),
        replicas=service.replicas,
        site=in_swarm(site, at(keys, "deploy", "placement")) if is_swarm else site.on_machine("the Docker host"),
        keeps_host_name="hostname" in keys or at(keys, "network_mode") == "host",
        # Where `advise --patch` can add a variable.
        slot=yaml_slot(keys, ("environment",), Syntax.MAP),
        memory_limit=limit and replace(limit, value=in_binary_units(limit.value)),
        mounts=project.mounted_files(service),
        volume_sources=frozenset(
            str(mount.source)
            for owner in _volume_owners(service, project)
            for mount in owner.volumes
            if not _IS_A_FILE.search(mount.target)
        ),
        missing_files=[(file.origin, file.path) for file in service.missing_files],
        inactive_profiles=() if project.is_active(service) else tuple(map(str, service.texts_at("profiles"))),
    )


def _volume_owners(service: Service, project: ComposeProject) -> list[Service]:
    others = (project.services.get(name.partition(":")[0]) for name in service.texts_at("volumes_from"))
    return [*filter(None, others), service]


def _volumes(service: Service, project: ComposeProject) -> dict[str, str | None]:
    """Map each mount path to None if its data outlives the container, or else to a reason such as "on tmpfs".

    `docker compose down` and `up` replace a volume without a name by an empty one.
    """
    volumes: dict[str, str | None] = {}
    for mount in (mount for owner in _volume_owners(service, project) for mount in owner.volumes):
        options = at(project.sections, "volumes", mount.source, "driver_opts")
        if _IS_A_FILE.search(mount.target):
            continue
        if mount.is_tmpfs or at(options, "type") == "tmpfs":
            volumes[mount.target] = TMPFS
        elif mount.source:
            volumes[mount.target] = place_on_host(text_at(options, "device") or mount.source)
        else:
            volumes[mount.target] = "on a volume without a name"
    return volumes | {entry.partition(":")[0]: TMPFS for entry in service.texts_at("tmpfs")}


def _disk(service: Service, project: ComposeProject) -> Disk:
    """Return where a service's data is: on a network share (SHARED), or on the host's default disk (MAIN).

    An absolute path, or a volume with options of its own, may be on any disk of the host (LOCAL).
    """
    declared = mapping_at(project.sections, "volumes")
    hosts = [mount.source for mount in service.volumes if not _IS_A_FILE.search(mount.target)]
    if any(at(declared, host, "driver_opts", "type") in ("nfs", "nfs4", "cifs") for host in hosts):
        return Disk.SHARED
    for host in hosts:
        options = mapping_at(declared, host)
        has_options = options.keys() & {"driver_opts", "external"} or at(options, "driver") not in (None, "local")
        # NUL marks a variable without a value, which may stand for an absolute path.
        if has_options or host.startswith(("/", "\0")):
            return Disk.LOCAL
    return Disk.MAIN
