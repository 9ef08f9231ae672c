"""Turns the command and the variables of a container into those of a process that uses the servers of a run.

`fencepost.toml` gets committed. So it only refers to the values of `.env` and of an `env_file`. If such a value has
the address of a container, the file gets the replacement of that address, and none of the text around it.

A *mark* stands in a text in place of such a value, and names its variable. To *rewire* a text is to replace the
containers' addresses in it by those of the run's servers.
"""

import os
import re
import shlex
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path

from fencepost.harness.options.cluster_files.described.images import image_of
from fencepost.harness.options.formats.compose.dotenv import read_variables
from fencepost.harness.options.formats.compose.interpolation import UNSET, marked, with_values
from fencepost.harness.options.formats.compose.project import PROJECT_NAME
from fencepost.harness.runtime.command_secrets import secrets_in_command
from fencepost.harness.tools.applications.deployment.questions import MARK
from fencepost.harness.tools.applications.discovery.containers import Container, ContainerRole
from fencepost.harness.tools.applications.discovery.dockerfile import words_of
from fencepost.harness.tools.applications.discovery.project import HOST_NAME, Project
from fencepost.harness.tools.applications.processes.command import PLACEHOLDERS
from fencepost.harness.tools.applications.processes.replacements import ANY_LOGIN, replaced
from fencepost.harness.tools.applications.processes.socket_trap import can_trap
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.text.secret_names import may_name_key

#: These describe the image, and would mislead a process outside it.
_OF_THE_IMAGE = re.compile(r"PATH|HOME|LANG|LC_\w+|\w+_HOME|VIRTUAL_ENV|DEBIAN_FRONTEND|(?:PIP|POETRY|UV|NPM)_\w+")
#: A long run of letters and digits may be a token, whatever its name.
_TOKEN = re.compile(r"(?<![A-Za-z0-9])(?=[A-Za-z]*\d)(?=\d*[A-Za-z])[A-Za-z0-9]{16,}|\w{8}(?:-\w{4}){3}-\w{12}")
_ANY_ADDRESS = re.compile(r"(?<![\w.])0\.0\.0\.0(?![\w.]|/\d)")
_DOCKER_HOST = "host.docker.internal"
_QUOTED = re.compile(r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.""")
_PROGRAM_FILE = re.compile(r"(?:\.?/\S+)|[\w./-]+\.(?:py|[cm]?js|ts|jar|sh|dll|rb)")
#: Such a variable tells instances apart. Others, such as a group or a role, choose what a program does.
_OWN_NAME = re.compile(r"(?:\w+_)?(?:WORKER|INSTANCE|CLIENT|CONSUMER|NODE)_(?:NAME|ID)", re.IGNORECASE)
_OF_ITS_FILES = ("build", "image", "volumes", "configs", "secrets", "stop_signal")
_SHELLS = ("sh", "bash", "ash")
#: A shorter secret is part of too many other words.
_SHORTEST_SECRET = 4
#: The PostgreSQL of a run takes any password.
_ANY_PASSWORD = "unused"


def placeholder_of(server: Container) -> str:
    """Return the name by which the file refers to a server."""
    if own := {ContainerRole.BROKER: "kafka", ContainerRole.REGISTRY: "schema_registry"}.get(server.role):
        return own
    name = re.sub(r"[^a-z0-9]", "_", server.name.lower())[:30]
    return name if name[:1].isalpha() and name not in PLACEHOLDERS else f"server_{name}"


def as_reference(template: str) -> str:
    """Return a text with `${NAME}` in place of each mark."""
    return UNSET.sub(lambda mark: f"${{{mark[1].upper()}}}", template)


def login_of(database: Container) -> tuple[str, str]:
    """Return the user and the database that an image of PostgreSQL or MySQL creates, with marks for files' values."""
    templates = database.templates.environment | {name: marked(name) for name in database.definition.file_variables}
    variables = database.stage.environment.items()
    own = {name: templates[name] for name, value in variables if value and not UNSET.search(value)}
    if database.role is not ContainerRole.POSTGRESQL:
        user = own.get("MYSQL_USER") or own.get("MARIADB_USER") or "root"
        return user, own.get("MYSQL_DATABASE") or own.get("MARIADB_DATABASE") or user
    user = own.get("POSTGRES_USER") or own.get("POSTGRESQL_USERNAME") or "postgres"
    return user, own.get("POSTGRES_DB") or own.get("POSTGRESQL_DATABASE") or user


def _secrets_in(name: str, value: str) -> list[str]:
    return [
        *secrets_in_command([f"{name}={value}"], {}),
        *_TOKEN.findall(value),
        *([value] if may_name_key(name) else []),
    ]


class Wiring:
    """One of the user's containers as a process.

    directory: where it runs; by default, the folder that its working directory comes from.
    servers: the containers whose addresses it has.
    environment: the variables to write. Its `env_file` has the others.
    replacements: by variable, each address in a value from a file, with its new text.
    port: the one on which it takes requests, `{port}` if that can be chosen; None without one.
    """

    def __init__(self, own: Container, project: Project, directory: Path | None = None) -> None:
        self.container, self._project = own, project
        self.servers: list[Container] = []
        self.replacements: dict[str, dict[str, str]] = {}
        self.port = next(iter(own.ports), None)
        pairs = [
            *own.definition.scope.values.items(),
            *(pair for container in project.containers for pair in container.stage.environment.items()),
        ]
        # A password such as `postgres` is also the name of a user or a host, and those must be written.
        public = {"postgres", "postgresql", *(name for container in project.containers for name in container.hosts)}
        public.update(
            value for name, value in pairs if re.fullmatch("POSTGRES(?:QL)?_(?:USER|USERNAME|DB|DATABASE)", name)
        )
        self._secrets = {
            secret for pair in pairs for secret in _secrets_in(*pair) if len(secret) >= _SHORTEST_SECRET
        } - public
        context = own.definition.context
        self.directory = (
            directory or own.stage.outside(".") or (context if context and os.path.isdir(context) else Path())
        )
        self.environment = self._environment()
        #: Its command for a shell, also where `command` is a question. It is empty if it would show a secret.
        self.line = ""
        self.command = self._command()
        #: Containers can all have one port, but processes cannot.
        self._moved_port: dict[str, str] = {}
        rivals = [service for service in project.having(ContainerRole.SERVICE) if self.port in service.ports]
        if sum(rival.definition.replicas for rival in rivals) > 1 and self._can_redirect:
            self._moved_port, self.port = {f"localhost:{self.port}": "{port}"}, "{port}"

    @property
    def _can_redirect(self) -> bool:
        return not (self.directory / "go.mod").is_file() or can_trap()

    @property
    def files(self) -> dict[str, list[str]]:
        """The keys `env-file` and `variables-file`, where the service needs them."""
        service = self.container.definition
        exported = [file for file in service.env_files if not file.is_raw]
        is_named = any(
            as_reference(marked(name)) in text for text in self.environment.values() for name in service.scope.values
        )
        is_named = is_named or read_variables(exported, {}) != read_variables(exported, service.root.values)
        files = {
            "env-file": [file.path for file in exported],
            "variables-file": service.scope.files if is_named else (),
        }
        return {key: [os.path.relpath(path) for path in paths] for key, paths in files.items() if paths}

    @property
    def public_variables(self) -> dict[str, str]:
        """The container's variables whose values may be written into the file, as names of topics."""
        definition = self.container.definition
        public = {}
        for name, value in self.container.stage.environment.items():
            is_from_file = name in definition.file_variables or self.container.templates.environment[name] != value
            if value in self._project.topics or not (is_from_file or self._has_secret(value, _secrets_in(name, value))):
                public[name] = value
        return public

    @property
    def variable_keys(self) -> dict[str, object]:
        """The keys of the service's table that give it the values of files."""
        return {**self.files, "replace": self.replacements} if self.replacements else {**self.files}

    def absorb(self, other: Wiring) -> bool:
        """Count another container as an instance of this service if only their names differ. Return whether they do."""
        own, others = (
            {
                name: "{service}-{instance}" if value in wiring.container.hosts and _OWN_NAME.fullmatch(name) else value
                for name, value in wiring.environment.items()
            }
            for wiring in (self, other)
        )
        builds = [
            [*map(wiring.container.definition.keys.get, _OF_ITS_FILES), wiring.variable_keys]
            for wiring in (self, other)
        ]
        words = [wiring.container.stage.words for wiring in (self, other)]
        if (own, builds[0], words[0], self.directory) != (others, builds[1], words[1], other.directory):
            return False
        self.environment = own
        return True

    def fixed_port(self, server: Container) -> int | None:
        """Return the port on which a server of the run must listen for this program; None if any port will do.

        Usually the key `hosts` redirects a hard-coded `localhost:PORT`. For a Go program, that is not always possible.
        """
        if not self.container.is_on_host or self._can_redirect:
            return None
        advertised = re.findall(r"://(?:localhost|127\.0\.0\.1):(\d+)", " ".join(server.stage.environment.values()))
        return next(map(int, sorted(server.published, key=lambda port: port not in advertised)), None)

    def hosts(self) -> dict[str, str]:
        """Return the addresses that must be fixed in the program, because its variables and its command lack them."""
        servers = self._project.having(ContainerRole.REGISTRY, ContainerRole.POSTGRESQL, ContainerRole.REDIS)
        if self.container.is_on_host:
            servers += self._project.having(ContainerRole.BROKER)
            return {
                f"localhost:{port}": f"{{{placeholder_of(server)}}}" for server in servers for port in server.published
            }
        variables = self.container.stage.environment.items()
        named = {*self.container.definition.needs, *(value for name, value in variables if HOST_NAME.fullmatch(name))}
        needed = [
            server
            for server in (*servers, *self._project.having(ContainerRole.OTHER))
            if named.intersection(server.hosts)
        ]
        if all(server.role is not ContainerRole.BROKER for server in self.servers):
            needed += self._project.having(ContainerRole.BROKER)
        return self._moved_port | compose_names(server for server in needed if server not in self.servers)

    def _environment(self) -> dict[str, str]:
        given = self.container.stage.environment
        addresses = self._split_addresses()
        found = {}
        for name, value in given.items():
            if _OF_THE_IMAGE.fullmatch(name):
                if name in self.container.definition.file_variables:
                    found[name] = f"${{{name}}}"  # that of this machine
            elif (text := addresses.get(name) or self._value(name, value)) is not None:
                found[name] = text
        return found | {"KAFKA_BOOTSTRAP_SERVERS": "{kafka}"}

    def _split_addresses(self) -> dict[str, str]:
        """Return the new values of the variables that have only the host or only the port of another container."""
        given = self.container.stage.environment
        found: dict[str, str] = {}
        for name, host in given.items():
            if not (parts := HOST_NAME.fullmatch(name)):
                continue
            ports = [other for other in given if re.fullmatch(rf"{re.escape(parts[1])}\w*PORT", other, re.I)]
            # Without a variable for the port, the name stays, and `hosts` leads it to the server.
            if (port := min(ports, key=len, default=None)) is None:
                continue
            for server in self._project.containers:
                is_meant = host in server.hosts or (host == _DOCKER_HOST and given[port] in server.published)
                if is_meant and server.role is ContainerRole.SERVICE and server is not self.container:
                    found |= {name: LOOPBACK, port: _where_is(server)}
                elif is_meant and server in self._others() and server.role is not ContainerRole.REGISTRY:
                    self.servers.append(server)
                    found |= {name: f"{{{placeholder_of(server)}_host}}", port: f"{{{placeholder_of(server)}_port}}"}
        return found

    def _value(self, name: str, value: str) -> str | None:
        """Return what to write for a variable; None if its `env_file` has it as it is needed."""
        if name.upper().endswith("PORT") and [value] == self.container.ports[:1]:
            self.port = "{port}"
            return self.port
        if [value.removeprefix("0.0.0.0")] == [f":{port}" for port in self.container.ports[:1]]:
            self.port = "{port}"
            return f"{LOOPBACK}:{self.port}"
        if re.search("BOOTSTRAP|BROKERS?$", name, re.IGNORECASE) and ":" in value and "//" not in value:
            self.servers += self._project.having(ContainerRole.BROKER)
            return "{kafka}"
        for server in self._project.having(ContainerRole.POSTGRESQL, ContainerRole.REDIS):
            is_its_own = value in (*server.stage.environment.values(), *server.stage.command)
            if is_its_own and value in _secrets_in(name, value):
                return _ANY_PASSWORD if server.role is ContainerRole.POSTGRESQL else ""
        if other := self._service_in(value):
            return _where_is(other)
        if name in self.container.definition.file_variables:
            self._note_replacements(name, value)
            return None
        values = self.container.definition.scope.values
        text = self._with_marks(self.container.templates.environment[name], values, self._rewired)
        if self._has_secret(text, _secrets_in(name, text)):
            question = f"{MARK}It has an address, and may have a secret. Write it with ${{NAME}} for the secret"
            return question if self._rewired(value) != value else f"${{{name}}}"
        if UNSET.search(text):
            self._note_replacements(name, with_values(text, values))
        return as_reference(text)

    def _rewired(self, text: str) -> str:
        return self._with_local_path(self._wired(text))

    def _note_replacements(self, name: str, value: str) -> None:
        """Note how the addresses and the container's folder must change in a value that comes from a file."""
        replacements = dict.fromkeys(_ANY_ADDRESS.findall(value), LOOPBACK)
        for server in self._others():
            if addresses := _addresses_of(server, value):
                self.servers.append(server)
                replacements |= addresses
        folders = [folder for folder in self.container.stage.copies if f"{value}/".startswith(f"{folder}/")]
        if folders and self._with_local_path(value) != value:
            folder = max(folders, key=len)
            replacements[folder] = self._with_local_path(folder)
        if replacements:
            self.replacements[name] = replacements

    def _is_part_of_address(self, value: str) -> bool:
        """Whether a value is only the host or a port of a container."""
        servers = self._project.containers
        return any(value in (*server.hosts, *server.ports, *server.published, _DOCKER_HOST) for server in servers)

    def _with_marks(self, template: str, values: Mapping[str, str], rewired: Callable[[str], str]) -> str:
        """Replace the containers' addresses in a Compose text, and reveal as few values of `.env` as possible.

        A variable is filled in only if it is a part of such an address, as in `$HOST:$PORT`. The others stay marks.
        """
        shown = {
            name: values[name]
            for name in UNSET.findall(template)
            if name in values and (name == PROJECT_NAME or self._is_part_of_address(values[name]))
        }
        wanted = rewired(with_values(template, shown))
        for name in [name for name in shown if name != PROJECT_NAME]:  # no file need have that one
            fewer = {other: value for other, value in shown.items() if other != name}
            if with_values(rewired(with_values(template, fewer)), shown) == wanted:
                shown = fewer
        return rewired(with_values(template, shown))

    def _service_in(self, text: str) -> Container | None:
        """Return the service of the user's whose address is in a text."""
        for service in self._project.having(ContainerRole.SERVICE):
            host = f"(?:{'|'.join(map(re.escape, service.hosts))})"
            if re.search(rf"(?<![\w.-]){host}:\d+\b(?![^\s/]*@)|//{host}(?![\w.:@-])", text):
                return service
        return None

    def _others(self) -> list[Container]:
        return [
            container
            for container in self._project.containers
            if container.role not in (ContainerRole.SERVICE, ContainerRole.JOB, ContainerRole.KAFKA_TOOL)
        ]

    def _wired(self, text: str) -> str:
        """Replace the addresses of the other containers. The servers of a run need no password."""
        for server in self._others():
            if addresses := _addresses_of(server, text):
                self.servers.append(server)
                text = _without_password(replaced(text, addresses), server)
        return _ANY_ADDRESS.sub(LOOPBACK, re.sub(r"(,\s*\{kafka\})+", "", text))

    def _has_secret(self, text: str, own: list[str]) -> bool:
        is_written = any(password and password != _ANY_PASSWORD and not UNSET.search(password) for password in own)
        return is_written or any(secret in UNSET.sub("", text) for secret in self._secrets)

    def _with_local_path(self, word: str) -> str:
        is_path = word.startswith("/") or _PROGRAM_FILE.fullmatch(word)
        if not is_path or word == "/" or (path := self.container.stage.outside(word)) is None:
            return word
        return ("./" if word.startswith(("/", "./")) else "") + os.path.relpath(path, self.directory)

    def _command(self) -> str:
        container = self.container
        where = "" if container.is_on_host else " outside its container"
        question = f"{MARK}Which command starts {container.name}{where}?"
        plain = _line_of(container.stage.words)
        missing = [word for word in words_of(plain) if _PROGRAM_FILE.fullmatch(word) and not self._exists(word)]
        line = self._with_marks(
            _line_of(container.templates.words), container.definition.scope.values, self._rewired_line
        )
        if "{port}" in line:
            self.port = "{port}"
        if self._has_secret(line, [*secrets_in_command(line, {}), *_TOKEN.findall(line)]):
            return f"{question} Its own has a secret; pass that in a variable"
        if not line:
            return question
        line = self._with_shell_variables(line)
        self.line = line
        # These may be the arguments of an entry point that only the image has.
        if not container.stage.entrypoint and (line.startswith("-") or not container.has_code):
            return f"{question} Its image {image_of(container.stage.base).name} gets: {line}"
        if other := self._service_in(plain):
            return f"{question} Give {other.name} a fixed port on {LOOPBACK}, and put that into: {line}"
        return f"{question} There it is: {line}" if missing else line

    def _rewired_line(self, line: str) -> str:
        line = re.sub(r"[^\s']+", lambda word: self._with_local_path(word[0]), self._wired(line))
        for port in self.container.ports[:1]:
            line = re.sub(rf"(?:(?<=localhost:)|(?<![\w.])(?<![A-Za-z]:)){port}\b", "{port}", line)
        return line

    def _with_shell_variables(self, line: str) -> str:
        """Replace the marks in a line by variables of the shell, and add those to the environment."""

        def variable(mark: re.Match[str]) -> str:
            name = mark[1]
            if (value := self.container.definition.scope.values.get(name)) is not None:
                name += "" if self.container.stage.environment.get(name, value) == value else "_OF_COMPOSE"
                self.environment.setdefault(name, as_reference(mark[0]))
                if self.environment[name] == as_reference(mark[0]):
                    self._note_replacements(name, value)
            return f"${{{name}}}"

        def outside_single_quotes(quoted: re.Match[str]) -> str:
            if quoted[0][0] != "'" or not UNSET.search(quoted[0]):
                return quoted[0]
            return UNSET.sub(lambda mark: f"'\"{mark[0]}\"'", quoted[0]).replace("''", "")

        return UNSET.sub(variable, _QUOTED.sub(outside_single_quotes, line))

    def _exists(self, path: str) -> bool:
        return self.container.stage.outside(path) is not None or os.path.exists(self.directory / path)


def _addresses_of(server: Container, text: str) -> dict[str, str]:
    """Return each spelling of a container's address in a text, with the text that leads to the server of a run."""
    host = f"(?:{'|'.join(map(re.escape, server.hosts))})"
    with_port = "|".join([rf"{host}:\d{{1,5}}", *(re.escape(f"{_DOCKER_HOST}:{port}") for port in server.published)])
    if server.role is ContainerRole.REGISTRY:
        return dict.fromkeys(re.findall(rf"https?://(?:{with_port})(?![\w.@-])", text), "{schema_registry}")
    new_host, new_port = (f"{{{placeholder_of(server)}_{part}}}" for part in ("host", "port"))
    address = "{kafka}" if server.role is ContainerRole.BROKER else f"{new_host}:{new_port}"
    addresses = dict.fromkeys(re.findall(rf"(?<![\w.{{-])(?:{with_port})(?![\w.-]|[^\s/;,]*@)", text), address)
    addresses |= {url[0]: url[1] + address for url in re.finditer(rf"(//|@){host}(?=[/?]|$)", text)}
    if server.role is ContainerRole.REDIS:  # the Redis of a run refuses a password
        behind_login = re.findall(rf"//[^\s/]*@({with_port}|{host})(?![\w.@-])", text)
        addresses |= {f"//{ANY_LOGIN}{old}": f"//{address}" for old in behind_login}
    if keyword := re.search(rf"(?i)(?<![\w.-])((?:[\w.-]*[.-])?(?:host|server))={host}(?=[; ]|$)", text):
        addresses[keyword[0]] = f"{keyword[1]}={new_host}"
        port_key = re.sub("(?i)(?:host|server)$", "port", keyword[1])
        if port := re.search(rf"(?i)(?<![\w.-]){re.escape(port_key)}=\d{{1,5}}(?=[; ]|$)", text):
            addresses[port[0]] = f"{port_key}={new_port}"
        else:
            addresses[keyword[0]] += f"{';' if ';' in text else ' '}{port_key}={new_port}"
    return addresses


def _line_of(words: Sequence[str]) -> str:
    is_line = len(words) > 2 and os.path.basename(words[0]) in _SHELLS and words[1] == "-c"
    return words[2] if is_line else shlex.join(words)


def _where_is(service: Container) -> str:
    return f"{MARK}Where does {service.name} listen? Give it a fixed port on {LOOPBACK}"


def _without_password(text: str, server: Container) -> str:
    if server.role is not ContainerRole.POSTGRESQL:
        return text
    return re.sub(r"(?i)(password=)[^\s;&]+", rf"\1{_ANY_PASSWORD}", re.sub(r"(://[^\s:/@]*):\S*@", r"\1@", text))


def compose_names(servers: Iterable[Container]) -> dict[str, str]:
    """Return the entries of `hosts` that lead the names of these containers to the servers of a run."""
    return {
        f"{host}:{port}": f"{{{placeholder_of(server)}}}"
        for server in servers
        for host in server.hosts
        for port in server.ports
    }
