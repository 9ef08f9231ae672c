"""Learns which addresses a program tries, and gives it servers of the run in their place."""

import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import replace

from fencepost.harness.tools.applications.deployment.dependencies import read_dependencies
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.questions import WATCHED_KEYS, take_questions
from fencepost.harness.tools.applications.discovery.beside_command import container_at
from fencepost.harness.tools.applications.discovery.containers import Container, ContainerRole
from fencepost.harness.tools.applications.discovery.databases import database_table, server_of
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.hints import Hints
from fencepost.harness.tools.applications.discovery.observer import port_of
from fencepost.harness.tools.applications.discovery.wiring import compose_names, placeholder_of
from fencepost.harness.tools.applications.processes.complaints import DATABASE_PORTS, KAFKA_PORT
from fencepost.harness.tools.applications.processes.connection_guard import is_usual_port
from fencepost.harness.tools.applications.processes.fixed_hosts import MOST_HOSTS
from fencepost.histories.errors import InputError

#: The default of most clients. It is tried for a program that fails without showing an address.
_USUAL_BROKER = "localhost:9092"
_MOST_ATTEMPTS = 6
_DATABASES = (ContainerRole.POSTGRESQL, ContainerRole.REDIS, ContainerRole.OTHER)


class Redirections:
    """Leads the addresses that programs have tried to the servers of a run, and adds the databases for that.

    deployment: with all that was added so far.
    hosts, dependencies: the additions, as in a `Discovery`.
    refused: the addresses among those hosts that were learnt from the guard.
    obstacles: why a server cannot be supplied.
    """

    def __init__(self, deployment: Deployment, hints: Hints, can_redirect: bool) -> None:
        self.deployment = deployment
        self.hosts: dict[str, dict[str, str]] = {}
        self.dependencies: dict[str, dict[str, object]] = {}
        self.refused: list[str] = []
        self.obstacles: list[str] = []
        self._hints = hints
        self._can_redirect = can_redirect
        for container in hints.databases:
            self._add_dependency(placeholder_of(container), server_of(container) or "", container)

    def learn_with_compose_names(self, run_once: Callable[[Deployment], Discovery]) -> Discovery:
        """Like `learn`, but first give each service the names that Compose would resolve for it.

        A name that does not resolve leaves no trace. So each database of the project is started once, and stays if a
        service connects to it.
        """
        containers = self._hints.project.containers if self._hints.project and self._can_redirect else ()
        databases = [container for container in containers if container.role in _DATABASES and server_of(container)]
        known = {dependency.name for dependency in self.deployment.dependencies}
        named = copy(self)
        named.hosts, named.dependencies, named.obstacles = {}, dict(self.dependencies), []
        named._give_names(databases)
        if not self.obstacles and named.deployment.dependencies != self.deployment.dependencies:
            with suppress(InputError):  # a database that cannot be started may be one that nobody needs
                known |= run_once(named.deployment).called
        self._give_names([database for database in databases if named._server_for(database) in known])
        return self.learn(run_once)

    def _server_for(self, container: Container) -> str | None:
        return next(map(self._server_at, compose_names([container])), None)

    def _give_names(self, databases: Sequence[Container]) -> None:
        """Replace these containers, and add their names to `hosts`, together with those of the cluster."""
        names: dict[str, str] = {}
        for database in databases:
            server = self._server_for(database)
            if any(dependency.name == server for dependency in self.deployment.dependencies):
                names |= dict.fromkeys(compose_names([database]), f"{{{server}}}")
        # Without a database they are added only if they are needed, because virtual time has no `hosts`.
        names |= self._cluster_names() if names else {}
        for service in self.deployment.services:
            own = dict(service.command.hosts)
            new = [(address, target) for address, target in names.items() if address not in own]
            self._add_hosts({service.name: dict(new[: max(0, MOST_HOSTS // 2 - len(own))])})

    def _cluster_names(self) -> dict[str, str]:
        roles = (
            [ContainerRole.BROKER]
            if self.deployment.schema_registry
            else [ContainerRole.BROKER, ContainerRole.REGISTRY]
        )
        return compose_names(self._hints.project.having(*roles)) if self._hints.project else {}

    def learn(self, run_once: Callable[[Deployment], Discovery]) -> Discovery:
        """Repeat a run until its programs try no further address that a server of the run can take."""
        discovery = Discovery()
        for _ in range(_MOST_ATTEMPTS):
            if self.obstacles:
                break
            try:
                discovery = run_once(self.deployment)
            except InputError as error:
                if not self.dependencies:
                    raise
                self.obstacles.append(str(error))  # the script may be the wrong one, so the user needs the file
                break
            new_hosts = {service: self._targets(service, tried) for service, tried in discovery.tried.items()}
            if not (any(new_hosts.values()) or self.obstacles):
                return self._with_usual_broker(discovery, run_once)
            self._add_hosts(new_hosts)
            for service, refused in discovery.refused.items():
                self.refused += [address for address in refused if address in new_hosts[service]]
        return replace(
            discovery,
            failures=self.obstacles
            or discovery.failures
            or ["the application tries ever new addresses; name them in hosts"],
        )

    def _with_usual_broker(self, discovery: Discovery, run_once: Callable[[Deployment], Discovery]) -> Discovery:
        """Try the default address and Compose's names for the services that never connect. Keep them if they help."""
        unexplained = [
            service.name
            for service in self.deployment.services
            if service.name in discovery.silent
            and not (_USUAL_BROKER in dict(service.command.hosts) or discovery.refused[service.name])
            and (discovery.first_errors[service.name] or self._cluster_names().keys() - dict(service.command.hosts))
        ]
        if not (unexplained and self._can_redirect):
            return discovery
        guess = {name: {_USUAL_BROKER: "{kafka}"} | self._cluster_names() for name in unexplained}
        again = run_once(_with_hosts(self.deployment, guess))
        if not (helped := {name: hosts for name, hosts in guess.items() if name not in again.silent}):
            return discovery
        self._add_hosts(helped)
        return self.learn(run_once) if any(again.tried.values()) else again

    def _add_hosts(self, new_hosts: Mapping[str, dict[str, str]]) -> None:
        for service, hosts in new_hosts.items():
            self.hosts[service] = self.hosts.get(service, {}) | hosts
        self.deployment = _with_hosts(self.deployment, new_hosts)

    def _targets(self, service: str, tried: Sequence[str]) -> dict[str, str]:
        """Return the entries of `hosts` for the addresses that belong to Kafka, a registry or a database."""
        targets = {}
        for address in tried:
            who = f"{service or 'the command'} tried {address}"
            if not (port_of(address) or address[0] == "@" or os.path.exists(address)):
                continue  # libraries look for optional agents, and without the guard they would find none either
            if not port_of(address) or (address[0] == "[" and is_usual_port(port_of(address))):
                self.obstacles.append(f"{who}, which cannot lead to a server of the run; give it localhost:PORT")
            elif name := self._server_at(address):
                targets[address] = f"{{{name}}}"
                if not self._can_redirect:
                    self.obstacles.append(
                        f"{who}, and hosts cannot redirect that here; give it {{{name}}} in a variable"
                    )
        return targets

    def _server_at(self, address: str) -> str | None:
        """Return the placeholder of the server that an address stands for, or None if that is not known."""
        container = container_at(self._hints.project, address) if self._hints.project else None
        if container and container.role in (ContainerRole.BROKER, ContainerRole.REGISTRY):
            return placeholder_of(container)
        server = server_of(container) if container else DATABASE_PORTS.get(port_of(address))
        if server is None:
            return "kafka" if KAFKA_PORT.fullmatch(str(port_of(address))) else None
        name = placeholder_of(container) if container else server
        existing = {dependency.name: dependency.address.scheme for dependency in self.deployment.dependencies}
        if name in existing or name in self.dependencies:
            return name
        # The user may have given it another name. But two containers of one kind are two databases.
        for other, scheme in existing.items():
            if scheme == server and not (container and other in self.dependencies):
                return other
        self._add_dependency(name, server, container)
        return name

    def _add_dependency(self, name: str, server: str, container: Container | None) -> None:
        deployment = self.deployment
        self.dependencies[name] = database_table(server, container, self._hints.folder, deployment.setup is not None)
        table = dict(self.dependencies[name])
        try:
            take_questions(table, WATCHED_KEYS)
        except InputError:
            self.obstacles.append(
                f"the application needs {server}; complete dependency.{name}, and run --init --update"
            )
            return
        try:
            added = read_dependencies({name: table}, str(self._hints.folder))
        except InputError as error:  # the server is not installed, but the file is still of use
            self.obstacles.append(str(error))
            return
        self.deployment = replace(deployment, dependencies=(*deployment.dependencies, *added))


def _with_hosts(deployment: Deployment, hosts: Mapping[str, Mapping[str, str]]) -> Deployment:
    services = []
    for service in deployment.services:
        entries = tuple((dict(service.command.hosts) | dict(hosts.get(service.name, {}))).items())
        services.append(replace(service, command=service.command._replace(hosts=entries)))
    return replace(deployment, services=tuple(services))
