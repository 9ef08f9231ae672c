"""A setting that the user gave, and that a run did not have."""

from typing import NamedTuple


class OverriddenSetting(NamedTuple):
    """One item of `Header.overridden_settings`.

    given, source: the user's value, and the file or option that has it.
    used: what the history shows in its place, such as "1 on topic orders".
    decides: it can change the verdict, so the run cannot be VALID.
    """

    name: str
    given: str
    source: str
    used: str
    decides: bool

    def words(self) -> str:
        """Return a sentence that names both values."""
        return f"{self.name}={self.given} of {self.source} did not apply: the run had {self.used}"
