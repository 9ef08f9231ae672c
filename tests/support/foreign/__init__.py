"""Histories of other systems, for `fencepost check`."""
