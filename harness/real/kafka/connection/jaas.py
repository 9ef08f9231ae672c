"""Parses `sasl.jaas.config` as Kafka's `JaasConfig` does with Java's `StreamTokenizer`.

    org.apache.kafka.common.security.plain.PlainLoginModule required username='alice' password="secret";

Values may have single quotes, double quotes or none. Java comments are allowed.
"""

import re

from fencepost.histories.errors import InputError
from fencepost.model.configuration.properties_file import Property

_TOKEN = re.compile(
    r"""\s+|/\*.*?\*/|//[^\n]*|(?P<token>"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[=;]|[^\s"'=;]+)|(?P<open>.)""", re.DOTALL
)
_ESCAPE = re.compile(r"\\([0-3][0-7]{2}|[0-7]{1,2}|.)", re.DOTALL)
_CONTROLS = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}
_FLAGS = ("required", "requisite", "sufficient", "optional")


def login_options(jaas: Property) -> dict[str, str]:
    """Return the options of the login module. Raises InputError, in one line that quotes nothing of the value."""
    matches = list(_TOKEN.finditer(jaas.value))
    if any(match["open"] for match in matches):
        raise InputError(f"{jaas.origin}: sasl.jaas.config has a quotation mark that is not closed")
    tokens = [match["token"] for match in matches if match["token"]]
    if ";" in tokens[:-1]:
        raise InputError(f"{jaas.origin}: sasl.jaas.config must have one login module, with one ; at its end")
    options = tokens[2:-1] if tokens[-1:] == [";"] else tokens[2:]
    if len(tokens) < 2 or tokens[1].lower() not in _FLAGS or len(options) % 3 or set(options[1::3]) - {"="}:
        raise InputError(
            f'{jaas.origin}: sasl.jaas.config must have the form LoginModule required username="alice" password="...";'
        )
    return {_unquoted(name): _unquoted(value) for name, value in zip(options[::3], options[2::3], strict=True)}


def _unquoted(token: str) -> str:
    if token[0] not in "\"'":
        return token
    return _ESCAPE.sub(
        lambda found: chr(int(found[1], 8)) if found[1][0] in "01234567" else _CONTROLS.get(found[1], found[1]),
        token[1:-1],
    )
