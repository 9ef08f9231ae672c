"""The dependencies of one run: their servers, their proxies, and what they mean for the verdict.

Each instance of the application gets its own proxy, so that a fault can hit the calls of one instance. The user's setup
and checking commands get the server's own address, so no fault hits them.

If the application never used a proxy, the faults for that dependency have tested nothing. That is a gap, and so is a
server that could not be reached.
"""

import contextlib
import os
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runtime.shell import Finished
from fencepost.harness.tools.applications.dependencies.call_log import CallLog
from fencepost.harness.tools.applications.dependencies.own_server import free_port, own_server
from fencepost.harness.tools.applications.dependencies.proxy import DependencyProxies
from fencepost.harness.tools.applications.dependencies.token_endpoint import TokenEndpoint
from fencepost.harness.tools.applications.deployment.addresses import Address
from fencepost.harness.tools.applications.deployment.dependencies import Dependency
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.command import PORT, Command, placeholders_in
from fencepost.harness.tools.applications.processes.output_tail import hiding
from fencepost.harness.wire.server import WireServer
from fencepost.histories.errors import InputError
from fencepost.histories.text import flags
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.vocabulary import TOKEN_ENDPOINT, DependencyCall, DependencyConnect


class RunningDependencies:
    """Starts an application's databases and other servers, with a proxy for each instance. Close it.

    variables: those for the commands of the servers.
    direct_variables: lead the setup and the checking commands past the proxies.
    databases: the process of each server that Fencepost knows and has started.
    Raises InputError.
    """

    def __init__(self, server: ClusterServer, deployment: Deployment, variables: Mapping[str, str]) -> None:
        self._server, self._instances = server, range(len(deployment.instances))
        self.direct_variables: dict[str, str] = {}
        self._dependencies: dict[str, Dependency] = {}
        self._proxied: dict[tuple[str, int], Address] = {}
        self._proxies: DependencyProxies | None = None
        self._token_endpoint: TokenEndpoint | None = None
        self.calls = CallLog()
        self.databases: list[int] = []
        self._variables = variables
        self._limit_s = deployment.timeout_us / 1_000_000
        #: By dependency, the placeholders of its own commands.
        self._values: dict[str, dict[str, str]] = {}
        with contextlib.ExitStack() as opened:
            dependencies = list(deployment.dependencies)
            if (issuer := server.execution.context.vault.issuer) is not None:
                opened.enter_context(hiding([issuer.secret]))
                self._token_endpoint = TokenEndpoint(deployment, issuer, server.time_ms)
                opened.callback(self._token_endpoint.close)
                dependencies.append(self._token_endpoint.dependency)
            for dependency in map(_with_port, dependencies):
                self._dependencies[dependency.name] = dependency
                self.direct_variables |= dependency.variables(dependency.address)
                known = {**variables, **self.direct_variables}
                values = self._values[dependency.name] = placeholders_in(known) | {"port": str(dependency.address.port)}
                if dependency.command is not None:
                    folder = tempfile.TemporaryDirectory(prefix="fencepost-server-", ignore_cleanup_errors=True)
                    values["server_dir"] = opened.enter_context(folder)
                    if dependency.is_known and isinstance(server, WireServer):
                        known |= server.clock.for_database()
                    pid = opened.enter_context(own_server(dependency, known, values, self._limit_s))
                    self.databases += [pid] if dependency.is_known else []
            if self._dependencies:
                self._proxies = opened.enter_context(contextlib.closing(DependencyProxies(server, self.calls)))
                for name, dependency in self._dependencies.items():
                    for instance in self._instances:
                        listener = deployment.cluster.listener(
                            dependency.proxy_port and dependency.proxy_port + instance
                        )
                        port = self._proxies.listen(name, dependency.address, instance, listener)
                        self._proxied[name, instance] = replace(
                            dependency.address, host=listener.advertised_host, port=port
                        )
            self._closing = opened.pop_all()

    def close(self) -> None:
        """Close the proxies, and stop the servers."""
        self._closing.close()

    @property
    def owes_answer(self) -> bool:
        """Whether an instance waits for the answer of a dependency. Any thread may ask, without a lock."""
        return self._proxies is not None and self._proxies.owes_answer

    @property
    def database_ports(self) -> list[int]:
        """The ports of the proxies in front of the databases that Fencepost has started."""
        return [address.port for (name, _), address in self._proxied.items() if self._dependencies[name].is_known]

    @property
    def token_urls(self) -> list[str]:
        """All addresses of the token endpoint: those of the instances, and then its own. Empty without OAuth."""
        if self._token_endpoint is None:
            return []
        return [*(self.address_of(TOKEN_ENDPOINT, number) for number in self._instances), self._token_endpoint.url]

    def dump(self, name: str, most_bytes: int) -> Finished | None:
        """Run the command that prints what a dependency has stored. Return None if it has none."""
        if (command := self._dependencies[name].dump) is None:
            return None
        environment = {**os.environ, **self._variables, **self.direct_variables}
        return command.run(
            self._values[name], self._limit_s, environment=environment, keep_bytes=most_bytes, ends_when_full=True
        )

    def address_of(self, name: str, instance: int) -> str:
        """Return the address of a proxy, in the form that the dependency's has. Raises InputError."""
        require_dependency(name, list(self._dependencies))
        if instance not in self._instances:
            raise InputError(f"there is no instance {instance!r:.20}; the last is {self._instances[-1]}")
        return self._proxied[name, instance].whole

    def given_to(self, command: Command, ports: Mapping[int, int]) -> Command:
        """Return a service's command with each instance's variables: its proxies' addresses, and its HTTP port."""
        given = dict(enumerate(command.variables))
        variables = [{**self.variables_of(number), **given.get(number, {})} for number in self._instances]
        for number, port in ports.items():
            variables[number][PORT] = str(port)
        return command._replace(variables=variables)

    def variables_of(self, instance: int) -> dict[str, str]:
        """Return the environment that leads an instance to its proxies."""
        environment: dict[str, str] = {}
        for name, dependency in self._dependencies.items():
            environment |= dependency.variables(self._proxied[name, instance])
        return environment

    def note_gaps(self, diagnostics: Diagnostics) -> None:
        """Note the dependencies that were out of reach, or that the application did not reach through their proxies."""
        if self._proxies is None:
            return
        if any(fault.untried for fault in self._server.execution.spec.schedule):
            for (name, _), places in self._proxies.places.items():
                if left := ", ".join(places.not_hit()):
                    diagnostics.add_notes(f"these calls of a record's work to {name} lost no answer: {left} (--sweep)")
        if self._token_endpoint is not None and (refusal := self._token_endpoint.last_refusal):
            diagnostics.add_notes(f"the token endpoint refused a request: {refusal}")
        events = self._server.execution.recorder.events
        used = {
            event.key
            for event in events
            if isinstance(event, DependencyCall) or (isinstance(event, DependencyConnect) and event.cut)
        }
        for name, dependency in self._dependencies.items():
            if why := self._proxies.unreachable.get(name):
                unreachable = f"dependency {name} could not be reached at {dependency.address} ({why})"
                diagnostics.blame_environment(unreachable)
                diagnostics.add_gaps(Gap(GapKind.ENVIRONMENT, f"{unreachable}; start it, or correct its address"))
            # A client may make its own tokens.
            elif name not in (*used, TOKEN_ENDPOINT) and not diagnostics.failures:
                advice = f"it must take the address from {dependency.variable or f'{{{name}}}'}"
                never = f"the application never called dependency {name} through its proxy"
                diagnostics.add_gaps(Gap(GapKind.NOT_CHECKED, f"{never}; {advice}"))


def require_dependency(name: str | None, known: Sequence[str]) -> None:
    """Raise InputError unless a dependency of this name is configured. With None, any dependency will do."""
    if name == TOKEN_ENDPOINT and name not in known:
        raise InputError(f"the run has no token endpoint; add {flags.OAUTH}")
    if not known:
        raise InputError("the application has no dependency; add [dependency.NAME] with its address to fencepost.toml")
    if name is not None and name not in known:
        raise InputError(f"there is no dependency {name!r:.60}; {did_you_mean(str(name), known)}")


def _with_port(dependency: Dependency) -> Dependency:
    if dependency.address.port:
        return dependency
    with free_port() as port:
        return replace(dependency, address=replace(dependency.address, port=port))
