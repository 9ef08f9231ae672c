"""The containers of a StatefulSet or Deployment: their variables, scripts, configuration files and volumes.

Each container is converted to a `ComposeService`, the record that is also used for a Docker Compose service, so that
the same code can find Kafka's settings in both. Its `site` says on which machines and disks the pods may run, and its
`slot` is where `advise --patch` can add a variable.

Manifests are parsed YAML. `at` and its typed variants follow a path of keys, and return None or an empty value if a
key is missing. A `YamlText` is a string that knows its `origin`, a file and line.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.cluster_files.described.machines import HOSTNAME, Disk, Site
from fencepost.harness.options.cluster_files.described.scheduling import in_kubernetes, labels_at
from fencepost.harness.options.cluster_files.described.slots import Syntax, stated, yaml_slot
from fencepost.harness.options.cluster_files.described.staying_up import memory_limit
from fencepost.harness.options.cluster_files.described.storage import Unsure, place_on_host
from fencepost.harness.options.cluster_files.docker.containers import ComposeService
from fencepost.harness.options.cluster_files.manifests.kubernetes import kind_of, name_of, origin_of
from fencepost.harness.options.formats.yaml_tree import YamlText, at, count_at, list_at, mapping_at, text_at
from fencepost.model.configuration.properties_file import Property

#: Stands for a value that the manifests do not show, such as one from a Secret or from a command.
HIDDEN = "\0hidden\0"
#: The name of a ConfigMap -> its data.
type ConfigMaps = Mapping[str, Mapping[YamlText, Any]]
_REFERENCE = re.compile(r"\$\(([A-Za-z_][\w.-]*)\)", re.ASCII)
#: The kinds of volume that outlive a pod, and follow it to another machine.
_LASTING = frozenset(
    (
        "persistentVolumeClaim",
        "nfs",
        "iscsi",
        "fc",
        "rbd",
        "cephfs",
        "glusterfs",
        "awsElasticBlockStore",
        "gcePersistentDisk",
        "azureDisk",
        "azureFile",
    )
)
_POD_INDEX = "apps.kubernetes.io/pod-index"


@dataclass(frozen=True, slots=True)
class PodContainer:
    """One container of a workload.

    service: the container in its first pod.
    own: its part of the manifest.
    pod: the pod's spec.
    """

    service: ComposeService
    workload: Any
    own: Any
    pod: Any

    def variables(self, ordinal: int, maps: ConfigMaps) -> list[Property]:
        """The environment in the pod with this number."""
        return _variables(self.own, name_of(self.workload), ordinal, maps)

    def mounts(self) -> Iterator[tuple[Any, Any]]:
        """Yield (mount, volume) for the pod's volumes in this container and in the init containers."""
        volumes = {text_at(volume, "name"): volume for volume in list_at(self.pod, "volumes")}
        for container in (self.own, *list_at(self.pod, "initContainers")):
            yield from (
                (mount, volumes[name])
                for mount in list_at(container, "volumeMounts")
                if (name := text_at(mount, "name")) in volumes
            )

    def volume_sizes(self, claims: Sequence[Any]) -> dict[str, YamlText | None]:
        """Map the mount path of each volume for data to its size. `claims` are the PersistentVolumeClaims."""

        def requested(found: Sequence[Any]) -> dict[str | None, YamlText | None]:
            return {
                name_of(template): text_at(template, "spec", "resources", "requests", "storage") for template in found
            }

        sizes = requested(list_at(self.workload, "spec", "volumeClaimTemplates"))
        for volume in list_at(self.pod, "volumes"):
            claimed = requested(claims).get(text_at(volume, "persistentVolumeClaim", "claimName"))
            sizes.setdefault(text_at(volume, "name"), claimed or text_at(volume, "emptyDir", "sizeLimit"))
        return {
            str(target): sizes.get(text_at(mount, "name"))
            for mount in list_at(self.own, "volumeMounts")
            if (target := text_at(mount, "mountPath")) in self.service.volumes
        }

    def claim_names(self) -> frozenset[str]:
        """The names of the workload's claims and claim templates. A claim with a new name is an empty disk."""
        named = (text_at(volume, "persistentVolumeClaim", "claimName") for volume in list_at(self.pod, "volumes"))
        templates = map(name_of, list_at(self.workload, "spec", "volumeClaimTemplates"))
        return frozenset(str(name) for name in (*named, *templates) if name)

    def commands(self) -> list[YamlText]:
        """The words of the commands of the init containers, then of this container."""
        return [word for container in (*list_at(self.pod, "initContainers"), self.own) for word in _words(container)]


def containers_of(workload: Any, maps: ConfigMaps) -> list[PodContainer]:
    """The containers of a workload, without its init containers. Raises PropertyError for a wrong `replicas`."""
    pod, name = at(workload, "spec", "template", "spec"), name_of(workload)
    replicas = count_at(workload, "spec", "replicas")
    site = Site(
        name,
        origin_of(workload),
        1 if replicas is None else replicas,
        labels=labels_at(workload, "spec", "template", "metadata", "labels"),
        counted_by=stated(at(workload, "spec"), "replicas"),
        remedy="add a required podAntiAffinity",
    )
    site = in_kubernetes(site, pod, text_at(workload, "metadata", "namespace"))
    return [
        PodContainer(
            ComposeService(
                name=name,
                origin=site.origin,
                image=image_of(text_at(own, "image") or ""),
                variables=_variables(own, name, 0, maps),
                command=" ".join(_words(own)),
                volumes=pod_volumes(own, pod, workload, is_pinned=len(site.allowed.get(HOSTNAME, ())) == 1),
                replicas=site.count,
                site=replace(site, disk=_disk(pod, workload, site.count)),
                slot=yaml_slot(own, ("env",), Syntax.ENTRIES),
                memory_limit=memory_limit(own),
                keeps_host_name=kind_of(workload) == "statefulset" or at(pod, "hostname") is not None,
            ),
            workload,
            own,
            pod,
        )
        for own in list_at(pod, "containers")
    ]


def _words(container: Any) -> list[YamlText]:
    return [word for key in ("command", "args") for word in list_at(container, key) if isinstance(word, YamlText)]


def _variables(container: Any, workload: str, ordinal: int, maps: ConfigMaps) -> list[Property]:
    variables: dict[str, Property] = {}
    for source in list_at(container, "envFrom"):
        for key, value in maps.get(text_at(source, "configMapRef", "name") or "", {}).items():
            name = f"{text_at(source, 'prefix') or ''}{key}"
            variables[name] = Property(name, str(value or "").strip(), key.origin)
    for entry in list_at(container, "env"):
        if (own := text_at(entry, "name")) is not None:
            value = (
                expanded(text_at(entry, "value") or "", variables)
                if at(entry, "valueFrom") is None
                else (_value_from(entry["valueFrom"], workload, ordinal, maps))
            )
            variables[own] = Property(str(own), value.strip(), own.origin)
    return list(variables.values())


def expanded(text: str, variables: Mapping[str, Property]) -> str:
    """Replace each $(NAME) as Kubernetes does. It leaves those of unknown variables as they are."""
    return _REFERENCE.sub(lambda match: variables[match[1]].value if match[1] in variables else match[0], text)


def _value_from(source: Any, workload: str, ordinal: int, maps: ConfigMaps) -> str:
    path = text_at(source, "fieldRef", "fieldPath") or ""
    if path == "metadata.name":
        return f"{workload}-{ordinal}"
    if _POD_INDEX in path:
        return str(ordinal)
    reference = mapping_at(source, "configMapKeyRef")
    return text_at(maps.get(text_at(reference, "name") or "", {}), text_at(reference, "key") or "") or HIDDEN


def _disk(pod: Any, workload: Any, replicas: int) -> Disk:
    """Return whether each pod claims its own volume, may share a network volume, or uses its machine's disk."""
    kinds = {kind for volume in list_at(pod, "volumes") for kind in mapping_at(volume)}
    if list_at(workload, "spec", "volumeClaimTemplates") or ("persistentVolumeClaim" in kinds and replicas == 1):
        return Disk.CLAIMED
    return Disk.SHARED if kinds & _LASTING else Disk.LOCAL


def pod_volumes(container: Any, pod: Any, workload: Any = None, is_pinned: bool = False) -> dict[str, str | None]:
    """Map each mount path to None if its data outlives the pod, or else to a reason such as "on emptyDir".

    The reason has the type `Unsure` if the data may or may not survive.

    is_pinned: the pod always runs on the same machine.
    """
    places = {
        text_at(volume, "name"): _place(volume, is_pinned)
        for volume in list_at(pod, "volumes")
        if not any(at(volume, kind) for kind in ("configMap", "secret", "projected", "downwardAPI"))
    }
    # A claim template replaces a volume of the same name.
    places |= {text_at(claim, "metadata", "name"): None for claim in list_at(workload, "spec", "volumeClaimTemplates")}
    return {
        str(target): places[name]
        for mount in list_at(container, "volumeMounts")
        if (target := text_at(mount, "mountPath")) and (name := text_at(mount, "name")) in places
    }


def _place(volume: Any, is_pinned: bool) -> str | None:
    """Where a volume keeps its data, if that does not outlive the pod. A volume without a source is an emptyDir."""
    if not isinstance(volume, dict) or "emptyDir" in volume or volume.keys() == {"name"}:
        return "on emptyDir"
    if "ephemeral" in volume:
        return "on an ephemeral volume"
    if "hostPath" in volume:
        left_behind = None if is_pinned else Unsure("on a hostPath, which stays behind if the pod moves")
        return place_on_host(text_at(volume, "hostPath", "path") or "/") or left_behind
    return None if volume.keys() & _LASTING else Unsure("on a kind of volume that is not known to last")
