"""The fixtures that run `advise`."""

from advising.advise_fixtures import advise, advise_files, command

__all__ = ["advise", "advise_files", "command"]
