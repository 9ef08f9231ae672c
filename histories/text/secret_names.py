"""Decides by its name whether an option, a variable or a setting holds a secret: certainly, or possibly."""

import re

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


def is_secret_name(name: str) -> bool:
    """Return whether the value of this name is a secret. Use it where stars for other values would garble a text."""
    return bool(re.fullmatch(r"[\w.-]+", name) and _CERTAIN.search(name) and not _ABOUT_A_SECRET.search(name))


def may_name_secret(text: str) -> bool:
    """Return whether a name or a line sounds like a secret. Use it where little is lost by leaving a value out."""
    return bool(_CERTAIN.search(text) or _POSSIBLE.search(text))
