"""All settings of one node or client: the values in its file, and Kafka's defaults for the rest."""

import re

from fencepost.model.configuration.checked import GivenProperties
from fencepost.model.configuration.known import definitions


class Unreadable(Exception):
    """A value cannot be checked, because it was already rejected or Kafka only resolves it at startup."""


class Settings:
    """Looks up values by Kafka's names, with one release's defaults. `scope` is broker, producer or consumer."""

    def __init__(self, given: GivenProperties, release: str, scope: str = "broker") -> None:
        self._given = given
        self._definitions = definitions(scope, release)
        self.release = release

    def is_given(self, name: str) -> bool:
        """Return whether the file sets the property."""
        return name in self._given.items

    def knows(self, name: str) -> bool:
        """Return whether the release has the property."""
        return name in self._definitions

    def text(self, name: str) -> str:
        """Return the value, or "" if there is none. Raises Unreadable if it was rejected or is resolved at startup."""
        item = self._given.items.get(name)
        if item is None:
            definition = self._definitions.get(name)
            return "" if definition is None else definition.default
        if name in self._given.rejected or self._given.is_resolved(item):
            raise Unreadable
        return item.value

    def number(self, name: str) -> int | None:
        """Return the value as an integer, or None if it is empty."""
        text = self.text(name)
        return int(text) if text else None

    def flag(self, name: str) -> bool:
        return self.text(name).lower() == "true"

    def list(self, name: str) -> list[str]:
        """Return the non-empty entries of a comma-separated value."""
        return [entry for entry in re.split(r"\s*,\s*", self.text(name).strip()) if entry]
