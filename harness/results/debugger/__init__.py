"""A time-travel debugger: it replays a stored run once, and can then show the cluster at any time.

`stored_run.open_run` is the entry point, also exported as `fencepost.open_run`. Every query works on a copy of the
simulation, so it cannot change the run.
"""
