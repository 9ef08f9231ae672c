"""Keeps the secrets in a user's configuration out of stored runs and messages."""

import re
from collections.abc import Iterable, Mapping, Sequence

from fencepost.histories.errors import FencepostError
from fencepost.model.configuration.known import is_public

HIDDEN = "[hidden]"
#: The values inside a JAAS line or a list of options, which a server may log one by one.
_PARTS = re.compile(r"""=\s*(?:"([^"]+)"|'([^']+)'|([^\s"',;]+))""")
#: Values that occur all over a log. Hiding them would protect nothing.
_COMMON = re.compile(r".{0,3}|true|false|\d{1,5}", re.IGNORECASE)


class RedactedError(FencepostError):
    """A copy of another error, with its exit code and lines, but without the secrets."""

    def __init__(self, error: FencepostError, secrets: Sequence[str]) -> None:
        self._lines = [redacted(line, secrets) for line in error.lines()]
        self.exit_code = error.exit_code
        super().__init__(*self._lines[:1])

    def lines(self) -> list[str]:
        return self._lines

    def __reduce__(self) -> tuple[object, ...]:
        """A campaign's worker sends it to its parent."""
        return type(self), (FencepostError(*self.args), ()), vars(self)


def public(properties: Mapping[str, str]) -> dict[str, str]:
    """Return the properties that cannot hold a secret. Unknown names, such as those of plug-ins, can hold one."""
    return {name: value for name, value in properties.items() if is_public(name)}


def secrets_in(properties: Mapping[str, str]) -> list[str]:
    """Return the values of all properties that may hold a secret, and the parts of these values."""
    values = [value.strip() for name, value in properties.items() if not is_public(name)]
    parts = [part for value in values for found in _PARTS.findall(value) for part in found]
    lines = [line.strip() for value in values for line in value.splitlines()]
    return [text for text in dict.fromkeys((*values, *parts, *lines)) if not _COMMON.fullmatch(text)]


def redacted(text: str, secrets: Iterable[str]) -> str:
    """Return the text with `HIDDEN` in place of each secret."""
    for secret in sorted(secrets, key=len, reverse=True):
        text = text.replace(secret, HIDDEN)
    return text
