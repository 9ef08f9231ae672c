"""The services of Compose files, as `docker compose config` would print them.

Override files, `include`, `extends`, `profiles`, `env_file` and the tags `!reset` and `!override` are applied as
Compose applies them. Variables come from `.env`, also `COMPOSE_FILE` and `COMPOSE_PROFILES`. They never come from your
shell, so the same files always give the same answer. `include` and `extends` may be used 1,000 times and nest 10 deep,
and name only local files. A value with variables may have a million characters.
"""

import os
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from fencepost.harness.options.formats.compose.dotenv import read_values
from fencepost.harness.options.formats.compose.interpolation import interpolated_tree
from fencepost.harness.options.formats.compose.long_syntax import Listed, long_form, path_in
from fencepost.harness.options.formats.compose.merging import merged, tagged_paths, without, without_resets
from fencepost.harness.options.formats.compose.service import ComposeScope, Service
from fencepost.harness.options.formats.yaml_tree import YamlText, at, list_at, mapping_at, text_at, yaml_documents
from fencepost.model.configuration.properties_file import PropertyError, read_text

#: A file and one of its YAML documents.
type Source = tuple[Path, Any]

#: In the order in which Compose looks for them.
_FILES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
_OVERRIDES = tuple(f"{stem}.override.{suffix}" for stem in ("compose", "docker-compose") for suffix in ("yml", "yaml"))
_SECTIONS = ("services", "volumes", "networks", "configs", "secrets")
PROJECT_NAME = "COMPOSE_PROJECT_NAME"
_MOST_NESTED = 10
_MOST_REFERENCES = 1000


@dataclass(frozen=True, slots=True, repr=False)
class ComposeProject:
    """All services of a project, whether or not they start.

    sections: the top-level `volumes`, `networks`, `configs` and `secrets`.
    profiles: the active ones.
    files: those that `include` and `extends` name, and those with values for `${NAME}`.
    """

    services: Mapping[str, Service]
    sections: Mapping[str, Any]
    profiles: frozenset[str]
    files: frozenset[Path]

    def is_active(self, service: Service) -> bool:
        """Whether the active profiles let `docker compose up` start the service."""
        profiles = service.texts_at("profiles")
        return not profiles or not self.profiles.isdisjoint(("*", *profiles))

    def mounted_files(self, service: Service) -> dict[str, Path]:
        """Map paths in a container to those on the host. A config that is no file has its name, and so is missing."""
        files = {mount.target: mount.path for mount in service.volumes if mount.path is not None}
        for section in ("configs", "secrets"):
            for mount in list_at(service.keys, section):
                file = at(self.sections, section, mount.source, "file")
                files[mount.target] = file if isinstance(file, Path) else path_in(service.scope.folder, mount.source)
        return files


def default_files(folder: Path) -> list[Path]:
    """Return the files that `docker compose` reads in this folder, in order. Raises PropertyError."""
    values = read_values(dotenv_in(folder), {})
    if listed := values.get("COMPOSE_FILE"):
        paths = [path_in(folder, name) for name in listed.split(values.get("COMPOSE_PATH_SEPARATOR") or ":")]
        if missing := next((path for path in paths if not os.path.isfile(path)), None):
            raise PropertyError(f"{folder / '.env'}: COMPOSE_FILE names {missing}, which is not there; correct it")
        return paths
    main = _first_existing(folder, _FILES)
    return main and main + _first_existing(folder, _OVERRIDES)


def dotenv_in(folder: Path) -> list[Path]:
    """Return the folder's `.env`, if it has one."""
    return _first_existing(folder, [".env"])


def _first_existing(folder: Path, names: Sequence[str]) -> list[Path]:
    return [folder / name for name in names if os.path.isfile(folder / name)][:1]


def sources_of(path: Path, text: str) -> list[Source]:
    """Parse a Compose file. Raises PropertyError."""
    documents = yaml_documents(text, str(path)) or [{}]
    if not all(isinstance(document, dict) for document in documents):
        raise PropertyError(f"{path}: it must be one mapping with the key services; check that it is a Compose file")
    return [(path, document) for document in documents]


def read_project(sources: Sequence[Source], env_files: Sequence[Path] = (), home: Path | None = None) -> ComposeProject:
    """Merge the documents; a later one wins. Raises PropertyError if a file that they name cannot be read.

    env_files: replace `.env`, as with `docker compose --env-file`.
    home: the folder whose `default_files` these are. Its `.env` wins over the one beside the first file.
    """
    folder = sources[0][0].parent
    scope = _scope(ComposeScope(folder, {}, ()), folder, env_files or dotenv_in(home or folder))
    if not env_files and home not in (None, folder):
        scope = _scope(scope, folder, dotenv_in(folder))
    names = [interpolated_tree(text, scope.values) for _, document in sources if (text := text_at(document, "name"))]
    name = re.sub(r"[^a-z0-9_-]", "", (names[-1] if names else folder.resolve().name).lower()).lstrip("_-")
    scope = replace(scope, values={PROJECT_NAME: name, **scope.values})
    loader = _Loader()
    sections = loader.load(sources, scope, 0)
    services = {
        str(key): Service(key, keys, loader.scopes[key], scope) for key, keys in sections.pop("services").items()
    }
    profiles = "*" if len(sources) == 1 and _is_rendered(sources[0][1]) else scope.values.get("COMPOSE_PROFILES", "")
    return ComposeProject(services, sections, frozenset(map(str.strip, profiles.split(","))), frozenset(loader.files))


def _is_rendered(document: Any) -> bool:
    """Whether `docker compose config` has printed the document.

    It then has only active services, still with their profiles.
    """
    networks = mapping_at(document, "networks")
    has_full_names = any(at(networks, key, "name") == f"{at(document, 'name')}_{key}" for key in networks)
    services = mapping_at(document, "services").values()
    return has_full_names and all(mapping_at(keys, "networks") or at(keys, "network_mode") for keys in services)


def _scope(outer: ComposeScope, folder: Path, files: Sequence[Path]) -> ComposeScope:
    return ComposeScope(folder, read_values(files, outer.values) | dict(outer.values), (*files, *outer.files))


def _services_of(document: Any) -> dict[YamlText, Any]:
    """Return a document's services by name. Version 1 of the Compose format has them at the top level."""
    is_first_layout = not document.keys() & {*_SECTIONS, "include"}
    services = document if is_first_layout else mapping_at(document, "services")
    return {name: keys for name, keys in services.items() if isinstance(keys, dict) and not name.startswith("x-")}


class _Loader:
    """Follows `include` and `extends`, and records the files and the scope of each service."""

    def __init__(self) -> None:
        self.files: set[Path] = set()
        self.scopes: dict[str, ComposeScope] = {}
        self._references = 0

    def load(self, sources: Sequence[Source], scope: ComposeScope, depth: int) -> dict[str, Any]:
        """Return the merged sections of one project."""
        self.files.update(scope.files)
        model: dict[str, Any] = {}
        for _, written in sources:
            model = merged(without(model, tagged_paths(written)), self._document(written, scope, depth))
        for keys in model["services"].values():
            # Compose gives the values of an included project only to names in a list.
            if isinstance(keys.get("environment"), Listed):
                keys["environment"] = Listed(scope.passed_through(keys["environment"]))
        return model

    def _document(self, written: Any, scope: ComposeScope, depth: int) -> dict[str, Any]:
        document = interpolated_tree(without_resets(written), scope.values)
        model: dict[str, Any] = {section: mapping_at(document, section) for section in _SECTIONS}
        model["services"] = {name: long_form(keys, scope.folder) for name, keys in _services_of(document).items()}
        for entry in (*model["configs"].values(), *model["secrets"].values()):
            if file := text_at(entry, "file"):
                entry["file"] = path_in(scope.folder, file)
        for entry in list_at(document, "include"):
            model = merged(without(self._included(entry, scope, depth), tagged_paths(written)), model)
        services = model["services"]
        self.scopes = dict.fromkeys(services, scope) | self.scopes
        return model | {"services": {name: self._extended(name, services, written, scope, depth) for name in services}}

    def _included(self, entry: Any, scope: ComposeScope, depth: int) -> dict[str, Any]:
        names = list_at(entry, "path") if isinstance(entry, dict) else [entry]
        sources = [source for name in filter(text_at, names) for source in self._read(name, scope, depth)]
        if not sources:
            return {}
        directory = text_at(entry, "project_directory")
        folder = path_in(scope.folder, directory) if directory else sources[0][0].parent
        files = [path_in(scope.folder, name) for name in filter(text_at, list_at(entry, "env_file"))]
        return self.load(sources, _scope(scope, folder, files or dotenv_in(folder)), depth + 1)

    def _extended(
        self, name: YamlText, services: dict[YamlText, Any], written: Any, scope: ComposeScope, depth: int
    ) -> Any:
        keys = services[name]
        base = text_at(keys, "extends") or text_at(keys, "extends", "service")
        if base is None:
            return keys
        discarded = list(tagged_paths(_services_of(written).get(name)))
        path = Path(base.source)
        if file := text_at(keys, "extends", "file"):
            path, written = self._read(file, scope, depth)[0]
            scope = replace(scope, folder=path.parent)
            others = _services_of(interpolated_tree(without_resets(written), scope.values))
            services = {other: long_form(own, scope.folder) for other, own in others.items()}
        if base not in services or depth >= _MOST_NESTED:
            raise PropertyError(f"{base.origin}: the service {base} is not in {path}, or extends itself")
        inherited = without(self._extended(base, services, written, scope, depth + 1), discarded)
        return merged(inherited, without(keys, [("extends",)]), ("services", name))

    def _read(self, name: YamlText, scope: ComposeScope, depth: int) -> list[Source]:
        path = path_in(scope.folder, name)
        self._references += 1
        if depth >= _MOST_NESTED or self._references > _MOST_REFERENCES:
            raise PropertyError(
                f"{name.origin}: include and extends form a cycle, nest more than {_MOST_NESTED} deep, or are used "
                f"more than {_MOST_REFERENCES:,} times"
            )
        if not os.path.isfile(path):
            raise PropertyError(
                f"{name.origin}: {path} is not there; give the output of `docker compose config` instead"
            )
        self.files.add(path)
        return sources_of(path, read_text(path))
