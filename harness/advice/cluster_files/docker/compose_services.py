"""The services of Compose files, as `docker compose config` would print them.

Anchors, merge keys, `environment` (list or map), `env_file`, `extends`, `include`, `deploy.replicas`, override files, a
mounted `server.properties` and `--override` are read, also from `configs`. Settings inside an image and commands such
as `RACK_COMMAND` are not.
Variables come from `.env` and `--env-file`, never from your shell, so the same files always give the same answer;
a modelled setting with an unset variable is refused. Apache's and Confluent's images ignore their variables if a
command runs `kafka-server-start` itself.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.advice.cluster_files.described.images import image_of
from fencepost.harness.advice.cluster_files.described.machines import Disk, Site
from fencepost.harness.advice.cluster_files.described.scheduling import in_swarm
from fencepost.harness.advice.cluster_files.described.slots import Syntax, yaml_slot
from fencepost.harness.advice.cluster_files.described.storage import TMPFS, place_on_host
from fencepost.harness.advice.cluster_files.docker.containers import ComposeService
from fencepost.harness.advice.cluster_files.syntax.interpolation import UNSET, interpolated
from fencepost.harness.advice.cluster_files.syntax.yaml_tree import (
    YamlText,
    at,
    count_at,
    flag_at,
    list_at,
    mapping_at,
    overlaid,
    text_at,
    yaml_documents,
)
from fencepost.model.configuration.environment import read_environment, unquoted
from fencepost.model.configuration.properties_file import Property, PropertyError, read_text

_MOST_NESTED = 10
#: Mounts that cannot hold logs.
_IS_A_FILE = re.compile(r"\.(?:sock|sh|properties|conf|cfg|jar|jks|ya?ml)$|/(?:secrets|certs|localtime)/?$")


class Definition(NamedTuple):
    """A service with all its keys, after `include`, `extends` and overrides.

    values: those of the variables in its texts.
    """

    service: ComposeService
    keys: Mapping[str, Any]
    values: Mapping[str, str]

    def texts_at(self, *path: str) -> list[str]:
        """Return a text or a list of texts, with their variables replaced."""
        return [interpolated(one, self.values) for one in list_at(self.keys, *path) if isinstance(one, str)]


def read_services(files: Sequence[tuple[Path, Any]], given: Sequence[Property]) -> list[ComposeService]:
    """Like `read_definitions`, with only what matters for a cluster."""
    return [one.service for one in read_definitions(files, given)]


def read_definitions(files: Sequence[tuple[Path, Any]], given: Sequence[Property]) -> list[Definition]:
    """The services of (path, document) pairs; a later file overrides an earlier one.

    given: values for variables.
    Raises PropertyError for an included or extended file that cannot be read.
    """
    default = files[0][0].parent / ".env"
    values: dict[str, str] = {}
    defaults = _dotenv(default) if default.is_file() else []
    for item in [*defaults, *given]:
        values[item.name] = interpolated(item.value, values)
    merged: dict[YamlText, Any] = {}
    for path, document in files:
        for name, service in _services(path, document, values, 0).items():
            merged[name] = _merged(merged.get(name, {}), service)
    declared = {name: one for _, document in files for name, one in mapping_at(document, "volumes").items()}
    networks = [one for _, document in files for one in mapping_at(document, "networks").values()]
    is_swarm = any(at(one, "driver") == "overlay" for one in networks) or any(
        at(service, "deploy", "placement") for service in merged.values()
    )
    services = []
    for name, own in merged.items():
        service = _service(name, own, values, _volumes(own, merged, declared, values))
        # A service's `site` says on which machine and disk it runs, so that `advise` knows what fails together.
        site = replace(service.site, disk=_disk(own, declared, values))
        site = in_swarm(site, at(own, "deploy", "placement")) if is_swarm else site.on_machine("the Docker host")
        services.append(replace(service, site=site, mounts=service.mounts | _configs(own, files, values)))
    return [Definition(service, own, values) for service, own in zip(services, merged.values(), strict=True)]


def _configs(service: Any, files: Sequence[tuple[Path, Any]], values: Mapping[str, str]) -> dict[str, Path]:
    """Return `configs` and `secrets` as mounts. One that is no file gets its name as a path, and so is missing."""
    mounts = {}
    for key in ("configs", "secrets"):
        declared = {name: one for _, document in files for name, one in mapping_at(document, key).items()}
        for entry in list_at(service, key):
            if name := text_at(entry, "source") or text_at(entry):
                mounts[text_at(entry, "target") or f"/{name}"] = _path(text_at(declared, name, "file") or name, values)
    return mounts


def _dotenv(path: Path) -> list[Property]:
    return read_environment(path, as_compose=True)


def _own_services(document: Any) -> dict[YamlText, Any]:
    services = mapping_at(document, "services") if "services" in document else document
    return {
        name: service for name, service in services.items() if isinstance(service, dict) and not name.startswith("x-")
    }


def _services(path: Path, document: Any, values: Mapping[str, str], depth: int) -> dict[YamlText, Any]:
    """Return a file's services by name, with `include` and `extends` resolved.

    A `YamlText` is a YAML string that knows its file (`source`) and line. `values` has the variables for ${NAME}.
    """
    services: dict[YamlText, Any] = {}
    for entry in list_at(document, "include"):
        for name in list_at(entry, "path") if isinstance(entry, dict) else [entry]:
            if isinstance(name, YamlText):
                services |= _services(*_other_file(name, values, depth), values, depth + 1)
    return services | {
        name: _extended(path, document, service, values, depth) for name, service in _own_services(document).items()
    }


def _path(name: YamlText, values: Mapping[str, str]) -> Path:
    """A path is relative to the file that names it."""
    return Path(name.source).parent / UNSET.sub(r"${\1}", interpolated(name, values))


def _other_file(name: YamlText, values: Mapping[str, str], depth: int) -> tuple[Path, Any]:
    path = _path(name, values)
    if depth >= _MOST_NESTED:
        raise PropertyError(f"{name.origin}: include and extends form a cycle, or nest more than {_MOST_NESTED} deep")
    if not path.is_file():
        raise PropertyError(f"{name.origin}: {path} is not there; give the output of `docker compose config` instead")
    return path, next((one for one in yaml_documents(read_text(path), str(path)) if isinstance(one, dict)), {})


def _extended(path: Path, document: Any, service: Any, values: Mapping[str, str], depth: int) -> Any:
    name = text_at(service, "extends") or text_at(service, "extends", "service")
    if name is None:
        return _merged({}, service)
    file = text_at(service, "extends", "file")
    if file is not None:
        path, document = _other_file(file, values, depth)
    base = _own_services(document).get(name)
    if base is None or depth >= _MOST_NESTED:
        raise PropertyError(f"{name.origin}: the service {name} is not in {path}, or extends itself")
    return _merged(_extended(path, document, base, values, depth + 1), service)


def _merged(base: Any, service: Any) -> Any:
    """Variables are merged by name, and files and volumes are added."""
    environment = at(service, "environment")
    if isinstance(environment, list):
        pairs = [(entry, *entry.partition("=")) for entry in environment if isinstance(entry, YamlText)]
        listed = {
            YamlText(name.strip(), entry.source, entry.line): value if equals else None
            for entry, name, equals, value in pairs
        }
        environment = {
            **listed,
            **{name: value for entry in environment if isinstance(entry, dict) for name, value in entry.items()},
        }
    added = {key: [*list_at(base, key), *list_at(service, key)] for key in ("env_file", "volumes", "tmpfs")}
    return overlaid(base, {**service, **added, "environment": environment if isinstance(environment, dict) else {}})


def _service(name: YamlText, service: Any, values: Mapping[str, str], volumes: dict[str, str | None]) -> ComposeService:
    variables: list[Property] = []
    missing = []
    for entry in service["env_file"]:
        file = text_at(entry, "path") or text_at(entry)
        if file is not None and _path(file, values).is_file():
            variables += [
                Property(item.name, interpolated(item.value, values), item.origin)
                for item in _dotenv(_path(file, values))
            ]
        elif file is not None and flag_at(entry, "required") is not False:
            missing.append((file.origin, _path(file, values)))
    for key, value in service["environment"].items():
        # A name alone passes the variable through.
        text = interpolated(value, values) if isinstance(value, str) else values.get(key)
        if text is not None:
            variables.append(Property(str(key), unquoted(text.strip()), key.origin))
    words = [word for key in ("entrypoint", "command") for word in list_at(service, key) if isinstance(word, str)]
    scale = text_at(service, "deploy", "replicas") or text_at(service, "scale")
    replicas = (
        None
        if scale is None
        else count_at({"replicas": YamlText(interpolated(scale, values), scale.source, scale.line)}, "replicas")
    )
    replicas = 1 if replicas is None else replicas
    return ComposeService(
        name=str(name),
        origin=name.origin,
        image=image_of(UNSET.sub("", interpolated(text_at(service, "image") or "", values))),
        variables=variables,
        command=interpolated(" ".join(words), values),
        volumes=volumes,
        replicas=replicas,
        site=Site(str(name), name.origin, replicas),
        keeps_host_name="hostname" in service or at(service, "network_mode") == "host",
        # Where `advise --patch` can add a variable.
        slot=yaml_slot(service, ("environment",), Syntax.MAP),
        mounts=_mounts(service, values),
        missing_files=missing,
        has_profile=bool(list_at(service, "profiles")),
    )


def _mounts(service: Any, values: Mapping[str, str]) -> dict[str, Path]:
    """Return the bind mounts: path in the container -> path on the host."""
    mounts = {}
    for volume in service["volumes"]:
        host, target = text_at(volume, "source"), text_at(volume, "target")
        if isinstance(volume, YamlText) and (match := re.fullmatch(r"(.+?):(/[^:]*)(?::[\w,]+)?", volume)):
            host, target = (YamlText(part, volume.source, volume.line) for part in match.groups())
        if host is not None and target is not None and host.startswith((".", "/", "$", "~")):
            mounts[target.rstrip("/")] = _path(host, values)
    return mounts


def _volumes(
    service: Any, services: Mapping[YamlText, Any], declared: Mapping[YamlText, Any], values: Mapping[str, str]
) -> dict[str, str | None]:
    """Map each mount path to None if its data outlives the container, or else to a reason such as "on tmpfs".

    `docker compose down` and `up` replace a volume without a name by an empty one.

    declared: the top-level `volumes`.
    """
    others = [
        at(services, name.partition(":")[0]) for name in list_at(service, "volumes_from") if isinstance(name, YamlText)
    ]
    volumes: dict[str, str | None] = {}
    for volume in (one for owner in (*others, service) for one in list_at(owner, "volumes")):
        host, target = _source_and_target(volume, values)
        kinds = (text_at(volume, "type"), text_at(declared, host, "driver_opts", "type"))
        if target and not _IS_A_FILE.search(target):
            device = text_at(declared, host, "driver_opts", "device")
            place = (
                place_on_host(interpolated(device, values) if device else host)
                if host
                else "on a volume without a name"
            )
            volumes[target] = TMPFS if "tmpfs" in kinds else place
    return volumes | {
        interpolated(entry, values).partition(":")[0]: TMPFS
        for entry in service["tmpfs"]
        if isinstance(entry, YamlText)
    }


def _source_and_target(volume: Any, values: Mapping[str, str]) -> tuple[str, str]:
    """The name of a volume or its path on the host, and its path in the container. Each may be empty."""
    values = {"PWD": ".", "HOME": "~", **values}
    if isinstance(volume, YamlText):
        match = re.fullmatch(r"(?:(.+?):)?(/[^:]*)(?::[\w,]+)?", interpolated(volume, values).strip())
        return (match[1] or "", match[2]) if match else ("", "")
    host, target = (interpolated(text_at(volume, key) or "", values) for key in ("source", "target"))
    return host, target


def _disk(service: Any, declared: Mapping[YamlText, Any], values: Mapping[str, str]) -> Disk:
    """Return where a service's data is: on a network share (SHARED), or on the host's default disk (MAIN).

    An absolute path, or a volume with options of its own, may be on any disk of the host (LOCAL).
    """
    ends = [_source_and_target(volume, values) for volume in service["volumes"]]
    hosts = [host for host, target in ends if not _IS_A_FILE.search(target)]
    if any(at(declared, host, "driver_opts", "type") in ("nfs", "nfs4", "cifs") for host in hosts):
        return Disk.SHARED
    for host in hosts:
        options = mapping_at(declared, host)
        has_options = options.keys() & {"driver_opts", "external"} or at(options, "driver") not in (None, "local")
        # NUL marks a variable without a value, which may stand for an absolute path.
        if has_options or host.startswith(("/", "\0")):
            return Disk.LOCAL
    return Disk.MAIN
