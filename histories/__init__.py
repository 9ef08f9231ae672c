"""Histories: the events of a run, the store of run directories, and readers for the histories of other tools."""
