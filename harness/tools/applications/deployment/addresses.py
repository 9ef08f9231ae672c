"""The addresses of servers outside Kafka. A URL may hold secrets, so no message repeats one."""

import base64
import os
import re
from dataclasses import dataclass, field
from typing import NamedTuple
from urllib.parse import quote, unquote, unquote_to_bytes

from fencepost.harness.tools.applications.processes.command import VARIABLE
from fencepost.harness.tools.applications.processes.output_tail import secrets_of
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError
from fencepost.histories.text.secret_names import may_name_secret

_ADDRESS = re.compile(
    r"(?P<before>(?:(?:jdbc:|r2dbc:)?(?P<scheme>[a-z][a-z0-9]*)[\w+.:-]*://)?(?:(?P<login>[^/?#]*)@)?)"
    r"(?P<host>[\w-]{1,63}(?:\.[\w-]{1,63})*\.?|\[[0-9a-f:.]+\])(?::(?P<port>[0-9]{1,5}))?(?P<after>[/?;].*|,\w+=.*)?",
    re.ASCII | re.IGNORECASE,
)
_USUAL_PORTS = {
    **dict.fromkeys(("postgres", "postgresql"), 5432),
    **dict.fromkeys(("mysql", "mariadb"), 3306),
    **dict.fromkeys(("redis", "rediss", "valkey"), 6379),
    "http": 80,
    "https": 443,
    "mongodb": 27017,
    "amqp": 5672,
    "sqlserver": 1433,
}
_LONGEST = 8_192
_HOST = r"(?P<host>[\w.-]{1,253}|\[[0-9a-f:.]+\])"
#: The forms of drivers that take no URL, each with what stands before its port, and its usual port.
_DRIVER_FORMS = [
    (
        re.compile(
            rf"(?P<before>{before}){_HOST}(?:(?P<between>{between})(?P<port>\d{{1,5}}))?(?P<after>{after})", re.I
        ),
        separator,
        port,
    )
    for before, between, after, separator, port in (
        (r".*@tcp\(|tcp\(", ":", r"\)/.*", ":", 3306),  # Go's MySQL driver
        (r".*?\(HOST *= *", r" *\) *\(PORT *= *", r" *\)(?!.*\(HOST).*", ")(PORT=", 1521),  # Oracle's descriptor
        (r"jdbc:oracle:\w+:.*@(?:tcps?:)?(?://)?|\w+/.*@(?://)?", ":", r"(?:[:/].*)?", ":", 1521),
        (r"(?:[^;]* )?(?-i:host) *= *", ":", r"(?: +\w+ *=.*)?", " port=", 5432),  # libpq
        (r"(?:[\w ]+=.*; *)?Host *= *", ":", r"(?: *;.*)?", ";Port=", 5432),  # Npgsql
        (r"(?:[\w ]+=.*; *)?(?:Server|Data Source|Address) *= *(?:tcp:|//)?", ", *|:", r"(?: *[;/].*)?", ";Port=", 0),
    )
]
_PORT_KEYWORD = re.compile(r"^port *= *(\d{1,5}) *;? *|[; ] *port *= *(\d{1,5})(?=[; ]|$)", re.IGNORECASE)
#: Each keyword with the forms of its value. Drivers differ in whether a space or a comma ends that.
_KEYWORD = re.compile(r"""(?<![\w.-])([\w.-]++) *= *(?='([^']*)'|"([^"]*)"|(([^;, ]*)[^;]*))""")
_PASSWORD_OF_LOGIN = re.compile(r"(?:jdbc:oracle:\w+:)?+[\w.-]+[:/](?!//)(.+)@")
#: A part of a path that is this long may be a token, as in the URL of a webhook.
_TOKEN_IN_PATH = re.compile(r"[\w%:-]{20,}")


@dataclass(frozen=True, slots=True)
class Address:
    """The address of a server outside Kafka: `HOST:PORT`, a URL, or a driver's connection string.

    scheme: in lower case and without its driver; empty for `HOST:PORT`.
    login: `USER:PASSWORD` as the URL has it, or nothing.
    before, between, after: the text around the host and the port.
    """

    host: str
    port: int
    scheme: str = ""
    login: str = field(default="", repr=False)
    before: str = field(default="", repr=False)
    after: str = field(default="", repr=False)
    between: str = field(default=":", repr=False)

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"

    @property
    def whole(self) -> str:
        """The address with its secrets, for the user's commands."""
        middle = str(self) if self.between == ":" else f"{self.host}{self.between}{self.port}"
        return f"{self.before}{middle}{self.after}"

    @property
    def basic_login(self) -> str:
        """The login as HTTP's basic authentication sends it, or nothing."""
        return base64.b64encode(unquote_to_bytes(self.login)).decode()

    @property
    def secrets(self) -> list[str]:
        """The passwords and tokens in this address, which must not be shown or stored."""
        user, _, password = self.login.partition(":")
        secret_texts = [password] if password else secrets_of("", user)
        if secret_texts:  # a service that logs its headers prints this form
            secret_texts.append(self.basic_login)
        if not self.scheme:
            for name, *values in _KEYWORD.findall(self.whole):
                secret_texts += filter(None, values) if may_name_secret(name) else ()
            secret_texts += login.groups() if (login := _PASSWORD_OF_LOGIN.match(self.before)) else ()
        for name, value in re.findall(r"[?&;]([^=&;]*)=([^&;]*)", self.after):
            secret_texts += secrets_of(name, value)
        secret_texts += _TOKEN_IN_PATH.findall(self.after)
        return [*secret_texts, *map(unquote, secret_texts)]


class Listener(NamedTuple):
    """Where a server of the run listens.

    port: 0 takes a free one.
    advertised_host: the one that the services are given.
    aliases: further names that lead to it.
    """

    host: str = LOOPBACK
    port: int = 0
    advertised_host: str = LOOPBACK
    aliases: tuple[str, ...] = ()

    def refusal(self, server: str, error: Exception) -> InputError:
        """Return the error for a server that cannot listen here."""
        why = os.strerror(error.errno) if isinstance(error, OSError) and error.errno else "there is no such port"
        advice = "choose another address or port, and use a fixed port only with --jobs 1"
        return InputError(f"{server} cannot listen on {self.host}:{self.port}: {why}; {advice}")


def _in_a_drivers_form(text: str) -> Address | None:
    """Parse the connection string of a database driver, or return None if the text is none.

    A port that has a keyword of its own is moved behind the host.
    """
    keyword = _PORT_KEYWORD.search(text)
    for form, between, usual_port in _DRIVER_FORMS:
        if match := form.fullmatch(_PORT_KEYWORD.sub("", text, 1)):
            port = int(match["port"] or (keyword and (keyword[1] or keyword[2])) or usual_port)
            return Address(
                match["host"].strip("[]"), port, "", "", match["before"], match["after"], match["between"] or between
            )
    return None


def read_address(text: str) -> Address:
    """Read `HOST:PORT`, a URL or a driver's connection string, with one host. Raises InputError."""
    if re.match(r"\s*\w+\+srv:", text):
        raise InputError("+srv finds its servers by DNS; write one, as in mongodb://HOST:27017/?directConnection=true")
    if len(text) > _LONGEST:
        raise InputError(f"it has more than {_LONGEST:,} characters; check that it is an address")
    address = _in_a_drivers_form(text.strip()) or _as_url(text)
    if not 0 < address.port < 1 << 16:
        raise InputError("it needs a port from 1 to 65535, as in localhost:5432")
    return address


def _as_url(text: str) -> Address:
    match = _ADDRESS.fullmatch(text.strip())
    # With a slash in a password, the text before it would pass for the host.
    if match is None or re.match(r"[^=]*@", match["after"] or ""):
        raise InputError(
            "write HOST:PORT or a URL with one host, such as postgresql://app@localhost:5432/shop; "
            "percent-encode / ? and # in a password"
        )
    parts = match.groupdict("")
    scheme = parts["scheme"].lower()
    port = int(parts["port"] or _USUAL_PORTS.get(scheme, 0))
    return Address(parts["host"].strip("[]"), port, scheme, parts["login"], parts["before"], parts["after"])


def expanded_url(text: str) -> str:
    """Replace each `${NAME}` in capitals by that variable, so that a file need not hold a secret. Raises InputError.

    In a login, a path or a query, the value stays text.
    """

    def value_of(match: re.Match[str]) -> str:
        before, after = text[: match.start()].replace("://", "", 1), text[match.end() :]
        is_text = re.search(r"[/?]", before) or re.match(r"[^/?]*@", after)
        return (
            url_text(variable(match[1]))
            if is_text and not _in_a_drivers_form(VARIABLE.sub("1", text))
            else variable(match[1])
        )

    return VARIABLE.sub(value_of, text)


def shown_url(text: str) -> str:
    """Return a URL as it was written, with stars for the secrets that are not in variables. Raises InputError."""
    for secret in sorted(filter(None, read_address(expanded_url(text)).secrets), key=len, reverse=True):
        text = text.replace(secret, "***")
    return text


def url_text(value: str) -> str:
    """Percent-encode a value, so that none of its characters has a meaning in a URL."""
    return value.replace(".", "%2E") if value in (".", "..") else quote(value, safe="", errors="replace")


def variable(name: str) -> str:
    """Return the value of an environment variable. Raises InputError if it has none."""
    if not os.environ.get(name):
        raise InputError(f"the variable {name} is not set; export it first")
    return os.environ[name]
