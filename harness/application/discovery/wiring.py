"""Turns the command and the variables of a container into those of a process that uses the servers of a run."""

import os
import re
import shlex
from pathlib import Path

from fencepost.harness.advice.cluster_files.syntax.interpolation import UNSET
from fencepost.harness.application.deployment.questions import MARK
from fencepost.harness.application.discovery.dockerfile import words_of
from fencepost.harness.application.discovery.project import Container, Project, Role
from fencepost.harness.application.processes.command import PLACEHOLDERS
from fencepost.harness.application.processes.command_secrets import secrets_in_command
from fencepost.harness.application.processes.socket_trap import can_trap
from fencepost.harness.wire.server import LOOPBACK

#: These describe the image, and would mislead a process outside it.
_OF_THE_IMAGE = re.compile(r"PATH|HOME|LANG|LC_\w+|\w+_HOME|VIRTUAL_ENV|DEBIAN_FRONTEND|(?:PIP|POETRY|UV|NPM)_\w+")
_KEY_NAME = re.compile(r"(?:KEYS?|SALT|SEED|SID|CERT|JAAS_CONFIG)$", re.IGNORECASE)
#: A long run of letters and digits may be a token, whatever its name.
_TOKEN = re.compile(r"(?<![A-Za-z0-9])(?=[A-Za-z]*\d)(?=\d*[A-Za-z])[A-Za-z0-9]{16,}")
_HOST_NAME = re.compile(r"(.*?)_?(?:HOST(?:NAME)?|SERVERS?|ADDR(?:ESS)?|BROKERS?|URL)", re.IGNORECASE)
_PROGRAM_FILE = re.compile(r"(?:\.?/\S+)|[\w./-]+\.(?:py|[cm]?js|ts|jar|sh|dll|rb)")
#: Such a variable tells instances apart. Others, such as a group or a role, choose what a program does.
_OWN_NAME = re.compile(r"(?:\w+_)?(?:WORKER|INSTANCE|CLIENT|CONSUMER|NODE)_(?:NAME|ID)", re.IGNORECASE)
_OF_ITS_FILES = ("build", "image", "volumes", "configs", "secrets")
_SHELLS = ("sh", "bash", "ash")
#: A shorter secret is part of too many other words.
_SHORTEST_SECRET = 4
#: The PostgreSQL of a run takes any password.
_ANY_PASSWORD = "unused"


def placeholder_of(server: Container) -> str:
    """Return the name by which the file refers to a server."""
    if own := {Role.BROKER: "kafka", Role.REGISTRY: "schema_registry"}.get(server.role):
        return own
    name = re.sub(r"[^a-z0-9]", "_", server.name.lower())[:30]
    return name if name[:1].isalpha() and name not in PLACEHOLDERS else f"server_{name}"


def login_of(database: Container) -> tuple[str, str]:
    """Return the user and the database that an image of PostgreSQL creates."""
    own = {name: value for name, value in database.stage.environment.items() if not UNSET.search(value)}
    user = own.get("POSTGRES_USER") or own.get("POSTGRESQL_USERNAME") or "postgres"
    return user, own.get("POSTGRES_DB") or own.get("POSTGRESQL_DATABASE") or user


def _secrets_in(name: str, value: str) -> list[str]:
    return [
        *secrets_in_command([f"{name}={value}"], {}),
        *_TOKEN.findall(value),
        *([value] if _KEY_NAME.search(name) else []),
    ]


class Wiring:
    """One of the user's containers as a process.

    servers: the containers whose addresses it has.
    port: the one on which it takes requests, `{port}` if that can be chosen; None without one.
    """

    def __init__(self, own: Container, project: Project) -> None:
        self.container, self._project = own, project
        self.servers: list[Container] = []
        self.port = next(iter(own.ports), None)
        pairs = [
            *own.definition.values.items(),
            *(pair for one in project.containers for pair in one.stage.environment.items()),
        ]
        # A password such as `postgres` is also the name of a user or a host, and those must be written.
        public = {"postgresql", *(name for one in project.containers for name in (*one.hosts, *login_of(one)))}
        self._secrets = {one for pair in pairs for one in _secrets_in(*pair) if len(one) >= _SHORTEST_SECRET} - public
        self.directory = own.stage.outside(".") or (
            own.context if own.context and os.path.isdir(own.context) else Path()
        )
        self.environment = self._environment()
        self.command = self._command()
        #: Containers can all have one port, but processes cannot.
        self._moved_port: dict[str, str] = {}
        rivals = [one for one in project.having(Role.SERVICE) if self.port in one.ports]
        if sum(one.definition.service.replicas for one in rivals) > 1 and self._can_redirect:
            self._moved_port, self.port = {f"localhost:{self.port}": "{port}"}, "{port}"

    @property
    def _can_redirect(self) -> bool:
        return not (self.directory / "go.mod").is_file() or can_trap()

    def absorb(self, other: "Wiring") -> bool:
        """Take the other as a further instance if it differs only in its own name, and return whether it does."""
        own, others = (
            {
                name: "{service}-{instance}" if value in one.container.hosts and _OWN_NAME.fullmatch(name) else value
                for name, value in one.environment.items()
            }
            for one in (self, other)
        )
        builds = [list(map(one.container.definition.keys.get, _OF_ITS_FILES)) for one in (self, other)]
        words = [[*one.container.stage.entrypoint, *one.container.stage.command] for one in (self, other)]
        if (own, builds[0], words[0], self.directory) != (others, builds[1], words[1], other.directory):
            return False
        self.environment = own
        return True

    def fixed_port(self, server: Container) -> int | None:
        """Return the port that a server must really have, where `hosts` cannot redirect localhost for Go."""
        if not self.container.is_on_host or self._can_redirect:
            return None
        advertised = re.findall(r"://(?:localhost|127\.0\.0\.1):(\d+)", " ".join(server.stage.environment.values()))
        return next(map(int, sorted(server.published, key=lambda port: port not in advertised)), None)

    def hosts(self) -> dict[str, str]:
        """Return the addresses that must be in its code, because its variables and its command lack them."""
        servers = self._project.having(Role.REGISTRY, Role.POSTGRESQL, Role.REDIS)
        if self.container.is_on_host:
            servers += self._project.having(Role.BROKER)
            return {f"localhost:{port}": f"{{{placeholder_of(one)}}}" for one in servers for port in one.published}
        named = {
            *self.container.needs,
            *(value for name, value in self.environment.items() if _HOST_NAME.fullmatch(name)),
        }
        needed = [one for one in servers if named.intersection(one.hosts)]
        if all(one.role is not Role.BROKER for one in self.servers):
            needed += self._project.having(Role.BROKER)
        return self._moved_port | {
            f"{host}:{port}": f"{{{placeholder_of(one)}}}"
            for one in needed
            if one not in self.servers
            for host in one.hosts
            for port in one.ports
        }

    def _environment(self) -> dict[str, str]:
        given = {
            name: value for name, value in self.container.stage.environment.items() if not _OF_THE_IMAGE.fullmatch(name)
        }
        found = {name: self._value(name, value) for name, value in given.items()}
        for name, value in given.items():
            server = next((one for one in self._others() if value in one.hosts), None)
            if server is None or server.role is Role.REGISTRY or not (parts := _HOST_NAME.fullmatch(name)):
                continue
            # Without a variable for the port, the name stays, and `hosts` leads it to the server.
            if port := next((one for one in given if re.fullmatch(rf"{re.escape(parts[1])}\w*PORT", one, re.I)), None):
                self.servers.append(server)
                found |= {name: f"{{{placeholder_of(server)}_host}}", port: f"{{{placeholder_of(server)}_port}}"}
        return found | {"KAFKA_BOOTSTRAP_SERVERS": "{kafka}"}

    def _value(self, name: str, value: str) -> str:
        if name.upper().endswith("PORT") and [value] == self.container.ports[:1]:
            self.port = "{port}"
            return self.port
        if [value.removeprefix("0.0.0.0")] == [f":{port}" for port in self.container.ports[:1]]:
            self.port = "{port}"
            return f"{LOOPBACK}:{self.port}"
        if re.search("BOOTSTRAP|BROKERS?$", name, re.IGNORECASE) and ":" in value and "//" not in value:
            self.servers += self._project.having(Role.BROKER)
            return "{kafka}"
        for server in self._project.having(Role.POSTGRESQL, Role.REDIS):
            is_its_own = value in (*server.stage.environment.values(), *server.stage.command)
            if is_its_own and value in _secrets_in(name, value):
                return _ANY_PASSWORD if server.role is Role.POSTGRESQL else ""
        text = self._with_local_path(self._wired(value))
        if self._has_secret(text, _secrets_in(name, text)):
            return (
                f"{MARK}Its value is a secret. Export {name}, and remove this line" if text != value else f"${{{name}}}"
            )
        if other := next((one for one in self._project.having(Role.SERVICE) if f"//{one.name}:" in text), None):
            return f"{MARK}Where does {other.name} listen? Give it a fixed port on {LOOPBACK}"
        return UNSET.sub(r"${\1}", text)

    def _others(self) -> list[Container]:
        return [one for one in self._project.containers if one.role not in (Role.SERVICE, Role.JOB)]

    def _wired(self, text: str) -> str:
        """Replace the addresses of the other containers. The servers of a run need no password."""
        for server in self._others():
            host, name = f"(?:{'|'.join(map(re.escape, server.hosts))})", placeholder_of(server)
            if server.role is Role.REGISTRY:
                new = re.sub(rf"https?://{host}:\d+", "{schema_registry}", text)
            else:
                address = "{kafka}" if server.role is Role.BROKER else f"{{{name}_host}}:{{{name}_port}}"
                new = re.sub(
                    rf"(?<![\w.{{-]){host}:\d+\b(?![^\s/]*@)|(?:(?<=//)|(?<=@)){host}(?=[/?]|$)", address, text
                )
                if (keyed := re.sub(rf"(?i)\b(host|server)={host}(?=[; ]|$)", rf"\1={{{name}_host}}", new)) != new:
                    new = (
                        re.sub(r"(?i)[; ]port=\d+", "", keyed).rstrip(";")
                        + f"{';' if ';' in new else ' '}port={{{name}_port}}"
                    )
            if new != text:
                self.servers.append(server)
                text = _without_password(new, server)
        return re.sub(r"(,\s*\{kafka\})+", "", text).replace("0.0.0.0", LOOPBACK)

    def _has_secret(self, text: str, own: list[str]) -> bool:
        is_written = any(one and one != _ANY_PASSWORD and not UNSET.search(one) for one in own)
        return is_written or any(secret in text for secret in self._secrets)

    def _with_local_path(self, word: str) -> str:
        is_path = word.startswith("/") or _PROGRAM_FILE.fullmatch(word)
        if not is_path or word == "/" or (path := self.container.stage.outside(word)) is None:
            return word
        return ("./" if word.startswith(("/", "./")) else "") + os.path.relpath(path, self.directory)

    def _command(self) -> str:
        stage = self.container.stage
        words = [*stage.entrypoint, *stage.command]
        is_line = len(words) > 2 and os.path.basename(words[0]) in _SHELLS and words[1] == "-c"
        line = self._wired(words[2] if is_line else shlex.join(words))
        missing = [one for one in words_of(line) if _PROGRAM_FILE.fullmatch(one) and not self._exists(one)]
        line = re.sub(r"\S+", lambda word: self._with_local_path(word[0]), line)
        for port in self.container.ports[:1]:
            line, times = re.subn(rf"(?<![\w.]){port}\b", "{port}", line)
            self.port = "{port}" if times else self.port
        where = "" if self.container.is_on_host else " outside its container"
        question = f"{MARK}Which command starts {self.container.name}{where}?"
        if self._has_secret(line, [*secrets_in_command(line, {}), *_TOKEN.findall(line)]):
            return f"{question} Its own has a secret; pass that in a variable"
        line = UNSET.sub(r"${\1}", line)
        if not line or missing:
            return f"{question} There it is: {line}" if line else question
        return line

    def _exists(self, path: str) -> bool:
        return self.container.stage.outside(path) is not None or os.path.exists(self.directory / path)


def _without_password(text: str, server: Container) -> str:
    if server.role is Role.REDIS:
        return re.sub(r"(?<=://)[^\s/]*@", "", text)
    if server.role is not Role.POSTGRESQL:
        return text
    return re.sub(r"(?i)(password=)[^\s;&]+", rf"\1{_ANY_PASSWORD}", re.sub(r"(://[^\s:/@]*):\S*@", r"\1@", text))
