"""Performs the runs of an application: one, a series of scenarios, or a campaign."""
