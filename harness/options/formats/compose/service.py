"""A service of a Compose project, after all its files were merged."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

from fencepost.harness.options.formats.compose.dotenv import EnvFile, read_variables
from fencepost.harness.options.formats.compose.interpolation import Interpolated, marked
from fencepost.harness.options.formats.compose.long_syntax import Mount, Port
from fencepost.harness.options.formats.yaml_tree import YamlText, at, count_at, list_at, mapping_at
from fencepost.model.configuration.properties_file import Property


@dataclass(frozen=True, slots=True, repr=False)
class ComposeScope:
    """The folder and the variables of a Compose project, or of a project that it includes.

    folder: relative paths count from it.
    values: those for `${NAME}`.
    files: where the values come from; a later one wins.
    """

    folder: Path
    values: Mapping[str, str]
    files: tuple[Path, ...]

    def passed_through(self, variables: Mapping[YamlText, Any]) -> dict[YamlText, Any]:
        """Return the variables, in which a name without a value has that of this scope, if there is one."""
        return {
            name: Interpolated.of(self.values[name], name, marked(name))
            if value is None and name in self.values
            else value
            for name, value in variables.items()
        }


@dataclass(frozen=True, repr=False, eq=False)
class Service:
    """One service of a Compose project.

    Its `keys` are in long syntax, with their variables replaced.
    scope: that of the file which first defines it.
    root: that of the whole project.
    """

    name: YamlText
    keys: Mapping[str, Any]
    scope: ComposeScope
    root: ComposeScope

    def texts_at(self, *path: str) -> list[str]:
        """Return the text or the texts under these keys."""
        return [text for text in list_at(self.keys, *path) if isinstance(text, str)]

    def variables_at(self, *path: str) -> dict[YamlText, str]:
        """Return the variables of `environment` or `build.args` that have a value."""
        variables = self.root.passed_through(mapping_at(self.keys, *path))
        return {name: value for name, value in variables.items() if isinstance(value, str)}

    @property
    def env_files(self) -> list[EnvFile]:
        """The files of the service's `env_file` that exist."""
        return [file for file in list_at(self.keys, "env_file") if os.path.isfile(file.path)]

    @property
    def missing_files(self) -> list[EnvFile]:
        """The required files of the service's `env_file` that are missing, so that Compose would not start."""
        return [file for file in list_at(self.keys, "env_file") if file.is_required and not os.path.isfile(file.path)]

    @cached_property
    def file_variables(self) -> dict[str, Property]:
        """The variables of `env_file` that `environment` does not replace. Raises PropertyError."""
        outer = {str(name): value for name, value in self.variables_at("environment").items()} | dict(self.root.values)
        replaced = mapping_at(self.keys, "environment")
        return {name: item for name, item in read_variables(self.env_files, outer).items() if name not in replaced}

    @property
    def environment(self) -> list[Property]:
        """All variables that Compose gives to the service's containers. Raises PropertyError."""
        own = [Property(str(name), str(value), name.origin) for name, value in self.variables_at("environment").items()]
        return [*(replace(item, value=str(item.value)) for item in self.file_variables.values()), *own]

    @property
    def volumes(self) -> list[Mount]:
        return list_at(self.keys, "volumes")

    @property
    def ports(self) -> list[Port]:
        return list_at(self.keys, "ports")

    @property
    def context(self) -> Path | None:
        """The service's build context, or None if its image is not built."""
        if "build" not in self.keys:
            return None
        context = at(self.keys, "build", "context")
        return context if isinstance(context, Path) else self.scope.folder

    @property
    def replicas(self) -> int:
        """The number of the service's containers. Raises PropertyError."""
        counts = count_at(self.keys, "deploy", "replicas"), count_at(self.keys, "scale")
        return next((count for count in counts if count is not None), 1)

    @property
    def needs(self) -> list[str]:
        """The services that Compose starts before this one."""
        linked = [text.partition(":")[0] for key in ("links", "volumes_from") for text in self.texts_at(key)]
        modes = [text for key in ("network_mode", "ipc", "pid") for text in self.texts_at(key)]
        joined = [text.removeprefix("service:") for text in modes if text.startswith("service:")]
        return list(dict.fromkeys([*mapping_at(self.keys, "depends_on"), *linked, *joined]))
