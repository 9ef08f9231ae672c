"""Parses `sasl.jaas.config` as Kafka's `JaasConfig` does with Java's `StreamTokenizer`.

    org.apache.kafka.common.security.plain.PlainLoginModule required username='alice' password="secret";

Values may have single quotes, double quotes or none. Java comments are allowed.
"""

import re

from fencepost.histories.errors import InputError
from fencepost.model.configuration.properties_file import Property

_TOKEN = re.compile(
    r"""
    \s+ | /\*.*?\*/ | //[^\n]*                     # white space and comments
    | (?P<token>
        "(?:[^"\\]|\\.)*" | '(?:[^'\\]|\\.)*'      # a quoted value
        | [=;] | [^\s"'=;]+                        # punctuation, or a bare word
    )
    | (?P<open>.)                                  # a quotation mark that is not closed
    """,
    re.DOTALL | re.VERBOSE,
)
_ESCAPE = re.compile(r"\\(?:(?P<octal>[0-3][0-7]{2}|[0-7]{1,2})|(?P<letter>.))", re.DOTALL)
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
    # The module and its flag come first. Then each option has three tokens: name = value.
    has_flag = len(tokens) >= 2 and tokens[1].lower() in _FLAGS
    options = [token for token in tokens[2:] if token != ";"]
    names, signs, values = options[0::3], options[1::3], options[2::3]
    if not has_flag or len(names) != len(values) or any(sign != "=" for sign in signs):
        raise InputError(
            f'{jaas.origin}: sasl.jaas.config must have the form LoginModule required username="alice" password="...";'
        )
    return {_unquoted(name): _unquoted(value) for name, value in zip(names, values, strict=True)}


def _unquoted(token: str) -> str:
    return _ESCAPE.sub(_unescaped, token[1:-1]) if token.startswith(('"', "'")) else token


def _unescaped(escape: re.Match[str]) -> str:
    if escape["octal"]:
        return chr(int(escape["octal"], 8))
    return _CONTROLS.get(escape["letter"], escape["letter"])
