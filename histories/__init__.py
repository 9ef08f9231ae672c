"""Histories: the events of a run, the store of run directories, and readers for the histories of other tools."""

# No event may be created before its class is declared.
from fencepost.histories import vocabulary as vocabulary
