"""Decides by its name whether an option, a variable or a setting holds a secret: certainly, or possibly.

All words that suggest a secret are here. The callers only find the names and values in their own syntax.
"""

import re
from enum import Enum

_CERTAIN = re.compile(
    r"passw(?:or)?d|passphrase|secret|token(?!s|iz)|credential|authorization|cookie|user.?info"
    r"|(?:api|access|account|app|auth|private|signing|encryption|license|master|keystore).?key|key.pem"
    r"|(?<!by)pass$|.pwd$|^(?-i:[Pp]wd)$|(?<!ssl.client.)auth$|(?:^|[._-])(?:pw|sig|signature|bearer)$",
    re.IGNORECASE,
)
#: The value of such a name only says where a secret is, or how it is used.
_ABOUT_A_SECRET = re.compile(
    r"^-*no-|(?:file|path|dir|ur[il]|endpoint|stdin|env|name|type|source|topic|ttl|timeout|size|length|[._-]ms)$",
    re.IGNORECASE,
)
_POSSIBLE = re.compile(r"pass|pwd|token|jaas|private|licen[sc]e|salt|\bpin\b", re.IGNORECASE)
_KEY_MATERIAL = re.compile(r"(?:keys?|salt|seed|sid|cert|jaas_config)$", re.IGNORECASE)
#: In a user's deployment file, these only name or locate a secret, or only sound like one.
_HARMLESS_IN_FILE = re.compile(
    r".*(?:arn|file|filename|path|location|serializer|converter|enabled?|secretname|secretref|topologykey|runasuser)"
    r"|existing\w*secret|.*private_subnet.*",
    re.IGNORECASE,
)
#: In the name of a record's field, these parts only sound like a secret.
_HARMLESS_IN_FIELD = re.compile(
    r"passenger|passed|author(?!i[sz])|keyword|(?:idempotency|partition|routing|message|dedup)_?key|(?:^|\.)key$",
    re.IGNORECASE,
)


class Doubt(Enum):
    """Words that are suspect only in one kind of text. Kafka has them in ordinary names, like `key.serializer`."""

    VARIABLE = re.compile(r"key|auth", re.IGNORECASE)
    #: The word before a value, as in `--key abc` or `Basic abc`.
    COMMAND = re.compile(r"auth|(?:key|basic|bearer)$", re.IGNORECASE)
    #: A diff is passed around, so it leaves out logins too.
    DIFF = re.compile(r"user|login|key\b", re.IGNORECASE)


def is_secret_name(name: str) -> bool:
    """Return whether the value of this name is a secret. Use it where stars for other values would garble a text."""
    return bool(re.fullmatch(r"[\w.-]+", name) and _CERTAIN.search(name) and not _ABOUT_A_SECRET.search(name))


def may_name_secret(text: str, doubt: Doubt | None = None) -> bool:
    """Return whether a name or a line sounds like a secret. Use it where little is lost by leaving a value out."""
    return bool(_CERTAIN.search(text) or _POSSIBLE.search(text) or (doubt and doubt.value.search(text)))


def may_name_secret_field(name: str) -> bool:
    """Return whether the name of a record's field or header sounds like a secret. A `routing_key` does not."""
    return may_name_secret(_HARMLESS_IN_FIELD.sub("", name.replace("-", "_")), Doubt.VARIABLE)


def may_name_key(name: str) -> bool:
    """Return whether a variable's name ends like that of a key or a certificate, which must not be copied to a file."""
    return _KEY_MATERIAL.search(name) is not None


def is_harmless_in_file(name: str) -> bool:
    """Return whether a key of a deployment file holds no secret, however it sounds, such as `existingSecret`."""
    return _HARMLESS_IN_FILE.fullmatch(name) is not None
