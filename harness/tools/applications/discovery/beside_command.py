"""What the Compose file says about a command that is given in its folder: its servers, topics and variables."""

import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.options.formats.compose.project import default_files
from fencepost.harness.tools.applications.deployment.questions import MARK
from fencepost.harness.tools.applications.discovery.containers import Container, ContainerRole
from fencepost.harness.tools.applications.discovery.databases import server_of
from fencepost.harness.tools.applications.discovery.project import Project, read_project
from fencepost.harness.tools.applications.discovery.wiring import Wiring, placeholder_of
from fencepost.harness.tools.applications.processes.fixed_hosts import can_redirect

_PRODUCER_NAME = re.compile(r"(?i)produc[et][ro]|generat|simulat|publish")
#: These words are spelt differently outside a container, or say nothing about the program.
_INTERPRETER = re.compile(r"python[\d.]*|node|java|(?:ba)?sh|exec|-[cmu]|-jar")


class ComposeSettings(NamedTuple):
    """What a command takes over from Compose.

    topics: those that the project creates, with their partitions.
    variable_keys: `environment`, and the keys for files of variables.
    databases: the containers that the variables and the hosts lead to.
    """

    topics: Mapping[str, int] = {}
    variable_keys: Mapping[str, object] = {}
    hosts: Mapping[str, str] = {}
    databases: Sequence[Container] = ()


def project_here(files: Sequence[Path]) -> Project | None:
    """Read these Compose files, or those of the current folder. Return None if there is none. Raises InputError."""
    return read_project(files, has_command=True) if files or default_files(Path()) else None


def container_at(project: Project, address: str) -> Container | None:
    """Return the container that a program means by `HOST:PORT`, from the host or from inside Compose's network."""
    host, _, port = address.rpartition(":")
    published = [container for container in project.containers if host == "localhost" and port in container.published]
    inner = [
        container
        for container in project.containers
        if host in (*container.hosts, "localhost") and port in container.ports
    ]
    return next(iter(published + inner), None)


def settings_for(command: Sequence[str], project: Project) -> ComposeSettings:
    """Return the project's topics, with the settings of the container that runs this command.

    Those are left out if no single container does, or if it needs a server that a run cannot start.
    """
    same = [
        container
        for container in project.having(ContainerRole.SERVICE)
        if _program_of(container.stage.words) == _program_of(command)
    ]
    if len(same) != 1:
        return ComposeSettings(project.topics)
    wiring = Wiring(same[0], project, directory=Path())
    hosts = wiring.hosts() if can_redirect() else {}
    needed = [
        container
        for container in project.having(ContainerRole.POSTGRESQL, ContainerRole.REDIS, ContainerRole.OTHER)
        if container in wiring.servers or f"{{{placeholder_of(container)}}}" in hosts.values()
    ]
    if not all(map(server_of, needed)):
        return ComposeSettings(project.topics)
    environment = {name: text for name, text in wiring.environment.items() if not text.startswith(MARK)}
    return ComposeSettings(project.topics, {**wiring.variable_keys, "environment": environment}, hosts, needed)


def likely_producer(project: Project) -> str | None:
    """Return the name of a service that is named like a producer. It is only suggested, and never started."""
    return next(
        (
            container.name
            for container in project.having(ContainerRole.SERVICE)
            if _PRODUCER_NAME.search(container.name)
        ),
        None,
    )


def _program_of(command: Sequence[str]) -> list[str]:
    names = map(os.path.basename, " ".join(command).split())
    return [name for name in names if not _INTERPRETER.fullmatch(name)]
